//! Packs files into a `.tar.gz`, and unpacks it. Equal files give equal bytes. Archives from others are read as a stream.

pub(crate) mod stream;

use std::io::{Read as _, Write as _};

use anyhow::{Context as _, Result, ensure};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};

use crate::workspace::Files;

/// Largest total size of unpacked files, in bytes: a small archive can contain a huge file.
const MAX_UNPACKED: u64 = 64 << 20;

/// Packs files in the order of their names, without times or owners.
pub fn pack(files: &Files) -> Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    for (path, contents) in files {
        let mut header = tar::Header::new_gnu();
        header.set_mode(0o644);
        header.set_size(contents.len() as u64);
        archive
            .append_data(&mut header, path, contents.as_slice())
            .with_context(|| path.clone())?;
    }
    let mut packed = GzEncoder::new(Vec::new(), Compression::default());
    packed.write_all(&archive.into_inner()?)?;
    Ok(packed.finish()?)
}

/// Unpacks the regular files of an archive into memory, up to 64 MiB in total.
pub fn unpack(packed: &[u8]) -> Result<Files> {
    let mut files = Files::new();
    let mut left = MAX_UNPACKED;
    // Names can be huge as well, and `tar` reads them into memory.
    let mut archive = tar::Archive::new(GzDecoder::new(packed).take(2 * MAX_UNPACKED));
    for entry in archive.entries()? {
        let entry = entry.context("the archive is damaged")?;
        if !entry.header().entry_type().is_file() {
            continue;
        }
        let path = String::from_utf8(entry.path_bytes().into_owned())?;
        let mut contents = Vec::new();
        let size = entry.take(left + 1).read_to_end(&mut contents)? as u64;
        ensure!(size <= left, "the archive unpacks to more than {MAX_UNPACKED} bytes");
        left -= size;
        files.insert(path.strip_prefix("./").unwrap_or(&path).to_owned(), contents);
    }
    Ok(files)
}

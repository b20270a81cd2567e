//! Creates and extracts `.tar.gz` archives. The output is reproducible: the same files always give the same bytes.
//!
//! This is only for archives that raftlab creates. `grade` has a stricter reader for student uploads.

use std::io::{self, Read as _, Write as _};

use anyhow::{Context as _, Result, ensure};
use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;

use super::Files;

/// The maximum unpacked size of an archive, in bytes. A limit is needed because a small archive can expand enormously.
const MAX_UNPACKED: u64 = 64 << 20;

/// Packs files in name order, without timestamps or owners.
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
    let mut stream = MultiGzDecoder::new(packed).take(MAX_UNPACKED);
    let mut files = Files::new();
    for entry in tar::Archive::new(&mut stream).entries()? {
        let mut entry = entry?;
        if entry.header().entry_type().is_file() {
            let path = String::from_utf8(entry.path_bytes().into_owned())?;
            let mut contents = Vec::new();
            entry.read_to_end(&mut contents)?;
            files.insert(path.trim_start_matches("./").to_owned(), contents);
        }
    }
    // Read to the end of the stream, so that the gzip checksum is verified.
    io::copy(&mut stream, &mut io::sink())?;
    ensure!(stream.limit() > 0, "the archive unpacks to more than {MAX_UNPACKED} bytes");
    Ok(files)
}

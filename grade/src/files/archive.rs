//! Packs files into a `.tar.gz`, and unpacks it. Equal files give equal bytes. Archives from others are read as a stream.

mod frames;
pub(crate) mod names;
pub(crate) mod stream;
mod tars;
#[cfg(feature = "formats")]
mod zips;

use std::io::{BufReader, Read as _, Write as _};

use anyhow::{Context as _, Result, ensure};
use flate2::{Compression, write::GzEncoder};

use self::frames::{Frames, GZIP};
use self::stream::{Budget, Member};
use super::Files;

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

/// Verifies a `.tar.gz`, and unpacks its regular files into memory, up to 64 MiB in total.
pub fn unpack(mut packed: &[u8]) -> Result<Files> {
    let mut files = Files::new();
    let mut left = MAX_UNPACKED;
    let mut stream = BufReader::new(Frames::new(&mut packed, GZIP)?);
    tars::walk(&mut stream, &Budget::default(), &mut |place, member| {
        let Member::File(file) = member else { return Ok(()) };
        let path = str::from_utf8(place.path)?;
        let mut contents = Vec::new();
        let size = (path.len() + file.take(left + 1).read_to_end(&mut contents)?) as u64;
        ensure!(size <= left, "the archive unpacks to more than {MAX_UNPACKED} bytes");
        left -= size;
        files.insert(path.strip_prefix("./").unwrap_or(path).to_owned(), contents);
        Ok(())
    })?;
    Ok(files)
}

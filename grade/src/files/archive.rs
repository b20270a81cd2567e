//! Streams and verifies untrusted archives.

mod frames;
pub(crate) mod names;
pub(crate) mod stream;
mod tars;
#[cfg(feature = "formats")]
mod zips;

use std::io::{BufReader, Read as _};

use anyhow::{Result, ensure};
use labworkspace::files::tarball::MAX_UNPACKED;
pub use labworkspace::files::tarball::pack;

use self::frames::{Frames, GZIP};
use self::stream::{Budget, Member};
use super::Files;

/// Packs files into a zip. The same files always give the same bytes.
#[cfg(feature = "formats")]
pub(crate) fn zip(files: &Files) -> Result<Vec<u8>> {
    use std::io::{Cursor, Write as _};

    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    for (path, contents) in files {
        zip.start_file(path, zip::write::SimpleFileOptions::DEFAULT)?;
        zip.write_all(contents)?;
    }
    Ok(zip.finish()?.into_inner())
}

#[cfg(not(feature = "formats"))]
pub(crate) fn zip(_: &Files) -> Result<Vec<u8>> {
    anyhow::bail!("to write a zip, build grade with `--features formats`")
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

//! Reads the files of an archive one after the other. Its format is recognized by its first bytes.
//!
//! Nothing is written to disk, and links are not resolved, so the names in an archive cannot lead anywhere.

use std::cell::Cell;
use std::io::{self, BufReader, Read, Seek, SeekFrom};

use anyhow::{Context as _, Result, bail, ensure};
use flate2::read::MultiGzDecoder;

/// Largest size of an archive, packed or unpacked. It bounds the time, and leaves room for a `target` folder.
const MAX_STREAM: u64 = 4 << 30;

/// Largest number of files. A zip's list of files is kept in memory.
const MAX_FILES: u64 = 300_000;

/// Largest size of the headers of one file in a tar, which are read into memory.
const MAX_HEADERS: u64 = 1 << 20;

/// The size of a tar's header.
const BLOCK: usize = 512;

/// The usual endings of archives. Longer ones come before their suffixes.
const ENDINGS: [&str; 14] = [
    ".tar.gz", ".tar.bz2", ".tar.xz", ".tar.zst", ".tgz", ".tbz2", ".tbz", ".txz", ".tzst", ".tar",
    ".zip", ".gz", ".7z", ".rar",
];

pub(crate) const NOT_REGULAR: &str = "not a regular file";

/// A file in an archive or folder.
pub(crate) enum Member<'a> {
    File(&'a mut dyn Read),
    /// Something whose contents are not available, such as a link, with the reason.
    Other(&'static str),
}

/// Receives the path of each member, with `/` or `\` between names, and the member.
pub(crate) type Visit<'a> = dyn FnMut(&str, Member) -> Result<()> + 'a;

/// Counts the work that has been spent on one or more archives.
#[derive(Debug, Default)]
pub(crate) struct Budget {
    unpacked: Cell<u64>,
    files: Cell<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Format {
    Tar,
    Gzip,
    Bzip2,
    Xz,
    Zstd,
    Zip,
    SevenZip,
    Rar,
}

impl Budget {
    pub(crate) fn count_files(&self, count: u64) -> Result<()> {
        self.files.set(self.files.get().saturating_add(count));
        ensure!(self.files.get() <= MAX_FILES, "it has more than {MAX_FILES} files");
        Ok(())
    }

    fn count_unpacked(&self, bytes: u64) -> Result<()> {
        self.unpacked.set(self.unpacked.get().saturating_add(bytes));
        ensure!(self.unpacked.get() <= MAX_STREAM, "it unpacks to more than 4 GiB");
        Ok(())
    }
}

impl Format {
    /// Returns the format of a file with this [`head`], or `None` if it is not an archive.
    pub(crate) fn of(head: &[u8]) -> Option<Format> {
        Some(match head {
            _ if is_tar_header(head) => Format::Tar,
            [0x1f, 0x8b, ..] => Format::Gzip,
            [b'B', b'Z', b'h', b'1'..=b'9', ..] => Format::Bzip2,
            [0xfd, b'7', b'z', b'X', b'Z', ..] => Format::Xz,
            [0x28, 0xb5, 0x2f, 0xfd, ..] => Format::Zstd,
            [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] | [b'P', b'K', 7, 8, ..] => Format::Zip,
            [b'7', b'z', 0xbc, 0xaf, ..] => Format::SevenZip,
            [b'R', b'a', b'r', b'!', 0x1a, ..] => Format::Rar,
            _ => return None,
        })
    }
}

/// Reads as much of a file as is needed to recognize its format.
pub(crate) fn head(file: &mut dyn Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    file.take(BLOCK as u64).read_to_end(&mut head)?;
    Ok(head)
}

/// Returns a name without its ending, if that is the ending of an archive.
pub(crate) fn without_ending(name: &str) -> Option<&str> {
    let lower = name.to_ascii_lowercase();
    ENDINGS.iter().find_map(|ending| Some(&name[..lower.strip_suffix(ending)?.len()]))
}

/// The oldest tars have no signature, but all have a checksum.
fn is_tar_header(head: &[u8]) -> bool {
    if head.len() != BLOCK {
        return false;
    }
    let header = tar::Header::from_byte_slice(head);
    let mut recomputed = header.clone();
    recomputed.set_cksum();
    header.cksum().is_ok_and(|sum| recomputed.cksum().is_ok_and(|right| sum == right))
}

/// Calls `visit` for everything in an archive but its folders.
pub(crate) fn walk(mut file: impl Read + Seek, budget: &Budget, visit: &mut Visit) -> Result<()> {
    let format = Format::of(&head(&mut file)?).context("it is damaged, or not an archive")?;
    ensure!(file.seek(SeekFrom::End(0))? <= MAX_STREAM, "it is larger than 4 GiB");
    file.rewind()?;
    let mut file = BufReader::new(file);
    match format {
        Format::Tar => {
            // Without the end marker, a tar that was cut off between two files would seem complete.
            tar(&mut file, budget, visit)?;
            ensure!(!head(&mut file)?.is_empty(), "the archive is damaged: its end is missing");
            Ok(())
        }
        Format::Gzip => unpacked(&mut MultiGzDecoder::new(file), budget, visit),
        Format::SevenZip | Format::Rar => bail!("7z and RAR archives are not read: use zip or tar"),
        #[cfg(feature = "formats")]
        Format::Bzip2 => unpacked(&mut bzip2::bufread::MultiBzDecoder::new(file), budget, visit),
        #[cfg(feature = "formats")]
        Format::Xz => {
            // `xz -9` needs 65 MiB.
            unpacked(&mut lzma_rust2::XzReader::new_mem_limit(file, true, 80 << 10), budget, visit)
        }
        #[cfg(feature = "formats")]
        Format::Zstd => {
            let decoder =
                ruzstd::decoding::StreamingDecoder::new_with_max_window_size(file, 64 << 20);
            unpacked(&mut decoder.context(DAMAGED)?, budget, visit)
        }
        #[cfg(feature = "formats")]
        Format::Zip => zip(file, budget, visit),
        #[cfg(not(feature = "formats"))]
        _ => bail!("to read this kind of archive, build grade with `--features formats`"),
    }
}

const DAMAGED: &str = "the archive is damaged";

/// Walks the output of a decompressor: a tar, or else one file, such as an archive that was compressed twice.
fn unpacked(stream: &mut dyn Read, budget: &Budget, visit: &mut Visit) -> Result<()> {
    let head = head(stream).context(DAMAGED)?;
    let mut stream = head.as_slice().chain(stream);
    if !is_tar_header(&head) {
        return visit("contents", Member::File(&mut stream));
    }
    tar(&mut stream, budget, visit)?;
    // The checksum follows the tar. Other errors here come from padding, which some programs add.
    match io::copy(&mut stream.take(MAX_HEADERS), &mut io::sink()) {
        Err(error) if error.to_string().contains("checksum") => Err(error).context(DAMAGED),
        _ => Ok(()),
    }
}

fn tar(stream: &mut dyn Read, budget: &Budget, visit: &mut Visit) -> Result<()> {
    let allowed = Cell::new(MAX_HEADERS);
    let mut archive = tar::Archive::new(Metered { inner: stream, allowed: &allowed });
    let mut counted = 0;
    for entry in archive.entries()? {
        let mut entry = entry.context(DAMAGED)?;
        // The header has the size, so a huge file is refused before it is unpacked.
        let end = entry.raw_file_position().saturating_add(entry.size());
        budget.count_unpacked(end.saturating_sub(counted))?;
        budget.count_files(1)?;
        counted = end;
        allowed.set(entry.size() + MAX_HEADERS);

        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let kind = entry.header().entry_type();
        if kind.is_file() || kind.is_contiguous() {
            visit(&path, Member::File(&mut entry))?;
        } else if !kind.is_dir() && !kind.is_pax_global_extensions() {
            visit(&path, Member::Other(NOT_REGULAR))?;
        }
        io::copy(&mut entry, &mut io::sink()).context(DAMAGED)?;
        allowed.set(MAX_HEADERS);
    }
    Ok(())
}

/// Only the files that `visit` reads are unpacked.
#[cfg(feature = "formats")]
fn zip(mut file: impl Read + Seek, budget: &Budget, visit: &mut Visit) -> Result<()> {
    use zip::unstable::read::ZipIterable;

    /// Largest size of the list of files.
    const MAX_DIRECTORY: u64 = 64 << 20;

    // `ZipArchive` reserves memory for as many files as the archive claims to have.
    let listed = ZipIterable::try_new(&mut file, zip::read::Config::default()).context(DAMAGED)?;
    budget.count_files(listed.len() as u64)?;
    let allowed = Cell::new(MAX_DIRECTORY);
    let file = Metered { inner: file, allowed: &allowed };
    let mut archive = zip::ZipArchive::new(file).context(DAMAGED)?;
    allowed.set(MAX_STREAM);
    for n in 0..archive.len() {
        let entry = archive.by_index_data(n).context(DAMAGED)?;
        let path = String::from_utf8_lossy(entry.name_raw()).into_owned();
        if entry.is_dir() {
            continue;
        }
        if entry.is_symlink() {
            visit(&path, Member::Other(NOT_REGULAR))?;
        } else if entry.encrypted() {
            visit(&path, Member::Other("encrypted"))?;
        } else if let Ok(mut contents) = archive.by_index(n) {
            visit(&path, Member::File(&mut contents))?;
        } else {
            visit(&path, Member::Other("damaged, or compressed in an unusual way"))?;
        }
    }
    Ok(())
}

/// A reader that fails after a number of bytes, which its owner can raise while a library uses it.
struct Metered<'a, R> {
    inner: R,
    allowed: &'a Cell<u64>,
}

impl<R: Read> Read for Metered<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        let left = self.allowed.get().checked_sub(count as u64);
        self.allowed.set(left.ok_or_else(|| io::Error::other("its headers are too large"))?);
        Ok(count)
    }
}

impl<R: Seek> Seek for Metered<'_, R> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.inner.seek(to)
    }
}

//! Reads an archive's files sequentially, detecting the format from the first bytes.
//!
//! Every byte is read and every checksum is verified, even in files that the caller skips. Corruption may be detected
//! only after a file has been visited, so if `walk` fails, the caller must discard all the files that it received.
//!
//! Nothing is written to disk and links are not resolved, so path traversal is impossible.

use std::cell::Cell;
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom};

use anyhow::{Context as _, Result, bail, ensure};

pub(crate) use labscan::work::NOT_REGULAR;

use super::frames::Frames;
use super::names::of_member;
use super::tars::{self, BLOCK};

/// The maximum size of an archive in bytes, packed or unpacked. This bounds the running time, but still allows a
/// submission to include cargo's `target` folder.
const MAX_STREAM: u64 = 4 << 30;

/// The maximum total number of files in the archives that share a `Budget`.
const MAX_FILES: u64 = 300_000;

/// Common archive extensions. The first match wins, so `.tar.gz` must come before `.gz`.
const ENDINGS: [&str; 14] = [
    ".tar.gz", ".tar.bz2", ".tar.xz", ".tar.zst", ".tgz", ".tbz2", ".tbz", ".txz", ".tzst", ".tar",
    ".zip", ".gz", ".7z", ".rar",
];

pub(super) const DAMAGED: &str = "the archive is damaged";

/// The error for an archive that may be valid, but needs more resources than the grader allows.
#[derive(Debug, Clone, thiserror::Error)]
#[error("the archive exceeds a limit: {0}")]
pub(super) struct OverLimit(pub(super) String);

impl From<OverLimit> for io::Error {
    fn from(limit: OverLimit) -> io::Error {
        io::Error::other(limit)
    }
}

/// A file in an archive or folder.
pub(crate) enum Member<'a> {
    File(&'a mut dyn Read),
    Folder,
    /// A member whose contents are unavailable, such as a link. The string gives the reason.
    Other(&'static str),
}

/// The location of a member within its archive.
#[derive(Clone, Copy)]
pub(crate) struct Place<'a> {
    /// The raw path, in any encoding and with `/` or `\` as the separator. See [`of_member`].
    pub(crate) path: &'a [u8],
    /// `true` if the format says that this member replaces an earlier one with the same path.
    pub(crate) replaces: bool,
}

/// The callback for each member.
pub(crate) type Visit<'a> = dyn FnMut(Place, Member) -> Result<()> + 'a;

/// Tracks the work spent on one or more archives, to enforce the size and file count limits.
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

    pub(super) fn count_unpacked(&self, bytes: u64) -> Result<()> {
        self.unpacked.set(self.unpacked.get().saturating_add(bytes));
        ensure!(self.unpacked.get() <= MAX_STREAM, "the archive unpacks to more than 4 GiB");
        Ok(())
    }
}

impl Format {
    /// Detects a file's format from its first bytes (see [`head`]). Returns `None` if the file is not an archive.
    pub(crate) fn of(head: &[u8]) -> Option<Format> {
        Some(match head {
            _ if tars::is_header(head) => Format::Tar,
            [0x1f, 0x8b, ..] => Format::Gzip,
            [b'B', b'Z', b'h', b'1'..=b'9', ..] => Format::Bzip2,
            [0xfd, b'7', b'z', b'X', b'Z', ..] => Format::Xz,
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Format::Zstd,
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

/// Strips an archive extension from a name, or returns `None` if it has none.
pub(crate) fn without_ending(name: &str) -> Option<&str> {
    let lower = name.to_ascii_lowercase();
    ENDINGS.iter().find_map(|ending| Some(&name[..lower.strip_suffix(ending)?.len()]))
}

/// Calls `visit` for every archive member except folders.
pub(crate) fn walk(file: impl Read + Seek, budget: &Budget, visit: &mut Visit) -> Result<()> {
    // A limit surfaces as a read error, which the readers above it take for damage.
    walk_any(file, budget, visit).map_err(|error| {
        let mut causes = error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>());
        let limit = causes.find_map(|cause| cause.get_ref()?.downcast_ref::<OverLimit>()).cloned();
        limit.map_or(error, anyhow::Error::new)
    })
}

fn walk_any(mut file: impl Read + Seek, budget: &Budget, visit: &mut Visit) -> Result<()> {
    let format = Format::of(&head(&mut file)?).context("the file is damaged, or not an archive")?;
    ensure!(file.seek(SeekFrom::End(0))? <= MAX_STREAM, "the archive is larger than 4 GiB");
    file.rewind()?;
    let mut file = BufReader::new(file);
    match format {
        Format::Tar => tars::walk(&mut file, budget, visit),
        Format::Zip => super::zips::walk(file, budget, visit),
        Format::Gzip | Format::Bzip2 | Format::Xz | Format::Zstd => {
            decompress(Frames::new(file, format).context(DAMAGED)?, budget, visit)
        }
        Format::SevenZip | Format::Rar => {
            bail!("7z and RAR archives are not supported: use zip or tar")
        }
    }
}

/// Walks a compressed file. It contains either a tar or a single file, such as an archive that was compressed twice.
fn decompress(mut frames: impl Read, budget: &Budget, visit: &mut Visit) -> Result<()> {
    let head = head(&mut frames).context(DAMAGED)?;
    ensure!(!head.is_empty(), "{DAMAGED}: it is empty");
    let mut stream = head.as_slice().chain(frames);
    if tars::is_header(&head) {
        return tars::walk(&mut BufReader::new(stream), budget, visit);
    }
    // The file's size is not known in advance, so limit the read to the remaining budget.
    let allowed = MAX_STREAM.saturating_sub(budget.unpacked.get()) + 1;
    let mut contents = (&mut stream).take(allowed);
    let visited =
        visit_and_verify(Place { path: b"contents", replaces: false }, &mut contents, visit);
    budget.count_unpacked(allowed - contents.limit()).and(visited)
}

/// Visits a file, then reads whatever the visitor left unread, because checksums are verified only at the end.
pub(super) fn visit_and_verify(
    place: Place,
    contents: &mut dyn Read,
    visit: &mut Visit,
) -> Result<()> {
    let mut watched = Watched { inner: contents, failure: None };
    let visited = visit(place, Member::File(&mut watched))
        .and_then(|()| Ok(io::copy(&mut watched, &mut io::sink())?));
    match watched.failure {
        Some(failure) => {
            Err(failure).context(format!("{DAMAGED} at {:.200}", of_member(place.path)))
        }
        None => visited.map(drop),
    }
}

/// A reader that remembers its first error. The error can then be reported even if the `Visit` callback ignores it. For
/// example, the callback might assume that only a nested archive is damaged, and carry on.
struct Watched<'a> {
    inner: &'a mut dyn Read,
    failure: Option<io::Error>,
}

impl Read for Watched<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.failure.is_none() {
            match self.inner.read(buffer) {
                Ok(count) => return Ok(count),
                Err(error) => self.failure = Some(error),
            }
        }
        Err(io::Error::other(DAMAGED))
    }
}

/// Skips a stream's leading zeros and returns how many there were. Stops early once the count exceeds the size limit.
pub(super) fn skip_zeros(stream: &mut dyn BufRead) -> io::Result<u64> {
    let mut skipped = 0;
    while skipped <= MAX_STREAM {
        let zeros = stream.fill_buf()?.iter().take_while(|byte| **byte == 0).count();
        if zeros == 0 {
            break;
        }
        stream.consume(zeros);
        skipped += zeros as u64;
    }
    Ok(skipped)
}

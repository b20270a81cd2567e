//! Reads a tar archive, along with any others concatenated after it.

use std::cell::Cell;
use std::io::{self, BufRead, Read};

use anyhow::{Context as _, Result, ensure};

use super::names::of_member;
use super::stream::{
    Budget, DAMAGED, Member, NOT_REGULAR, OverLimit, Place, Visit, skip_zeros, visit_and_verify,
};

/// The size of a tar block in bytes. A header fills one block.
pub(super) const BLOCK: usize = 512;

/// The maximum total size of one file's headers, in bytes. It is limited because headers are read into memory.
const MAX_HEADERS: u64 = 1 << 20;

/// The magic number at the start of the index that the `pixz` compressor appends to a tar.
const PIXZ_INDEX: [u8; 8] = 0xdbae_14d6_2e32_4ca6_u64.to_le_bytes();

/// Returns `true` if `head` is a tar header. This checks the header's checksum, because the oldest tar format has no
/// magic number.
pub(super) fn is_header(head: &[u8]) -> bool {
    if head.len() != BLOCK {
        return false;
    }
    let header = tar::Header::from_byte_slice(head);
    let mut recomputed = header.clone();
    recomputed.set_cksum();
    header.cksum().is_ok_and(|sum| recomputed.cksum().is_ok_and(|right| sum == right))
}

/// Calls `visit` for every member except folders, and reads the stream to its end.
pub(super) fn walk(stream: &mut dyn BufRead, budget: &Budget, visit: &mut Visit) -> Result<()> {
    // The stream may hold several concatenated tars. If a path is repeated within the first tar, the later file
    // replaces the earlier one. This is because `tar --update` appends newer versions, and all tools unpack the last
    // version. A file in a later tar never replaces another file, because some tools stop reading after the first tar.
    walk_one(stream, true, budget, visit)?;
    loop {
        budget.count_unpacked(skip_zeros(stream).context(DAMAGED)?)?;
        let mut start = Vec::new();
        stream.take(PIXZ_INDEX.len() as u64).read_to_end(&mut start).context(DAMAGED)?;
        if start.is_empty() {
            return Ok(());
        } else if start == PIXZ_INDEX {
            skip_index(stream, budget)?;
        } else {
            walk_one(&mut start.as_slice().chain(&mut *stream), false, budget, visit)?;
        }
    }
}

/// Skips a `pixz` index: a list of NUL-terminated names, each followed by an 8-byte offset. An empty name ends the
/// list.
fn skip_index(stream: &mut dyn BufRead, budget: &Budget) -> Result<()> {
    loop {
        let length = stream.take(MAX_HEADERS).skip_until(0).context(DAMAGED)?;
        stream.read_exact(&mut [0; 8]).context(DAMAGED)?;
        budget.count_unpacked((BLOCK + length) as u64)?;
        if length == 1 {
            return Ok(());
        }
    }
}

fn walk_one(
    stream: &mut dyn Read,
    replaces: bool,
    budget: &Budget,
    visit: &mut Visit,
) -> Result<()> {
    let allowed = Cell::new(MAX_HEADERS);
    let since_last_file = || MAX_HEADERS - allowed.get();
    let mut archive = tar::Archive::new(Metered { inner: stream, allowed: &allowed });
    for entry in archive.entries()? {
        let mut entry = entry.context(DAMAGED)?;
        // Charge the declared size to the budget up front, so that a huge file is rejected before it is unpacked.
        budget.count_unpacked(since_last_file().saturating_add(entry.size()))?;
        budget.count_files(1)?;
        allowed.set(entry.size());

        let path = entry.path_bytes().into_owned();
        let place = Place { path: &path, replaces };
        let kind = entry.header().entry_type();
        // If `tar` is given a file twice, it stores a link to the first copy.
        let is_repeated = kind.is_hard_link()
            && entry.link_name_bytes().is_some_and(|to| of_member(&to) == of_member(&path));
        if kind.is_file() || kind.is_contiguous() {
            visit_and_verify(place, &mut entry, visit)?;
        } else {
            if kind.is_dir() {
                visit(place, Member::Folder)?;
            } else if !kind.is_pax_global_extensions() && !is_repeated {
                visit(place, Member::Other(NOT_REGULAR))?;
            }
            io::copy(&mut entry, &mut io::sink()).context(DAMAGED)?;
        }
        allowed.set(MAX_HEADERS);
    }
    // Require the terminating zero block. Otherwise a tar truncated between two files would look complete.
    ensure!(since_last_file() >= BLOCK as u64, "{DAMAGED}: its end is missing");
    Ok(())
}

/// A reader that fails once it exceeds a byte limit. The limit is in a `Cell`, so that it can be changed while the
/// `tar` crate owns the reader.
struct Metered<'a> {
    inner: &'a mut dyn Read,
    allowed: &'a Cell<u64>,
}

impl Read for Metered<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.inner.read(buffer)?;
        let left = self.allowed.get().checked_sub(count as u64);
        self.allowed.set(left.ok_or_else(|| OverLimit("its headers are too large".to_owned()))?);
        Ok(count)
    }
}

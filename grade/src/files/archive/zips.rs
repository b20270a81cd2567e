//! Reads a zip archive, and validates the metadata that its checksums do not cover.
//!
//! ```text
//!  header, contents │ header, contents │ ... │ directory: the headers again, each with its position │ end
//! ```
//!
//! Tools find files through the central directory, which has no checksum, so damage there could rename or hide a file.

use std::io::{self, Read, Seek, SeekFrom};

use anyhow::{Context as _, Result, ensure};
use zip::CompressionMethod;
use zip::read::{Config, ZipFileEntry, ZipReadOptions};
use zip::result::ZipError;
use zip::unstable::read::ZipIterable;

use super::names::of_member;
use super::stream::{Budget, DAMAGED, Member, NOT_REGULAR, Place, Visit, visit_and_verify};

/// The signature of the local header that precedes a file's contents.
const FILE: &[u8] = b"PK\x03\x04";

/// The signatures that may follow the central directory: its end record, the Zip64 end record, or a digital signature.
const ENDS: [&[u8]; 3] = [b"PK\x05\x06", b"PK\x06\x06", b"PK\x05\x05"];

/// The maximum number of bytes to examine after the central directory, where only the end records should be.
const MAX_END: u64 = 256 << 10;

/// The length in bytes of the marker that precedes the first file in a split zip that has only one part.
const SPLIT_MARK: u64 = 4;

/// The maximum unpacked size of an LZMA-compressed file, in bytes. The decoder may hold the whole file in memory.
const MAX_LZMA: u64 = 80 << 20;

/// Calls `visit` for every member except folders. Every file is unpacked, unless it is encrypted or uses an unknown
/// compression method.
pub(super) fn walk(file: impl Read + Seek, budget: &Budget, visit: &mut Visit) -> Result<()> {
    // Avoid `ZipArchive`, because it keeps only the last of several files with the same name.
    let mut zip = ZipIterable::try_new(file, Config::default()).context(DAMAGED)?;
    budget.count_files(zip.len() as u64)?;

    let entries = zip.files().context(DAMAGED)?;
    let (mut first_file, mut end_of_directory) = (0, 0);
    while let Some(entry) = entries.next() {
        let entry = entry.context(DAMAGED)?;
        budget.count_unpacked(entry.size().max(entry.compressed_size()))?;
        let is_first = end_of_directory == 0;
        if is_first || entry.header_start() < first_file {
            first_file = entry.header_start();
        }
        end_of_directory = compare_headers(&entry, entries.reader_mut()).context(DAMAGED)?;
    }
    // Check that the central directory covers the whole file. If a zip is truncated, the library may have found the
    // central directory of a nested zip instead.
    let is_whole = first_file <= SPLIT_MARK && is_end(entries.reader_mut(), end_of_directory)?;
    ensure!(is_whole, "{DAMAGED}: it has files that its directory does not list");

    let entries = zip.files().context(DAMAGED)?;
    while let Some(entry) = entries.next() {
        visit_entry(entry.context(DAMAGED)?, entries.reader_mut(), visit)?;
    }
    Ok(())
}

fn visit_entry(
    entry: ZipFileEntry<'static>,
    file: &mut (impl Read + Seek),
    visit: &mut Visit,
) -> Result<()> {
    let path = entry.name_raw().to_vec();
    let place = Place { path: &path, replaces: false };
    if entry.is_dir() && entry.size() == 0 {
        return visit(place, Member::Folder);
    }
    if entry.is_symlink() {
        return visit(place, Member::Other(NOT_REGULAR));
    }
    if entry.encrypted() {
        return visit(place, Member::Other("encrypted"));
    }
    if entry.compression() == CompressionMethod::Lzma && entry.size() > MAX_LZMA {
        return visit(place, Member::Other("too large to unpack with LZMA"));
    }
    match entry.with_reader(file, ZipReadOptions::default()) {
        Ok(mut contents) => visit_and_verify(place, &mut contents, visit),
        Err(ZipError::CompressionMethodNotSupported(_) | ZipError::UnsupportedArchive(_)) => {
            visit(place, Member::Other("compressed with an unsupported method"))
        }
        Err(error) => Err(error).context(DAMAGED),
    }
}

/// Returns `true` if only the zip's end records follow this position.
fn is_end(file: &mut (impl Read + Seek), position: u64) -> io::Result<bool> {
    let mut rest = Vec::new();
    file.seek(SeekFrom::Start(position))?;
    file.take(MAX_END).read_to_end(&mut rest)?;
    let has_a_file = rest.windows(FILE.len()).any(|bytes| bytes == FILE);
    Ok(ENDS.iter().any(|end| rest.starts_with(end)) && !has_a_file)
}

/// Checks that a file's local header agrees with its central directory header. Returns the offset at which the central
/// directory header ends.
///
/// The library's own check is too strict: it also compares timestamps and flags that do not matter here.
fn compare_headers(entry: &ZipFileEntry, file: &mut (impl Read + Seek)) -> Result<u64> {
    let own = Header::read(file, entry.header_start(), &BEFORE_CONTENTS)?;
    let listed = Header::read(file, entry.central_header_start(), &IN_DIRECTORY)?;
    let agree = (&own.name, own.method, own.is_encrypted)
        == (&listed.name, listed.method, listed.is_encrypted)
        // A program that writes to a pipe does not know the checksum yet, so it leaves 0 in the local header.
        && [0, listed.checksum].contains(&own.checksum)
        && (own.unicode_name.is_none() || own.unicode_name == listed.unicode_name);
    ensure!(agree, "the two headers of {:.200} differ", of_member(&own.name));
    Ok(listed.end)
}

/// The field offsets in a header (sections 4.3.7 and 4.3.12 of PKWARE's APPNOTE).
struct Layout {
    /// The offset of the flags field. Four other fields are found by their distance from the flags: the method,
    /// checksum, name length and extra field length. Those distances are the same in local and directory headers.
    flags: usize,
    comment_length: Option<usize>,
    name: usize,
}

const BEFORE_CONTENTS: Layout = Layout { flags: 6, comment_length: None, name: 30 };
const IN_DIRECTORY: Layout = Layout { flags: 8, comment_length: Some(32), name: 46 };

struct Header {
    is_encrypted: bool,
    method: u16,
    checksum: u32,
    name: Vec<u8>,
    /// The contents of the Unicode path extra field, which holds the name in UTF-8. `None` if there is no such field.
    unicode_name: Option<Vec<u8>>,
    /// The offset in the zip at which the header ends.
    end: u64,
}

impl Header {
    fn read(file: &mut (impl Read + Seek), position: u64, layout: &Layout) -> io::Result<Header> {
        file.seek(SeekFrom::Start(position))?;
        let mut next = |length: usize| {
            let mut bytes = vec![0; length];
            file.read_exact(&mut bytes).map(|()| bytes)
        };
        let fixed = next(layout.name)?;
        let number = |at: usize| u16::from_le_bytes([fixed[at], fixed[at + 1]]);
        let field = |distance: usize| number(layout.flags + distance);
        let name = next(field(20).into())?;
        let extra = next(field(22).into())?;
        let comment = layout.comment_length.map_or(0, number);
        Ok(Header {
            is_encrypted: field(0) & 1 != 0,
            method: field(2),
            checksum: u32::from(field(8)) | u32::from(field(10)) << 16,
            unicode_name: unicode_name(&extra).map(<[u8]>::to_vec),
            end: position + (fixed.len() + name.len() + extra.len()) as u64 + u64::from(comment),
            name,
        })
    }
}

/// Finds the Unicode path field (tag `up`) among the extra fields, each of which has a tag, a length and data.
fn unicode_name(mut extra: &[u8]) -> Option<&[u8]> {
    loop {
        let (&[a, b, low, high], rest) = extra.split_first_chunk()?;
        let (data, rest) = rest.split_at_checked(u16::from_le_bytes([low, high]).into())?;
        if [a, b] == *b"up" {
            return Some(data);
        }
        extra = rest;
    }
}

//! Writes test archives in every supported format, including names and members that normal archivers refuse to write.

use std::io::{Cursor, Write as _};

use tar::EntryType;

pub(crate) const FORMATS: [&str; 6] = ["zip", "tar", "tar.gz", "tar.bz2", "tar.xz", "tar.zst"];

#[derive(Clone)]
pub(crate) enum Member {
    File(Vec<u8>),
    Symlink(String),
    /// A hard link to the given path. Zip has no hard links, so in a zip this is written as a symbolic link.
    HardLink(String),
}

pub(crate) type Members = Vec<(Vec<u8>, Member)>;

pub(crate) fn file(name: impl AsRef<[u8]>, contents: impl AsRef<[u8]>) -> (Vec<u8>, Member) {
    (name.as_ref().to_vec(), Member::File(contents.as_ref().to_vec()))
}

pub(crate) fn pack(format: &str, members: &Members) -> Vec<u8> {
    if format == "zip" { zip(members) } else { compress(format, &tar(members)) }
}

fn zip(members: &Members) -> Vec<u8> {
    // The zip library refuses duplicate names and names that are not UTF-8. Give it placeholders of the same length,
    // and patch the real names into the archive afterwards.
    let stand_in = |n: usize, name: &[u8]| {
        let is_first = members[..n].iter().all(|(earlier, _)| earlier != name);
        let usual = String::from_utf8(name.to_vec()).ok().filter(|_| is_first);
        usual.unwrap_or_else(|| format!("{n:~>width$}", width = name.len()))
    };
    let mut zip = zip::ZipWriter::new(Cursor::new(Vec::new()));
    let options = zip::write::SimpleFileOptions::default();
    for (n, (name, member)) in members.iter().enumerate() {
        let name = stand_in(n, name);
        match member {
            Member::File(contents) => {
                zip.start_file(name, options).unwrap();
                zip.write_all(contents).unwrap();
            }
            Member::Symlink(to) | Member::HardLink(to) => {
                zip.add_symlink(name, to, options).unwrap();
            }
        }
    }
    let mut zip = zip.finish().unwrap().into_inner();
    for (n, (name, _)) in members.iter().enumerate() {
        let written = stand_in(n, name).into_bytes();
        while written != *name
            && let Some(at) = position(&zip, &written)
        {
            zip[at..at + name.len()].copy_from_slice(name);
        }
    }
    zip
}

pub(crate) fn position(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window == wanted)
}

fn tar(members: &Members) -> Vec<u8> {
    let mut tar = Vec::new();
    for (name, member) in members {
        if name.len() > 100 {
            tar.extend(header(b"././@LongLink", EntryType::GNULongName, name.len() as u64, ""));
            tar.extend(name);
            tar.resize(tar.len().next_multiple_of(512), 0);
        }
        let name = &name[..name.len().min(100)];
        match member {
            Member::File(contents) => {
                tar.extend(header(name, EntryType::Regular, contents.len() as u64, ""));
                tar.extend(contents);
                tar.resize(tar.len().next_multiple_of(512), 0);
            }
            Member::Symlink(to) => tar.extend(header(name, EntryType::Symlink, 0, to)),
            Member::HardLink(to) => tar.extend(header(name, EntryType::Link, 0, to)),
        }
    }
    tar.extend([0; 1024]);
    tar
}

pub(crate) fn header(name: &[u8], kind: EntryType, size: u64, link: &str) -> [u8; 512] {
    let mut header = tar::Header::new_gnu();
    header.as_old_mut().name[..name.len()].copy_from_slice(name);
    header.set_link_name_literal(link).unwrap();
    header.set_entry_type(kind);
    header.set_size(size);
    header.set_cksum();
    *header.as_bytes()
}

pub(crate) fn compress(format: &str, tar: &[u8]) -> Vec<u8> {
    match format {
        "tar" => tar.to_vec(),
        "tar.gz" => {
            let mut encoder =
                flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::default());
            encoder.write_all(tar).unwrap();
            encoder.finish().unwrap()
        }
        "tar.bz2" => {
            let mut encoder = bzip2::write::BzEncoder::new(Vec::new(), bzip2::Compression::fast());
            encoder.write_all(tar).unwrap();
            encoder.finish().unwrap()
        }
        "tar.xz" => {
            let mut encoder =
                lzma_rust2::XzWriter::new(Vec::new(), lzma_rust2::XzOptions::with_preset(0))
                    .unwrap();
            encoder.write_all(tar).unwrap();
            encoder.finish().unwrap()
        }
        "tar.zst" => {
            ruzstd::encoding::compress_to_vec(tar, ruzstd::encoding::CompressionLevel::Fastest)
        }
        _ => panic!("there is no format {format}"),
    }
}

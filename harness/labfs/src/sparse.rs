//! The bytes of a file, in which a hole takes no memory.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::Arc;

const PAGE: usize = 4096;

/// Clones share their pages until one of them is changed.
#[derive(Clone, Default)]
pub(crate) struct Sparse {
    len: u64,
    /// The pages by their numbers. Whatever is missing, also at the end of a page, is zero.
    pages: BTreeMap<u64, Arc<Vec<u8>>>,
}

impl Sparse {
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    pub(crate) fn set_len(&mut self, len: u64) {
        let (number, offset) = locate(len);
        self.pages.split_off(&(number + 1));
        if let Some(last) = self.pages.get_mut(&number) {
            Arc::make_mut(last).truncate(offset);
        }
        self.len = len;
    }

    pub(crate) fn write(&mut self, at: u64, bytes: &[u8]) {
        for (number, offset, part) in by_page(at, bytes.len()) {
            self.len = self.len.max(at + part.end as u64);
            let page = Arc::make_mut(self.pages.entry(number).or_default());
            page.resize(page.len().max(offset + part.len()), 0);
            page[offset..][..part.len()].copy_from_slice(&bytes[part]);
        }
    }

    /// Returns at most `most` bytes.
    pub(crate) fn read(&self, at: u64, most: usize) -> io::Result<Vec<u8>> {
        let count = usize::try_from(self.len.saturating_sub(at)).unwrap_or(most).min(most);
        let mut bytes = Vec::new();
        bytes.try_reserve_exact(count).map_err(|_| ErrorKind::OutOfMemory)?;
        for (number, offset, part) in by_page(at, count) {
            let stored = self.pages.get(&number).and_then(|page| page.get(offset..));
            let stored = stored.unwrap_or_default();
            bytes.extend_from_slice(&stored[..stored.len().min(part.len())]);
            bytes.resize(part.end, 0);
        }
        Ok(bytes)
    }
}

impl PartialEq for Sparse {
    fn eq(&self, other: &Sparse) -> bool {
        let is_same = |number: &u64| {
            self.pages.get(number) == other.pages.get(number) || {
                let page = |file: &Sparse| file.read(number * PAGE as u64, PAGE).ok();
                page(self) == page(other)
            }
        };
        self.len == other.len && self.pages.keys().chain(other.pages.keys()).all(is_same)
    }
}

/// Returns the number of the page that has this position, and the offset in it.
fn locate(at: u64) -> (u64, usize) {
    (at / PAGE as u64, usize::try_from(at % PAGE as u64).expect("a page is small"))
}

/// Splits `count` bytes at a position into pages: the number of each, the offset in it, and its part of the bytes.
fn by_page(at: u64, count: usize) -> impl Iterator<Item = (u64, usize, Range<usize>)> {
    let mut done = 0;
    std::iter::from_fn(move || {
        let (number, offset) = locate(at + done as u64);
        let part = done..count.min(done + PAGE - offset);
        done = part.end;
        (!part.is_empty()).then_some((number, offset, part))
    })
}

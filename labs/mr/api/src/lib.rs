//! The Lab 1 interface: the applications that a MapReduce worker runs, and the layout of their
//! output.
//!
//! A worker calls the map and reduce functions of an [`App`], such as [`WordCount`] or [`Indexer`].
//! [`partition`] assigns each key to a reduce task, and [`output_name`] names that task's output
//! file.
//!
//! Section numbers refer to the MapReduce paper by Dean and Ghemawat (OSDI 2004).

use std::collections::BTreeSet;

/// A job's map and reduce functions (section 2). Both are deterministic: the same arguments always
/// give the same result.
pub trait App: Send + Sync {
    /// Returns the key/value pairs for one input file. Keys and values may be empty or contain
    /// spaces, but never contain tabs or line breaks.
    fn map(&self, file: &str, contents: &str) -> Vec<(String, String)>;

    /// Combines all the values for one key. The values may be in any order.
    fn reduce(&self, key: &str, values: &[String]) -> String;
}

/// Returns the reduce task to which a key belongs, from 0 to `reduces - 1` (section 4.1). The hash is FNV-1a, as in MIT's lab.
///
/// # Panics
///
/// If `reduces` is 0.
#[track_caller]
pub fn partition(key: &str, reduces: usize) -> usize {
    assert!(reduces > 0, "a job has at least one reduce task");
    let hash = key
        .bytes()
        .fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    (hash & 0x7fff_ffff) as usize % reduces
}

/// Returns the name of a reduce task's output file. The file contains one `key value` line for each
/// of the task's keys.
pub fn output_name(reduce: usize) -> String {
    format!("mr-out-{reduce}")
}

/// Counts how often each word occurs (section 2.1).
#[derive(Debug, Clone, Copy)]
pub struct WordCount;

impl App for WordCount {
    fn map(&self, _file: &str, contents: &str) -> Vec<(String, String)> {
        words(contents).map(|word| (word.to_owned(), "1".to_owned())).collect()
    }

    fn reduce(&self, _word: &str, ones: &[String]) -> String {
        ones.len().to_string()
    }
}

/// Lists the files in which each word occurs (section 2.3).
#[derive(Debug, Clone, Copy)]
pub struct Indexer;

impl App for Indexer {
    fn map(&self, file: &str, contents: &str) -> Vec<(String, String)> {
        let distinct: BTreeSet<&str> = words(contents).collect();
        distinct.into_iter().map(|word| (word.to_owned(), file.to_owned())).collect()
    }

    fn reduce(&self, _word: &str, files: &[String]) -> String {
        let mut files = files.to_vec();
        files.sort();
        format!("{} {}", files.len(), files.join(","))
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    // An accent may follow its letter as a character of its own.
    let is_letter = |c: char| c.is_alphabetic() || ('\u{300}'..='\u{36f}').contains(&c);
    text.split(move |c| !is_letter(c)).filter(|word| !word.is_empty())
}

#[test]
fn the_hash_is_fnv_1a() {
    assert_eq!(partition("foobar", usize::MAX), 0xbf9c_f968 & 0x7fff_ffff);
}

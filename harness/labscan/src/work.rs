//! Collects a student's work from the `src` folders of the labs' crates. The work consists only of the Rust files that
//! the compiler reads.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use labbase::Root;

use crate::outline::Outlines;
use crate::{Files, is_source_of, modules};

/// Maximum total size of one crate's files, in bytes.
pub const MAX_BYTES: usize = 1 << 20;

/// The reason recorded in `Work::ignored` for a Rust file that the compiler would not read.
pub const UNUSED: &str = "no `mod` names it";

/// The prefix of the reason recorded in `Work::ignored` when a whole crate is left out.
const LEFT_OUT: &str = "left out, because ";

pub const NOT_A_SOURCE: &str = "not a Rust source of the labs";

pub const NOT_REGULAR: &str = "not a regular file";

/// A Rust file in the `src` folder of a lab.
#[derive(PartialEq, Hash)]
pub enum Source {
    Text(Vec<u8>),
    /// The file was not read, for the given reason. This is an error only if the compiler needs the file.
    Unavailable(String),
}

/// A workspace's Rust files, keyed by paths such as `raft/src/lib.rs`.
pub type Sources = BTreeMap<String, Source>;

#[derive(Debug, Clone, Default)]
pub struct Work {
    /// The source files, such as `raft/src/lib.rs`.
    pub files: Files,
    /// The paths of all other files and folders, each with the reason why it is ignored.
    pub ignored: BTreeMap<String, String>,
    /// The crates that cannot be read, each with the reason. Their `src` folders are also listed in `ignored`.
    left_out: BTreeMap<String, String>,
}

impl Work {
    /// Keeps the sources that the compiler reads. If a crate is unreadable, it is left out and the other crates are
    /// kept. Only the labs that use the unreadable crate then lose points.
    pub fn of(sources: Sources, crates: &[&str]) -> Work {
        Work::select(sources, crates, &mut Outlines::default())
    }

    pub(crate) fn select(mut sources: Sources, crates: &[&str], outlines: &mut Outlines) -> Work {
        let mut work = Work::default();
        for name in crates {
            match take_crate(&mut sources, name, outlines) {
                Ok(files) => work.files.extend(files),
                Err(why) => {
                    work.ignored.insert(format!("{name}/src/"), format!("{LEFT_OUT}{why}"));
                    work.left_out.insert((*name).to_owned(), why);
                }
            }
        }
        work.ignored.extend(sources.into_keys().map(|path| (path, UNUSED.to_owned())));
        work
    }

    /// Reads the `src` folders of these crates in the workspace at `root`. As in grading, symbolic links are not
    /// followed.
    ///
    /// # Errors
    ///
    /// Returns an error that names the file or folder if one cannot be read.
    pub fn read(root: &Root, crates: &[&str]) -> io::Result<Work> {
        let (sources, others) = Work::read_sources(root, crates)?;
        let mut work = Work::of(sources, crates);
        work.ignored.extend(others);
        Ok(work)
    }

    /// Reads the Rust files of these crates without parsing them. Also returns the paths of the other files, each with
    /// the reason why it is ignored.
    pub(crate) fn read_sources(
        root: &Root,
        crates: &[&str],
    ) -> io::Result<(Sources, BTreeMap<String, String>)> {
        let mut sources = Sources::new();
        let mut others = BTreeMap::new();
        let mut open: Vec<String> = crates.iter().map(|name| (*name).to_owned()).collect();
        while let Some(path) = open.pop() {
            let file = root.join(&path);
            let named = |error: io::Error| io::Error::new(error.kind(), format!("{path}: {error}"));
            let Ok(found) = file.symlink_metadata() else { continue };
            if found.is_dir() && !path.contains('/') {
                open.push(format!("{path}/src"));
            } else if found.is_dir() {
                for entry in fs::read_dir(&file).map_err(named)? {
                    open.push(format!("{path}/{}", entry.map_err(named)?.file_name().display()));
                }
            } else if !is_gradable(&path) {
                let why = if found.is_file() { NOT_A_SOURCE } else { NOT_REGULAR };
                others.insert(path, why.to_owned());
            } else if found.is_file() {
                let source = Source::new(fs::read(&file).map_err(named)?);
                sources.insert(path, source);
            } else {
                sources.insert(path, Source::Unavailable(NOT_REGULAR.to_owned()));
            }
        }
        Ok((sources, others))
    }

    /// Returns why a crate cannot be read, or `None` if it can.
    pub fn why_left_out(&self, name: &str) -> Option<&str> {
        self.left_out.get(name).map(String::as_str)
    }

    pub fn has(&self, name: &str) -> bool {
        self.files.contains_key(&format!("{name}/src/lib.rs"))
    }
}

/// Returns the files in the `src` folders of these crates.
pub fn sources(files: &Files, crates: &[&str]) -> Files {
    let mut files = files.clone();
    files.retain(|path, _| crates.iter().any(|name| is_source_of(name, path)));
    files
}

impl Source {
    pub fn new(contents: Vec<u8>) -> Source {
        if contents.len() > MAX_BYTES {
            return Source::Unavailable(format!("larger than {MAX_BYTES} bytes"));
        }
        Source::Text(contents)
    }
}

/// Returns the Rust files in the `src` folders of these crates that the compiler would not read.
pub fn unused(files: &Files, crates: &[&str]) -> Vec<String> {
    let is_wanted =
        |path: &str| is_rust(path) && crates.iter().any(|name| is_source_of(name, path));
    let sources = files.iter().filter(|(path, _)| is_wanted(path));
    let sources: Sources =
        sources.map(|(path, text)| (path.clone(), Source::Text(text.clone()))).collect();
    let needed = modules::needed(&sources, crates, &mut Outlines::default());
    sources.into_keys().filter(|path| !needed.contains_key(path)).collect()
}

/// Finds the files that the compiler reads for one crate. Removes those files from `sources`, and returns them.
fn take_crate(sources: &mut Sources, name: &str, outlines: &mut Outlines) -> Result<Files, String> {
    let mut files = Files::new();
    let mut unavailable = None;
    for (path, handed_in_as) in modules::needed(sources, &[name], outlines) {
        match sources.remove(&handed_in_as) {
            Some(Source::Text(text)) => drop(files.insert(path, text)),
            Some(Source::Unavailable(why)) => {
                unavailable = Some(format!("{handed_in_as} is {why}"));
            }
            None => {}
        }
    }
    let bytes: usize = files.values().map(Vec::len).sum();
    if bytes > MAX_BYTES {
        return Err(format!("{name}/src has {bytes} bytes of sources; the limit is {MAX_BYTES}"));
    }
    unavailable.map_or(Ok(files), Err)
}

fn is_rust(path: &str) -> bool {
    Path::new(path).extension().is_some_and(|found| found == "rs")
}

/// Returns `true` if `path` names a Rust file and is valid on every system. The path must not contain `..`, and its
/// folder names must not be empty or contain a dot. These rules keep two paths from colliding.
///
/// Hidden files are rejected, because `tar` on macOS adds metadata files such as `._lib.rs`, which are not Rust.
pub fn is_gradable(path: &str) -> bool {
    let is_folder = |name: &str| !name.is_empty() && !name.contains('.');
    is_rust(path)
        && path.len() <= 255
        && path.rsplit('/').skip(1).all(is_folder)
        && path.chars().all(|c| c.is_ascii_alphanumeric() || "/_-.".contains(c))
        && !path.contains("..")
        && !path.contains("/.")
}

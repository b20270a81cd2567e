//! The steps of a path. [`Path::components`] alone drops a final `/` or `/.`, which matters to Linux.

use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf, is_separator};

use labrt::place::with_slashes;

#[derive(Clone, Copy)]
pub(crate) enum Step<'a> {
    Down(&'a OsStr),
    /// `..`
    Up,
    /// A final `.`
    Stay,
}

/// A path from the root, which is also the working directory.
pub(crate) struct Walk<'a> {
    pub(crate) steps: Vec<Step<'a>>,
    pub(crate) ends_with_slash: bool,
}

impl Walk<'_> {
    pub(crate) fn of(path: &Path) -> Walk<'_> {
        let step = |component| match component {
            Component::Normal(name) => Some(Step::Down(name)),
            Component::ParentDir => Some(Step::Up),
            _ => None,
        };
        let mut steps: Vec<Step<'_>> = path.components().filter_map(step).collect();
        let text = path.to_string_lossy();
        if text.rsplit(is_separator).find(|name| !name.is_empty()) == Some(".") {
            steps.push(Step::Stay);
        }
        Walk { steps, ends_with_slash: text.ends_with(is_separator) }
    }

    /// Returns the same walk from a real directory, which it cannot leave.
    pub(crate) fn inside(&self, root: &Path) -> PathBuf {
        let (mut path, mut depth) = (root.join("."), 0);
        for step in &self.steps {
            match step {
                Step::Down(name) => {
                    depth += 1;
                    path.push(name);
                }
                Step::Up if depth > 0 => {
                    depth -= 1;
                    path.push("..");
                }
                Step::Up | Step::Stay => path.push("."),
            }
        }
        if self.ends_with_slash {
            path.push("");
        }
        path
    }
}

pub(crate) fn shown(path: &Path) -> String {
    with_slashes(&path.to_string_lossy())
}

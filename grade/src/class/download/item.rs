//! Lists and names the files and folders in a download, before any platform-specific parsing.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use encoding_rs::mem::decode_latin1;

use crate::files::archive::stream::without_ending;

pub(crate) const GRADESCOPE_INDEX: &str = "submission_metadata.yml";

/// Files that belong to no student. Gradescope, Brightspace, macOS and Windows add them to a download.
pub(crate) const NOBODYS: [&str; 6] =
    [GRADESCOPE_INDEX, "index.html", "__MACOSX", ".DS_Store", "Thumbs.db", "desktop.ini"];

/// A file or a folder that was handed in.
#[derive(Debug, Clone)]
pub(crate) struct Item {
    pub(crate) path: PathBuf,
    /// The name that is used to identify the student. It is the name of the item or of its enclosing folder, without
    /// any archive extension.
    pub(crate) name: String,
    /// `true` if `name` comes from the enclosing folder.
    pub(crate) is_in_folder: bool,
}

impl Item {
    pub(crate) fn of(path: PathBuf) -> Item {
        Item { name: stem(&path), path, is_in_folder: false }
    }

    /// Formats the path for use in a message.
    pub(crate) fn show(&self) -> String {
        self.path.display().to_string()
    }

    pub(crate) fn may_be_work(&self) -> bool {
        without_ending(&file_name(&self.path)).is_some() || self.path.is_dir()
    }

    pub(crate) fn folder(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// Returns the path that `name` was taken from.
    pub(crate) fn named(&self) -> &Path {
        if self.is_in_folder { self.folder() } else { &self.path }
    }
}

/// Lists the files and folders in a folder, skipping tool-generated ones.
pub(crate) fn children(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for child in fs::read_dir(folder).with_context(|| folder.display().to_string())? {
        let child = child?;
        let name = file_name(&child.path());
        // Skip symlinks, because they could point to another student's work. `file_type` does not follow links, so
        // `is_file` and `is_dir` are both `false` for a symlink.
        let kind = child.file_type()?;
        let is_clutter = name.starts_with('.') || name == "target" || NOBODYS.contains(&&*name);
        if (kind.is_file() || kind.is_dir()) && !is_clutter {
            found.push(child.path());
        }
    }
    found.sort();
    Ok(found)
}

/// Returns a file's name. One that is not UTF-8 gets a character for each byte, so that distinct names stay distinct.
pub(crate) fn file_name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_str().map_or_else(|| decode_latin1(name.as_encoded_bytes()).into(), str::to_owned)
}

pub(crate) fn stem(path: &Path) -> String {
    let name = file_name(path);
    without_ending(&name).unwrap_or(&name).to_owned()
}

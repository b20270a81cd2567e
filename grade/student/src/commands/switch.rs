//! `grade use`: switches between the supplied version of a crate and the student's own.
//!
//! Switching only sets or removes a key in the crate's `Cargo.toml`. No source file is moved or changed, and `src`
//! is always the folder that gets submitted.

use std::fs;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use labbase::Root;
use labrecord::words;
use labscan::course::supplied_reminder;
use labscan::dependencies::builds_supplied;
use labworkspace::files::workspace;
use labworkspace::labs::{BESIDE, Labs, NOTICE, Place, crates_of};
use toml_edit::{DocumentMut, Item, table, value};

use crate::print::print;

/// Switch between your own crates and the versions supplied by your course. Your code is not modified.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Which version to build.
    version: Version,
    /// Crates to switch, such as raft [default: all supplied crates].
    #[arg(value_delimiter = ',')]
    crates: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Version {
    Supplied,
    Own,
}

pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let root = workspace::find(root)?;
    let labs = Labs::read(&root)?;
    // Include the crates that are currently switched to a supplied version, even if an update has removed that version.
    let (beside, in_use) = (labs.placed(Place::Beside), in_use(&root, &labs));
    let mut known = crates_of(labs.all());
    known.retain(|name| beside.contains(name) || in_use.contains(name));
    ensure!(
        !known.is_empty(),
        "nothing to switch: no crate has both your version and a supplied one"
    );

    let mut crates: Vec<&str> = options.crates.iter().map(String::as_str).collect();
    for name in &crates {
        ensure!(
            known.contains(name),
            "cannot switch `{name}`: expected one of {}",
            known.join(", ")
        );
    }
    if crates.is_empty() {
        crates = known;
    }
    for name in &crates {
        let file = root.join(name).join("Cargo.toml");
        switch(&file, options.version).with_context(|| file.display().to_string())?;
    }
    if options.version == Version::Own {
        print(&format!("Using your {}.\n", words::list(crates)));
    }
    print(&supplied_reminder(&root, labs.all()).unwrap_or_default());
    Ok(ExitCode::SUCCESS)
}

/// Returns the crates that are currently switched to their supplied version.
pub(crate) fn in_use<'a>(root: &Root, labs: &'a Labs) -> Vec<&'a str> {
    let mut crates = crates_of(labs.all());
    crates.retain(|name| builds_supplied(root, name));
    crates
}

/// Prints a reminder if supplied crates are in use.
pub(crate) fn remind(root: &Root, labs: &Labs) {
    eprint!("{}", supplied_reminder(root, labs.all()).unwrap_or_default());
}

fn switch(file: &Path, version: Version) -> Result<()> {
    let text = fs::read_to_string(file)?;
    let switched = switched(&text, version)?;
    if switched != text {
        fs::write(file, switched)?;
    }
    Ok(())
}

/// Edits a manifest to select `version`, preserving everything else in it.
fn switched(text: &str, version: Version) -> Result<String> {
    let mut manifest: DocumentMut = text.parse().map_err(labworkspace::files::text::brief)?;
    let library = format!("{BESIDE}/lib.rs");
    if version == Version::Own {
        remove(&mut manifest, "lib", "path", &library);
        // A lab folder of 2027.1 or earlier also has a build script while it is switched.
        remove(&mut manifest, "package", "build", NOTICE);
    } else {
        let keys = manifest.entry("lib").or_insert_with(table).as_table_like_mut();
        let path = keys.context("`lib` is not a table")?.entry("path").or_insert(value(&library));
        ensure!(path.as_str() == Some(&library), "remove your `path` from [lib] first");
    }
    let switched = manifest.to_string();
    Ok(if text.contains("\r\n") {
        switched.replace("\r\n", "\n").replace('\n', "\r\n")
    } else {
        switched
    })
}

/// Removes a key if it has this value, and its table if that is then empty.
fn remove(manifest: &mut DocumentMut, table: &str, key: &str, value: &str) {
    if let Some(keys) = manifest.as_table_mut().get_mut(table).and_then(Item::as_table_like_mut)
        && keys.get(key).and_then(Item::as_str) == Some(value)
    {
        keys.remove(key);
        if keys.is_empty() {
            manifest.remove(table);
        }
    }
}

/// Returns a copy of a crate's manifest that selects the student's own version. Returns `None` if the manifest cannot
/// be parsed.
pub(crate) fn undone(manifest: &[u8]) -> Option<Vec<u8>> {
    Some(switched(str::from_utf8(manifest).ok()?, Version::Own).ok()?.into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn switching_back_restores_the_manifest() {
        let plain = "[package]\nname = 'raft' # mine\n\n[dependencies]\nrand = '1'\n";
        for text in
            [plain, &plain.replace('\n', "\r\n"), &format!("{plain}\n[lib]\ndoctest = false\n")]
        {
            let supplied = switched(text, Version::Supplied).unwrap();
            assert!(supplied.contains("path = \"supplied/lib.rs\""), "{supplied}");
            assert_eq!(switched(&supplied, Version::Supplied).unwrap(), supplied);
            assert_eq!(switched(&supplied, Version::Own).unwrap(), text);
            let released = supplied.replace("name =", "build = 'supplied-notice.rs'\nname =");
            assert_eq!(switched(&released, Version::Own).unwrap(), text);
        }
    }

    #[test]
    fn a_key_added_by_the_student_is_preserved() {
        let text = "[lib]\npath = 'mine.rs'\n";
        let error = switched(text, Version::Supplied).unwrap_err();
        assert_eq!(error.to_string(), "remove your `path` from [lib] first");
        assert_eq!(switched(text, Version::Own).unwrap(), text);
    }
}

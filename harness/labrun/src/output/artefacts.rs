//! Writes the files for a run to cargo's target directory, as `target/lab/<test>-<seed>.<ending>`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use labbase::Root;
use labrecord::{RunRecord, Seed};
use labrt::place::with_slashes;
use labsupervisor::remembered::{self, Remembered, stem};
use labsupervisor::variables::Values;
use labworld::report::Attachment;

use crate::settings::{Seeds, Settings, Timelines};

/// Writes a run's attachments. Returns a map from each kind of attachment to its path.
///
/// If a file cannot be written, the map holds the path followed by the error, so that the report can still be printed.
pub(crate) fn write<'a>(
    test: &str,
    seed: Seed,
    attachments: impl Iterator<Item = &'a Attachment>,
) -> BTreeMap<String, String> {
    let one = |attachment: &Attachment| {
        (attachment.what.to_owned(), write_one(test, seed, attachment.ending, &attachment.text))
    };
    attachments.map(one).collect()
}

/// Writes a replay file. Returns its path, or an error message if it could not be written.
pub(crate) fn replay(test: &str, seed: Seed, contents: &str) -> String {
    write_one(test, seed, "replay", contents)
}

/// Saves the whole text of a report that is shown short, and a copy of its timeline. Returns their paths.
///
/// The files are named after the test's part, since two paths with the test's name would take four rows of a terminal.
///
/// # Errors
///
/// Returns an error if the text cannot be written.
pub fn keep_report(record: &RunRecord, text: &str) -> io::Result<(String, Option<String>)> {
    let part = record.part.replace(|character: char| !character.is_alphanumeric(), "_");
    let [report, page] =
        ["txt", "html"].map(|ending| folder().join(format!("last-{part}.{ending}")));
    fs::create_dir_all(folder())?;
    fs::write(&report, text)?;
    // An earlier failure's timeline must not pass for this one's.
    let _ = fs::remove_file(&page);
    let timeline = record.artefacts.get("timeline");
    let is_copied = timeline.is_some_and(|path| fs::copy(place(Path::new(path)), &page).is_ok());
    let typed = |path: &Path| as_typed(path, workspace().path());
    Ok((typed(&report), is_copied.then(|| typed(&page))))
}

/// Removes the stale timelines and histories of a test that has now passed. With `LAB_SEED`, only that seed's are removed.
pub(crate) fn remove_pages(test: &str, settings: &Settings) {
    if settings.timelines == Timelines::Always || settings.supervised {
        return;
    }
    let only = match settings.seeds {
        Seeds::One(seed) => Some(seed),
        Seeds::Derived(_) => None,
    };
    remembered::remove_pages(&folder(), test, only);
}

/// Returns the remembered seeds of this test binary, for the variables that are set.
pub fn remembered() -> Remembered {
    Remembered::new(&folder(), Values::from_env().0)
}

fn write_one(test: &str, seed: Seed, ending: &str, contents: &str) -> String {
    let folder = folder();
    let path = folder.join(format!("{}-{seed}.{ending}", stem(test)));
    let written = fs::create_dir_all(&folder).and_then(|()| fs::write(&path, contents));
    match written {
        Ok(()) => as_typed(&path, workspace().path()),
        Err(error) => format!("{} was not written: {error}", path.display()),
    }
}

/// Formats a path as a user would type it in the workspace root: relative if possible, and with forward slashes.
pub(crate) fn as_typed(path: &Path, workspace: &Path) -> String {
    with_slashes(&path.trim_prefix(workspace).to_string_lossy())
}

/// Resolves a user-supplied path relative to the workspace root. The current directory would be the wrong base, because
/// cargo runs each test in its package's directory.
pub(crate) fn place(path: &Path) -> PathBuf {
    workspace().path().join(path)
}

/// Returns the root of the workspace that contains the current directory. Outside a workspace, returns the current
/// directory.
pub fn workspace() -> Root {
    let here = env::current_dir().unwrap_or_default();
    let is_workspace = |path: &&Path| path.join("Cargo.lock").exists();
    Root::new(here.ancestors().find(is_workspace).unwrap_or(&here))
}

/// Returns the directory to which this test binary writes timelines, replay files and other output.
///
/// This is `target/lab` for a binary named `lab-<hash>` or `lab2-<hash>` anywhere under `target/<profile>`. Other test
/// binaries, some of which fail on purpose, get separate directories.
pub fn folder() -> PathBuf {
    folder_of(&env::current_exe().unwrap_or_default())
}

fn folder_of(program: &Path) -> PathBuf {
    let name = program.file_name().and_then(|name| name.to_str()?.rsplit_once('-'));
    // The file name has no `-<hash>` suffix when `grade` runs a renamed copy of the binary. `grade` runs that copy in a
    // separate working directory, so use a relative path.
    let Some((name, _hash)) = name else { return "target/lab".into() };
    let is_lab = name.trim_end_matches(|c: char| c.is_ascii_digit()) == "lab";
    let target = target_of(program).map_or_else(|| workspace().join("target"), Path::to_owned);
    target.join(if is_lab { "lab" } else { name })
}

/// Returns the directory in which cargo has built a binary, such as `target`. With `--target` or `build.target`, the
/// profile directory is one level further down.
pub fn target_of(program: &Path) -> Option<&Path> {
    let folder = profile_of(program)?.parent()?;
    if folder.ends_with(labrt::sim::TARGET) { folder.parent() } else { Some(folder) }
}

/// Returns the profile directory that contains a binary, such as `target/debug`. Depending on the cargo version, the
/// binary is in `deps` or `examples`, or somewhere under `build`.
pub fn profile_of(program: &Path) -> Option<&Path> {
    let mut below_workspace =
        program.ancestors().take_while(|folder| !folder.join("Cargo.lock").exists());
    below_workspace
        .find(|folder| ["deps", "examples", "build"].iter().any(|name| folder.ends_with(name)))?
        .parent()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_in_the_same_folder_with_either_layout_of_cargo() {
        for (program, folder) in [
            ("/release/target/debug/deps/lab-01ab", "/release/target/lab"),
            ("/w/target/debug/build/kvsrv-lab/01ab/out/lab2-01ab", "/w/target/lab"),
            ("/w/target/release/build/selftest/01ab/out/selftest-01ab", "/w/target/selftest"),
            (&format!("/w/target/{}/debug/deps/lab-01ab", labrt::sim::TARGET), "/w/target/lab"),
            ("/debug/work/01ab/lab", "target/lab"),
        ] {
            assert_eq!(folder_of(Path::new(program)), Path::new(folder));
        }
    }
}

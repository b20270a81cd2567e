//! Repairs the times that cargo goes by, after the system's clock has gone back.
//!
//! Cargo rebuilds a crate if a source is newer than its build. A build that is dated in the future would outlast every edit,
//! as happens on a dual-boot laptop whose systems disagree about the time zone.

use std::fs::{self, FileTimes};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use labbase::Root;

/// Makes cargo redo the builds in the folder `target` that are dated in the future. Returns `true` if there were any.
///
/// # Errors
///
/// If such a file belongs to another user. The message tells the user what to do.
pub fn expire_future_builds(root: &Root, target: &Path) -> io::Result<bool> {
    expire(root, target).map_err(|error| {
        let target = target.display();
        io::Error::other(format!(
            "cargo would ignore your edits, because {target} has builds that are dated in the future, and their times \
             cannot be changed: {error}. Check the system's clock, and run `cargo clean`"
        ))
    })
}

fn expire(root: &Root, target: &Path) -> io::Result<bool> {
    // A profile's folder is `debug`, or `TRIPLE/debug`.
    let folders = subfolders(target).flat_map(|folder| subfolders(&folder).chain([folder]));
    let profiles = folders.filter(|folder| folder.join("incremental").exists());
    #[expect(clippy::disallowed_methods, reason = "a file's time, outside the simulation")]
    let mut builds: Vec<_> =
        profiles.flat_map(|folder| newer(&folder.join("build"), SystemTime::now())).collect();
    if builds.is_empty() {
        return Ok(false);
    }

    // A file server's clock may be ahead of ours, and another cargo may be building right now.
    let probe = target.join("clock");
    fs::write(&probe, "\n")?;
    let now = fs::metadata(probe)?.modified()?;
    builds.retain(|(_, time)| *time > now);
    if builds.is_empty() {
        return Ok(false);
    }

    let set = |file, time| fs::set_times(file, FileTimes::new().set_modified(time));
    // Cargo would rebuild these sources at every command, until the clock has caught up with them.
    for (source, _) in newer(root.path(), now) {
        let _ = set(source, now);
    }
    for (build, _) in builds {
        set(build, SystemTime::UNIX_EPOCH)?;
    }
    Ok(true)
}

fn subfolders(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_type().is_ok_and(|it| it.is_dir())).map(|entry| entry.path())
}

/// Returns the files below `folder` that are newer than `limit`, with their times. Skips links, `.git` and build folders.
fn newer(folder: &Path, limit: SystemTime) -> Vec<(PathBuf, SystemTime)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let Ok(about) = entry.metadata() else { continue };
        if about.is_dir() && !["target", ".git"].iter().any(|name| entry.file_name() == *name) {
            files.extend(newer(&entry.path(), limit));
        } else if about.is_file()
            && let Ok(time) = about.modified()
            && time > limit
        {
            files.push((entry.path(), time));
        }
    }
    files
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn only_times_in_the_future_change() {
        let scratch = tempfile::tempdir().unwrap();
        let (root, target) = (Root::new(scratch.path()), scratch.path().join("target"));
        let time = |file: &str| fs::metadata(root.join(file)).unwrap().modified().unwrap();
        let (now, hour) = (time(""), Duration::from_hours(1));
        let create = |file: &str, time| {
            fs::create_dir_all(root.join(file).with_file_name("")).unwrap();
            fs::write(root.join(file), "").unwrap();
            fs::set_times(root.join(file), FileTimes::new().set_modified(time)).unwrap();
        };
        let expire = || expire_future_builds(&root, &target).unwrap();
        assert!(!expire(), "nothing is built yet");

        let past = ["labrt/lib.rs", "target/debug/build/labrt/1/out/lib"];
        let kept = [".git/index", "target/lab/remembered/seed"];
        let builds = ["target/debug/build/raft/1/out/lib", "target/arm/release/build/raft/1/lib"];
        for profile in ["debug", "arm/release"] {
            fs::create_dir_all(target.join(profile).join("incremental")).unwrap();
        }
        for file in past {
            create(file, now - hour);
        }
        for file in kept.into_iter().chain(["raft/src/lib.rs"]) {
            create(file, now + hour);
        }
        assert!(!expire(), "cargo notices a source in the future");

        for file in builds {
            create(file, now + hour);
        }
        assert_eq!([expire(), expire()], [true, false]);
        assert_eq!(builds.map(time), [SystemTime::UNIX_EPOCH; 2]);
        assert_eq!((past.map(time), kept.map(time)), ([now - hour; 2], [now + hour; 2]));
        assert!((now..now + hour).contains(&time("raft/src/lib.rs")));
    }
}

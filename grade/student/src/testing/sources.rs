//! Makes builds use the sources as they are now, whatever their modification times.

use std::fs;

use anyhow::{Context as _, Result};
use labbase::Root;
use labscan::clock::expire_future_builds;
use labscan::sources::Sources;
use labworkspace::labs::{Lab, Labs};

use super::cargo::{self, Build};
use super::suite::TestBinary;

/// Makes the next build notice every change since the last command. Returns the sources that it will then use.
pub(crate) fn refresh(root: &Root, labs: &Labs) -> Result<Sources> {
    let (sources, target) = (Sources::read(root, labs.all()), cargo::target(root));
    expire_future_builds(root, &target)?;
    sources.touch_changed(&target);
    Ok(sources)
}

/// Builds a lab's tests for a score.
///
/// [`refresh`] is not enough for that: a plain cargo command may have built an edit that was then undone. So the lab's
/// crates are rebuilt, unless the binary is still the one that this function built from the same sources.
pub(crate) fn current_tests(build: &Build, lab: &Lab, labs: &Labs) -> Result<TestBinary> {
    let sources = Sources::read(&build.root, labs.used_by(labs.hosted_by(lab)));
    let checksums = sources.checksums();
    let stamp_of = |binary: &TestBinary| -> Result<String> {
        Ok(format!("{:?}\n{checksums}", fs::metadata(&binary.path)?.modified()?))
    };
    let folder = cargo::target(&build.root).join("built-from").join(&lab.tests);
    let file = folder.join(&lab.binary).with_extension("txt");

    let stamp = fs::read_to_string(&file).unwrap_or_default();
    if stamp.ends_with(&checksums)
        && let Ok(binary) = build.tests_of(lab)
        && stamp_of(&binary)? == stamp
    {
        return Ok(binary);
    }

    sources.touch_libraries().context("cannot update the times of the sources")?;
    let binary = build.tests_of(lab)?;
    fs::create_dir_all(folder)?;
    fs::write(file, stamp_of(&binary)?)?;
    Ok(binary)
}

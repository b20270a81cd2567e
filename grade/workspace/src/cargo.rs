//! Runs cargo, and asks it where it builds.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context as _, Result, bail};
use labbase::Root;
use serde_json::Value;

use crate::files::workspace::resolved;

/// Returns the path of the cargo executable that started this program. Returns plain `cargo` if this program was
/// started directly.
pub fn program() -> OsString {
    env::var_os("CARGO").unwrap_or_else(|| "cargo".into())
}

/// Runs cargo in `folder` and returns its standard output. If cargo fails, the error includes everything it printed.
pub fn run(folder: &Path, args: &[&str], env: &[(&str, &str)]) -> Result<Vec<u8>> {
    let mut cargo = Command::new(program());
    cargo.args(args).current_dir(folder).envs(env.iter().copied());
    let output = cargo.output().context("failed to run cargo")?;
    if !output.status.success() {
        let printed = [output.stdout, output.stderr].concat();
        bail!("cargo {}:\n{}", args.join(" "), String::from_utf8_lossy(&printed).trim_end());
    }
    Ok(output.stdout)
}

/// Returns the folder in which cargo builds the workspace at `root`. That is `target`, unless the user has configured
/// `build.target-dir` or `build.build-dir`. A test binary finds the same folder from its own path.
///
/// Also returns `target` if cargo cannot read the workspace. The next build reports why.
pub fn target(root: &Root) -> PathBuf {
    thread_local!(static KNOWN: RefCell<BTreeMap<PathBuf, PathBuf>> = RefCell::default());
    let ask = || {
        let arguments =
            ["metadata", "--no-deps", "--format-version=1", "--manifest-path=Cargo.toml"];
        let metadata: Value =
            serde_json::from_slice(&run(root.path(), &arguments, &[]).ok()?).ok()?;
        let folder = Path::new(metadata["build_directory"].as_str()?);
        // Keep the caller's spelling of `root`, in which cargo has resolved any links.
        Some(root.path().join(folder.trim_prefix(metadata["workspace_root"].as_str()?)))
    };
    let find = || ask().unwrap_or_else(|| root.join("target"));
    KNOWN.with_borrow_mut(|known| known.entry(root.path().into()).or_insert_with(find).clone())
}

/// Returns `true` if `folder` is inside a cargo target folder, whether this workspace's or another's.
pub fn is_in_target(folder: &Path, root: &Root) -> bool {
    let configured = resolved(&target(root)).ok();
    folder.ancestors().any(|ancestor| {
        let tag = fs::read_to_string(ancestor.join("CACHEDIR.TAG")).unwrap_or_default();
        let is_default =
            ancestor.ends_with("target") && ancestor.with_file_name("Cargo.toml").exists();
        is_default || tag.contains("cargo") || configured.as_deref() == Some(ancestor)
    })
}

//! The libraries whose names stand for `labrt`'s simulated types in a workspace's `[workspace.dependencies]`, and
//! the checks that solutions get these, and testers the real ones.
//!
//! A missing `std` needs a check of its own, because the code still compiles, and the scan allows std's threads.

use std::collections::BTreeMap;

#[cfg(feature = "scan")]
use labbase::Root;

#[cfg(feature = "scan")]
use crate::{dependencies, scanner, work::Work};

/// The libraries' names. The package behind each is called `labrt-NAME`.
pub const SIMULATED: [&str; 4] = ["crossbeam-channel", "parking_lot", "rand", "std"];

/// The line in `[dependencies]` that gives a solution the simulated `std`.
pub const STD_LINE: &str = "std.workspace = true";

/// The entry of `[workspace.dependencies]` that [`STD_LINE`] refers to. `cargo remove std` deletes both.
const SHARED_STD_LINE: &str = r#"std = { package = "labrt-std", path = "labrt/std" }"#;

/// Returns `true` if the simulated `std` replaces the item with this path, such as `std::time::Instant::now`.
pub(crate) fn is_replaced(item: &str) -> bool {
    match item.split("::").collect::<Vec<_>>()[..] {
        ["std", "thread", "AccessError" | "LocalKey", ..] => false,
        ["std", "thread", ..] | ["std", "time", "Instant" | "SystemTime" | "UNIX_EPOCH", ..] => {
            true
        }
        ["std", "sync", name, ..] => {
            let families = ["Barrier", "Condvar", "Mutex", "RwLock", "WaitTimeoutResult", "mpsc"];
            families.iter().any(|family| name.starts_with(family))
        }
        _ => false,
    }
}

/// Checks that each of a student's `crates` has the simulated `std`, or names nothing that it replaces. A workspace
/// without `labrt` simulates nothing, and always passes.
///
/// # Errors
///
/// Returns the line to add.
#[cfg(feature = "scan")]
pub fn check_solutions(root: &Root, crates: &[&str]) -> Result<(), String> {
    if !root.join("labrt/Cargo.toml").exists() {
        return Ok(());
    }
    // Every test run calls this, so it reads sources only if the line is missing.
    for name in crates.iter().filter(|name| dependencies::has_real_std(root, name)) {
        let reason = if dependencies::builds_supplied(root, name) {
            Some(format!("the supplied {name} uses std's threads and time"))
        } else {
            // The scan reports sources that cannot be read.
            let work = Work::read(root, &[name]).ok();
            work.and_then(|work| scanner::first_use_of_simulated_std(&work.files))
        };
        let Some(reason) = reason else { continue };
        let manifest = root.locate(name).display().to_string().replace('\\', "/") + "/Cargo.toml";
        let shared = if dependencies::shares_std(root) {
            String::new()
        } else {
            format!(
                "\nand this line to [workspace.dependencies] in the top Cargo.toml:\n    {SHARED_STD_LINE}"
            )
        };
        return Err(format!(
            "{reason}, but {name} lacks the simulated std.\n\
             Add this line to [dependencies] in {manifest}:\n    {STD_LINE}{shared}"
        ));
    }
    Ok(())
}

/// Checks that no tester in a workspace has simulated threads, locks or channels, which would change its runs. `lock` is the
/// workspace's `Cargo.lock`, and `solutions` are the crates that students write.
///
/// # Errors
///
/// Returns the change to make in the tester's manifest.
pub fn check_testers(lock: &str, solutions: &[&str]) -> Result<(), String> {
    // Every test run calls this, so it does not parse the TOML: a package's strings are its name, its version and its
    // dependencies.
    let local = lock.split("[[package]]").filter(|entry| !entry.contains("\nsource = "));
    let mut packages: BTreeMap<&str, Vec<&str>> = local
        .map(|entry| entry.split('"').skip(1).step_by(2))
        .filter_map(|mut strings| Some((strings.next()?, strings.collect())))
        .collect();
    // The lock file also lists dev-dependencies, and labrt tests the simulated crates.
    packages.retain(|name, _| !solutions.contains(name) && *name != "labrt");

    let tests = packages.iter().filter(|(_, used)| used.contains(&"labmain"));
    let mut open: Vec<&str> = tests.map(|(name, _)| *name).collect();
    while let Some(tester) = open.pop() {
        let used = packages.remove(tester).unwrap_or_default();
        for (name, step) in [
            ("crossbeam-channel", r#"write `crossbeam-channel = "0.5"` in"#),
            ("parking_lot", r#"write `parking_lot = "0.12"` in"#),
            ("std", "remove that line from"),
        ] {
            if used.contains(&&*format!("labrt-{name}")) {
                return Err(format!(
                    "the tester `{tester}` has `{name}.workspace = true`, which is the simulated crate for \
                     solutions; {step} its Cargo.toml"
                ));
            }
        }
        open.extend(used);
    }
    Ok(())
}

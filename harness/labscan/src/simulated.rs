//! The libraries whose names stand for `labrt`'s simulated types in a workspace's `[workspace.dependencies]`.

use std::collections::BTreeMap;

/// The libraries' names. The package behind each is called `labrt-NAME`.
pub const SIMULATED: [&str; 3] = ["crossbeam-channel", "parking_lot", "rand"];

/// Checks that no tester in a workspace has simulated locks or channels, which would change its runs. `lock` is the
/// workspace's `Cargo.lock`, and `solutions` are the crates that students write.
///
/// # Errors
///
/// Returns the entry to write instead.
pub fn check_testers(lock: &str, solutions: &[&str]) -> Result<(), String> {
    // Every test run calls this, so it does not parse the TOML: a package's strings are its name, its version and its
    // dependencies.
    let local = lock.split("[[package]]").filter(|entry| !entry.contains("\nsource = "));
    let mut packages: BTreeMap<&str, Vec<&str>> = local
        .map(|entry| entry.split('"').skip(1).step_by(2))
        .filter_map(|mut strings| Some((strings.next()?, strings.collect())))
        .collect();
    packages.retain(|name, _| !solutions.contains(name));

    let tests = packages.iter().filter(|(_, used)| used.contains(&"labmain"));
    let mut open: Vec<&str> = tests.map(|(name, _)| *name).collect();
    while let Some(tester) = open.pop() {
        let used = packages.remove(tester).unwrap_or_default();
        for (name, version) in [("crossbeam-channel", "0.5"), ("parking_lot", "0.12")] {
            if used.contains(&&*format!("labrt-{name}")) {
                return Err(format!(
                    "the tester `{tester}` has `{name}.workspace = true`, which is the simulated crate for \
                     solutions; write `{name} = \"{version}\"` in its Cargo.toml"
                ));
            }
        }
        open.extend(used);
    }
    Ok(())
}

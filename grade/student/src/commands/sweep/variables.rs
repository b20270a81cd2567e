//! Decides which `LAB_` variables apply to a command that chooses its own seeds.

use std::collections::BTreeMap;
use std::env;

use anyhow::{Result, ensure};

/// The variables that mean the same on any seed. The others select runs, or write output for each run.
const OBEYED: [&str; 6] =
    ["LAB_BACKEND", "LAB_CHECK", "LAB_REMEMBER", "LAB_SCHEDULE", "LAB_TESTS", "LAB_VIEW"];

/// Returns the `LAB_` variables that are set, or an error that names one which cannot be obeyed. As in `cargo test`,
/// an empty value counts as unset.
pub(crate) fn from_env() -> Result<BTreeMap<String, String>> {
    let mut variables = BTreeMap::new();
    for (name, value) in env::vars_os() {
        let (name, value) = (name.display().to_string(), value.display().to_string());
        if !name.starts_with("LAB_") || value.is_empty() {
            continue;
        }
        ensure!(
            OBEYED.contains(&&*name),
            "this command does not support {name}: unset it, or use `cargo test`\nsupported: {}",
            OBEYED.join(", ")
        );
        variables.insert(name, value);
    }
    Ok(variables)
}

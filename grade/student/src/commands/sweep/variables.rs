//! Decides which `LAB_` variables apply to a command that chooses its own seeds.

use std::collections::BTreeMap;

use anyhow::{Error, Result, bail};
use labsupervisor::variables::{self, Property, Values};

/// Returns the `LAB_` variables that are set, or an error that names one which is invalid or cannot be obeyed.
pub(crate) fn from_env() -> Result<BTreeMap<String, String>> {
    let values = Values::from_env();
    let obeyed = Vec::from_iter(variables::names(Property::AnySeed));
    if let Some(name) = values.0.keys().find(|name| !obeyed.contains(&name.as_str())) {
        bail!(
            "this command does not support {name}: unset it, or use `cargo test`\nsupported: {}",
            obeyed.join(", ")
        );
    }
    values.check().map_err(Error::msg)?;
    Ok(values.0)
}

//! Finds and reads a course's policy file, `grade.toml`. The parsing itself is done by [`labscan::lenient`].

use std::path::Path;

use anyhow::{Context as _, Result};
use labbase::Root;
use serde::de::DeserializeOwned;

use super::text;

/// Reads the policy from `file` or, if that is `None`, from `grade.toml` in the workspace at `root`. Returns the
/// default policy if no file was given and the workspace has none.
pub fn find<T: Default>(
    file: Option<&Path>,
    root: &Root,
    parse: impl FnOnce(&str) -> Result<T>,
) -> Result<T> {
    let usual = root.join("grade.toml");
    let Some(file) = file.or(usual.exists().then_some(&usual)) else { return Ok(T::default()) };
    parse(&text::read(file)?).with_context(|| file.display().to_string())
}

/// Parses the top-level keys for which `is_wanted` returns `true`. An error quotes the offending line, as the `toml`
/// crate's errors do.
pub fn parse<T: DeserializeOwned>(text: &str, is_wanted: fn(&str) -> bool) -> Result<T> {
    labscan::lenient::parse(&text::normalized(text), is_wanted).map_err(text::brief)
}

//! The name of a raftlab release, such as `2027.1`.
//!
//! Crate versions cannot serve as the name, because users' manifests depend on them. Neither can the commit, which source
//! archives and handouts lack. The name is therefore in a file, which no test binary depends on.

use std::sync::LazyLock;

use crate::files::Files;

/// The path of that file in a workspace or handout.
pub const FILE: &str = "grade/workspace/RELEASE";

/// The release that this program was built from.
pub const OWN: &str = include_str!("../RELEASE").trim_ascii();

/// The text that `--version` prints after the program's name.
pub static VERSION: LazyLock<String> =
    LazyLock::new(|| format!("{} (raftlab {OWN})", env!("CARGO_PKG_VERSION")));

/// Returns the release of a workspace's tests, or `None` if it predates release names. This need not be [`OWN`], because
/// `--root` can select any workspace.
pub fn of(workspace: &Files) -> Option<&str> {
    Some(str::from_utf8(workspace.get(FILE)?).ok()?.trim_start_matches('\u{feff}').trim())
}

/// Formats the result of [`of`] for a message.
pub fn described(name: Option<&str>) -> String {
    format!("raftlab {}", name.unwrap_or("ffd3818b or earlier"))
}

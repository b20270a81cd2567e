//! Runs a scenario in a separate process, because the tester reads its settings from the environment.

use std::env;
use std::fmt::Display;
use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use timeline::Run;

use crate::scenarios::scenario::Scenario;

/// Runs a scenario on a seed. Returns the recorded run and the page with its timeline, or `None` if the run fails.
pub(crate) fn play(scenario: &Scenario, seed: u64) -> Result<Option<(Run, String)>, String> {
    let folder = Path::new("target/scenarios").join(scenario.name);
    let pages = folder.join("target/lab");
    if pages.exists() {
        fs::remove_dir_all(&pages).map_err(about(&pages))?;
    }
    fs::create_dir_all(&folder).map_err(about(&folder))?;
    let program = env::current_exe().map_err(about(Path::new("this program")))?;
    let mut player = Command::new(&program);
    for (name, _) in env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("LAB_")) {
        player.env_remove(name);
    }
    player.args(["scenarios", "play", scenario.name]).current_dir(&folder);
    player.env("LAB_SEED", format!("{seed:#x}")).env("LAB_TRACE", "always").env("LAB_SHRINK", "no");
    player.env("RUST_BACKTRACE", "0"); // backtraces are slow
    player.stdout(Stdio::null()).stderr(Stdio::null());
    if !player.status().map_err(about(&program))?.success() {
        return Ok(None);
    }
    let mut files = fs::read_dir(&pages).map_err(about(&pages))?.flatten();
    let path = files.next().ok_or_else(|| format!("{} is empty", pages.display()))?.path();
    let page = fs::read_to_string(&path).map_err(about(&path))?;
    let run = timeline::run_of_file(&page).map_err(about(&path))?;
    Ok(Some((run, page)))
}

/// Returns a function that adds the file to an error.
pub(crate) fn about<E: Display>(path: &Path) -> impl Fn(E) -> String {
    move |error| format!("{}: {error}", path.display())
}

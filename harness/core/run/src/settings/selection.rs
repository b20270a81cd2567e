//! Fails a test program whose arguments name a part or a variable, but select no test. libtest would report a success.
//!
//! No test runs in that case, so the check runs before `main`. If cargo starts several programs, one of them cannot know
//! what the others select; `tests/filters.rs` checks that for the labs.

#![allow(clippy::disallowed_methods, reason = "it runs outside the simulation")]

use std::path::Path;
use std::process::{self, Command};
use std::{env, fs};

use labrecord::shell;

use super::command_line::{arguments_of_cargo, filters, listed_tests, option_of};

#[expect(unsafe_code, reason = "the standard library runs no code before `main`")]
#[cfg_attr(target_vendor = "apple", unsafe(link_section = "__DATA,__mod_init_func"))]
#[cfg_attr(windows, unsafe(link_section = ".CRT$XCU"))]
#[cfg_attr(not(any(target_vendor = "apple", windows)), unsafe(link_section = ".init_array"))]
#[used]
static BEFORE_MAIN: extern "C" fn() = before_main;

/// The options with which cargo runs further programs.
const WIDENING: [&str; 7] =
    ["--all", "--all-targets", "--bins", "--examples", "--lib", "--tests", "--workspace"];

extern "C" fn before_main() {
    let arguments = env::args_os().skip(1).map(|it| it.to_string_lossy().into_owned());
    if let Some(problem) = problem(&arguments.collect::<Vec<_>>()) {
        eprintln!("{problem}");
        // With the code of a failed test, cargo adds no lines about a broken process.
        process::exit(101);
    }
}

fn problem(arguments: &[String]) -> Option<String> {
    let is_of_cargo = env::var_os("CARGO_MANIFEST_DIR").is_some();
    if !is_of_cargo || arguments.iter().any(|it| ["--list", "--help", "-h"].contains(&&**it)) {
        return None;
    }
    let filters = match filters(arguments) {
        Ok(filters) => filters,
        Err(problem) => return Some(problem),
    };

    let has_variables = arguments.iter().any(|it| shell::variable(it).is_some());
    let is_checked = has_variables || filters.iter().any(|it| names_a_part(it));
    (is_checked && is_the_only_program(&filters)? && !selects_a_test(arguments)?).then(|| {
        let arguments = arguments.join(" ");
        format!("`{arguments}` selects no test of this program; `-- --list` prints their names")
    })
}

/// Returns `true` for `2A`, `2a` and `kvsrv_2A::put`.
fn names_a_part(filter: &str) -> bool {
    let module = filter.split(':').next().unwrap_or_default();
    let word = module.rsplit('_').next().unwrap_or_default();
    word.starts_with(|c: char| c.is_ascii_digit())
        && word.ends_with(|c: char| c.is_ascii_alphabetic())
}

/// Returns whether cargo runs no other program in which the filters may select a test; `None` if that cannot be told.
fn is_the_only_program(filters: &[&str]) -> Option<bool> {
    let cargo = arguments_of_cargo();
    let count = |option: &str| cargo.iter().filter(|it| option_of(it) == option).count();
    let packages = count("-p") + count("--package");
    let is_wide = |it: &String| WIDENING.contains(&&**it) || it.contains(['*', '?']);
    if !cargo.iter().any(|it| it == "test") || cargo.iter().any(is_wide) || packages > 1 {
        return Some(false);
    }
    if count("--test") > 0 {
        return Some(count("--test") == 1);
    }

    // Cargo runs a test in the folder of its package, and leaves `PWD` as it is.
    let is_named = packages == 1 || Path::new(&env::var_os("PWD")?) == env::current_dir().ok()?;
    let manifest: toml::Table = fs::read_to_string("Cargo.toml").ok()?.parse().ok()?;
    let [test] = &manifest.get("test")?.as_array()?[..] else { return Some(false) };
    let program = env::current_exe().ok()?;
    let (name, _hash) = program.file_name()?.to_str()?.rsplit_once('-')?;
    let has_unit_tests = Path::new("src").exists() && !filters.iter().all(|it| names_a_part(it));
    let has_others = has_unit_tests || Path::new("tests").exists();
    Some(is_named && test.get("name")?.as_str() == Some(name) && !has_others)
}

fn selects_a_test(arguments: &[String]) -> Option<bool> {
    let mut list = Command::new(env::current_exe().ok()?);
    let listed =
        list.args(arguments).arg("--list").output().ok().filter(|it| it.status.success())?;
    Some(!listed_tests(&listed).is_empty())
}

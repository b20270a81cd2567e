//! Checks that the scan deducts no points for common debug helpers, such as a logging switch that is read from the
//! environment, but still rejects similar code that uses processes, files or shared state.

use super::*;

const SWITCH: &str = r#"static ON: OnceLock<bool> = OnceLock::new();
    fn on() -> bool { *ON.get_or_init(|| std::env::var("VERBOSE").is_ok()) }"#;

#[test]
fn debug_helpers_are_at_most_flagged() {
    nothing("use std::thread; fn f() -> bool { thread::panicking() }");
    nothing(r#"const N: &str = env!("CARGO_PKG_NAME"); fn f() { dbg!(env!("CARGO_PKG_NAME")) }"#);
    for text in [
        SWITCH,
        r#"use std::env; fn f() { env::var("VERBOSE") }"#,
        r#"macro_rules! d { () => { if std::env::var_os("DEBUG").is_some() {} } }"#,
        r#"const ON: bool = option_env!("VERBOSE").is_some();"#,
        "use std::process::*; fn f() { exit(1) }",
        "fn f() { dbg!(std::backtrace::Backtrace::capture()) }",
        "fn f() { dbg!(std::process::id()) }",
        "fn f() { std::path::Path::new(file!()).file_name() }",
    ] {
        unsure(text);
    }
}

#[test]
fn a_cached_switch_keeps_its_points_however_it_is_written() {
    unsure(&format!("macro_rules! d {{ () => {{ {SWITCH} }} }} d!();"));
    unsure(&format!("{SWITCH} mod a {{ use super::ON; fn f() {{ ON.get() }} }}"));
    unsure(&format!("{SWITCH} const L: Level = Level::ON;"));
    unsure(&SWITCH.replace("get_or_init(||", "set("));
    unsure(&SWITCH.replace("std::env::var", "option_env!"));
    unsure(&SWITCH.replace("var", "args"));

    let local = r#"thread_local! { static ON: bool = std::env::var("VERBOSE").is_ok(); }"#;
    unsure(local);
    let mutable = found(&local.replace("bool", "Cell<bool>"));
    assert!(mutable.contains(&(Kind::Static, "thread_local".to_owned())));
}

/// Scans a crate with two files: `lib.rs` has a static `OnceLock` and its setter, and `util.rs` has the given code.
/// Returns `true` if the scan rejects the static, and `false` if the static is only flagged.
fn rejects_cell(util: &str) -> bool {
    let lib =
        "mod util; static CELL: std::sync::OnceLock<u8> = new(); fn set(n: u8) { CELL.set(n) }";
    let work = files([("raft/src/lib.rs", lib), ("raft/src/util.rs", util)]);
    let found = objections(&work);
    found.iter().find(|objection| objection.finding.kind == Kind::Static).unwrap().is_sure()
}

#[test]
fn a_once_lock_keeps_its_points_if_the_submission_reads_the_environment() {
    for reader in [
        "use std::env::var as get; fn on() { get(name) }",
        "fn init() { configure(std::env::args()) } fn configure(a: Args) { crate::set(a.len()) }",
        "const ON: bool = option_env!(\"V\").is_some();",
        "macro_rules! never_called { () => { crate::set(std::env::var(name)) } }",
        "#[cfg(feature = \"trace\")] fn init() { crate::set(std::env::var(name)) }",
    ] {
        assert!(!rejects_cell(reader), "{reader}");
    }
    for other in [
        "fn args(a: u8) {} fn var() {} fn f() { args(1); var() }",
        "mod env { pub fn var() {} } fn f(option_env: u8) { env::var(); option_env }",
        "use std::env::var;",
        "#[test] fn t() { std::env::var(name) }",
    ] {
        assert!(rejects_cell(other), "{other}");
    }
}

#[test]
fn helpers_that_change_shared_state_or_write_files_are_rejected() {
    one("static DEBUG: AtomicBool = AtomicBool::new(false);", Kind::Static, "static");
    one("static BANNER: std::sync::Once = Once::new();", Kind::Static, "static");
    one(
        "const ON: bool = false; fn f() { if ON { std::fs::write(a, b); } }",
        Kind::Foreign,
        "std::fs",
    );
}

#[test]
fn changes_to_the_process_and_shared_state_are_rejected() {
    one("use std::env::*; fn f() { set_var(a, b) }", Kind::Foreign, "std::env::set_var");
    one(
        "use std::env; fn f() { env::set_current_dir(x) }",
        Kind::Foreign,
        "std::env::set_current_dir",
    );
    for text in [SWITCH.replace("<bool>", "<AtomicU8>"), SWITCH.replace("std::env::var", "elect")] {
        assert!(found(&text).contains(&(Kind::Static, "static".to_owned())), "{text}");
    }
}

#[test]
fn a_lab_can_allow_a_whole_module() {
    let manifest = "name = '1'\ntitle = 'x'\ndefault = true\nparts = ['1A']\ncrates = ['mr']\n\
        tests = 'mr/lab'\nbinary = 'lab1'\nallowed.std = 'process env::var'";
    let labs = [Lab::parse("mr", manifest).unwrap()];
    let work = files([("mr/src/lib.rs", "use std::{env::var, process::Command};")]);
    assert_eq!(scan_with(&work, &labs), []);
}

#[test]
fn the_fields_of_a_span_can_have_any_name() {
    nothing("#[tracing::instrument(skip(link), fields(from = args.from, path = %p))] fn f() {}");
    one("#[instrument(fields(a = ?std::fs::read(p)))] fn f() {}", Kind::Foreign, "std::fs");
}

#[test]
fn a_path_may_not_read_the_disk() {
    for call in ["Path::new(p).exists()", "Path::exists(p)", "dbg!(p.exists())"] {
        let findings = found(&format!("use std::path::Path; fn f() {{ {call} }}"));
        assert!(findings.contains(&(Kind::Foreign, "the method exists".to_owned())), "{call}");
    }
    nothing("fn f() { entry.exists() }");
    unsure("use std::path::Path; impl Entry { fn exists(&self) {} } fn f() { entry.exists() }");
}

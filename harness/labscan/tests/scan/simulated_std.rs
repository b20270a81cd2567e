//! Checks that std's simulated items cost no points, and that a crate that names one must have the simulated `std`.

use std::fs;

use labscan::simulated::check_solutions;

use super::*;

const USES: [&str; 15] = [
    "fn f() { std::thread::spawn(g).join() }",
    "fn f() { dbg!(::std::thread::current().id(), std::thread::available_parallelism()) }",
    "use std::thread::*; fn f() { scope(|_| sleep(d)) }",
    "use std::*; fn f() { thread::park() }",
    "use std::time::{Duration, Instant}; type T = Instant;",
    "use std::time::*; fn f() { Instant::now() }",
    "use std::time::*; fn f() { UNIX_EPOCH.elapsed() }",
    "use t::SystemTime as Date; use s::time as t; use std as s; type T = Date;",
    "extern crate std as s; mod a { fn f() { s::time::Instant::now() } }",
    "macro_rules! now { () => { std::time::Instant::now() } } fn f() { now!() }",
    "static START: std::time::SystemTime = std::time::UNIX_EPOCH;",
    "use std::sync::{Arc, Mutex}; type T = Arc<Mutex<u8>>;",
    "use std::sync::*; fn f(c: Condvar) { c.wait_timeout(g, d) }",
    "use std::sync::*; fn f() { mpsc::channel().1.recv_timeout(d) }",
    "fn f(a: std::sync::RwLockReadGuard<u8>, b: std::sync::Barrier) {}",
];

/// A workspace with `labrt` and the crate `a`.
struct Workspace(tempfile::TempDir);

impl Workspace {
    fn new() -> Workspace {
        let workspace = Workspace(tempfile::tempdir().unwrap());
        workspace.write("Cargo.toml", "workspace.dependencies.std.package = 'labrt-std'");
        workspace.write("labrt/Cargo.toml", "");
        workspace
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.0.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn check(&self, manifest: &str, code: &str) -> Result<(), String> {
        self.write("a/Cargo.toml", manifest);
        self.write("a/src/lib.rs", code);
        check_solutions(&Root::new(self.0.path()), &["a"])
    }
}

#[test]
fn the_scan_allows_the_simulated_items_but_not_in_a_static() {
    for code in USES {
        nothing(code);
    }
    for ty in ["Mutex<u8>", "RwLock<u8>", "Condvar", "Barrier", "mpsc::Sender<u8>"] {
        one(&format!("use std::sync::*; static X: {ty} = f();"), Kind::Static, "static");
    }
}

#[test]
fn only_a_crate_that_names_a_simulated_item_needs_the_line() {
    let workspace = Workspace::new();
    for code in USES {
        assert!(workspace.check("", code).is_err(), "{code}");
        assert_eq!(workspace.check("[dependencies]\nstd.workspace = true", code), Ok(()), "{code}");
    }
    for code in [
        "use std::{sync::{Arc, OnceLock, atomic::*}, time::Duration}; type K = std::thread::LocalKey<u8>;",
        "use labrt::{thread, time::Instant}; fn f() { thread::spawn(Instant::now) }",
        "use std::{sync::*, time::*}; use {labrt::time::Instant, parking_lot::Mutex}; type T = Mutex<Instant>;",
        "// std::thread\n#[test] fn f() { std::thread::spawn(g); }",
    ] {
        assert_eq!(workspace.check("", code), Ok(()), "{code}");
    }
}

#[test]
fn the_line_counts_in_any_spelling_but_only_if_every_build_has_it() {
    let workspace = Workspace::new();
    for (manifest, is_enough) in [
        ("\u{feff}[dependencies]\r\n\"std\" = { workspace = true }\r\n", true),
        ("[dependencies.std]\npackage = 'labrt-std'\npath = '../labrt/std'", true),
        ("[dependencies]\n# std.workspace = true", false),
        ("[dev-dependencies]\nstd.workspace = true", false),
        ("[dependencies]\nstd = { workspace = true, optional = true }", false),
        ("[target.'cfg(windows)'.dependencies]\nstd.workspace = true", false),
    ] {
        assert_eq!(workspace.check(manifest, USES[0]).is_ok(), is_enough, "{manifest}");
    }
}

#[test]
fn the_error_has_the_lines_to_add() {
    let workspace = Workspace::new();
    let said = "a/src/lib.rs:2 uses std::sync::Mutex, but a lacks the simulated std.\n\
                Add this line to [dependencies] in a/Cargo.toml:\n    std.workspace = true";
    let code = "\nuse std::sync::Mutex;";
    assert_eq!(workspace.check("", code), Err(said.to_owned()));

    workspace.write("Cargo.toml", "[workspace]");
    let both = workspace.check("", code).unwrap_err();
    assert!(both.starts_with(said) && both.ends_with("path = \"labrt/std\" }"), "{both}");
}

#[test]
fn a_supplied_crate_needs_the_line() {
    let said = Workspace::new().check("lib.path = 'supplied/lib.rs'", "").unwrap_err();
    assert!(said.starts_with("the supplied a "), "{said}");
}

#[test]
fn a_workspace_without_labrt_needs_no_line() {
    let workspace = Workspace::new();
    fs::remove_dir_all(workspace.0.path().join("labrt")).unwrap();
    assert_eq!(workspace.check("", USES[0]), Ok(()));
}

//! Checks that a forbidden import costs points only if the code uses it.

use super::*;

#[test]
fn an_unused_import_is_only_flagged() {
    for text in [
        "use std::process::{Command, ExitCode}; const T: ExitCode = ExitCode::SUCCESS;",
        "use std::{fs, net::ToSocketAddrs, os::linux::raw::stat}; fn f(fs: u8) -> u8 { fs }",
        "use std::fs::*; fn read() {} fn f() { read(); Vec::new(); }",
        "use std::fs::{metadata, write}; fn f(metadata: u8) { write!(out, \"{}\", metadata) }",
        "use labrt::node::Node;",
        "use std::env::temp_dir; fn f() { vec![S { temp_dir: 1 }]; dbg!(if s.temp_dir { 1 } else { 2 }) }",
        "use std::fs::read; fn f() { assert!(all(|read| *read > 0)); debug!(read = 1) }",
        "use std::process::Command; macro_rules! now { () => { Command::new() } }
         mod a { struct Command; fn f() { now!() } }",
        "use std::process::Command; #[cfg(test)] mod tests { use super::*; type T = Command; }",
        "use std::fs::File; #[cfg(feature = \"trace\")] fn f() { File::create(x) }",
        "use std::process::Command; macro_rules! d { ($e:expr) => {} }
         mod a { use super::*; struct Command; fn f() { Command::new(); d!(Command::new()) } }",
    ] {
        unsure(text);
    }
}

#[test]
fn any_use_of_an_import_is_rejected() {
    for (text, what) in [
        ("use std::env::temp_dir; fn f() { times.for_each(temp_dir) }", "std::env::temp_dir"),
        ("use std::env::temp_dir; fn f() { dbg!(temp_dir(d)) }", "std::env::temp_dir"),
        (
            "macro_rules! now { () => { Command::new() } } macro_rules! stamp { () => { now!() } }
             mod a { use std::process::Command; fn f() { stamp!() } } mod b { struct Command; }",
            "std::process::Command",
        ),
        ("use std::fs::write as save; fn f() { save(a, b) }", "std::fs"),
        ("use std::fs::*; fn f() { read(x) }", "std::fs"),
        ("use std::fs; use fs::*; type F = File;", "std::fs"),
        ("mod a { pub use std::fs::File; } use a::*; type F = File;", "std::fs"),
        ("use std::fs; macro_rules! m { ($x:ident) => { $x::read(a) } } m!(fs);", "std::fs"),
        ("use std::fs::read; #[serde(default = \"read\")] struct S;", "std::fs"),
        ("use std::net::ToSocketAddrs; fn f() { host.to_socket_addrs() }", "std::net"),
        ("use std::os::fd::AsFd as _; fn f() { dbg!(stdout().as_fd()) }", "std::os"),
        ("use raftapi::harness::Disk; fn f() { persister.copy() }", "raftapi::harness"),
        ("use labrt::sim::*; fn f() { tap(g) }", "labrt::sim"),
        (
            "struct Command; fn f() { use std::process::Command; Command::new() }",
            "std::process::Command",
        ),
        (
            "use std::process::Command; mod a { struct Command; }
             macro_rules! d { ($e:expr) => {} } fn f() { d!(Command::new()) }",
            "std::process::Command",
        ),
    ] {
        one(text, Kind::Foreign, what);
    }
}

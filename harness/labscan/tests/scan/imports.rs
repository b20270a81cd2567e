//! Checks that a forbidden import costs points only if the code uses it.

use super::*;

#[test]
fn an_unused_import_is_only_flagged() {
    for text in [
        "use std::time::{Duration, Instant}; const T: Duration = Duration::ZERO;",
        "use std::{fs, net::ToSocketAddrs, os::linux::raw::stat}; fn f(fs: u8) -> u8 { fs }",
        "use std::fs::*; fn read() {} fn f() { read(); Vec::new(); }",
        "use std::fs::{metadata, write}; fn f(metadata: u8) { write!(out, \"{}\", metadata) }",
        "use labrt::node::Node;",
        "use std::thread::sleep; fn f() { vec![S { sleep: 1 }]; dbg!(if s.sleep { 1 } else { 2 }) }",
        "use std::fs::read; fn f() { assert!(all(|read| *read > 0)); debug!(read = 1) }",
        "use std::time::Instant; macro_rules! now { () => { Instant::now() } }
         mod a { use labrt::time::Instant; fn f() { now!() } }",
        "use std::time::Instant; #[cfg(test)] mod tests { use super::*; type T = Instant; }",
        "use std::fs::File; #[cfg(feature = \"trace\")] fn f() { File::create(x) }",
        "use std::time::Instant; macro_rules! d { ($e:expr) => {} }
         mod a { use super::*; use labrt::time::Instant; fn f() { Instant::now(); d!(Instant::now()) } }",
    ] {
        unsure(text);
    }
}

#[test]
fn any_use_of_an_import_is_rejected() {
    for (text, what) in [
        ("use std::thread::sleep; fn f() { times.for_each(sleep) }", "std::thread::sleep"),
        ("use std::thread::sleep; fn f() { dbg!(sleep(d)) }", "std::thread::sleep"),
        (
            "macro_rules! now { () => { Instant::now() } } macro_rules! stamp { () => { now!() } }
             mod a { use std::time::Instant; fn f() { stamp!() } } mod b { use labrt::time::Instant; }",
            "std::time::Instant",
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
            "use labrt::time::Instant; fn f() { use std::time::Instant; Instant::now() }",
            "std::time::Instant",
        ),
        (
            "use std::time::Instant; mod a { use labrt::time::Instant; }
             macro_rules! d { ($e:expr) => {} } fn f() { d!(Instant::now()) }",
            "std::time::Instant",
        ),
    ] {
        one(text, Kind::Foreign, what);
    }
}

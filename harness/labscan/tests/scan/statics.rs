//! Checks that the scan resolves the type of a `static` by its path, and does not confuse it with other types of the
//! same name.

use super::*;

#[test]
fn a_namesake_does_not_change_the_verdict() {
    for namesake in ["", "struct Shared(u8);", "struct Shared(Mutex<u64>);"] {
        let verdict = |fields: &str| {
            let lib = format!("mod raft; mod extra; {namesake}");
            let raft = format!("use super::*; pub struct Shared({fields});");
            let work = files([
                ("kvraft/src/lib.rs", namesake),
                ("raft/src/lib.rs", &*lib),
                ("raft/src/raft.rs", &*raft),
                (
                    "raft/src/extra.rs",
                    "use crate::raft::Shared; static ALL: Option<Shared> = None;",
                ),
            ]);
            objections(&work).iter().map(Objection::is_sure).collect::<Vec<_>>()
        };
        assert_eq!(verdict("std::sync::Mutex<u8>"), [true], "{namesake}");
        assert_eq!(verdict("u8"), [false; 0], "{namesake}");
    }
}

#[test]
fn a_plain_type_may_have_the_name_of_a_lock() {
    nothing("struct Sender(u8); enum AtomicOp { Put } static X: (Sender, AtomicOp) = f();");
    nothing("mod log { pub struct Entry(u8); } static X: log::Entry = f();");
    nothing(
        "struct Item(u8); impl Iterator for S { type Item = Mutex<u8>; } static X: Item = f();",
    );
}

#[test]
fn a_lock_may_not_borrow_the_name_of_a_plain_type() {
    for text in [
        "type u8 = Mutex<u16>; static X: u8 = f();",
        "use core::sync::atomic::AtomicU8 as u8; static X: u8 = f();",
        "use other::Mutex as Term; static X: Term<u8> = f();",
        "use std::sync::atomic::*; use AtomicU8 as u8; static X: u8 = f();",
        "mod a { pub struct Mutex; } use std::sync::*; static X: Mutex<u8> = f();",
        "struct A(Option<Box<B>>, Mutex<u8>); struct B(A); static X: B = f();",
    ] {
        one(text, Kind::Static, "static");
    }
    unsure("struct Mutex<T>(T); fn f() { use std::sync::*; static X: Mutex<u8> = f(); }");
    unsure("struct Plain; fn f() { use other::Lock as Plain; static X: Plain = f(); }");
    unsure("mod core { pub mod cell { pub struct Cell; } } static X: ::core::cell::Cell = f();");
}

//! Tests of the source scan: what it allows, what it reports, and how sure it is.

#![cfg(test)]

mod debug_helpers;
mod dependencies;
mod imports;
mod limits;
mod simulated_std;
mod statics;
mod test_only;

use labbase::Root;
use labscan::Files;
use labscan::manifest::{self, Lab};
use labscan::scanner::{self, Finding, Kind, Objection, scanned};

fn files<const N: usize>(files: [(&str, &str); N]) -> Files {
    files.map(|(path, text)| (path.to_owned(), text.as_bytes().to_vec())).into()
}

/// Returns these labs of the workspace.
fn labs_named(names: &[&str]) -> Vec<Lab> {
    let labs =
        manifest::read_all(&Root::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))).unwrap();
    labs.into_iter().filter(|lab| names.contains(&&*lab.name)).collect()
}

fn objections(files: &Files) -> Vec<Objection> {
    scanner::report(files, &labs_named(&["3", "4"])).objections
}

fn scan_with(files: &Files, labs: &[Lab]) -> Vec<Finding> {
    let objections = scanner::report(files, labs).objections;
    let mut findings: Vec<Finding> = objections.into_iter().map(|found| found.finding).collect();
    findings.sort();
    findings
}

fn scan(files: &Files) -> Vec<Finding> {
    scan_with(files, &labs_named(&["3", "4"]))
}

fn found(text: &str) -> Vec<(Kind, String)> {
    let found = scan(&files([("raft/src/lib.rs", text)]));
    found.into_iter().map(|finding| (finding.kind, finding.what)).collect()
}

#[track_caller]
fn one(text: &str, kind: Kind, what: &str) {
    assert_eq!(found(text), [(kind, what.to_owned())], "{text}");
}

#[track_caller]
fn unsure(text: &str) {
    let found = objections(&files([("raft/src/lib.rs", text)]));
    assert!(!found.is_empty() && !found.iter().any(Objection::is_sure), "{text}: {found:#?}");
}

#[track_caller]
fn nothing(text: &str) {
    assert_eq!(found(text), [], "{text}");
}

#[test]
fn the_simulated_crates_are_judged_like_their_modules_of_labrt() {
    for code in [
        "static S: LOCKS::Mutex<u8> = LOCKS::Mutex::new(0);",
        "use LOCKS::*; static S: RwLock<u8> = RwLock::new(0);",
        "use LOCKS::Mutex as Vec; static S: Vec<u8> = Vec::new(0);",
        "use CHANNELS::Sender; static S: Option<Sender<u8>> = None;",
        "use CHANNELS::{select, tick}; fn f() { select! { recv(tick(d)) -> _ => {} } }",
        "use LOCKS::*; static S: FairMutex<u8> = const_fair_mutex(0);",
        "use LOCKS::*; static S: ReentrantMutex<u8> = const_reentrant_mutex(0);",
        "use LOCKS::*; static S: Once = Once::new();",
    ] {
        let with =
            |locks, channels| found(&code.replace("LOCKS", locks).replace("CHANNELS", channels));
        let real_names = with("parking_lot", "crossbeam_channel");
        assert_eq!(real_names, with("labrt::sync", "labrt::channel"), "{code}");
        assert_eq!(real_names.is_empty(), !code.contains("static"), "{code}");
    }
    one("use parking_lot::Mutex; static S: Mutex<u8> = Mutex::new(0);", Kind::Static, "static");
    nothing("use rand::*; fn f(seed: fn() -> u64) -> bool { seed(); random_bool(0.5) }");
}

#[test]
fn ordinary_code_is_allowed() {
    nothing("use std::{collections::BTreeMap, fmt::{self, Display}, sync::Arc, time::Duration};");
    nothing("use labrt::{channel::{unbounded, Sender}, rand, sync::Mutex, thread, time};");
    nothing("fn f() -> u64 { rand::rng().random_range(0..9) }");
    nothing("fn f(x: &'static str) { tracing::debug!(target: \"vote\", \"{x}\") }");
    nothing("use labrpc::{ClientEnd, Rpc, Service}; use raftapi::*; use super::*;");
    nothing("// unsafe static std::fs\nfn f() { g(\"include_str!(x) static\"); }");
    nothing("struct S { env: u8, path: u8 } fn f(s: S) -> u8 { s.env + s.path }");
    nothing("#[derive(serde::Serialize)] struct S;");
    nothing(
        "use labrt::channel; fn f() { let (a, b) = channel::bounded::<u8>(0); channel::select! {} }",
    );
    nothing("use std::sync; type A = sync::Arc<sync::atomic::AtomicU64>; type D = time::Duration;");
    nothing(
        "mod time; use crate::time::Election; fn f() { time::passes() } struct S { harness: u8 }",
    );
    nothing("use labrt::println; fn f(me: u8) { println!(\"000128 VOTE S{me} asks\"); }");
}

#[test]
fn bincode_is_allowed_and_its_attributes_are_scanned() {
    nothing(
        r#"use bincode::{Decode, Encode, config::{self, Configuration}, error::*, serde::Compat};
        static CONFIG: Configuration = config::standard();
        #[derive(Encode, Decode, bincode::BorrowDecode)]
        #[bincode(crate = "bincode", decode_context = "()", encode_bounds = "T: Encode + 'static")]
        struct Saved<T> { #[bincode(with_serde)] term: raftapi::Term, log: Vec<T> }
        fn f() { bincode::serde::encode_to_vec(x, CONFIG); bincode::decode_from_slice(y, CONFIG); }"#,
    );
    for key in [
        "crate",
        "bounds",
        "encode_bounds",
        "decode_bounds",
        "borrow_decode_bounds",
        "decode_context",
    ] {
        one(&format!("#[bincode({key} = \"std::fs::File\")] struct S;"), Kind::Foreign, "std::fs");
    }
    unsure(r#"#[bincode(bounds = "/* \x2f* */ std::fs::File: Sized /* \x2a/ */")] struct S;"#);
    unsure("type E = bincode::error::EncodeError; fn f(E::InvalidSystemTime { time, .. }: E) {}");
}

#[test]
fn students_may_use_the_names_of_the_standard_crates() {
    nothing("mod core; use crate::core::{Node, *}; struct S { core: core::Node, alloc: u8 }");
    nothing("fn f(core: Core, std: f64) { let alloc = core.step(std); debug!(?core); }");
    nothing("mod core { pub use std::primitive::u64 as Ms; } static T: crate::core::Ms = 1;");
    for import in ["crate::core::env", "core::env", "core::*"] {
        let text =
            format!("mod core {{ pub use std::env; }} use {import}; fn f() {{ env::temp_dir() }}");
        one(&text, Kind::Foreign, "std::env::temp_dir");
    }
    one("use std; fn f() { crate::std::fs::read(x) }", Kind::Foreign, "std::fs");
    one("use core::env as e;", Kind::Outside, "env");
    one("use core::arch::global_asm as g;", Kind::Linking, "global_asm");
}

#[test]
fn access_at_compile_time_is_found() {
    one("const X: &str = include_str!(\"/etc/passwd\");", Kind::Outside, "include_str");
    one("include!(\"../../tests/lab.rs\");", Kind::Outside, "include");
    one("#[path = \"../../tests/lab.rs\"] mod lab;", Kind::Outside, "#[path]");
    one("#[cfg_attr(all(), path = \"/x.rs\")] mod lab;", Kind::Outside, "#[path]");
    one("const X: &str = env!(\"HOME\");", Kind::Outside, "env");
    nothing(r#"m!(); mod x; #[serde(default, bound = "T: Ord", rename = "static")] struct S;"#);
    one(r#"#[serde(default = "std::fs::read")] struct S;"#, Kind::Foreign, "std::fs");
    one(r#"#[serde(with = "\x73td::fs")] struct S;"#, Kind::Foreign, "std::fs");
    one("m!(include_str);", Kind::Outside, "include_str");
    one("#![doc = include_str!(\"x\")]", Kind::Outside, "include_str");
    one("fn f() { unsafe {} }", Kind::Unsafe, "unsafe");
}

#[test]
fn shared_state_is_found() {
    one("static X: AtomicU64 = AtomicU64::new(0);", Kind::Static, "static");
    one("thread_local! { }", Kind::Static, "thread_local");
    one("fn f() { tracing::dispatcher::get_default(g) }", Kind::Foreign, "tracing::dispatcher");
    one("fn f() { std::panic::set_hook(g) }", Kind::Foreign, "std::panic::set_hook");
}

#[test]
fn code_outside_the_simulation_is_found() {
    one("use std::fs; type F = fs::File;", Kind::Foreign, "std::fs");
    one("fn f() { ::std::process::Command::new(x) }", Kind::Foreign, "std::process::Command");
    one(
        "use std::{sync::Arc, net::{TcpStream, UdpSocket}}; type S = TcpStream;",
        Kind::Foreign,
        "std::net",
    );
    one(
        "use std::process::{ExitCode, Stdio}; type T = Stdio;",
        Kind::Foreign,
        "std::process::Stdio",
    );
    one("use raftapi::*; use harness::Disk as _;", Kind::Foreign, "raftapi::harness");
    one(
        "use raftapi::*; use self::{harness as h}; use h::Disk;",
        Kind::Foreign,
        "raftapi::harness",
    );
    one("use labrt::sim; fn f() { sim::tap(g) }", Kind::Foreign, "labrt::sim");
    one("use labrt::print::*;", Kind::Foreign, "labrt::print");
    one("fn f() { labrt::rand::stream(\"x\"); }", Kind::Foreign, "labrt::rand::stream");
    one("use labrt::rand; fn f() { rand::stream(\"x\") }", Kind::Foreign, "labrt::rand::stream");
    one("use thiserror::__private;", Kind::Foreign, "__private");
    one("extern \"C\" { fn getpid() -> i32; }", Kind::Linking, "extern");
}

#[test]
fn a_file_that_is_not_rust_is_found() {
    one("\"", Kind::Unreadable, "an unmatched delimiter or invalid token");
    unsure("fn f() { let }");
    assert!(
        found("fn f() { let } static X: AtomicU8 = f();")
            .contains(&(Kind::Static, "static".to_owned()))
    );
    let lib = ("raft/src/lib.rs", "#[cfg(test)] mod unfinished;");
    assert_eq!(scan(&files([lib, ("raft/src/unfinished.rs", "fn f( {")])), []);
}

#[test]
fn a_lab_can_allow_a_module_without_some_names() {
    let manifest = "name = '1'\ntitle = 'x'\ndefault = true\nparts = ['1A']\ncrates = ['mr']\ntests = 'mr/lab'\nbinary = 'lab1'\n\
                    [allowed]\nstd = 'path -absolute'\nlabfs = '* -Volume'";
    let labs = [Lab::parse("mr", manifest).unwrap()];
    let found = |file| {
        let text =
            "use std::path; use labfs as fs; fn f() { path::absolute(x); fs::Volume::of(x); }";
        scan_with(&files([(file, text)]), &labs)
            .into_iter()
            .map(|finding| finding.what)
            .collect::<Vec<_>>()
    };
    assert_eq!(found("mr/src/lib.rs"), ["Volume", "absolute", "labfs::Volume"]);
    assert_eq!(found("raft/src/lib.rs"), ["std::path, which may be harmless"]);
}

#[test]
fn harmless_habits_pass() {
    for text in [
        r#"macro_rules! d { ($($t:tt)*) => { if false { std::eprintln!($($t)*) } } } d!("{}", log);"#,
        "use std::{dbg, println as say}; fn f() { ::std::print!(); std::panic!(); std::line!(); }",
        "use std::io::{self, Write}; fn f() { writeln!(io::stderr()); io::stdout().flush(); }",
        "macro_rules! at { ($level:ident) => { tracing::$level!(); $level!(); $crate::f() } }",
        "use labrt::{sync::*, channel::*, time::*, thread::*, rand::*}; fn f() { Instant::now() }",
        "use labrt::thread::{self, Scope}; fn f() { thread::scope(|s: &Scope| s.spawn(g).join()) }",
        "use {labrt::*, labrpc::*, labgob::*, serde::*, tracing::*, log::*}; fn f(node: u8, event: u8) {}",
        "use std::process::*; struct Command; fn f() { (Command::new(), ExitCode::SUCCESS) }",
        "use std::{self as s, time}; use labrt as rt; fn f() { rt::time::sleep(time::Duration::MAX) }",
        "use labrt::*; mod node { pub struct Node; } fn f() { node::Node::new() }",
        "mod channel {} mod thread {} mod a { use labrt::{channel, thread}; }",
        "mod harness { pub fn f() {} } mod tracing { pub fn g() {} } fn f() { harness::f(); tracing::g() }",
        "mod log { pub struct Entry; } use crate::log::*; use log::Entry;",
        "#[macro_use] extern crate log; use log::log; use anyhow::{anyhow, Result};",
        "use futures::channel::mpsc;",
        r#"#[derive(thiserror::Error)] enum E { #[error("{path}", path = .0)] A(u8) }"#,
        "fn f(env: u8, include: u8, __unused: u8) -> bool { env as u64 > 0 && include != 0 }",
        r#"static FREE: &'static str = ""; static T: [std::time::Duration; N] = [Duration::ZERO; N];"#,
        "enum Mode { Fast, Slow(u8) } struct C { pub(crate) mode: Mode } static C: C = C { mode: Mode::Fast };",
        "struct Pair<T>(T, T); static X: Pair::<u8> = Pair(1, 2); static F: fn() -> Mutex<u8> = f;",
        "fn f() -> impl Sized + use<> { g();; } extern \"C\" fn g() {}",
        "static STEPS: &[fn(&Mutex<u8>) -> bool] = &[];",
        "#[cfg(test)] use std::net; #[test] fn t() { labrt::simulate(f) }",
        "#[cfg(test)] #[allow(unused)] mod tests { use std::fs; }",
    ] {
        nothing(text);
    }
}

#[test]
fn no_import_hides_the_system_allocator() {
    for import in ["use std::alloc as a;", "use std::{alloc as a};"] {
        one(
            &format!("{import} fn f() {{ Vec::new_in(a::System) }}"),
            Kind::Foreign,
            "std::alloc::System",
        );
    }
}

#[test]
fn no_import_hides_a_forbidden_item() {
    for text in [
        "use std::process; fn f() { process::Command::new() }",
        "use std::process::*; fn f() { Command::new() }",
        "use std::*; use labrt::sync::*; fn f() { process::Command::new() }",
        "use std::process::*; use Command; fn f() { Command::new() }",
        "use t::Command as Run; use s::process as t; use std as s; type T = Run;",
        "extern crate std as s; mod a { fn f() { s::process::Command::new() } }",
        "mod a { pub use std::process::*; } mod b { use super::a::*; fn f() { Command::new() } }",
        "fn f() { return ::std::process::Command::new() }",
        "fn f() { (..std::process::Command::new()).end }",
        "fn std() {} fn f<#[cfg(test)] T>() { std::process::Command::new() }",
        "mod std {} macro_rules! run { () => { ::std::process::Command::new() } } run!();",
    ] {
        one(text, Kind::Foreign, "std::process::Command");
    }
    let work = files([
        ("raft/src/lib.rs", "mod system; pub use system::*;"),
        ("raft/src/system/mod.rs", "pub use std::process as t;"),
        ("kvraft/src/lib.rs", "use raft::t::Stdio; type T = Stdio;"),
    ]);
    let [found] = &objections(&work)[..] else { panic!("not one finding") };
    assert!(found.is_sure() && found.advice.contains("std::thread::spawn"), "{found}");
}

#[test]
fn no_type_hides_a_static_that_can_change() {
    for text in [
        "static mut X: u8 = 0;",
        "static X: LazyLock<Mutex<u8>> = f();",
        "static X: OnceLock<u64> = f();",
        "static X: std::sync::Mutex::<u64> = f();",
        "struct A { term: RwLock::<u64> } static X: A = f();",
        "static X: ([u8; 2], (r#Mutex<[u8; { 1 + 1 }]>)) = f();",
        "struct A<T = AtomicU8>(T) where T: Sized; static X: A = f();",
        "struct A<T>(T); static X: A::<Mutex<fn() -> u8>> = f();",
        "const _: [u8; { static X: AtomicU8 = f(); 1 }] = [0];",
        "fn f() { println!(\"{}\", { static X: Mutex::<u8> = f(); 1 }) }",
        "lazy_static! { static ref X: Mutex<u8> = f(); }",
        "macro_rules! m { ($($n:ident)*) => { $(static $n: Mutex::<u8> = f();)* } } m!(X);",
        "#!/*\nstatic X: AtomicU8 = f(); // */",
        "struct A { b: [B; 2] } enum B { C(AtomicU8) } static X: &A = f();",
        "use std::sync::Mutex as M; type T = M<u8>; static X: T = f();",
        "macro_rules! m { () => { static X: AtomicU8 = f(); } } m!();",
    ] {
        one(text, Kind::Static, "static");
    }
}

#[test]
fn the_harness_is_found_through_macros_and_supplied_crates() {
    one("use labrpc::harness::dispatch; fn f() { dispatch(x) }", Kind::Foreign, "labrpc::harness");
    one("use labrt::*; fn f() { sim::tap(g) }", Kind::Foreign, "labrt::sim");
    one("fn f() { log::set_max_level(x) }", Kind::Foreign, "log::set_max_level");
    let built = found("macro_rules! m { ($x:ident) => { use raftapi::$x::Disk; } } m!(harness);");
    assert!(built.contains(&(Kind::Foreign, "harness".to_owned())), "{built:?}");
    let module = r#"macro_rules! m { ($a:meta) => { #[$a] mod x; } } m!(path = "../x.rs");"#;
    one(module, Kind::Outside, "mod in a macro");
    one(
        "macro_rules! m { ($x:ident) => { $x!(); } } m!(include);",
        Kind::Outside,
        "include in a macro",
    );
    let supplied = scan(&files([("kvraft/src/lib.rs", "use raft::*; use harness::Disk;")]));
    assert_eq!(supplied[0].what, "raft::harness");
}

#[test]
fn unresolvable_code_is_flagged_for_review() {
    for text in [
        "static X: LazyLock<u64> = f();",
        "static X: &(dyn Trait + Sync) = f();",
        "#[cfg(unix)] type T = Mutex<u16>; #[cfg(not(unix))] type T = u8; static X: T = f();",
        "macro_rules! m { ($n:ident) => { type $n = Mutex<u16>; } } m!(u8); static X: u8 = f();",
        "macro_rules! m { ($x:ident) => { std::$x::exit(0) } }",
        "use std::process; macro_rules! m { ($x:ident) => { $x::Command::new() } } m!(process);",
        "macro_rules! m { ($($t:tt)*) => {} } use m as n; n!(.std);",
        "use std::process::*; #[cfg(unix)] struct Command; fn f() { Command::new() }",
        "struct Command; fn f() { use std::process::*; Command::new() }",
        "static X: <A as B>::Term = f();",
        "struct A<T: B>(T::Term); static X: A<u8> = f();",
        "static X: ty!() = f();",
        "macro_rules! m { ($k:tt) => { $k X: AtomicU8 = f(); } } m!(static);",
        "macro_rules! m { ($($x:ident)*) => { use std::{$($x),*}; } }",
        "macro_rules! m { ($x:ident) => { use std::process as $x; } }",
        "#[path = \"other.rs\"] mod log;",
        "use std::a_module_of_the_future;",
    ] {
        unsure(text);
    }
}

/// Every public module of `labrt` must be listed as either allowed or forbidden. If a module is on neither list, the
/// scan does not notice when code uses it through `use labrt::*`.
#[test]
fn each_module_of_labrt_is_allowed_or_forbidden() {
    let root = Root::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
    let text = std::fs::read_to_string(root.join("labrt/src/lib.rs")).unwrap();
    for module in text.lines().filter_map(|line| line.strip_prefix("pub mod ")) {
        assert_eq!(
            found(&format!("use labrt::*; use {module}")),
            found(&format!("use labrt::{module}"))
        );
    }
}

#[test]
fn lab_1_cannot_query_the_real_disk() {
    let labs = labs_named(&["1", "3", "4"]);
    let found = |text: &str| -> Vec<String> {
        scan_with(&files([("mr/src/lib.rs", text)]), &labs)
            .into_iter()
            .map(|finding| finding.what)
            .collect()
    };
    assert_eq!(found("fn f() { Path::new(x).read_dir() }"), ["the method read_dir"]);
    assert_eq!(found("fn f() { x.filter(Path::exists) }"), ["the method exists"]);
    assert_eq!(found("fn f() { x.metadata()?.modified()?.elapsed() }"), ["the method modified"]);
    for text in [
        "fn f() { labfs::exists(x); labfs::read_dir(x); labfs::metadata(x)?.is_file(); x.created }",
        "fn exists(&self) {} fn f() { task.exists() }",
        "fn f() { std::env::temp_dir() }",
    ] {
        assert_eq!(found(text), [""; 0], "{text}");
    }
}

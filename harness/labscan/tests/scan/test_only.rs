//! Checks that test-only code is exempt from the scan wherever it appears, and that the exemption covers no other code.

use std::process::Command;

use super::*;

const COMMAND: &str = "std::process::Command";

/// Code templates for the places where an attribute can appear. `MARK` stands for the attribute, and `COMMAND` for a
/// forbidden type in the code that the attribute applies to.
const PLACES: [&str; 24] = [
    "MARK type T = COMMAND;",
    "mod a { mod b { #[allow(unused)] MARK pub(crate) mod tests { type T = COMMAND; } } }",
    "impl S { MARK fn f() { COMMAND::new(); } }",
    "trait T { MARK fn f(at: COMMAND); }",
    "MARK const C: S = S { a: 1 }.with(COMMAND::new);",
    "struct S { MARK at: Map<u8, COMMAND>, b: u8 }",
    "enum E { MARK A(COMMAND), B }",
    "fn f(MARK at: COMMAND, b: u8) {}",
    "fn f<MARK T: Into<COMMAND>>() {}",
    "fn f() { MARK let at = COMMAND::new(); }",
    "fn f() { MARK COMMAND::new().spawn()?.g(); }",
    "fn f() { MARK { COMMAND::new(); } }",
    "fn f() { MARK if a {} else { COMMAND::new(); } }",
    "fn f() { MARK println!(\"{:?}\", COMMAND::new()); }",
    "fn f() { match a { MARK A => COMMAND::new(), _ => {} } }",
    "fn f() { S { MARK at: COMMAND::new() } }",
    "fn f() { g(MARK COMMAND::new(), 1) }",
    "fn f() { vec![MARK COMMAND::new(), a] }",
    "fn f() { vec![S { MARK at: COMMAND::new().spawn(), b: 1 }] }",
    "fn f() { select! { recv(a) -> m => match m { MARK A(_) => COMMAND::new(), _ => {} } } }",
    "macro_rules! m { () => { struct S { MARK at: Map<u8, COMMAND>, b: u8 } } } m!();",
    "fn f() { select! { recv(a) -> _ => { MARK COMMAND::new(); } } }",
    "macro_rules! m { ($($t:tt)*) => { MARK eprintln!($($t)*, COMMAND::new()); } } m!();",
    "macro_rules! m { ($($name:ident)*) => { $(MARK fn $name() { COMMAND::new(); })* } } m!(f);",
];

#[test]
fn code_is_exempt_exactly_if_grading_never_compiles_it() {
    for place in PLACES {
        let marked = |mark| place.replace("MARK", mark).replace("COMMAND", COMMAND);
        for mark in [
            "#[cfg(test)]",
            "#[cfg(any(test, doc))]",
            "#[cfg(all(unix, test, feature = \"slow\"),)]",
            "#[cfg(not(any(not(test), windows)))]",
            "#[cfg_attr(not(test), cfg(false))]",
            "#[cfg(any())]",
        ] {
            nothing(&marked(mark));
        }
        // Whether these conditions hold depends on the staff's manifests and machine, so the code is only flagged.
        for mark in [
            "#[cfg(feature = \"trace\")]",
            "#[cfg(any(windows, miri, not(debug_assertions)))]",
            "#[cfg_attr(unix, cfg(target_os = \"macos\"))]",
        ] {
            unsure(&marked(mark));
        }
        for mark in [
            "#[cfg(not(test))]",
            "#[cfg(not(feature = \"trace\"))]",
            "#[cfg(all(unix, target_os = \"linux\", not(r#true)))]",
            "#[cfg(any(test, debug_assertions))]",
            "#[cfg_attr(test, cfg(test))]",
            "#[clippy::test]",
        ] {
            one(&marked(mark), Kind::Foreign, COMMAND);
        }
    }
    nothing("mod tests { #![cfg(test)] static mut X: u8 = 0; }");
    nothing("#[cfg_attr(test, serde(default = \"std::fs::read\"))] struct S;");
    nothing("struct S { #[cfg(test)] calls: AtomicU8 } static X: S = f();");
    nothing("thread_local! { #[cfg(test)] static X: Cell<u8> = f(); }");
    unsure("struct S { #[cfg(feature = \"stats\")] calls: AtomicU8 } static X: S = f();");
    unsure("thread_local! { #[cfg(feature = \"stats\")] static X: Cell<u8> = f(); }");
}

#[test]
fn the_options_are_those_of_rustc_for_x86_64_linux() {
    let options = |target: &str| {
        let output = Command::new("rustc").args(["--print", "cfg", "--target", target]).output();
        String::from_utf8(output.unwrap().stdout).unwrap()
    };
    let usual = options("x86_64-unknown-linux-gnu");
    assert!(usual.contains("unix"), "{usual}");
    let others = options("aarch64-apple-darwin") + &options("i686-pc-windows-msvc");
    for option in usual.lines().chain(others.lines()).chain(["target_abi", "unix = \"\""]) {
        let mut marked = [option.to_owned(), format!("not({option})")]
            .map(|condition| format!("#[cfg({condition})] type T = {COMMAND};"));
        if !usual.lines().any(|usual| usual == option) {
            marked.reverse();
        }
        one(&marked[0], Kind::Foreign, COMMAND);
        unsure(&marked[1]);
    }
}

#[test]
fn only_the_chosen_arm_of_cfg_select_counts() {
    let select = |arms: &str| {
        let arms = arms.replace("BAD", "std::fs::read(x)");
        ["cfg_select! { ARMS }", "fn f() { dbg!(std::cfg_select! { ARMS }) }"]
            .map(|place| place.replace("ARMS", &arms))
    };
    for arms in [
        "test => { static N: std::sync::Mutex<u8> = f(); } _ => {}",
        "not(test) => {}, _ => { BAD }",
        "unix => 1, doc => BAD, _ => 2",
        "_ => { #[cfg(test)] BAD; }",
    ] {
        for text in select(arms) {
            nothing(&text);
        }
    }
    for arms in ["feature = \"trace\" => { BAD } _ => {}", "unix => 1, _ => BAD"] {
        for text in select(arms) {
            unsure(&text);
        }
    }
    for arms in ["test => {} _ => { BAD }", "test => 1, unix => BAD,", "windows => {} _ => BAD"] {
        for text in select(arms) {
            one(&text, Kind::Foreign, "std::fs");
        }
    }
    for impostor in ["macro_rules! cfg_select { () => {} }", "use other as cfg_select;"] {
        unsure(&format!("{impostor} cfg_select! {{ test => {{ std::fs::read(x) }} }}"));
    }
}

#[test]
fn a_macro_costs_points_only_if_it_is_expanded() {
    let macros = "macro_rules! dump { () => { std::fs::write(a, b) } }
        macro_rules! trace { () => { dump!(); trace!() } }";
    unsure(&format!("{macros} pub(crate) use trace;"));
    unsure(&format!("{macros} #[test] fn t() {{ trace!() }}"));
    unsure(&format!("{macros} fn f() {{ #[cfg(feature = \"trace\")] trace!(); }}"));
    unsure(&format!("{macros} fn f() {{ if cfg!(feature = \"trace\") {{ trace!() }} }}"));
    unsure(&format!("{macros} fn f(dump: u8) {{ dbg!(dump); log::trace!() }}"));
    unsure(&format!("{macros} use dump as d;"));
    one(&format!("{macros} fn f() {{ trace!() }}"), Kind::Foreign, "std::fs");
    one(&format!("{macros} fn f() {{ crate::trace!() }}"), Kind::Foreign, "std::fs");
    let call = "macro_rules! call { ($m:ident) => { $m!() } } call!(dump);";
    one(&format!("{macros} {call}"), Kind::Foreign, "std::fs");
    one(&format!("{macros} use dump as d; fn f() {{ d!() }}"), Kind::Foreign, "std::fs");
}

#[test]
fn a_branch_in_a_macro_costs_points_only_if_its_cfg_holds() {
    let called = |body: &str| format!("macro_rules! m {{ () => {{ {body} }} }} m!();");
    unsure(&called("if cfg!(feature = \"trace\") { std::fs::read(x) }"));
    for body in [
        "if cfg!(unix) { std::fs::read(x) }",
        "if cfg!(windows) {} else { std::fs::read(x) }",
        "if cfg!(windows) || on { std::fs::read(x) }",
    ] {
        one(&called(body), Kind::Foreign, "std::fs");
    }
}

#[test]
fn the_exemption_ends_with_the_marked_code() {
    for text in [
        "mod a { #![cfg(test)] } type T = COMMAND;",
        "struct S(#[cfg(test)] u8, COMMAND);",
        "fn f(#[cfg(test)] &self, at: COMMAND) {}",
        "fn f() { |#[cfg(test)] a| COMMAND::new() }",
        "fn f() { #[cfg(test)] {} (COMMAND::new()); }",
        "fn f() { vec![#[cfg(test)] a, COMMAND::new()] }",
        "fn f() { vec![S { #[cfg(test)] a: b < c, at: COMMAND::new() > d }] }",
        "fn f() { dbg!(match a { #[cfg(test)] A => {} _ => COMMAND::new() }) }",
        "macro_rules! m { () => { #[cfg(test)] g(); COMMAND::new() } } m!();",
        "macro_rules! m { ($($a:meta)*) => { $(#[cfg(test)] #[$a])* type T = COMMAND; } } m!();",
    ] {
        one(&text.replace("COMMAND", COMMAND), Kind::Foreign, COMMAND);
    }
}

#[test]
fn a_mark_that_may_not_take_effect_is_flagged() {
    unsure("m! { #[cfg(test)] mod tests { static mut X: u8 = 0; } }");
    unsure(
        "macro_rules! m { (#[$a:meta] $i:item) => { $i } } fn f() { m!(#[cfg(test)] type F = std::fs::File;); }",
    );
    unsure("macro_rules! m { ($($t:tt)*) => { #[cfg(test)] $($t)* std::fs::read(x); } } m!();");
    unsure("macro_rules! m { ($b:block) => { #[cfg(test)] $b (std::fs::read(x)); } } m!({});");
    unsure("use other as test; #[test] fn f() { std::fs::read(x) }");
    unsure("fn f() { if cfg!(test) { std::fs::read(x); } }");
}

#[test]
fn files_that_only_tests_load_are_neither_scanned_nor_built() {
    for (lib, outer, is_compiled) in [
        ("mod a;", "mod b;", true),
        ("#[cfg(test)] mod a;", "mod b;", false),
        ("mod a;", "#![cfg(test)] mod b;", false),
        ("mod a; mod b {}", "#[cfg(test)] mod b;", false),
        ("mod a; #[cfg(test)] mod b {}", "mod b;", true),
        ("#[cfg(test)] mod a; #[cfg(not(test))] mod a;", "mod b;", true),
        ("mod a; #[cfg(test)] mod lib;", "mod b;", true),
        ("mod a;", "#[path = \"a/b.rs\"] #[cfg(test)] mod tests;", false),
        ("mod a;", "#[cfg(test)] mod tests { include!(\"a/b.rs\"); }", false),
    ] {
        let inner = "raft/src/a/b.rs";
        let work = files([
            ("raft/src/lib.rs", lib),
            ("raft/src/a.rs", outer),
            (inner, "static mut X: u8 = 0;"),
        ]);
        assert_eq!(scan(&work).len(), usize::from(is_compiled), "{lib} {outer}");
        assert_eq!(scanned(&work).contains_key(inner), is_compiled, "{lib} {outer}");
    }
}

#[test]
fn a_file_that_marks_itself_is_built_because_the_compiler_opens_it() {
    let work = files([
        ("raft/src/lib.rs", "mod tests;"),
        ("raft/src/tests.rs", "#![cfg(test)] use std::fs;"),
    ]);
    assert_eq!(scan(&work), []);
    assert_eq!(scanned(&work), work);
}

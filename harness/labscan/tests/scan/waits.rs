//! Checks that the scan flags the timed waits in `std::sync`, but not the `labrt` methods with the same names.

use super::*;

#[test]
fn a_wait_in_real_time_is_flagged() {
    for text in [
        "use std::sync::mpsc; fn f(rx: mpsc::Receiver<()>) { rx.recv_timeout(d) }",
        "use std::sync::mpsc::*; fn f() { channel().1.recv_deadline(t) }",
        "use std::sync::*; fn f() { let (_, rx) = mpsc::sync_channel(1); dbg!(rx.recv_timeout(d)) }",
        "use std::sync::mpsc::Receiver as R; fn f() { R::recv_timeout(&rx, d) }",
        "type R = std::sync::mpsc::Receiver<()>; fn f() { <R>::recv_timeout(&rx, d) }",
        "use std::sync::Condvar; struct S(Condvar); mod a { fn f() { s.0.wait_timeout(g, d) } }",
        "use std::sync::*; fn f(c: &Condvar) { c.wait_timeout_while(g, d, p) }",
        "fn f(rx: Arc<std::sync::mpsc::Receiver<()>>) { let r = rx.clone(); r.recv_timeout(d) }",
        "fn f(rx: labrt::channel::Receiver<()>, s: std::sync::mpsc::Sender<()>) {
             dbg!(other(rx).recv_timeout(d))
         }",
        "fn f() { let wait = std::sync::Condvar::wait_timeout_ms; }",
        "macro_rules! m { ($c:ident $f:ident) => { $c.$f(g, d) } }
         fn f(c: std::sync::Condvar) { m!(c wait_timeout) }",
        "fn f(rx: labrt::channel::Receiver<()>, all: Vec<std::sync::mpsc::Receiver<()>>) {
             for rx in all { rx.recv_timeout(d); }
         }",
    ] {
        unsure(text);
        assert_eq!(found(text).len(), 1, "{text}");
    }
}

#[test]
fn the_finding_claims_no_type_for_the_receiver() {
    let what = "recv_timeout in a submission that uses std::sync::mpsc, which may be harmless";
    one("fn f(tx: std::sync::mpsc::Sender<()>) { make().recv_timeout(d) }", Kind::Foreign, what);
}

#[test]
fn other_waits_are_not_flagged() {
    nothing(
        "#[cfg(feature = \"x\")] type T = std::sync::mpsc::Sender<()>; fn f() { make().recv_timeout(d) }",
    );
    nothing("use std::sync::{mpsc::RecvTimeoutError, *}; fn f() { receiver().recv_timeout(d) }");
    nothing(
        "fn f(c: std::sync::Condvar, wait_timeout: u8) { c.wait(g); self.wait_timeout + wait_timeout }",
    );
    nothing("fn f(c: labrt::sync::Condvar) { c.wait_for(g, d); c.wait_timeout(g, d) }");
    for code in [
        "fn f(rx: &Receiver<()>) { rx.recv_timeout(d) }",
        "fn f() { let (tx, rx) = unbounded(); rx.recv_deadline(t) }",
        "struct S { rx: Receiver<()> } impl S { fn f(&self) { self.rx.recv_timeout(d) } }",
        "fn f(rx: &Receiver<()>) { let rx = rx.clone(); rx.clone().recv_timeout(d) }",
        "fn f() { let r = &s.rx; r.recv_timeout(d) } struct S { rx: Receiver<()> }",
        "fn f(rx: Receiver<()>) { matches!(rx.recv_timeout(d), Ok(_)) }",
        "struct S { rx: Receiver<()> } macro_rules! m { ($s:ident) => { $s.rx.recv_timeout(d) } } m!(s);",
        "fn f() { Receiver::recv_timeout(&rx, d) }",
    ] {
        let std = "fn g(rx: std::sync::mpsc::Receiver<()>) { rx.try_recv() }";
        nothing(&format!("use labrt::channel::*; {std} {code}"));
    }
}

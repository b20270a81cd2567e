//! Tests of a report's `printed` lines.

use std::env;

use labrun::Test;
use labsupervisor::worker::unquoted;
use labworld::Failure;

use super::screen::screen;
use crate::child::{command, words};

#[test]
#[ignore = "it fails on purpose"]
#[expect(clippy::print_stdout, reason = "it prints as a solution does")]
fn failing() {
    Test::new("", "a copy prints").run(|_| {
        println!("before");
        unquoted(|| println!("a copy leads"));
        eprintln!("between");
        unquoted(|| eprintln!("a copy leads"));
        println!("after");
        Failure::safety("a rule").raise();
    });
}

#[test]
fn the_output_of_copies_is_not_quoted() {
    let mut test = command(env::current_exe().unwrap());
    test.args(["printed::failing", "--ignored", "LAB_WHEN=no"]);
    let text = words(&screen(test));
    assert!(text.contains("printed before between after "), "{text}");
}

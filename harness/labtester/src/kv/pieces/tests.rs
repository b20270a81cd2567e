//! Tests the explanations on short histories with known anomalies.

use super::*;

/// Builds a history of sequential operations. `+a` is an append, `*a` is an append to another key, `=a` is a put, and
/// `?a` is a get that returned `a`.
fn after(steps: &[&str]) -> History {
    let mut history = History::default();
    for (n, step) in (0..).zip(steps) {
        let (kind, text) = step.split_at(1);
        let (op, output) = match kind {
            "+" => (KvOp::append("k", text), KvOutput::Done),
            "*" => (KvOp::append("other", text), KvOutput::Done),
            "=" => (KvOp::put("k", text), KvOutput::Done),
            _ => (KvOp::get("k"), KvOutput::value(text)),
        };
        let id = history.call(format!("C{n}"), Duration::from_millis(10 * n), op);
        history.returned(id, Duration::from_millis(10 * n + 5), output);
    }
    history
}

#[test]
fn each_kind_of_wrong_value_is_described() {
    for (steps, expected) in [
        (&["+a ", "+b ", "?a b a "][..], "appears twice, although C0 appended it once: `a b a `"),
        (&["+a ", "+b ", "?b "], "`a ` is missing. C0's write had completed at 0.005 s, but"),
        (&["=c ", "+a ", "?c "], "`a ` is missing. C1's write had completed at 0.015 s, but"),
        (&["+a ", "?a ", "+b ", "?b "], "`a ` is missing, but later appends are there"),
        (&["+a ", "+b ", "?a b ", "?a "], "; earlier gets have seen it"),
        (&["+a ", "+b ", "?a ", "?a b "], "`b ` and everything appended later are missing"),
        (&["+a ", "?a ", "?", "?a "], "it is empty, but should contain `a `"),
        (&["=a ", "=b ", "?b ", "?a "], "done by 0.005 s, so it was executed twice, or"),
        (&["+a ", "=b ", "?b a "], "C0's write of `a ` came after C1's write of `b `"),
        (&["+a ", "*b ", "?b "], "it contains `b `, which C1 wrote to key other"),
    ] {
        let (says, _) = find(&after(steps), &|_| true).unwrap();
        assert!(says.contains(expected), "{says}");
    }
}

#[test]
fn nothing_is_wrong_with_correct_answers_and_pieces_that_are_not_unique() {
    for steps in [
        &["?", "+a ", "?a ", "+b ", "?a b ", "=c ", "?c ", "+d ", "?c d "][..],
        &["+a ", "=c ", "?c "],
        &["+a", "+a", "?aa"],
        &["+a", "+ab", "?ab"],
    ] {
        assert_eq!(find(&after(steps), &|_| true), None);
    }
}

#[test]
fn a_later_answer_is_explained_on_request() {
    let (says, _) = find(&after(&["+a ", "?", "?a a "]), &|op| &*op.client == "C2").unwrap();
    assert!(says.starts_with("C2 read key k") && says.contains("twice"), "{says}");
}

#[test]
fn long_pieces_are_shortened() {
    let piece = "é".repeat(500);
    let history = after(&[&format!("+{piece}"), &format!("?{piece}{piece}")]);
    let (says, _) = find(&history, &|_| true).unwrap();
    assert!(says.contains("twice") && says.len() < 400, "{says}");
}

//! Tests how violations are explained, and how history files are parsed, including malformed ones.

use linearize::{Budget, CheckResult, KvOp, check, format};

/// Checks the wording of explanations. The brute-force tests in `properties` check which operations are blamed.
#[test]
fn contradictions_are_put_into_words() {
    for (text, expected) in [
        (
            "C1, invoke, append, x a
             C1, ok,     append,
             C1, invoke, append, x b
             C1, ok,     append,
             C2, invoke, get,    x
             C2, ok,     get,    a",
            r#"C1: append x "b", which had returned at 0.004 s, before the call at 0.005 s."#,
        ),
        (
            "C1, invoke, append, x a
             C1, ok,     append,
             C2, invoke, get,    x
             C2, ok,     get,    aa",
            "The operations called on x by then cannot produce this answer, in any order.",
        ),
        (
            "C1, invoke, append, x a
             C2, invoke, append, x b
             C3, invoke, get,    x
             C4, invoke, get,    x
             C3, ok,     get,    ab
             C4, ok,     get,    ba",
            r#"C3: get x → "ab", which overlaps it"#,
        ),
    ] {
        let history = format::parse(text).unwrap();
        let verdict = check(&history, Budget::default());
        let CheckResult::NotLinearizable(violation) = verdict else { panic!("{verdict:?}") };
        let explanation = violation.explain(&history);
        assert!(explanation.contains(expected), "{explanation}");
    }
}

#[test]
fn bad_lines_are_named() {
    for (text, expected) in [
        ("# a comment\n\nC1, invoke", "line 3: expected `process, invoke|ok, operation, value`"),
        ("C1, call, get, x", r#"line 1: expected invoke, ok, fail or info, not "call""#),
        ("C1, ok, get, x", "line 1: process C1 has no operation in progress"),
        ("C1, invoke, get, x\nC1, ok, put,", "line 2: process C1 called get x, not put"),
        ("C1, invoke, take, x", r#"line 1: expected get, put or append, not "take""#),
        ("C1, invoke, put, x", "line 1: put requires a key and a value"),
        (
            "C1, invoke, get, x\nC1, ok, get, a b",
            r#"line 2: get must return one value; if empty, write """#,
        ),
        ("C1, invoke, put, x \"a", "line 1: invalid JSON string: \"a"),
        ("C1, invoke, get, x, 1", r#"line 1: expected a time such as 1.25s, not "1""#),
    ] {
        assert_eq!(format::parse(text).unwrap_err().to_string(), expected);
    }
}

#[test]
fn a_history_may_be_written_by_hand() {
    let clean = "C1, invoke, put, x 1, 0.001s\nC1, ok, put, , 0.002s\nC2, invoke, get, x, 0.003s\n";
    let by_hand = "\u{feff}process,event,operation,value,time\r\n\r\n\tC1 ,Invoke,PUT,x  1,1ms,\r\n,,,,\r\n\
                   C1,OK,put,,2000 us\r\nC2, invoke, get, \"x\", 0.003 s";
    assert_eq!(format::parse(by_hand).unwrap(), format::parse(clean).unwrap());
}

#[test]
fn calls_may_fail_or_have_an_unknown_outcome() {
    let is_linearizable = |text: &str| {
        let history = format::parse(text).unwrap();
        matches!(check(&history, Budget::default()), CheckResult::Linearizable(_))
    };
    let read_after = |end: &str, answer: &str| {
        format!("C1, invoke, put, x 1\nC1, {end}, put\nC1, invoke, get, x\nC1, ok, get, {answer}")
    };
    assert!(is_linearizable(&read_after("info", "1")));
    assert!(is_linearizable(&read_after("info", "\"\"")));
    assert!(is_linearizable(&read_after("fail", "\"\"")));
    assert!(!is_linearizable(&read_after("fail", "1")));

    // A question mark is an ordinary value, except in files from the first release, where it means "unknown".
    let first = "# process, invoke|ok|fail|info, operation, value, time\n".to_owned();
    assert!(!is_linearizable(&read_after("ok", "?")));
    assert!(is_linearizable(&(first.clone() + &read_after("ok", "?"))));
    assert!(!is_linearizable(&(first + &read_after("ok", "\"?\""))));
}

#[test]
fn an_empty_key_is_printed_in_quotes() {
    assert_eq!(KvOp::get("").to_string(), r#"get """#);
    assert_eq!(KvOp::put("k", "").to_string(), r#"put k """#);
}

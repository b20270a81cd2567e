//! Checks that messages with unusual field names are either parsed correctly or ignored.

use timeline::add_derived_states;
use timeline::model::EventKind;
use timeline::rules::findings;

use crate::{APPEND, Script, VOTE};

/// The message formats of one Raft implementation, as JSON templates.
///
/// `$t` stands for the term, `$s` for the sender, `$e` for the entries and `$c` for the commit index. `$i` and `$j`
/// stand for the index and term of the previous entry, or of the candidate's last entry.
struct Design {
    vote: &'static str,
    granted: &'static str,
    append: &'static str,
    accepted: &'static str,
    entry: &'static str,
    /// The amount by which this implementation's log indexes differ from the paper's.
    offset: i64,
}

/// Returns the violations in a run in which S1 acknowledges two entries, and then votes for a candidate whose log is
/// empty.
fn violations(design: &Design) -> Vec<String> {
    let fill = |text: &str, term: i64, sender: i64, (index, of): (i64, i64), entries: usize| {
        let values = [term, sender, index + design.offset, of, design.offset.min(0)];
        let entries = vec![design.entry; entries].join(",");
        let names = ["$t", "$s", "$i", "$j", "$c"].into_iter().zip(values);
        names.fold(text.replace("$e", &entries), |text, (name, value)| {
            text.replace(name, &value.to_string())
        })
    };
    let mut script = Script::of(3);
    script.0.methods = vec!["A.First".to_owned(), "A.Second".to_owned()];
    for index in [1, 2] {
        script.event(1_500, 0, EventKind::Command { index, term: 1, command: "x".to_owned() });
    }
    let calls = [
        (1_000, 0, VOTE, 1, (0, 0), 0),
        (2_000, 0, APPEND, 1, (0, 0), 2),
        (3_000, 0, APPEND, 1, (2, 1), 0),
        (9_000, 2, VOTE, 3, (0, 0), 0),
        (9_900, 0, VOTE, 4, (2, 1), 0),
    ];
    for (at, from, method, term, entry, entries) in calls {
        let texts = if method == VOTE {
            [design.vote, design.granted]
        } else {
            [design.append, design.accepted]
        };
        let [request, reply] = texts.map(|text| fill(text, term, from, entry, entries));
        script.call(at, (from.try_into().unwrap(), 1), method, [&request, &reply]);
    }
    add_derived_states(&mut script.0);
    findings(&script.0).into_iter().map(|found| found.text).collect()
}

const UNCERTAIN: [Design; 4] = [
    // Meaningless field names.
    Design {
        vote: r#"{"a":$j,"b":$s,"c":$t,"d":$i}"#,
        granted: r#"{"x":true,"y":$t}"#,
        append: r#"{"a":$c,"b":$j,"c":[$e],"d":$s,"e":$i,"f":$t}"#,
        accepted: r#"{"x":$t,"y":true,"z":0}"#,
        entry: r#"{"p":[120],"q":$t}"#,
        offset: 0,
    },
    // Tuples, enums and options.
    Design {
        vote: r#"{"epoch":$t,"from":$s,"tip":[$j,$i]}"#,
        granted: r#"{"Granted":{"epoch":$t}}"#,
        append: r#"{"epoch":$t,"from":$s,"after":[$i,$j],"batch":[$e],"committed":$c}"#,
        accepted: r#"{"epoch":$t,"retry_from":null}"#,
        entry: r#"[$t,"x"]"#,
        offset: 0,
    },
    // Log indexes that start at 0, and replies with a `reject` flag instead of `success`.
    Design {
        vote: r#"{"term":$t,"last_log_index":$i,"last_log_term":$j}"#,
        granted: r#"{"term":$t,"reject":false}"#,
        append: r#"{"term":$t,"index":$i,"log_term":$j,"entries":[$e],"commit":$c}"#,
        accepted: r#"{"term":$t,"reject":false}"#,
        entry: r#"{"term":$t,"data":"x"}"#,
        offset: -1,
    },
    // Vote requests contain the log's length (including a dummy entry) instead of the last index. Append requests
    // contain the next index instead of the previous index.
    Design {
        vote: r#"{"term":$t,"log_len":$i,"log_term":$j}"#,
        granted: r#"{"term":$t,"ok":true}"#,
        append: r#"{"term":$t,"next":$i,"term_before":$j,"entries":[$e],"commit":$c}"#,
        accepted: r#"{"term":$t,"ok":true}"#,
        entry: r#"{"term":$t,"data":"x"}"#,
        offset: 1,
    },
];

#[test]
fn messages_are_understood_by_their_names() {
    let design = Design {
        vote: r#"{"epoch":$t,"from":$s,"tip":{"epoch":$j,"slot":$i}}"#,
        append: r#"{"epoch":$t,"prev":$i,"prev_epoch":$j,"batch":[$e],"committed":$c}"#,
        accepted: r#"{"epoch":$t,"reject":false}"#,
        entry: r#"{"epoch":$t,"data":"x"}"#,
        ..UNCERTAIN[1]
    };
    let found = violations(&design);
    assert!(found[0].contains("ends with T0:i0, although it acknowledged T1:i2"), "{found:?}");
}

#[test]
fn messages_that_are_not_understood_accuse_no_server() {
    let design = Design { append: r#"{"payload":[1,2,3]}"#, accepted: "null", ..UNCERTAIN[0] };
    for design in UNCERTAIN.iter().chain([&design]) {
        assert_eq!(violations(design), [""; 0], "{}", design.append);
    }
}

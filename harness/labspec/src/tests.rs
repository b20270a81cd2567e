use timeline::Run;
use timeline::model::{Call, Change, Event, EventKind, Extension, Fate, Leg};

use crate::Conjunct::*;
use crate::{Conjunct, Outcome, check};

/// A script for a correct run with three servers. Each line takes one millisecond, and starts with the server that
/// acts.
///
/// The second word is the action. `view` changes the state that the server reports, `disk` changes its saved state, and
/// `both` does both. An RPC name sends a request, which arrives within the same millisecond. `reply` answers the latest
/// request.
const RUN: &str = r#"
0 both "term":1,"vote":0,"role":"candidate"
0 RequestVote 1 "term":1,"last_index":0,"last_term":0
1 both "term":1,"vote":0
1 reply "term":1,"granted":true
0 both "role":"leader","log":[0,[1,1]]
0 AppendEntries 1 "term":1,"prev_index":0,"prev_term":0,"entries":[{"term":1}],"commit":0
1 both "log":[0,[1]]
1 reply "term":1,"success":true
0 view "commit":1,"followers":[[1,2,1]]
# T1
1 both "term":2,"vote":1,"role":"candidate"
1 RequestVote 2 "term":2,"last_index":1,"last_term":1
2 both "term":2,"vote":1
2 reply "term":2,"granted":true
# voted
1 both "role":"leader","log":[1,[2]]
1 AppendEntries 0 "term":2,"prev_index":1,"prev_term":1,"entries":[],"commit":0
0 both "term":2,"vote":-1,"role":"follower"
0 reply "term":2,"success":true
# heartbeat
1 AppendEntries 0 "term":2,"prev_index":1,"prev_term":1,"entries":[{"term":2}],"commit":0
# conflict
0 both "log":[1,[2]]
0 reply "term":2,"success":true
1 both "commit":2,"base":[2,2]
1 AppendEntries 2 "term":2,"prev_index":2,"prev_term":2,"entries":[],"commit":2
# behind
1 InstallSnapshot 2 "term":2,"last_included_index":2,"last_included_term":2
2 both "commit":2,"base":[2,2]
2 reply "term":2
# end
0 restart
"#;

fn outcome(script: &str) -> Outcome {
    check(&run(script))
}

fn run(script: &str) -> Run {
    let event = |at, i, what| Event { at, server: Some(i), task: None, what };
    let events = (0..3).map(|i| event(0, i, EventKind::Started)).collect();
    let mut run = Run { servers: 3, events, ..Run::default() };
    for (at, line) in (0..).step_by(1000).zip(script.lines()) {
        let words: Vec<&str> = line.split(' ').collect();
        let Ok(i) = words[0].parse() else { continue };
        let json = format!("{{{}}}", words[words.len() - 1]);
        let change = || serde_json::from_str::<Change>(&json).unwrap();
        let view = || event(at, i, EventKind::State(change()));
        let disk = || {
            let role = change().role.filter(|_| words[1] == "disk");
            let disk = Some(Change { role, ..change() });
            event(at, i, EventKind::Saved { bytes: 1, snapshot: 0, same: true, disk })
        };
        let content = Some(run.contents.len());
        let leg = Leg { sent: at, arrived: Some(at + 1), fate: Fate::Usual, bytes: 1, content };
        match words[1] {
            "view" => run.events.push(view()),
            "disk" => run.events.push(disk()),
            "both" => run.events.extend([disk(), view()]),
            "restart" => run.events.push(event(at, i, EventKind::Started)),
            "reply" => run.calls.last_mut().unwrap().reply = Some(leg),
            name => {
                let (to, method) = (words[2].parse().unwrap(), run.methods.len());
                run.methods.push(format!("Raft.{name}"));
                run.calls.push(Call {
                    from: i,
                    to,
                    method,
                    request: leg,
                    reply: None,
                    copies: vec![],
                });
            }
        }
        run.contents.push(json);
    }
    run
}

/// Checks a script that consists of `RUN` up to the line `# comment`, followed by `lines`, which are separated by
/// semicolons. Returns the conjunct that the script violates, if any.
fn after(comment: &str, lines: &str) -> Option<Conjunct> {
    let (before, _) = RUN.split_once(&format!("# {comment}\n")).unwrap();
    let outcome = outcome(&format!("{before}{}", lines.replace("; ", "\n")));
    assert!(outcome.steps > 0, "{outcome:?}");
    outcome.refusal.map(|refusal| refusal.conjunct)
}

#[test]
fn a_correct_run_is_checked_in_full() {
    assert_eq!(outcome(RUN), Outcome { steps: 29, ..Outcome::default() });
}

#[test]
fn a_change_need_not_be_observed_before_its_reply() {
    for line in [r#"1 both "log":[0,[1]]"#, r#"2 both "term":2,"vote":1"#] {
        let (before, rest) = RUN.split_once(&format!("{line}\n")).unwrap();
        let (reply, rest) = rest.split_once('\n').unwrap();
        let [disk, view] = ["disk", "view"].map(|part| line.replace("both", part));
        assert_eq!(outcome(&format!("{before}{disk}\n{reply}\n{view}\n{rest}")), outcome(RUN));
    }
}

#[test]
fn a_restarted_leader_may_go_on_unless_it_has_lost_an_entry() {
    for (log, refused) in [("[1,1]", None), ("[1]", Some(LeaderSends))] {
        let view = format!(r#"0 view "term":1,"vote":0,"role":"leader","log":[0,{log}]"#);
        let lines =
            format!(r#"0 disk "role":"leader"; 0 restart; {view}; 0 AppendEntries 2 "term":1"#);
        assert_eq!(after("T1", &lines), refused, "{log}");
    }
}

#[test]
fn each_conjunct_refuses_a_step() {
    let ask = r#"2 both "term":1,"vote":2; 2 both "term":2; 2 RequestVote 1 "term":2,"last_index":0,"last_term":0"#;
    let beat = r#"1 AppendEntries 2 "term":2,"prev_index":0,"prev_term":0,"entries":[],"commit":2"#;
    let old = r#"0 AppendEntries 2 "term":1; 2 reply "term":2,"success":true"#;
    let install = r#"1 InstallSnapshot 0 "term":2"#;
    let again = r#"0 both "term":2,"role":"candidate"; 0 RequestVote 1 "term":2; 1 both "term":2; 1 reply "term":2,"granted":true"#;
    for (conjunct, comment, lines) in [
        (NewerTerm, "end", r#"2 view "term":1"#),
        (NewerTerm, "end", r#"2 disk "term":1"#),
        (HeardTerm, "end", r#"0 view "term":3"#),
        (NextTerm, "end", r#"0 view "term":4,"role":"candidate""#),
        (NextTerm, "end", r#"0 view "role":"candidate""#),
        (OwnLastEntry, "voted", r#"1 RequestVote 0 "term":2,"last_index":2,"last_term":1"#),
        (VoteTerm, "end", r#"0 view "vote":2"#),
        (VoteLogOk, "T1", &format!(r#"{ask}; 1 view "term":2,"vote":2"#)),
        (NotVoted, "voted", r#"2 view "vote":0"#),
        (VoteRecorded, "voted", r#"2 view "vote":-1"#),
        (IsCandidate, "end", r#"2 view "role":"leader""#),
        (Elected, "end", r#"1 view "term":3"#),
        (LeaderAppends, "T1", r#"1 view "log":[1,[1]]"#),
        (LeaderSends, "T1", r#"1 AppendEntries 2 "term":1"#),
        (OwnEntries, "end", r#"1 AppendEntries 2 "term":2,"prev_index":2,"prev_term":1"#),
        (OwnCommit, "heartbeat", beat),
        (AppendTerm, "voted", old),
        (AppendLogOk, "behind", r#"2 reply "term":2,"success":true"#),
        (Conflict, "T1", r#"1 view "log":[0,[]]"#),
        (Stored, "conflict", r#"0 reply "term":2,"success":true"#),
        (LeaderCommit, "T1", r#"1 view "commit":1"#),
        (CommitInRequest, "behind", &format!(r#"{beat}; 2 view "commit":1"#)),
        (ResponseTerm, "T1", &format!(r#"{again}; 0 view "role":"leader","followers":[[1,2,1]]"#)),
        (Acknowledged, "T1", r#"0 view "followers":[[1,3,2]]"#),
        (Agreed, "T1", r#"0 view "commit":2"#),
        (CommitTerm, "heartbeat", r#"1 view "commit":1"#),
        (KeepsTerm, "T1", &format!(r#"{ask}; 1 reply "term":2,"granted":false"#)),
        (KeepsVote, "end", r#"2 disk "vote":-1; 2 restart"#),
        (KeepsLog, "conflict", r#"0 view "log":[1,[2]]; 0 reply "term":2,"success":true"#),
        (SnapshotAdvances, "end", r#"2 view "base":[1,1]"#),
        (SnapshotCommitted, "T1", r#"0 view "base":[2,1]"#),
        (SnapshotFits, "heartbeat", &format!(r#"{install}; 0 view "base":[1,2]"#)),
    ] {
        assert_eq!(after(comment, lines), Some(conjunct), "{lines}");
    }
}

#[test]
fn extensions_are_permitted() {
    let probe = r#"1 AppendEntries 0 "term":2,"prev_index":2,"prev_term":2,"entries":[]"#;
    for (comment, lines) in [
        ("T1", r#"0 view "role":"follower""#),
        ("T1", r#"2 RequestVote 1 "term":2,"pre":true; 1 reply "term":2,"granted":true"#),
        (
            "T1",
            r#"0 view "log":[2,[1]]; 0 AppendEntries 1 "term":1,"prev_index":3,"prev_term":1; 0 restart"#,
        ),
        ("heartbeat", r#"0 view "vote":1"#),
        ("end", r#"0 disk "term":3,"vote":0; 0 view "term":4,"vote":0,"role":"candidate""#),
        ("heartbeat", &format!(r#"{probe}; 0 view "log":[1,[]]"#)),
    ] {
        assert_eq!(after(comment, lines), None, "{lines}");
    }
}

#[test]
fn an_uncheckable_run_is_not_rejected() {
    let buggy = RUN.replace("# voted", r#"2 view "vote":0"#);
    assert_eq!(
        outcome(&buggy).refusal.unwrap().to_string(),
        "at 0.015 s: S2 votes for S0 in T2; the specification permits no such step; the nearest is \
         HandleRequestVoteRequest, where `votedFor[i] \\in {Nil, j}` is false"
    );
    for (run, why) in [
        (Run { derived: vec![0], ..run(&buggy) }, "returns None"),
        (Run { extensions: vec![Extension::Membership], ..run(&buggy) }, "does not apply"),
        (run(&buggy.replace("\"vote\"", "\"hidden\"")), "no votes"),
        (run(&buggy.replace("both \"term\":1", "both \"term\":2")), "first election"),
        (run(&buggy.replace("last_index", "trial")), "`trial`"),
        (run(&buggy.replace("prev_index\":0", "prev_index\":-1")), "previous entry"),
        (run(&buggy.replace("reply \"term", "reply \"epoch")), "no field `term`"),
        (run(&buggy.replace("InstallSnapshot", "Gossip")), "Raft.Gossip"),
    ] {
        let Outcome { refusal, steps, unchecked } = check(&run);
        assert_eq!((refusal, steps), (None, 0), "{why}");
        assert!(unchecked[0].contains(why), "{unchecked:?}");
    }
}

#[test]
fn a_refused_election_does_not_concern_a_failure_of_logs() {
    let at = std::time::Duration::ZERO;
    let refusal =
        crate::Refusal { at, server: 1, step: String::new(), conjunct: crate::Conjunct::Elected };
    let about = |server, index| timeline::model::Subject {
        servers: vec![server],
        term: Some(2),
        index,
        resource: None,
    };
    assert!(refusal.concerns(&about(1, None)));
    assert!(!refusal.concerns(&about(0, None)) && !refusal.concerns(&about(1, Some(4))));
}

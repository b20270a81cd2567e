//! Diagnoses of hand-written runs that make no progress. A run in which nothing repeats has none.

use labrecord::Verdict::{self, Liveness, Safety};
use timeline::Diagnosis;
use timeline::model::{self, Check, EventKind, Micros, Waiting};

use crate::{APPEND, INSTALL, Script, VOTE};

const S: Micros = 1_000_000;

impl Script {
    /// Adds an AppendEntries of S0, the leader of T3, with `count` entries after one of T1; and its answer.
    fn append(&mut self, at: Micros, to: usize, (prev, count): (u64, usize), answer: &str) {
        let entries = vec![r#"{"term":3,"command":"x"}"#; count].join(",");
        let request = format!(
            r#"{{"term":3,"prev":{{"term":1,"index":{prev}}},"entries":[{entries}],"leader_commit":0}}"#
        );
        self.call(at, (0, to), APPEND, [&request, answer]);
    }

    fn vote(&mut self, at: Micros, ends: (usize, usize), term: u64, granted: bool) {
        let request = format!(r#"{{"term":{term},"last":{{"term":1,"index":1}}}}"#);
        let reply = format!(r#"{{"term":{term},"granted":{granted}}}"#);
        self.call(at, ends, VOTE, [&request, &reply]);
    }

    fn applied(&mut self, at: Micros, server: usize, index: u64) {
        self.event(at, server, EventKind::Applied { index, term: 3, command: String::new() });
    }

    /// Returns the diagnosis of the run, if it fails at `at` because of something awaited since 1 s.
    fn fails(self, kind: Verdict, title: &str, at: Micros) -> Option<(String, &'static str)> {
        let mut run = self.0;
        run.checks.push(Check { from: S, to: at, what: String::new(), ok: false });
        run.end = at;
        let title = title.to_owned();
        run.verdict =
            Some(model::FailureReport { kind, title, at, ..model::FailureReport::default() });
        Diagnosis::of(&run).map(|diagnosis| (diagnosis.seen, diagnosis.hint.text))
    }

    /// Checks the diagnosis of a run in which the servers do not agree.
    #[track_caller]
    fn is(self, at: Micros, seen: &str, hint: &str) {
        self.titled("no agreement", at, seen, hint);
    }

    #[track_caller]
    fn titled(self, title: &str, at: Micros, seen: &str, hint: &str) {
        let found = self.fails(Liveness, title, at).unwrap();
        assert_eq!(found.0, seen);
        assert!(found.1.contains(hint), "{}", found.1);
    }
}

const YES: &str = r#"{"term":3,"success":true}"#;
const NO: &str = r#"{"term":3,"success":false}"#;

#[test]
fn next_index_that_is_wrong() {
    let mut script = Script::of(3);
    script.applied(S, 0, 9);
    script.applied(S, 1, 2);
    for step in 0..20 {
        script.append(S + step * 100_000, 1, (9, 1), NO);
        script.append(S + step * 100_000, 2, (9, 0), YES);
    }
    script.is(
        3 * S,
        "S0 sent 19 AppendEntries with prevLogIndex 9 and prevLogTerm 1 to S1 in 1.8 s, and S1 rejected \
         them, the last one with {\"term\":3,\"success\":false}; S1 has applied its log up to i2, S0 up \
         to i9",
        "how the leader sets nextIndex",
    );
    // A refusal does not count after a later success.
    let mut script = Script::of(3);
    script.append(S, 1, (9, 0), NO);
    script.append(S + 10_000, 1, (8, 1), YES);
    for step in 1..20 {
        script.append(S + step * 100_000, 1, (9, 0), YES);
    }
    assert_eq!(script.fails(Liveness, "no agreement", 3 * S), None);
    // A leader steps back once for each heartbeat.
    let steps = |interval| {
        let mut script = Script::of(3);
        for step in 0..20 {
            script.append(S + step * interval, 1, (30 - step, 1), NO);
        }
        script
    };
    steps(100_000).is(
        3 * S,
        "S0 decreased prevLogIndex for S1 from 30 to 11 one by one, which took 1.9 s: it waited about \
         99 ms after each rejection",
        "without waiting for the next heartbeat",
    );
    // A leader may step back with each refusal.
    assert_eq!(steps(1_000).fails(Liveness, "no agreement", S + 200_000), None);
}

#[test]
fn snapshots_that_are_not_sent_or_sent_again() {
    let mut script = Script::of(3);
    script.event(S, 0, EventKind::Snapshot { index: 9 });
    for step in 0..20 {
        script.append(S + step * 100_000, 1, (9, 1), NO);
    }
    script.is(
        3 * S,
        "S0 sent 19 AppendEntries with prevLogIndex 9 and prevLogTerm 1 to S1 in 1.8 s, and S1 rejected \
         them; S0 did not send its snapshot up to i9; S1 has applied its log up to i0, S0 up to i9",
        "when a leader sends its snapshot",
    );
    // A follower is sent what follows the snapshot.
    let mut script = Script::of(3);
    script.append(S, 1, (1, 1), YES);
    script.event(2 * S, 0, EventKind::Snapshot { index: 9 });
    script.append(3 * S, 1, (9, 1), NO);
    script.is(
        4 * S,
        "S0 in T3 sent S1 AppendEntries with prevLogIndex 9 at 3.000 s, but no earlier request went beyond \
         i2, and S0 did not send its snapshot up to i9; S1 has applied its log up to i0, S0 up to i9",
        "when a leader sends its snapshot",
    );
    // A leader ignores the answer to its snapshot.
    let mut script = Script::of(3);
    let request = r#"{"term":3,"last_included":{"term":1,"index":9},"data":"..."}"#;
    for step in 0..10 {
        script.call(S + step * 100_000, (0, 1), INSTALL, [request, r#"{"term":3}"#]);
    }
    script.is(
        2 * S,
        "S0 sent S1 the same snapshot, up to i9, 10 times since 1.000 s, 9 of them after S1 had \
         replied",
        "what a leader does with the reply to InstallSnapshot",
    );
}

#[test]
fn an_entry_that_a_majority_holds_and_that_is_not_committed() {
    let mut script = Script::of(3);
    script.event(S, 0, EventKind::Command { index: 5, term: 3, command: "x".to_owned() });
    script.append(S, 1, (4, 1), YES);
    for step in 1..20 {
        script.append(S + step * 100_000, 1, (5, 0), YES);
    }
    script.is(
        3 * S,
        "S1 had accepted T3:i5 by 1.000 s, so 2 of 3 servers have it, including S0; but S0 still sends \
         leaderCommit 0",
        "when a leader commits",
    );
}

/// The task that should apply them was not woken.
#[test]
fn committed_entries_that_are_not_applied() {
    let commits = |applied_by: usize| {
        let mut script = Script::of(3);
        script.applied(S, applied_by, 5);
        for step in 0..20 {
            let request =
                r#"{"term":3,"prev":{"term":1,"index":5},"entries":[],"leader_commit":5}"#;
            script.call(S + step * 100_000, (0, 1), APPEND, [request, YES]);
        }
        script
    };
    commits(0).is(
        3 * S,
        "S1 has i5 in its log and was told at 1.000 s that it is committed, in a request without entries, \
         but has applied its log only up to i0",
        "what a follower does with leaderCommit",
    );
    let mut woken_too_early = commits(1);
    let what = "a condition variable".to_owned();
    let (task, at) = ("applier".to_owned(), "raft/src/raft.rs:204".to_owned());
    woken_too_early.0.waiting.push(Waiting {
        server: 0,
        task,
        what,
        awaited: Some(timeline::model::Awaited::Condvar),
        at,
        holds: vec![],
    });
    woken_too_early.is(
        3 * S,
        "S0, the leader, has sent leaderCommit 5 since 1.000 s, but has applied its log only up to i0; its \
         task `applier` waits for a condition variable, at raft/src/raft.rs:204",
        "a notification sent before the wait begins is lost",
    );
}

#[test]
fn votes_that_are_counted_late_or_refused() {
    let mut script = Script::of(3);
    for term in 1..5 {
        let at = term * S;
        script.vote(at, (0, 1), term, true);
        script.lost(at, (0, 2), VOTE, &format!(r#"{{"term":{term}}}"#));
    }
    script.is(
        5 * S,
        "S0 had 2 of 3 votes in T4 (from S0 and S1) at 4.000 s, but sent nothing as leader; S2 had not \
         replied; this happened in 4 elections",
        "when a candidate becomes leader",
    );
    // A leader that was elected is not blamed.
    let mut script = Script::of(3);
    script.vote(S, (0, 1), 1, true);
    script.lost(S + 250, (0, 2), APPEND, r#"{"term":1,"prev":{"term":0,"index":0},"entries":[]}"#);
    assert_eq!(script.fails(Liveness, "no leader", 2 * S), None);
    // A vote is refused although the candidate's log is more up-to-date.
    let mut script = Script::of(3);
    let asks = |term, last: [u64; 2]| {
        format!(r#"{{"term":{term},"last":{{"index":{},"term":{}}}}}"#, last[0], last[1])
    };
    script.call(S, (1, 0), VOTE, [&asks(3, [9, 1]), r#"{"term":3,"granted":false}"#]);
    script.call(2 * S, (0, 1), VOTE, [&asks(4, [5, 2]), r#"{"term":4,"granted":false}"#]);
    script.is(
        3 * S,
        "S1 refused S0 its vote in T4 at 2.000 s, although it had not voted in that term, and S0's log \
         (up to T2:i5) is at least as up-to-date as its own (up to T1:i9)",
        "when a vote is granted",
    );
}

#[test]
fn servers_that_do_not_campaign() {
    let mut script = Script::of(2);
    script.append(S, 1, (9, 0), YES);
    for term in 4..8 {
        script.vote((term - 2) * S, (1, 0), term, false);
    }
    script.is(
        6 * S,
        "S0, which led T3, has not campaigned for 5.0 s, although it heard from no leader in that time; \
         S1 campaigned without success, and S0 refused its vote 4 times",
        "what a leader does when it steps down",
    );
    // A candidate campaigns only once.
    let mut script = Script::of(2);
    script.vote(2 * S, (0, 1), 4, false);
    script.is(
        6 * S,
        "S1 has not campaigned for 5.9 s, although it heard from no leader in that time; S0 campaigned \
         without success, and S1 refused its vote once",
        "what resets the election timer",
    );
}

#[test]
fn a_newer_term_that_is_not_taken_over() {
    let mut script = Script::of(3);
    for term in 5..9 {
        let request = format!(r#"{{"term":{term}}}"#);
        let reply = r#"{"term":3,"granted":false}"#;
        script.call((term - 3) * S, (0, 1), VOTE, [&request, reply]);
    }
    let last = "S1 received a request of T7 from S0 at 4.000 s, but replied in T3; it ignored the newer \
                terms of 3 requests";
    for title in ["no leader", "a needless election", "the term keeps changing"] {
        script.clone().titled(title, 6 * S, last, "what a server does with a newer term");
    }
}

#[test]
fn commands_that_wait_to_be_applied() {
    let mut script = Script::of(3);
    for n in 1..5 {
        let at = n * S;
        script.event(at, 0, EventKind::Command { index: n, term: 3, command: "x".to_owned() });
        script.append(at + 1_000, 1, (n - 1, 1), YES);
        script.applied(at + 900_000, 0, n);
    }
    script.titled(
        "the test took too long",
        6 * S,
        "the last 4 commands took 900 ms on average, from start() until the leader applied them: 1 ms until \
         they were sent, then less than 1 ms until a majority had acknowledged them, then 898 ms until they \
         were applied",
        "what happens when a majority has acknowledged an entry",
    );
}

#[test]
fn a_snapshot_that_is_saved_in_two_steps() {
    let mut script = Script::of(3);
    let save = |bytes, same| EventKind::Saved { bytes, snapshot: 9, same, disk: None };
    script.event(S, 1, save(347, true));
    script.event(2 * S, 1, EventKind::Snapshot { index: 56 });
    script.event(2 * S, 1, save(7, true));
    script.event(2 * S, 1, EventKind::Crashed);
    script.event(3 * S, 1, EventKind::Started);
    let mut whole = script.clone();
    let found = script.fails(Safety, "apply out of order", 4 * S).unwrap();
    assert_eq!(
        found.0,
        "S1 received a snapshot up to i56 from its service; at 2.000 s it saved a shorter Raft state (7 bytes \
         instead of 347) without that snapshot, and crashed at 2.000 s, before the next save"
    );
    assert!(found.1.contains("in one save"), "{}", found.1);
    // If the same save contains the new snapshot, nothing is wrong.
    whole.0.events[5].what = save(7, false);
    assert_eq!(whole.fails(Safety, "apply out of order", 4 * S), None);
}

#[test]
fn an_election_that_was_not_needed() {
    let campaigned = |at, seen: &str, hint| {
        let mut script = Script::of(3);
        script.append(S, 1, (9, 0), YES);
        script.vote(at, (1, 2), 4, true);
        script.titled(
            "a needless election",
            3 * S,
            &format!("S1 campaigned in T4 at {seen}"),
            hint,
        );
    };
    let seen = "1.040 s, 39 ms after it received a request from S0, the leader of T3";
    campaigned(S + 40_000, seen, "what resets the election timer");
    let seen = "2.000 s, 999 ms after it received a request from S0, the leader of T3; S0 sent it \
                nothing in between";
    campaigned(2 * S, seen, "the heartbeat interval");
}

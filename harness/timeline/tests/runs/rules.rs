//! Violations found in hand-written runs, and the output made of such runs.

use timeline::Run;
use timeline::model::{Change, EventKind, FailureReport, Micros, Role, Subject};
use timeline::rules::{Act, Rule, findings};
use timeline::why::Story;

use crate::{APPEND, INSTALL, Script, VOTE};

impl Script {
    fn state(&mut self, at: Micros, server: usize, change: Change) -> &mut Script {
        self.event(at, server, EventKind::State(change))
    }

    /// Adds a call whose contents are not recorded.
    fn ask(&mut self, at: Micros, from: usize, to: usize, method: usize) -> &mut Script {
        self.call(at, (from, to), method, ["", ""])
    }

    #[track_caller]
    fn breaks<const N: usize>(&self, rules: [(Rule, Act); N]) {
        let found = findings(&self.0);
        let acts: Vec<(Rule, Act)> = found.iter().map(|found| (found.rule, found.act)).collect();
        assert_eq!(acts, rules, "{found:#?}");
    }

    fn with_verdict(&self, observed: &str, subject: Subject) -> Run {
        let mut run = self.0.clone();
        let (kind, at) = (labrecord::Verdict::Safety, run.end);
        let observed = observed.to_owned();
        run.verdict =
            Some(FailureReport { kind, observed, subject, at, ..FailureReport::default() });
        run
    }
}

fn term(term: u64) -> Change {
    Change { term: Some(term), ..Change::default() }
}

fn votes(term: u64, vote: i64) -> Change {
    Change { term: Some(term), vote: Some(vote), ..Change::default() }
}

fn role(role: Role) -> Change {
    Change { role: Some(role), ..Change::default() }
}

fn stands(term: u64, me: i64) -> Change {
    Change { role: Some(Role::Candidate), ..votes(term, me) }
}

fn log(kept: u64, terms: &[u64]) -> Change {
    Change { log: Some((kept, terms.to_vec())), ..Change::default() }
}

fn commit(index: u64) -> Change {
    Change { commit: Some(index), ..Change::default() }
}

/// Returns a run without violations, in which S0 is elected in T1 by S1.
fn elected() -> Script {
    let mut script = Script::of(3);
    script.state(1_000, 0, stands(1, 0)).ask(1_100, 0, 1, VOTE).state(1_205, 1, votes(1, 0)).state(
        1_310,
        0,
        role(Role::Leader),
    );
    script
}

#[test]
fn violations_in_elections_are_found() {
    elected().breaks([]);
    // S1 votes twice in a term, which gets two leaders.
    elected()
        .state(2_000, 2, stands(1, 2))
        .state(2_200, 1, votes(1, 2))
        .state(2_300, 2, role(Role::Leader))
        .breaks([(Rule::OneVote, Act::Vote), (Rule::ElectionSafety, Act::Elected)]);
    // A leader has no votes but its own.
    Script::of(3)
        .state(1_000, 0, stands(1, 0))
        .state(1_001, 0, role(Role::Leader))
        .breaks([(Rule::Majority, Act::Elected)]);
    // A vote goes to a shorter log.
    Script::of(3)
        .ask(350, 2, 1, APPEND)
        .state(500, 1, log(0, &[1, 1]))
        .state(1_000, 0, stands(2, 0))
        .state(1_200, 1, votes(2, 0))
        .breaks([(Rule::BetterLog, Act::Vote)]);
    // A vote is kept in a new term.
    elected().state(2_000, 1, term(2)).breaks([(Rule::OneVote, Act::Term)]);
    // A leader steps down although a majority answers it.
    elected()
        .ask(1_400, 0, 1, APPEND)
        .state(1_700, 0, role(Role::Follower))
        .breaks([(Rule::Elections, Act::Stepdown)]);
    elected()
        .ask(300_000, 0, 1, APPEND)
        .ask(400_000, 0, 1, APPEND)
        .state(400_250, 0, role(Role::Follower))
        .breaks([(Rule::Elections, Act::Stepdown)]);
    // It may if the reply is to a request of an earlier term.
    elected()
        .call(160_000, (0, 1), APPEND, [r#"{"term":0}"#, ""])
        .state(166_000, 0, role(Role::Follower))
        .breaks([]);
    // Some leaders check once per election timeout whether a majority still answers.
    elected().ask(1_400, 0, 1, APPEND).state(160_000, 0, role(Role::Follower)).breaks([]);
    // Servers without a leader do not campaign.
    let mut script = elected();
    script.state(1_900_000, 0, commit(0)).breaks([]);
    let waits = (Rule::Elections, Act::Timer);
    script.state(2_500_000, 0, commit(0)).breaks([waits, waits]);
    // They may ask first whether they would be elected.
    let asks = r#"{"term":2,"pre":true}"#;
    elected()
        .call(1_500_000, (1, 2), VOTE, [asks, r#"{"granted":false}"#])
        .call(1_500_000, (2, 1), VOTE, [asks, r#"{"granted":false}"#])
        .state(2_500_000, 0, commit(0))
        .breaks([]);
}

#[test]
fn violations_in_replication_are_found() {
    // Figure 8: a leader counts the copies of an entry of an earlier term.
    elected()
        .state(2_000, 0, log(0, &[1]))
        .ask(2_001, 0, 1, APPEND)
        .state(2_105, 1, log(0, &[1]))
        .state(3_000, 0, stands(2, 0))
        .ask(3_001, 0, 1, VOTE)
        .state(3_105, 1, votes(2, 0))
        .state(3_200, 0, role(Role::Leader))
        .state(3_300, 0, commit(1))
        .breaks([(Rule::OwnTerm, Act::Commit)]);
    // A follower adds an entry that nobody sent it.
    elected().state(9_000, 2, log(0, &[1])).breaks([(Rule::Consistency, Act::Start)]);
    // A leader commits what only it has, and takes that back.
    elected()
        .state(2_000, 0, log(0, &[1]))
        .state(2_100, 0, commit(1))
        .state(2_200, 0, commit(0))
        .breaks([(Rule::Stored, Act::Commit), (Rule::OnlyForward, Act::Commit)]);
    // A leader assumes that a follower has an entry that it lacks.
    let knows = |matched| Change {
        followers: Some(vec![(1, matched + 1, matched), (2, 1, 0)]),
        ..Change::default()
    };
    let mut script = elected();
    script.state(1_400, 0, log(0, &[1])).state(1_500, 0, knows(0)).breaks([]);
    script.state(1_600, 0, knows(1)).breaks([(Rule::Followers, Act::Progress)]);
}

/// A snapshot has the term of its last entry, and adds nothing to the log. But a leader may have been given a command in
/// the meantime, which is not recorded if its own service started it for a client.
#[test]
fn a_snapshot_only_replaces_what_it_includes() {
    let taken = |term, entries: &[u64]| {
        let snapshot = Change { base: Some((1, term)), commit: Some(1), ..log(1, entries) };
        let mut script = elected();
        script
            .state(1_400, 0, log(0, &[1]))
            .event(1_500, 0, EventKind::Snapshot { index: 1 })
            .state(1_600, 0, snapshot);
        script
    };
    taken(1, &[]).breaks([]);
    taken(0, &[]).breaks([(Rule::Compaction, Act::Snapshot)]);
    let mut longer = taken(1, &[1]);
    longer.breaks([(Rule::Compaction, Act::Snapshot)]);
    let put = r#"{"client":"c0","key":"x","call":"put(x, 1)","from":1500}"#;
    longer.0.operations.push(serde_json::from_str(put).unwrap());
    longer.breaks([]);
}

/// A follower's log does not extend beyond what its leader has sent: in entries, in a snapshot, or in a
/// request too long to be recorded.
#[test]
fn a_follower_has_what_it_was_sent() {
    const NOTHING: &str =
        r#"{"term":1,"leader":0,"prev":{"term":0,"index":0},"entries":[],"leader_commit":0}"#;
    const LONG: &str =
        r#"{"term":1,"leader":0,"prev":{"term":0,"index":0},"entries":[{"term":1,"comma"#;
    const YES: &str = r#"{"term":1,"outcome":"Accepted"}"#;
    let sent = |request| {
        let mut script = elected();
        script.call(2_000, (0, 1), APPEND, [NOTHING, YES]);
        script.call(2_100, (0, 1), APPEND, [request, YES]);
        script
    };
    let beyond = (Rule::Consistency, Act::Append);
    sent(NOTHING).state(2_205, 1, log(0, &[1])).breaks([beyond]);
    sent(LONG).state(2_205, 1, log(0, &[1])).breaks([]);
    let snapshot = Change { base: Some((1, 1)), commit: Some(1), ..Change::default() };
    let found = findings(&sent(NOTHING).state(2_205, 1, snapshot).0);
    assert!(found.iter().all(|found| (found.rule, found.act) != beyond), "{found:#?}");
}

#[test]
fn what_is_not_on_the_disk_is_found_when_it_is_promised() {
    let mut unsaved = Script::of(3);
    let saved = EventKind::Saved { bytes: 1, snapshot: 0, same: true, disk: Some(term(1)) };
    unsaved
        .event(900, 1, saved)
        .state(1_000, 0, stands(1, 0))
        .ask(1_100, 0, 1, VOTE)
        .state(1_205, 1, votes(1, 0))
        .state(2_000, 2, votes(1, -1))
        .breaks([(Rule::Persistence, Act::Save)]);
    let found = &findings(&unsaved.0)[0];
    assert_eq!((found.server, found.at), (1, 1_210));
    assert!(found.text.contains("before it has saved its vote for S0 in T1"), "{}", found.text);
}

#[test]
fn a_vote_lost_in_a_crash_is_told_from_its_beginning() {
    let run = elected()
        .event(2_000, 1, EventKind::Crashed)
        .event(2_100, 1, EventKind::Started)
        .state(2_101, 1, term(1))
        .state(3_000, 2, stands(1, 2))
        .ask(3_100, 2, 1, VOTE)
        .state(3_205, 1, votes(1, 2))
        .state(3_400, 2, role(Role::Leader))
        .with_verdict("", Subject { servers: vec![0, 2], term: Some(1), ..Subject::default() });
    let story = Story::of(&run);
    assert_eq!(story.findings[0].rule, Rule::Persistence);
    let texts: Vec<&str> = story.steps.iter().map(|step| &*step.text).collect();
    let wanted = [
        "S0 is in T1, asks for votes, votes for S0",
        "S1 receives Raft.RequestVote from S0",
        "S1 is in T1, votes for S0",
        "S1 crashes",
        "S1 restarts without its vote for S0 in T1",
        "S1 receives Raft.RequestVote from S2",
        "S1 is in T1, votes for S2",
        "S2 leads T1, which S0 led",
    ];
    let places: Vec<_> =
        wanted.iter().map(|want| texts.iter().position(|text| text == want)).collect();
    assert!(places.iter().all(Option::is_some) && places.is_sorted(), "{texts:#?}");
}

#[test]
fn a_page_holds_its_run() {
    let mut run = elected().with_verdict("</script> S0 & <b>", Subject::default());
    run.test = "a </script> test".into();
    let page = timeline::page(&run, &Story::of(&run));
    assert!(page.starts_with("<!doctype html>"));
    assert!(!page.contains("{{data}}") && !page.contains("{{script}}"), "a placeholder is left");
    assert_eq!(page.matches("</script>").count(), 2);
    assert_eq!(timeline::run_of_page(&page).unwrap(), run);
    assert!(timeline::run_of_page("<html>").is_err());
    assert!(timeline::page_beside(&run, &run).len() > page.len());
}

/// Without a view, servers are judged by what they tell each other.
#[test]
fn servers_without_a_view_contradict_themselves() {
    let mut script = Script::of(3);
    script.0.derived = vec![0, 1, 2];
    let heartbeat = |term: u64, commit: u64| {
        format!(
            r#"{{"term":{term},"prev":{{"index":0,"term":0}},"entries":[{{"term":{term}}}],"leader_commit":{commit}}}"#
        )
    };
    let (ask, yes) = (r#"{"term":1,"last":{"index":0,"term":0}}"#, r#"{"term":1,"granted":true}"#);
    let accepts = r#"{"term":1,"success":true}"#;
    script.call(1_000, (0, 1), VOTE, [ask, yes]);
    script.call(2_000, (0, 1), APPEND, [&heartbeat(1, 0), accepts]);
    script.call(3_000, (0, 2), APPEND, [&heartbeat(1, 1), accepts]);
    script.breaks([]);
    // S1 has voted for S0 in T1, whether it remembers that or not.
    let mut twice = script.clone();
    let shorter = (Rule::BetterLog, Act::Vote);
    twice.call(9_000, (2, 1), VOTE, [ask, yes]).breaks([shorter, (Rule::OneVote, Act::Vote)]);
    let mut forgets = script.clone();
    forgets.event(5_000, 1, EventKind::Started).call(9_000, (2, 1), VOTE, [ask, yes]);
    forgets.breaks([shorter, (Rule::Persistence, Act::Save)]);
    // S2 leads without having asked for votes.
    let mut usurped = script.clone();
    usurped.call(9_000, (2, 1), APPEND, [&heartbeat(2, 0), r#"{"term":2,"success":true}"#]);
    usurped.breaks([(Rule::Majority, Act::Elected)]);
    // A leader may send an entry before it has saved it, and lose it in a crash.
    let mut loses = script.clone();
    let after = r#"{"term":2,"prev":{"index":1,"term":1},"entries":[],"leader_commit":0}"#;
    let lacks = r#"{"term":2,"success":false}"#;
    let ask = r#"{"term":2,"last":{"index":1,"term":1}}"#;
    loses.event(5_000, 0, EventKind::Started);
    loses.call(6_000, (1, 2), VOTE, [ask, r#"{"term":2,"granted":true}"#]);
    loses.call(9_000, (1, 0), APPEND, [after, lacks]).breaks([]);
    // S1 rejects what follows an entry that it has accepted. It may if its snapshot includes that entry.
    let follows = [
        r#"{"term":1,"prev":{"index":1,"term":1},"entries":[],"leader_commit":1}"#,
        r#"{"term":1,"success":false}"#,
    ];
    let mut rejects = script.clone();
    rejects.call(9_000, (0, 1), APPEND, follows).breaks([(Rule::Consistency, Act::Append)]);
    let mut compacted = script.clone();
    compacted.event(5_000, 1, EventKind::Snapshot { index: 2 });
    compacted.call(9_000, (0, 1), APPEND, follows).breaks([]);
    // A leader that becomes a follower, and acknowledges an entry, must save it.
    let mut unsaved = script.clone();
    let newer =
        r#"{"term":2,"prev":{"index":1,"term":1},"entries":[{"term":2}],"leader_commit":0}"#;
    let follows = r#"{"term":2,"prev":{"index":2,"term":2},"entries":[],"leader_commit":0}"#;
    unsaved.call(5_000, (1, 2), VOTE, [ask, r#"{"term":2,"granted":true}"#]);
    unsaved.call(6_000, (1, 0), APPEND, [newer, r#"{"term":2,"success":true}"#]);
    unsaved.event(7_000, 0, EventKind::Started).call(9_000, (1, 0), APPEND, [follows, lacks]);
    unsaved.breaks([(Rule::Persistence, Act::Save)]);
    // S0 commits an index that no other server has.
    script.call(9_000, (0, 1), APPEND, [&heartbeat(1, 7), accepts]);
    script.breaks([(Rule::Stored, Act::Commit)]);
}

const ACCEPTED: &str = r#"{"term":1,"success":true}"#;
const SAVED: EventKind = EventKind::Saved { bytes: 1, snapshot: 0, same: true, disk: None };

fn applied(index: u64) -> EventKind {
    EventKind::Applied { index, term: 1, command: String::new() }
}

/// Returns a run without views, in which S1 saves its vote for S0, and acknowledges T1:i1 at 2,110 us.
fn acknowledged() -> Script {
    let entry = r#"{"term":1,"prev":{"index":0,"term":0},"entries":[{"term":1}],"commit":0}"#;
    let mut script = Script::of(3);
    script.0.derived = vec![0, 1, 2];
    script.call(1_000, (0, 1), VOTE, [r#"{"term":1}"#, r#"{"term":1,"granted":true}"#]);
    script.event(1_105, 1, SAVED).call(2_000, (0, 1), APPEND, [entry, ACCEPTED]);
    script
}

#[test]
fn saves_and_commits_are_checked_without_a_view() {
    let unsaved = (Rule::Persistence, Act::Save);
    let mut script = acknowledged();
    script.breaks([unsaved]);
    script.event(2_105, 1, SAVED).event(3_000, 0, applied(1)).breaks([]);
    script.clone().event(3_001, 0, applied(2)).breaks([(Rule::Stored, Act::Commit)]);
    // A new term needs a save of its own.
    script.call(4_000, (0, 1), APPEND, [r#"{"term":1}"#, ACCEPTED]);
    script.lost(9_000, (1, 2), VOTE, r#"{"term":2}"#);
    script.breaks([unsaved]);
    script.event(8_999, 1, SAVED).breaks([]);
}

#[test]
fn a_lost_entry_is_blamed_on_the_step_that_rebuilt_the_log() {
    let after = |step| {
        let mut script = acknowledged();
        script.event(2_105, 1, SAVED).event(5_000, 1, step);
        script.lost(9_000, (1, 2), VOTE, r#"{"term":2,"last":{"index":0,"term":0}}"#);
        script
    };
    after(EventKind::Snapshot { index: 1 }).breaks([(Rule::Compaction, Act::Snapshot)]);
    assert_eq!(
        findings(&after(EventKind::Started).0)[0].text,
        "S1 restarts, and then lacks T1:i1, which it acknowledged at 0.002 s: it asks for votes with a log up to T0:i0"
    );
}

#[test]
fn a_snapshot_is_sent_as_it_was_taken_and_never_goes_back() {
    let sent = |index: u64, term: u64| {
        let request = format!(r#"{{"term":1,"last_included":{{"index":{index},"term":{term}}}}}"#);
        let mut script = elected();
        script.event(2_000, 0, applied(2)).event(2_001, 0, EventKind::Snapshot { index: 2 });
        script.lost(3_000, (0, 2), INSTALL, &request);
        Script(script.with_verdict("", Subject::default()))
    };
    sent(3, 1).breaks([(Rule::Compaction, Act::Request)]);
    sent(2, 0).breaks([(Rule::Compaction, Act::Snapshot)]);
    let older = EventKind::Installed { index: 1, term: 1 };
    sent(2, 1).event(4_000, 0, older).breaks([(Rule::InOrder, Act::Install)]);
}

#[test]
fn a_server_is_not_blamed_for_what_the_test_does() {
    // It crashes before it has saved a term, or told anyone of it.
    elected()
        .state(2_000, 1, votes(2, -1))
        .event(2_100, 1, EventKind::Started)
        .state(2_101, 1, votes(1, 0))
        .breaks([]);
    for excuse in [EventKind::Killed, EventKind::Paused, EventKind::Resumed] {
        elected().event(2_000, 0, excuse).state(2_100, 0, role(Role::Follower)).breaks([]);
    }
}

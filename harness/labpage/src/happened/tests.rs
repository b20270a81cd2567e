use labrecord::Verdict;
use labrecord::model::{Call, Change, Event, EventKind, FailureReport, Fate, Group, Leg, Role};
use labrecord::words::SUBJECT;
use serde_json::json;

use super::*;

fn quoted(run: &Run) -> Option<String> {
    lines(&of(run, &()))
}

/// Returns a run that failed after 9 s. `about` names the clients and timeline rows that the failure involves.
fn failed(about: &[&str]) -> Run {
    let name = |name: &&str| EventKind::Log { topic: SUBJECT.to_owned(), text: (*name).to_owned() };
    let mut verdict =
        FailureReport { kind: Verdict::Safety, at: 9_000_000, ..FailureReport::default() };
    verdict.subject.servers = vec![1];
    Run {
        servers: 2,
        peers: ["S0", "S1", "C1", "C12"].map(str::to_owned).into(),
        methods: vec!["Kv.Put".to_owned()],
        contents: vec![r#"{"key":"a"}"#.to_owned(), r#""Ok""#.to_owned()],
        verdict: Some(verdict),
        events: about.iter().map(|about| event(9, None, name(about))).collect(),
        ..Run::default()
    }
}

fn event(second: u64, server: Option<usize>, what: EventKind) -> Event {
    Event { at: second * 1_000_000, server, task: None, what }
}

fn call(second: u64, from: usize) -> Call {
    let sent = second * 1_000_000;
    let leg = |content| Leg { sent, arrived: Some(sent), fate: Fate::Usual, bytes: 1, content };
    Call {
        from,
        to: 0,
        method: 0,
        request: leg(Some(0)),
        reply: Some(leg(Some(1))),
        copies: Vec::new(),
    }
}

/// Returns a run with a liveness failure, in which the test waited for all servers from 7 s onwards.
fn stalled(calls: Vec<Call>) -> Run {
    let verdict =
        FailureReport { kind: Verdict::Liveness, at: 9_000_000, ..FailureReport::default() };
    Run { calls, verdict: Some(verdict), ..failed(&[]) }
}

#[test]
fn of_many_faults_those_that_hit_a_holder_stay_whatever_they_are_called() {
    let mut run = failed(&[]);
    let fault = |second| event(second, None, EventKind::Fault(format!("fault {second}")));
    run.events = (1..30).map(fault).collect();
    run.events.insert(1, event(1, Some(1), EventKind::Crashed));
    run.verdict.as_mut().unwrap().at = 30_000_000;
    run.track("door").mark(0, "is made");
    let text = quoted(&run).unwrap();
    let expected = " 1.000 s  test: fault 1\n 2.000 s  test: more faults follow until 24.000 s";
    assert!(text.contains(expected), "{text}");
}

#[test]
fn a_restart_comes_before_the_other_steps_of_its_instant() {
    let mut run = failed(&[]);
    let restart = EventKind::Fault("restart S1".to_owned());
    run.events = vec![event(1, None, restart), event(1, Some(1), EventKind::Started)];
    run.track("door").mark(1_000_000, "is shut");
    assert_eq!(quoted(&run).unwrap(), "1.000 s  test: restart S1\n1.000 s  [door] is shut");
}

#[test]
fn a_long_history_keeps_its_beginning_and_its_end() {
    let mut run = failed(&["door"]);
    for step in 0..100 {
        run.track("door").mark(step * 1000, format!("step {step}."));
    }
    let text = quoted(&run).unwrap();
    assert!(text.lines().count() <= ROWS, "{text}");
    assert!(
        text.contains("step 0.") && text.contains("step 99.") && !text.contains("step 50."),
        "{text}"
    );
}

#[test]
fn no_step_of_a_history_is_omitted_silently() {
    for (count, long) in (1..40).flat_map(|count| (1..5).map(move |long| (count, long))) {
        let mut run = failed(&["door"]);
        for step in 0..count {
            let padding = "x".repeat(if step % long == 0 { 200 } else { 0 });
            run.track("door").mark(step * 1000, format!("step {step}.{padding}"));
        }
        let text = quoted(&run).unwrap();
        let mut missing = (0..count).filter(|step| !text.contains(&format!("step {step}.")));
        let Some(first) = missing.next() else {
            assert!(!text.contains("left out"), "{text}");
            continue;
        };
        let [from, to] = [first, missing.next_back().unwrap()].map(|step| seconds(step * 1000));
        assert!(
            text.contains(&format!("{from}  (steps are left out from here to {to};")),
            "{text}"
        );
    }
}

#[test]
fn a_subject_that_the_check_names_counts_more_than_its_words() {
    let mut run = failed(&["window"]);
    run.verdict.as_mut().unwrap().observed = "the door is open".to_owned();
    run.track("door").mark(0, "opens");
    run.track("window").mark(0, "breaks");
    assert_eq!(quoted(&run).unwrap(), "0.000 s  breaks");
}

#[test]
fn a_budget_failure_quotes_the_calls_that_exhausted_it() {
    let mut run = stalled(vec![call(7, 3), call(7, 2), call(8, 3)]);
    run.calls[1].request.bytes = 900;
    run.verdict.as_mut().unwrap().subject.resource = Some(labrecord::model::Resource::Bytes);
    let text = quoted(&run).unwrap();
    assert!(text.contains(r#"C1 to S0: Put {key:"a"}; reply Ok; 901 bytes"#), "{text}");
}

#[test]
fn an_exceeded_budget_lists_the_most_frequent_calls() {
    for kind in [Verdict::Budget, Verdict::Stuck] {
        let mut run = stalled(vec![call(7, 2), call(7, 1), call(8, 1)]);
        run.verdict.as_mut().unwrap().kind = kind;
        let text = quoted(&run).unwrap();
        assert!(text.contains("calls since 7.000 s: 2 Put from S1, 1 Put from C1"), "{text}");
    }
}

#[test]
fn an_operation_is_quoted_with_an_old_request_that_arrives_meanwhile() {
    let operation = json!({ "client": "C1", "key": "a", "call": "get a", "from": 4_000_000 });
    let mut lost = call(4, 2);
    lost.reply = lost.reply.map(|reply| Leg { arrived: None, fate: Fate::Lost, ..reply });
    let run = Run {
        operations: vec![serde_json::from_value(operation).unwrap()],
        calls: vec![Call { copies: vec![5_000_000], ..call(1, 2) }, lost, call(6, 3)],
        ..failed(&["C1"])
    };
    let expected = r#"4.000 s  C1: get a has no result
4.000 s  C1 to S0: Put {key:"a"}; reply Ok (lost)
5.000 s  S0 gets a copy of C1's Put {key:"a"} of 1.000 s"#;
    assert_eq!(quoted(&run).unwrap(), expected);
}

#[test]
fn an_operation_is_quoted_with_the_call_that_follows_its_return() {
    let operation =
        json!({ "client": "C1", "key": "a", "call": "put a", "from": 0, "to": 1_000_000 });
    let run = Run {
        operations: vec![serde_json::from_value(operation).unwrap()],
        calls: vec![call(2, 3), call(3, 2), call(4, 2)],
        ..failed(&["C1"])
    };
    let expected = r#"0.000 s  C1: put a returns at 1.000 s
3.000 s  C1 to S0: Put {key:"a"}; reply Ok"#;
    assert_eq!(quoted(&run).unwrap(), expected);
}

#[test]
fn a_change_is_not_put_down_to_a_message_if_a_fault_or_another_message_may_have_caused_it() {
    let late = |arrived, to| {
        let reply = Leg { arrived: Some(arrived), fate: Fate::Late, ..call(1, 1).reply.unwrap() };
        Call { to, reply: Some(reply), ..call(1, 1) }
    };
    let leads = EventKind::State(Change { role: Some(Role::Leader), ..Change::default() });
    let events = vec![Event { at: 2_000_010, ..event(2, Some(1), leads) }];
    let mut run = Run { events, calls: vec![late(2_000_001, 0)], ..failed(&[]) };
    assert!(quoted(&run).unwrap().contains("; then S1 leads"));

    let jump = EventKind::Fault("put forward the clock of S1".to_owned());
    run.events.insert(0, Event { at: 2_000_005, ..event(2, None, jump) });
    let text = quoted(&run).unwrap();
    assert!(!text.contains("then"), "{text}");
    run.events.remove(0);

    run.calls.push(late(2_000_000, 2));
    let text = quoted(&run).unwrap();
    assert!(text.matches("gets a late reply").count() == 2 && !text.contains("then"), "{text}");
}

#[test]
fn a_paused_handler_is_quoted_with_its_change() {
    let reply = call(2, 0).reply;
    let resume = EventKind::Fault("resume a task of S1".to_owned());
    let leads = EventKind::State(Change { role: Some(Role::Leader), ..Change::default() });
    let events = vec![Event { at: 1_999_997, ..event(2, None, resume) }, event(2, Some(1), leads)];
    let run = Run { events, calls: vec![Call { to: 1, reply, ..call(1, 0) }], ..failed(&[]) };
    let text = quoted(&run).unwrap();
    assert!(text.contains("just before that, S1 leads"), "{text}");
}

#[test]
fn equal_calls_are_counted_and_named_by_their_group() {
    let calls = (1..=4).map(|second| call(second, 3)).collect();
    let group = Group { name: "G2".to_owned(), run: Run { calls, verdict: None, ..failed(&[]) } };
    let mut run = Run { servers: 0, groups: vec![group], ..failed(&["C12", "shard 10"]) };
    run.track("shard 1").mark(1_000_000, "is frozen");
    run.track("shard 10").mark(2_000_000, "is installed");
    let expected = r#"1.000 s  C12 to G2.S0: Put {key:"a"}; reply Ok; 4 such calls until 4.000 s
2.000 s  is installed"#;
    assert_eq!(quoted(&run).unwrap(), expected);
}

#[test]
fn a_message_loses_only_what_is_marked_as_left_out() {
    let long = r#"{"log":[[1,"a long first command"],[2,"]"],[3,"c"]],"note":"a,\"b\":"}"#;
    assert_eq!(content::short(long), r#"{log:[[1 "a long first command"] ...] note:"a,\"b\":"}"#);
    assert_eq!(content::short(r#"{"cut":[1,"é ..."#), r#"{cut:[1 "é ..."#);
}

#[test]
fn a_run_without_progress_shows_silence_and_where_tasks_wait() {
    let wait = |task, at| json!({ "server": 1, "task": task, "what": "a mutex", "at": at });
    let waits = json!([wait("a", "x.rs:1"), wait("b", "x.rs:1"), wait("Kv.Put", "x.rs:2")]);
    let run = Run { waiting: serde_json::from_value(waits).unwrap(), ..stalled(vec![call(1, 1)]) };
    let expected = "9.000 s  on S1, a task waits for a mutex at x.rs:2 in the handler of Kv.Put; \
        another for a mutex at x.rs:1 (with 1 more)\n\
        9.000 s  S0 and S1 sent each other no request after 7.000 s";
    assert_eq!(quoted(&run).unwrap(), expected);
}

#[test]
fn refusals_are_counted() {
    let mut run = stalled(vec![call(8, 1); 20]);
    run.contents[1] = r#"{"term":3,"ok":false}"#.to_owned();
    let text = quoted(&run).unwrap();
    assert!(text.contains("the last of at least 20 replies in a row with ok:false"), "{text}");
}

#[test]
fn silence_is_not_claimed_for_a_time_that_was_not_recorded() {
    let run = Run { gaps: vec![PARTIAL.to_owned()], ..stalled(vec![call(8, 1)]) };
    assert!(quoted(&run).unwrap().contains("no request after 8.000 s"));
}

#[test]
fn a_one_way_message_lacks_no_reply() {
    let mut run = Run { calls: vec![Call { reply: None, ..call(8, 2) }], ..failed(&["C1"]) };
    assert!(!quoted(&run).unwrap().contains("no reply"));
    run.calls.insert(0, call(1, 3));
    assert!(quoted(&run).unwrap().contains("no reply"));
}

#[test]
fn calls_of_two_methods_differ_even_with_equal_contents() {
    let calls = vec![call(1, 2), Call { method: 1, ..call(2, 2) }];
    let mut run = Run { calls, ..failed(&["C1"]) };
    run.methods.push("Kv.Delete".to_owned());
    assert!(quoted(&run).unwrap().contains("2.000 s  C1 to S0: Delete"));
}

#[test]
fn a_call_that_names_a_track_belongs_to_its_history() {
    for (track, is_quoted) in [("a", true), ("key", false)] {
        let mut run = Run { calls: vec![call(2, 2)], ..failed(&[track]) };
        run.track(track).mark(0, "is made");
        assert_eq!(quoted(&run).unwrap().contains("C1 to S0: Put"), is_quoted);
    }
}

#[test]
fn idle_loops_and_healthy_servers_are_omitted() {
    let wait =
        |server, what| json!({ "server": server, "task": "a", "what": what, "at": "x.rs:1" });
    let untimed = "a message without a timeout";
    let waits = json!([wait(0, "its sleep to end"), wait(0, untimed), wait(1, untimed)]);
    let mut run =
        Run { waiting: serde_json::from_value(waits).unwrap(), ..stalled(vec![call(8, 1)]) };
    run.contents[1] = r#"{"ok":true}"#.to_owned();
    let text = quoted(&run).unwrap();
    assert!(!text.contains("waits") && !text.contains("S0 sent"), "{text}");

    run.waiting.pop();
    assert!(quoted(&run).unwrap().contains("on S0, a task waits for a message without"));
}

#[test]
fn a_peer_that_is_sent_nothing_is_named_unless_it_is_down() {
    let mut run = Run { servers: 3, ..stalled(vec![call(8, 1); 6]) };
    run.peers[2] = "S2".to_owned();
    run.calls.insert(0, Call { to: 2, ..call(3, 1) });
    let text = quoted(&run).unwrap();
    assert!(text.ends_with("S1 sent S2 no Put after 3.000 s, but 6 to other servers"), "{text}");

    run.events.push(event(4, Some(2), EventKind::Crashed));
    assert!(!quoted(&run).unwrap().contains("no Put after"));
}

#[test]
fn of_several_pending_operations_only_a_marked_one_is_quoted() {
    let pending = |client, call| json!({ "client": client, "key": call, "call": call, "from": 0 });
    let operations = json!([pending("on S0", "submit 104"), pending("on S1", "submit 534")]);
    let mut run =
        Run { operations: serde_json::from_value(operations).unwrap(), ..stalled(Vec::new()) };
    assert!(!quoted(&run).unwrap().contains("submit"));

    run.operations[1].mark = Some(labrecord::model::Mark::Culprit);
    let text = quoted(&run).unwrap();
    assert!(text.contains("submit 534") && !text.contains("submit 104"), "{text}");
}

/// Faults 4 and 5 pause a task of S1.
struct Pauses;

impl Protocol for Pauses {
    fn paused_task(&self, fault: &str) -> Option<usize> {
        ["fault 4", "fault 5"].contains(&fault).then_some(1)
    }
}

#[test]
fn the_last_pause_on_another_server_is_a_clue_too() {
    let mut run = failed(&[]);
    let fault = |second| event(second, None, EventKind::Fault(format!("fault {second}")));
    run.events = (1..8).map(fault).collect();
    run.verdict.as_mut().unwrap().subject.servers = vec![0];
    let events = key_events(&of(&run, &Pauses), None);
    assert_eq!((&*events[0].text, events[1].is_routine), ("test: fault 5", true));
}

#[test]
fn of_many_faults_the_last_pause_on_a_blamed_server_stays() {
    let mut run = failed(&[]);
    let fault = |second| event(second, None, EventKind::Fault(format!("fault {second}")));
    run.events = (1..30).map(fault).collect();
    run.verdict.as_mut().unwrap().at = 30_000_000;
    let text = lines(&of(&run, &Pauses)).unwrap();
    assert!(text.contains("fault 5") && !text.contains("fault 4"), "{text}");
}

#[test]
fn a_reply_is_shown_by_its_rust_names() {
    for (json, short, gist) in [
        (r#"{"Ok":{"Err":"WrongGroup"}}"#, "Ok(Err(WrongGroup))", "Ok(Err(WrongGroup))"),
        (r#"{"Ok":"()"}"#, "Ok(())", "Ok(())"),
        (r#"{"Ok":{"value":"a","n":1}}"#, r#"Ok({value:"a" n:1})"#, "Ok(..)"),
        (r#"{"err":"WrongLeader","value":null}"#, "{err:WrongLeader value:None}", "WrongLeader"),
        (r#"{"Term":3,"Success":false}"#, "{Term:3 Success:false}", "Success:false"),
        (r#"{"Ok":[{"Put":1},2]}"#, "Ok([Put(1) 2])", "Ok(..)"),
        (r#"{"a":{"Foo":1},"b":true}"#, "{a:Foo(1) b:true}", "Foo(..) b:true"),
        ("null", "None", "None"),
    ] {
        assert_eq!((&*content::short(json), &*content::gist(json).text), (short, gist));
    }
    assert!(!content::gist(r#"{"Ok":{"Err":"WrongGroup"}}"#).agrees);
}

/// Returns a run whose failure is about an operation by client C1. The client receives the given replies, one second
/// apart.
fn answered(operation: serde_json::Value, replies: &[&str]) -> Run {
    let mut run = failed(&["C1"]);
    run.operations.push(serde_json::from_value(operation).unwrap());
    for (second, reply) in (1..).zip(replies) {
        let mut call = call(second, 2);
        call.reply.as_mut().unwrap().content = Some(run.contents.len());
        run.contents.push((*reply).to_owned());
        run.calls.push(call);
    }
    run
}

fn contradiction(call: &str, answer: &str, replies: &[&str]) -> Option<String> {
    let operation = json!({
        "client": "C1", "key": "a", "call": call, "reads": call == "get", "answer": answer,
        "from": 0, "to": 4_000_000, "mark": "culprit",
    });
    contradictions::first(&answered(operation, replies)).map(|found| found.evidence)
}

#[test]
fn a_put_that_is_rejected_and_accepted_is_a_contradiction() {
    let [ok, rejected, error] = [r#"{"Ok":"()"}"#, r#"{"Err":"WrongVersion"}"#, r#""NotLeader""#];
    assert_eq!(
        contradiction("put", "Ok", &[error, rejected, ok]).unwrap(),
        "C1's put got two different answers: Err(WrongVersion) from S0 at 2.000 s, and Ok(()) from S0 at 3.000 s"
    );
    assert!(contradiction("put", "WrongVersion", &[ok, rejected]).is_some());
    assert_eq!(contradiction("put", "Maybe", &[ok, rejected]), None);
    for unclear in ["null", r#"{"Redirect":2}"#, r#"{"ok":false}"#, r#"{"Err":"KeyNotOwned"}"#] {
        assert_eq!(contradiction("put", "Ok", &[unclear, ok]), None, "{unclear}");
        assert_eq!(contradiction("put", "WrongVersion", &[unclear, rejected]), None, "{unclear}");
    }
    assert_eq!(contradiction("get", "None", &[r#""NoKey""#, ok]), None);
}

#[test]
fn a_result_after_nothing_but_errors_is_a_contradiction() {
    let unknown = r#"{"Err":"Unknown"}"#;
    assert_eq!(
        contradiction("get", "None", &[r#"{"wrong_leader":true}"#, unknown]).unwrap(),
        "C1's get returned None, although every reply to it was an error, most recently Err(Unknown) from S0"
    );
    assert_eq!(contradiction("get", "None", &[r#"{"Ok":null}"#, unknown]), None);
    assert_eq!(contradiction("get", "Timeout", &[unknown]), None);
    // The calls are one second apart, and the get returns at 4 s. The fourth call, with the `Ok` reply, therefore
    // belongs to the next operation.
    assert!(contradiction("get", "None", &[unknown, unknown, unknown, r#""Ok""#]).is_some());
    for result in [r#"{"wrong_leader":false}"#, r#"{"Err":"NoKey"}"#, r#"{"Err":"UnknownKey"}"#] {
        assert_eq!(contradiction("get", "None", &[unknown, result]), None, "{result}");
    }
}

#[test]
fn only_the_refusals_of_the_owner_are_a_contradiction() {
    let found = |owner, replies: &[&str]| {
        let pending = json!({ "client": "C1", "key": "a", "call": "put", "from": 0 });
        let own = answered(pending, replies);
        let operations = own.operations.clone();
        let groups = vec![Group { name: "G2".to_owned(), run: Run { verdict: None, ..own } }];
        let run = Run { servers: 0, groups, operations, ..failed(&["C1", owner]) };
        progress(&run, &()).and_then(|progress| lines(&progress.steps))
    };
    let refused = r#"{"Ok":{"Err":"WrongGroup"}}"#;
    let text = r#"1.000 s  C1 to G2.S0: Put {key:"a"}; reply Ok(Err(WrongGroup)); 8 such calls until 8.000 s"#;
    assert_eq!(found("G2", &[refused; 8]), Some(text.to_owned()));
    assert_eq!(found("G1", &[refused; 8]), None);
    assert_eq!(found("G2", &[r#""NotLeader""#; 8]), None, "it may have no leader");
    assert_eq!(found("G2", &[&[r#""NotLeader""#; 7][..], &[refused]].concat()), None);
    assert_eq!(found("G2", &[&[refused; 8][..], &[r#""Ok""#]].concat()), None);
}

#[test]
fn a_refusal_is_put_down_to_what_happened_since_the_key_was_last_served() {
    let hint = |moved: u64, restarted| {
        let pending = json!({ "client": "C1", "key": "a", "call": "put", "from": 2_000_000 });
        let mut own = answered(pending, &[&[r#""Ok""#][..], &[r#""WrongGroup""#; 8]].concat());
        own.events =
            [0, restarted].map(|at| Event { at, ..event(0, Some(0), EventKind::Started) }).into();
        let served =
            json!({ "client": "C1", "key": "a", "call": "get", "from": 0, "to": 1_000_001 });
        let operations = vec![serde_json::from_value(served).unwrap(), own.operations[0].clone()];
        let groups = vec![Group { name: "G2".to_owned(), run: own }];
        let mut run = Run { servers: 0, groups, operations, ..failed(&["C1", "shard 0"]) };
        run.track("shard 0").mark(moved, "is frozen");
        let progress = progress(&run, &()).unwrap();
        let all = [beside(&run, &(), Some(&progress)), progress.steps].concat();
        assert_eq!(all.iter().filter(|step| step.text == "is frozen").count(), 1);
        let hint = progress.finding.unwrap().hint;
        (hint.contains("install"), hint.contains("rebuilds"))
    };
    assert_eq!(hint(500_000, 1_500_000), (false, true));
    assert_eq!(hint(1_500_000, 500_000), (true, false));
    assert_eq!(hint(1_400_000, 1_500_000), (true, true));
    assert_eq!(hint(400_000, 500_000), (false, false));
}

#[test]
fn a_task_that_ends_at_startup_or_on_another_server_is_not_blamed() {
    let is_blamed = |second, server| {
        let exit = EventKind::Log { topic: EXITED.to_owned(), text: "a task exited".to_owned() };
        let mut run = failed(&[]);
        run.events =
            vec![event(1, Some(server), EventKind::Started), event(second, Some(server), exit)];
        exits::first(&run).is_some()
    };
    assert_eq!([is_blamed(2, 1), is_blamed(1, 1), is_blamed(2, 0)], [true, false, false]);
}

#[test]
fn an_exit_ends_work_only_if_the_work_went_on_until_then() {
    let has_ended_work = |calls: &[Call], events: &[Event]| {
        let exit = EventKind::Log { topic: EXITED.to_owned(), text: "a task exited".to_owned() };
        let events = [events, &[event(5, Some(1), exit)]].concat();
        exits::first(&Run { calls: calls.to_vec(), events, ..failed(&[]) }).unwrap().is_conclusive
    };
    let applied = |second| {
        event(second, Some(1), EventKind::Applied { index: 1, term: 1, command: String::new() })
    };
    let received = Call { to: 1, ..call(5, 0) };
    assert!(has_ended_work(&[call(5, 1)], &[]));
    assert!(has_ended_work(&[], &[applied(5)]));
    assert!(has_ended_work(&[received], &[applied(2)]), "it exited when there was more to apply");
    assert!(!has_ended_work(&[], &[]), "it never did anything");
    assert!(!has_ended_work(&[call(4, 1)], &[applied(4)]), "it had already stopped");
    assert!(!has_ended_work(&[call(5, 1), call(6, 1)], &[]), "it called again");
}

#[test]
fn an_exited_task_is_blamed_only_if_its_server_neglects_some_work() {
    let is_blamed = |calls: &[Call], events: &[Event]| {
        let exit = EventKind::Log { topic: EXITED.to_owned(), text: "a task exited".to_owned() };
        let events = [&[event(2, Some(1), exit)], events].concat();
        exits::first(&Run { calls: calls.to_vec(), events, ..failed(&[]) }).is_some()
    };
    let received = |from| Call { to: 1, ..call(8, from) };
    assert!(!is_blamed(&[call(8, 1)], &[]), "it still sends heartbeats");
    assert!(!is_blamed(&[call(3, 1), received(0)], &[]), "it has become a follower");
    assert!(is_blamed(&[call(3, 1)], &[]), "it has fallen silent");
    assert!(is_blamed(&[call(8, 1), received(0)], &[]), "it campaigns, like its peer");
    let mut lost = Call { reply: None, ..received(0) };
    lost.request.arrived = None;
    assert!(is_blamed(&[call(3, 1), lost], &[]), "it should campaign, since its leader is cut off");
    assert!(is_blamed(&[call(8, 1), Call { reply: None, ..received(2) }], &[]), "a client waits");

    let started =
        event(3, Some(1), EventKind::Command { index: 1, term: 1, command: String::new() });
    let applied =
        event(4, Some(1), EventKind::Applied { index: 1, term: 1, command: String::new() });
    assert!(!is_blamed(&[call(8, 1)], &[started.clone(), applied]));
    assert!(is_blamed(&[call(8, 1)], &[started]), "it applies nothing");
}

#[test]
fn a_clients_keys_are_the_values_of_its_request_and_not_the_names() {
    let request = r#"{"client":"c-7","seq":12,"op":{"Put":{"value":"log, role","done":true}}}"#;
    let mut run = Run { calls: vec![call(8, 2)], ..failed(&["C1"]) };
    run.contents[0] = request.to_owned();
    assert_eq!(Stops::of(&run).unwrap().keys, ["c-7", "12", "log, role"]);
}

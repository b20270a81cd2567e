use labrecord::model::{Call, Change, Event, EventKind, FailureReport, Fate, Group, Leg, Role};
use serde_json::json;

use super::*;

fn quoted(run: &Run) -> Option<String> {
    lines(&of(run, &()))
}

fn failed(observed: &str) -> Run {
    let verdict =
        FailureReport { observed: observed.to_owned(), at: 9_000_000, ..FailureReport::default() };
    Run {
        servers: 2,
        peers: ["S0", "S1", "C1", "C12"].map(str::to_owned).into(),
        methods: vec!["Kv.Put".to_owned()],
        contents: vec![r#"{"key":"a"}"#.to_owned(), r#""Ok""#.to_owned()],
        verdict: Some(verdict),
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

fn with_faults(faults: impl IntoIterator<Item = (u64, String)>) -> Run {
    let events = faults.into_iter().map(|(at, text)| event(at, None, EventKind::Fault(text)));
    Run { events: events.collect(), ..failed("S1 is wrong") }
}

#[test]
fn each_of_a_few_faults_is_quoted_with_its_end() {
    let links = "lose all messages on the links S0>S1 S0>S2 S0>S3 S1>S0 S2>S0";
    let faults = [(1, "pause S0"), (2, links), (3, &format!("ended: {links}")), (10, "crash S1")];
    let run = with_faults(faults.map(|(at, text)| (at, text.to_owned())));
    let expected = "1.000 s  test: pause S0\n2.000 s  test: lose all messages on 5 links from or to S0 until 3.000 s";
    assert_eq!(quoted(&run).unwrap(), expected);
}

#[test]
fn of_many_faults_those_of_a_holder_stay_and_the_others_are_announced() {
    let mut run =
        with_faults((1..30).map(|at| (at, format!("crash S{}", at + 1 - u64::from(at == 1)))));
    run.verdict.as_mut().unwrap().at = 30_000_000;
    run.track("S1").mark(0, "is made");
    let text = quoted(&run).unwrap();
    assert!(
        text.contains(
            " 1.000 s  test: crash S1\n 2.000 s  test: more faults follow until 24.000 s"
        ),
        "{text}"
    );
}

#[test]
fn a_long_life_keeps_its_beginning_and_its_end() {
    let mut run = failed("the door is open");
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
fn a_subject_that_the_check_names_counts_more_than_its_words() {
    let name =
        EventKind::Log { topic: labrecord::words::SUBJECT.to_owned(), text: ": window".to_owned() };
    let mut run = Run { events: vec![event(9, None, name)], ..failed("the door is open") };
    run.track("door").mark(0, "opens");
    run.track("window").mark(0, "breaks");
    assert_eq!(quoted(&run).unwrap(), "0.000 s  [window] breaks");
}

#[test]
fn a_budget_is_shown_by_what_has_used_it_up() {
    let mut run = Run { calls: vec![call(1, 3), call(2, 2), call(8, 3)], ..failed("too much") };
    run.calls[1].request.bytes = 900;
    run.verdict.as_mut().unwrap().subject.resource = Some(labrecord::model::Resource::Bytes);
    let text = quoted(&run).unwrap();
    assert!(text.contains("2.000 s  the largest, 901 bytes: C1 to S0: Put"), "{text}");
    assert!(text.contains("C12 calls Put of S0 2 times, with 4 bytes in all"), "{text}");
}

#[test]
fn an_operation_is_quoted_with_an_old_request_that_arrives_meanwhile() {
    let operation = json!({ "client": "C1", "key": "a", "call": "get a", "from": 4_000_000 });
    let mut lost = call(4, 2);
    lost.reply = lost.reply.map(|reply| Leg { arrived: None, fate: Fate::Lost, ..reply });
    let run = Run {
        operations: vec![serde_json::from_value(operation).unwrap()],
        calls: vec![Call { copies: vec![5_000_000], ..call(1, 2) }, lost, call(6, 3)],
        ..failed("C1's get is wrong")
    };
    let expected = r#"4.000 s  C1: get a has no result
4.000 s  C1 to S0: Put {key:"a"}; reply "Ok" (lost)
5.000 s  S0 gets a copy of C1's Put {key:"a"} of 1.000 s"#;
    assert_eq!(quoted(&run).unwrap(), expected);
}

#[test]
fn a_change_is_not_put_down_to_one_of_two_messages_that_arrive_together() {
    let late = |arrived, to| {
        let reply = Leg { arrived: Some(arrived), fate: Fate::Late, ..call(1, 1).reply.unwrap() };
        Call { to, reply: Some(reply), ..call(1, 1) }
    };
    let leads = EventKind::State(Change { role: Some(Role::Leader), ..Change::default() });
    let events = vec![Event { at: 2_000_010, ..event(2, Some(1), leads) }];
    let mut run = Run { events, calls: vec![late(2_000_001, 0)], ..failed("S1 is wrong") };
    assert!(quoted(&run).unwrap().contains("; then S1 leads"));

    run.calls.push(late(2_000_000, 2));
    let text = quoted(&run).unwrap();
    assert!(text.matches("gets a late reply").count() == 2 && !text.contains("then"), "{text}");
}

#[test]
fn equal_calls_are_counted_and_named_by_their_group() {
    let calls = (1..=4).map(|second| call(second, 3)).collect();
    let group = Group { name: "G2".to_owned(), run: Run { calls, verdict: None, ..failed("") } };
    let mut run = Run { servers: 0, groups: vec![group], ..failed("C12 is stuck at shard 10") };
    run.track("shard 1").mark(1_000_000, "is frozen");
    run.track("shard 10").mark(2_000_000, "is installed");
    let expected = r#"1.000 s  C12 to G2.S0: Put {key:"a"}; reply "Ok"; 4 such calls until 4.000 s
2.000 s  [shard 10] is installed"#;
    assert_eq!(quoted(&run).unwrap(), expected);
}

#[test]
fn a_message_loses_only_what_is_marked_as_left_out() {
    let long = r#"{"log":[[1,"a long first command"],[2,"]"],[3,"c"]],"note":"a,\"b\":"}"#;
    assert_eq!(content::short(long), r#"{log:[[1 "a long first command"] ...] note:"a,\"b\":"}"#);
    assert_eq!(content::short(r#"{"cut":[1,"é ..."#), r#"{cut:[1 "é ..."#);
}

#[test]
fn a_run_without_progress_shows_where_tasks_wait() {
    let wait = |task, at| json!({ "server": 1, "task": task, "what": "a mutex", "at": at });
    let mut run = failed("S1 is silent");
    run.waiting =
        serde_json::from_value(json!([wait("a", "x.rs:1"), wait("b", "x.rs:1")])).unwrap();
    assert_eq!(quoted(&run), None);

    run.verdict.as_mut().unwrap().kind = labrecord::Verdict::Liveness;
    let expected = "9.000 s  S1: the task 'a' is waiting for a mutex at x.rs:1; 2 tasks wait there";
    assert_eq!(quoted(&run).unwrap(), expected);

    run.waiting.truncate(1);
    run.waiting[0].what = "a message".to_owned();
    assert_eq!(quoted(&run), None, "an idle task");

    run.waiting.push(serde_json::from_value(wait("Kv.Put", "x.rs:2")).unwrap());
    assert_eq!(
        quoted(&run).unwrap(),
        "9.000 s  S1: the handler of Kv.Put is waiting for a mutex at x.rs:2"
    );
}

#[test]
fn the_lost_calls_of_a_link_are_quoted_once() {
    let lost = |second| {
        let request = Leg { arrived: None, fate: Fate::Lost, ..call(second, 2).request };
        Call { to: 1, request, reply: None, ..call(second, 2) }
    };
    let expected = "1.000 s  C1 to S1: Put {key:\"a\"} (lost); 3 more calls on this link lose a message until 4.000 s";
    // The calls of a server that holds the subject are quoted for that reason as well.
    for observed in ["S0 is wrong", "S1 is wrong"] {
        let calls = (1..=4).map(lost).collect();
        assert_eq!(quoted(&Run { calls, ..failed(observed) }).unwrap(), expected);
    }
}

#[test]
fn a_call_that_names_a_track_belongs_to_its_life() {
    for (track, is_quoted) in [("a", true), ("key", false)] {
        let mut run = Run { calls: vec![call(2, 2)], ..failed(&format!("S1 lacks {track}")) };
        run.track(track).mark(0, "is made");
        assert_eq!(quoted(&run).unwrap().contains("C1 to S0: Put"), is_quoted);
    }
}

use labrecord::model::{Call, Event, EventKind, FailureReport, Fate, Group, Leg};
use serde_json::json;

use super::*;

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

#[test]
fn only_faults_of_the_named_server_before_the_failure_are_quoted() {
    let faults = [(1, "pause S0"), (2, "pause S1"), (3, "the network changes"), (10, "crash S1")];
    let events = faults.map(|(at, text)| event(at, None, EventKind::Fault(text.to_owned())));
    let run = Run { events: events.into(), ..failed("S1 is wrong") };
    assert_eq!(
        of(&run, &()).unwrap(),
        "2.000 s  test: pause S1\n3.000 s  test: the network changes"
    );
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
    let expected = r#"1.000 s  C1 to S0: Put {key:"a"} (arrives again at 5.000 s); reply "Ok"
4.000 s  C1: get a has no result
4.000 s  C1 to S0: Put {key:"a"}; reply "Ok" (lost)"#;
    assert_eq!(of(&run, &()).unwrap(), expected);
}

#[test]
fn equal_calls_are_counted_and_named_by_their_group() {
    let calls = (1..=4).map(|second| call(second, 3)).collect();
    let group = Group { name: "G2".to_owned(), run: Run { calls, verdict: None, ..failed("") } };
    let mut run = Run { servers: 0, groups: vec![group], ..failed("C12 is stuck at shard 10") };
    run.track("shard 1").mark(1_000_000, "is frozen");
    run.track("shard 10").mark(2_000_000, "is installed");
    let expected = r#"2.000 s  [shard 10] is installed
4.000 s  C12 to G2.S0: Put {key:"a"}; reply "Ok"; 4 such calls since 1.000 s"#;
    assert_eq!(of(&run, &()).unwrap(), expected);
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
    assert_eq!(of(&run, &()), None);

    run.verdict.as_mut().unwrap().kind = labrecord::Verdict::Liveness;
    let expected = "9.000 s  S1: the task 'a' is waiting for a mutex at x.rs:1; 2 tasks wait there";
    assert_eq!(of(&run, &()).unwrap(), expected);
}

//! Runs the cases in `violations.txt`, which describes their notation.

use serde::de::DeserializeOwned;
use serde_json::json;
use timeline::model::{
    BlockingLock, Change, Elected, EventKind, FailureReport, Micros, Restart, Subject,
};
use timeline::rules::findings;
use timeline::{Diagnosis, Explanation, Run, add_derived_states};

use crate::{Script, VOTE};

const CASES: &str = include_str!("violations.txt");

/// Turns `a:b,c:T1i2` into `{"a":"b","c":{"term":1,"index":2}}`.
fn object(fields: &str) -> String {
    let is_word = |c: &u8| c.is_ascii_alphanumeric() || *c == b'_';
    let parts = fields.as_bytes().chunk_by(|a, b| is_word(a) == is_word(b)).map(|part| {
        let part = str::from_utf8(part).unwrap();
        match part.strip_prefix('T').and_then(|entry| entry.split_once('i')) {
            Some((term, index)) => format!(r#"{{"term":{term},"index":{index}}}"#),
            None if part.starts_with(char::is_alphabetic) && part.parse::<bool>().is_err() => {
                format!("{part:?}")
            }
            None => part.to_owned(),
        }
    });
    format!("{{{}}}", parts.collect::<String>())
}

fn parse<T: DeserializeOwned>(text: &str) -> Option<T> {
    serde_json::from_value(json!(text)).or_else(|_| serde_json::from_str(&object(text))).ok()
}

impl Script {
    fn steps(&mut self, steps: &str) {
        for step in steps.split([';', '\n']) {
            let words: Vec<&str> = step.split_whitespace().collect();
            if let [name] = words[..] {
                let defined =
                    CASES.lines().find_map(|line| line.strip_prefix(&format!("{name} = ")));
                self.steps(defined.unwrap());
                continue;
            }
            let mut numbers = words[0].split(['+', '*']).map(|number| number.parse().unwrap());
            let [first, gap, times] = [0, 0, 1].map(|default| numbers.next().unwrap_or(default));
            (0..times).for_each(|n| self.step(first + n * gap, &words[1..]));
        }
    }

    fn step(&mut self, at: Micros, words: &[&str]) {
        let peer = |name| self.0.peers.iter().position(|peer| peer == name).unwrap();
        match *words {
            ["fails", kind, subject, ref title @ ..] => {
                let (kind, title) = (parse(kind).unwrap(), title.join(" "));
                let subject =
                    if subject == "-" { Subject::default() } else { parse(subject).unwrap() };
                self.0.verdict =
                    Some(FailureReport { kind, title, at, subject, ..FailureReport::default() });
            }
            ["blocked"] => {
                self.0.blocking_lock = Some(BlockingLock { until: at, text: "a lock".to_owned() });
            }
            [server, "leads", term] => {
                let (server, term) = (peer(server), term.parse().unwrap());
                self.0.elected.push(Elected { at, server, term });
            }
            [server, verb @ ("restores" | "holds"), term, request] => {
                let (server, term) = (peer(server), term.parse().unwrap());
                let (method, request) = (self.0.methods[VOTE].clone(), object(request));
                self.0.restarts.push(Restart { at, server, term, method, request });
                if verb == "restores" {
                    self.event(at, server, EventKind::Started);
                }
            }
            [server, what] => {
                let change = parse(what).filter(|change| *change != Change::default());
                self.event(at, peer(server), parse(what).or(change.map(EventKind::State)).unwrap());
            }
            [client, verb @ ("get" | "put" | "append"), value, fields] => {
                let reads = verb == "get";
                let mut operation: timeline::model::Operation = parse(&format!(
                    "client:{client},key:k,call:{verb},reads:{reads},from:{at},{fields}"
                ))
                .unwrap();
                if reads {
                    operation.answer = Some(format!("{value:?}"));
                } else {
                    operation.call = format!("{verb} {value:?}");
                    operation.replaces = verb == "put";
                    operation.value = Some(format!("{value:?}"));
                }
                self.0.operations.push(operation);
            }
            [from, to, method, request, reply] => {
                let ends = (peer(from), peer(to));
                let method = self.0.methods.iter().position(|name| name.contains(method)).unwrap();
                self.call(at, ends, method, [&object(request), &object(reply)]);
                self.0.calls.last_mut().unwrap().reply.take_if(|_| reply == "-");
            }
            _ => panic!("not a step: {words:?}"),
        }
    }
}

pub(crate) fn run(steps: &str) -> Run {
    let mut script = Script::of(3);
    script.0.peers.extend(["C0".to_owned(), "C1".to_owned()]);
    script.0.methods.push("Kv".to_owned());
    script.steps(steps);
    let mut run = script.0;
    run.events.sort_by_key(|event| event.at);
    run.calls.sort_by_key(|call| call.request.sent);
    run.operations.sort_by_key(|operation| operation.from);
    run.end = run.verdict.as_ref().map_or(run.end, |verdict| verdict.at);
    add_derived_states(&mut run);
    run
}

#[test]
fn each_rule_finds_its_violation() {
    let mut wrong = Vec::new();
    for case in CASES.split("\n> ").skip(1) {
        let (expected, steps) = case.split("\n\n").next().unwrap().trim().split_once('\n').unwrap();
        let run = run(steps);
        let found = findings(&run).into_iter().map(|found| (found.act, found.text));
        let diagnosis = Diagnosis::of(&run).map(|found| (found.hint.act, found.seen));
        let mut found: Vec<String> =
            found.chain(diagnosis).map(|(act, text)| format!("{act:?}: {text}")).collect();
        let explanation = Explanation::of(&run, &findings(&run));
        found.extend(explanation.cause().map(|hint| format!("hint: {hint}")));
        found
            .extend(explanation.earlier.iter().map(|earlier| format!("earlier: {}", earlier.text)));
        let (start, end) = expected.split_once(" ... ").unwrap_or((expected, ""));
        let is_correct = match expected {
            "nothing" => found.is_empty(),
            "no earlier" => explanation.earlier.is_none(),
            _ => found.iter().any(|text| text.starts_with(start) && text.contains(end)),
        };
        if !is_correct {
            wrong.push(format!("expected {expected}\n{steps}\nfound {found:#?}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

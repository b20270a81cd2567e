//! Finds the first step at which a service or its clerk contradicts itself. A report shows it as `earlier`.
//!
//! This works for any implementation, because it only compares calls with each other and with the results of
//! operations. A reply is interpreted only if its name is unambiguous.

use std::cmp::Reverse;

use labrecord::model::{Event, EventKind, Micros, Operation, Run, seconds};
use labrecord::words::list;

use super::calls::grouped;
use super::content::{Gist, gist};
use super::exchange::{Exchange, SLOW};
use super::{EXITED, Group, Subject, UNAPPLIED};

/// This many refusals cannot be explained by a change of leader.
const MANY: usize = 8;

/// A clerk or server counts as still active if it made a call within this time before the failure.
const RECENTLY: Micros = 2_000_000;

/// A task that exits this soon after its server starts may have been meant only for startup.
const STARTUP: Micros = 1_000;

/// The maximum number of a server's exited tasks to name.
const NAMED_EXITS: usize = 3;

/// Substrings of the reply names that mean that a group does not serve a shard.
const WRONG_GROUP: [&str; 6] =
    ["wronggroup", "wrongshard", "frozen", "notmine", "notown", "notserv"];

/// Substrings of the other reply names that mean that a server has no result.
const ERRORS: [&str; 9] = [
    "wrongleader",
    "notleader",
    "lostleader",
    "leaderchange",
    "timeout",
    "timedout",
    "unknown",
    "retry",
    "tryagain",
];

/// A step that is incorrect regardless of what else the solution does.
#[derive(Debug)]
pub struct Contradiction {
    /// The server or client that took it.
    pub node: String,
    /// When it was taken.
    pub at: Micros,
    /// What was observed, as a sentence without its final period.
    pub text: String,
    /// Where to look, completing a sentence that starts with "check". Empty for an exited task, which may have ended by
    /// design.
    pub hint: &'static str,
}

/// Returns the first contradiction that is related to a run's failure.
pub fn first(run: &Run) -> Option<Contradiction> {
    let subject = Subject::of(run, &())?;
    let all = subject.exchanges();
    let by_caller = grouped(&all, Exchange::caller);
    let attempts = |operation: &Operation| {
        let own = by_caller.iter().find(|calls| calls[0].caller() == operation.client);
        let own = own.map_or(&[][..], Vec::as_slice);
        // The next operation may begin at the instant when this one returns.
        let [from, to] = [operation.from, operation.to.unwrap_or(Micros::MAX)]
            .map(|at| own.partition_point(|call| call.sent() < at));
        let mut attempts = own[from..to].to_vec();
        // A Lab 5 clerk also queries the configuration, so keep only the calls that mention the key.
        let key = format!("{:?}", operation.key);
        attempts.retain(|attempt| run.groups.is_empty() || request(attempt).contains(&key));
        attempts.sort_by_key(replied);
        attempts
    };
    // A clerk may report that the outcome is unknown.
    let has_result = |op: &&Operation| {
        let answer = op.answer.as_deref().unwrap_or_default();
        op.to.is_some() && !has_name(answer, &["maybe"]) && !has_name(answer, &ERRORS)
    };

    let mut found = Vec::from_iter(unapplied_write(&subject, &all));
    let wrong = subject.operations.first();
    if let Some(pending) = wrong.filter(|op| op.to.is_none()) {
        found.extend(refused_by_owner(&subject, pending, &attempts(pending)));
    } else if let Some(wrong) = wrong {
        let marked =
            subject.operations.iter().copied().filter(has_result).filter(|op| op.mark.is_some());
        found.extend(marked.filter_map(|put| two_answers(put, &attempts(put))));
        let on_key = run.operations.iter().filter(|op| op.key == wrong.key && op.to <= wrong.to);
        found.extend(
            on_key.filter(has_result).filter_map(|op| result_after_error(op, &attempts(op))),
        );
    }
    found
        .into_iter()
        .min_by_key(|contradiction| contradiction.at)
        .or_else(|| exited_task(&subject, &all))
}

/// Returns the events that the recorder logged under a topic in this group, each with its text.
fn noted<'a>(group: &Group<'a>, wanted: &'a str) -> impl Iterator<Item = (&'a Event, &'a str)> {
    group.run.events.iter().filter_map(move |event| match &event.what {
        EventKind::Log { topic, text } if topic == wanted => Some((event, &**text)),
        _ => None,
    })
}

/// Finds the background tasks that have exited on a server involved in the failure.
fn exited_task(subject: &Subject<'_>, all: &[Exchange<'_>]) -> Option<Contradiction> {
    subject.groups.iter().find_map(|group| {
        let is_at_startup = |exit: &Event| {
            let mut own = group.run.events.iter().filter(|event| event.server == exit.server);
            own.any(|event| event.what == EventKind::Started && event.at + STARTUP > exit.at)
        };
        let exits = || {
            noted(group, EXITED).filter(|(exit, _)| {
                group.holds(exit)
                    && !is_at_startup(exit)
                    && !keeps_working(subject, group, all, exit)
            })
        };
        let (first, _) = exits().next()?;
        let node = group.peer(first.server?);
        // The first may be harmless, and the last a mere consequence, so name several.
        let own = exits().filter(|(exit, _)| exit.server == first.server).take(NAMED_EXITS);
        let text = format!("on {node}, {}", list(own.map(|(_, text)| text)));
        Some(Contradiction { text, node, at: first.at, hint: "" })
    })
}

/// Returns `true` if a server has done all of its usual work since one of its tasks exited. Such a task may have ended
/// by design, like an election timer that stops when its server becomes leader.
fn keeps_working(
    subject: &Subject<'_>,
    group: &Group<'_>,
    all: &[Exchange<'_>],
    exit: &Event,
) -> bool {
    let (run, Some(server)) = (group.run, exit.server) else { return false };
    let since =
        || all.iter().filter(|later| later.group.name == group.name && later.sent() > exit.at);

    // It must be either the only one that calls its peers, or accepting calls without making any.
    let recent = || {
        since()
            .filter(|later| later.call.from < run.servers && later.sent() + RECENTLY > subject.end)
    };
    let calls = |peer| recent().any(|later| (later.call.from, later.call.to) == (server, peer));
    let mut peers = (0..run.servers).filter(|peer| *peer != server);
    let received =
        recent().rfind(|later| later.call.to == server && later.call.request.arrived.is_some());
    let has_role = match received {
        None => peers.all(calls),
        Some(last) => meaning(last) == Meaning::Success && !peers.any(calls),
    };
    // A task's last requests may be sent just after it exits.
    let has_called =
        since().any(|later| later.call.from == server && later.sent() > exit.at + SLOW);

    let has_commands =
        run.events.iter().any(|event| matches!(event.what, EventKind::Command { .. }));
    let has_applied = run.events.iter().any(|event| {
        event.server == exit.server
            && event.at > exit.at
            && matches!(event.what, EventKind::Applied { .. })
    });

    let last_request =
        since().rfind(|later| later.call.from >= run.servers && later.call.to == server);
    let serves = last_request
        .is_none_or(|last| last.call.reply.is_some() && meaning(last) != Meaning::Error);

    has_called && has_role && (has_applied || !has_commands) && serves
}

/// Finds a write that returned although no server had applied it.
fn unapplied_write(subject: &Subject<'_>, all: &[Exchange<'_>]) -> Option<Contradiction> {
    subject.groups.iter().find_map(|group| {
        let (event, text) = noted(group, UNAPPLIED).find(|(event, _)| event.at <= subject.end)?;
        let node = group.peer(event.server?);
        // If the reply was an error, the server has acknowledged nothing, and the clerk is to blame.
        let mut replies = all.iter().filter(|reply| replied(reply) == event.at && reply.callee() == node);
        if replies.any(|reply| meaning(reply) == Meaning::Error) {
            return None;
        }
        let hint = "when a write is acknowledged: only once its own entry is applied. Another leader may put a \
            different entry at its index, and a duplicate table may mistake it for an earlier request";
        Some(Contradiction { text: format!("{text}; the last reply came from {node}"), node, at: event.at, hint })
    })
}

/// Finds a put that one attempt rejected and another accepted.
fn two_answers(put: &Operation, attempts: &[Exchange<'_>]) -> Option<Contradiction> {
    let is_result = |exchange: &&Exchange<'_>| {
        matches!(meaning(exchange), Meaning::Success | Meaning::Rejection)
    };
    let mut results = attempts.iter().filter(|_| !put.reads).filter(is_result);
    let last = results.rfind(|result| has_arrived(result))?;
    let first = results.find(|result| request(result) == request(last))?;
    let hint = match (meaning(first), meaning(last)) {
        (Meaning::Rejection, Meaning::Success) => {
            "how a server answers a put that it has seen before: it either executes the put again, or repeats its \
             first answer, even if that was an error"
        }
        (Meaning::Success, Meaning::Rejection) => {
            "what happens when a put is resent after it took effect: either the clerk returns Maybe, or a duplicate \
             table repeats the first answer, on every server that the retry may reach"
        }
        _ => return None,
    };
    let [one, other] = [first, last].map(|exchange| {
        format!("{} from {} at {}", answer(exchange), exchange.callee(), seconds(replied(exchange)))
    });
    let text =
        format!("{}'s {} got two different answers: {one}, and {other}", put.client, put.call);
    Some(Contradiction { node: last.callee(), at: replied(last), text, hint })
}

/// Finds an operation that returned although every reply to it was an error, or none arrived.
fn result_after_error(operation: &Operation, attempts: &[Exchange<'_>]) -> Option<Contradiction> {
    let Operation { client, call, answer: result, to, .. } = operation;
    let mut replies = attempts.iter().filter(|attempt| has_arrived(attempt));
    if attempts.is_empty() || replies.clone().any(|reply| meaning(reply) != Meaning::Error) {
        return None;
    }
    let result = result.as_ref().map(|result| format!(" {result}")).unwrap_or_default();
    let why = replies.next_back().map_or("none of its calls got a reply".to_owned(), |last| {
        format!("every reply was an error, most recently {} from {}", answer(last), last.callee())
    });
    Some(Contradiction {
        node: client.clone(),
        at: (*to)?,
        text: format!("{client}'s {call} returned{result}, although {why}"),
        hint: "when the clerk returns: after an error or a call without a reply, it must send the request again, \
            however often that happens",
    })
}

/// Finds a group that keeps refusing a pending operation, although the check names it as the key's owner.
fn refused_by_owner(
    subject: &Subject<'_>,
    operation: &Operation,
    attempts: &[Exchange<'_>],
) -> Option<Contradiction> {
    let is_owners = |exchange: &&Exchange<'_>| {
        subject.names.contains(&exchange.group.name) && has_arrived(exchange)
    };
    let refusals: Vec<&Exchange<'_>> = attempts.iter().filter(is_owners).collect();
    // Followers refuse because they are not the leader, so only the other replies say anything about the shard.
    let mut of_shard = refusals.iter().filter(|refusal| has_name(&answer(refusal), &WRONG_GROUP));
    let is_lasting = of_shard.clone().count() >= MANY;
    let last =
        of_shard.next_back().filter(|last| is_lasting && replied(last) + RECENTLY > subject.end)?;
    if refusals
        .iter()
        .any(|exchange| matches!(meaning(exchange), Meaning::Success | Meaning::Rejection))
    {
        return None;
    }

    let mut kinds = grouped(refusals.iter().copied(), answer);
    kinds.sort_by_key(|alike| Reverse(alike.len()));
    let counts = kinds.iter().map(|alike| format!("{} with {}", alike.len(), answer(&alike[0])));
    let text = format!(
        "{} owns the shard, but refused {}'s {} in every reply: {}",
        last.group.name,
        operation.client,
        operation.call,
        list(counts)
    );
    let hint = "whether a controller installed the shard in that group before it published the configuration. If so, \
        check the state that the install, a later step or a snapshot has left there";
    Some(Contradiction { node: last.callee(), at: replied(last), text, hint })
}

/// What a reply says about its request.
#[derive(PartialEq)]
enum Meaning {
    /// The server has no result, so the clerk must try again.
    Error,
    /// The result of a put whose version does not match.
    Rejection,
    Success,
    Unclear,
}

fn meaning(exchange: &Exchange<'_>) -> Meaning {
    let Gist { text, agrees } = gist(reply(exchange));
    if has_name(&text, &["version", "nokey", "unknownkey"]) {
        Meaning::Rejection
    } else if has_name(&text, &ERRORS) || has_name(&text, &WRONG_GROUP) {
        Meaning::Error
    } else if agrees {
        Meaning::Success
    } else {
        Meaning::Unclear
    }
}

/// Returns `true` if an answer has a variant or a true flag whose name contains one of these words.
fn has_name(answer: &str, words: &[&str]) -> bool {
    let answer = answer.to_lowercase().replace('_', "");
    let mut names = answer.split([' ', '(', ')']).filter(|name| !name.ends_with(":false"));
    names.any(|name| words.iter().any(|word| name.contains(word)))
}

fn answer(exchange: &Exchange<'_>) -> String {
    Some(gist(reply(exchange)).text)
        .filter(|text| !text.is_empty())
        .unwrap_or_else(|| "data".to_owned())
}

fn reply<'a>(exchange: &Exchange<'a>) -> &'a str {
    exchange.call.reply.as_ref().map_or("", |reply| exchange.content(reply))
}

fn request<'a>(exchange: &Exchange<'a>) -> &'a str {
    exchange.content(&exchange.call.request)
}

fn replied(exchange: &Exchange<'_>) -> Micros {
    exchange.call.reply.as_ref().map_or(0, |reply| reply.sent)
}

fn has_arrived(exchange: &Exchange<'_>) -> bool {
    exchange.call.reply.as_ref().is_some_and(|reply| reply.arrived.is_some())
}

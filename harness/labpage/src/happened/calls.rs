//! Selects the calls to quote: clients' attempts, long series of refusals, the largest messages, and the last calls.

use std::collections::{BTreeMap, BTreeSet};

use labrecord::Verdict;
use labrecord::model::{Micros, Operation, Resource, seconds};
use labrecord::words::list;

use super::exchange::{Exchange, Outcome};
use super::replies::{Meaning, WRONG_GROUP, answer, has_name, meaning};
use super::{Step, Subject, Weight};

/// Maximum number of distinct calls quoted per operation.
const ATTEMPTS: usize = 10;

/// Maximum number of recent calls quoted for the servers involved in a failure. Similar calls count as one.
const LAST_CALLS: usize = 5;

/// A report quotes a streak of refusals only if the streak is at least this long. A refusal is a reply that does not
/// look like a success. Shorter streaks are normal in many protocols.
const STREAK: usize = 8;

pub(super) fn of(subject: &Subject<'_>) -> Vec<Step> {
    let mut all = subject.exchanges();
    all.retain(|exchange| !exchange.legs().any(|leg| exchange.is_in_flight(leg)));
    let recent = &all[all.partition_point(|exchange| exchange.sent() < subject.since)..];

    let mut steps = Vec::new();
    for client in &subject.clients {
        for period in subject.periods_of(client) {
            let meanwhile = all.iter().filter(|exchange| period.contains(&exchange.sent()));
            steps.extend(attempts(subject, meanwhile.filter(|sent| sent.caller() == *client)));
        }
    }
    steps.extend(subject.operations.iter().filter_map(|op| follow_up(subject, op, &all)));
    // A track is a labelled row of the timeline. A track may be named after something that servers pass around, such as
    // a file. So quote each call that contains the track's name as a JSON value.
    for track in subject.tracks.iter().filter(|_| subject.run.groups.is_empty()) {
        let name = format!("\"{}\"", track.name);
        let is_value = |json: &str| json.split(&name).skip(1).any(|rest| !rest.starts_with(':'));
        let carriers = all.iter().filter(|sent| sent.legs().any(|leg| is_value(sent.content(leg))));
        steps.extend(carriers.map(|exchange| exchange.quote(Weight::Holder)));
    }

    if subject.is_gradual() {
        // The clients' own attempts are already quoted, and other clients' do not matter.
        let of_servers = recent
            .iter()
            .filter(|sent| sent.call.from < sent.group.run.servers || !subject.is_about_clients());
        steps.extend(refusals(of_servers));
    } else if let Some(group) = subject.blamed()
        && let Some(&server) = subject.verdict.subject.servers.last()
    {
        // A safety check fails right after a server violates a rule, so quote the messages that led to the violation.
        steps.extend(group.causes(server, subject.end, Weight::History));
    }
    match subject.verdict.subject.resource {
        Some(Resource::Bytes) => steps.extend(costliest(recent, Exchange::bytes)),
        Some(Resource::Requests) => steps.extend(costliest(recent, |_| 1)),
        _ => steps.extend(last_of_holders(subject, recent)),
    }
    steps
}

/// Groups calls by key, preserving their order within each group.
pub(super) fn grouped<'s, 'a: 's, Key: Ord>(
    exchanges: impl IntoIterator<Item = &'s Exchange<'a>>,
    key: impl Fn(&Exchange<'a>) -> Key,
) -> Vec<Vec<Exchange<'a>>> {
    let mut groups = BTreeMap::<Key, Vec<_>>::new();
    for exchange in exchanges {
        groups.entry(key(exchange)).or_default().push(*exchange);
    }
    groups.into_values().collect()
}

/// Returns a grouping key made of a call's caller, callee and method.
fn link<'a>(exchange: &Exchange<'a>) -> impl Ord + use<'a> {
    (exchange.call.from, exchange.callee(), exchange.method())
}

/// Quotes the first of several similar calls, with a remark that gives the number of calls.
pub(super) fn repeated(alike: &[Exchange<'_>], weight: Weight) -> Step {
    let step = alike[0].quote(weight);
    let [_, .., last] = alike else { return step };
    let callees: BTreeSet<String> = alike.iter().map(Exchange::callee).collect();
    let to = if callees.len() > 1 { &format!(" to {}", list(callees)) } else { "" };
    step.with(&format!("{} such calls{to} until {}", alike.len(), seconds(last.sent())))
}

/// Quotes a client's last calls. Calls with the same request and the same outcome are merged into one `Step`.
fn attempts<'a>(subject: &Subject<'_>, own: impl Iterator<Item = &'a Exchange<'a>>) -> Vec<Step> {
    let mut kinds = grouped(own, Exchange::likeness);
    kinds.sort_by_key(|alike| alike.last().map(Exchange::sent));
    let mut steps = Vec::new();
    for alike in kinds.iter().rev().take(ATTEMPTS) {
        // The client cannot know whether an unanswered call took effect. Such a call may therefore get a higher
        // priority for being quoted.
        let is_in_doubt = matches!(alike[0].outcome(), Outcome::Unanswered | Outcome::ReplyMissing);
        let weight = if steps.is_empty() {
            Weight::Decisive
        } else if is_in_doubt && meaning(&alike[0]) != Meaning::Error {
            Weight::History
        } else {
            Weight::Holder
        };
        // Being sent on to the leader is routine, unless requests are counted. Any other refusal is not.
        let is_refused = meaning(&alike[0]) == Meaning::Rejection
            || has_name(&answer(&alike[0]), &WRONG_GROUP)
            || alike.len() > 1 && subject.verdict.subject.resource == Some(Resource::Requests);
        steps.push(repeated(alike, weight).clue_if(is_refused || weight == Weight::History));
    }
    steps
}

/// Quotes the first call that a client makes after `operation` returns and before its next operation begins. Such a
/// call, for example an acknowledgement, can change what a server remembers about the operation.
fn follow_up(subject: &Subject<'_>, operation: &Operation, all: &[Exchange<'_>]) -> Option<Step> {
    let own = subject.run.operations.iter().filter(|op| op.client == operation.client);
    let next = own.map(|op| op.from).filter(|from| *from > operation.from).min();
    let idle = operation.to?..next.unwrap_or(Micros::MAX);
    let mut meanwhile = all.iter().filter(|exchange| idle.contains(&exchange.sent()));
    Some(meanwhile.find(|sent| sent.caller() == operation.client)?.quote(Weight::History))
}

/// Quotes the longest streak of identical refusals between one caller and callee. The first and last calls of the
/// streak show whether the caller is making progress.
fn refusals<'a>(recent: impl Iterator<Item = &'a Exchange<'a>>) -> Vec<Step> {
    let is_answered = |sent: &&Exchange<'_>| matches!(sent.outcome(), Outcome::Answered(_));
    let links = grouped(recent.filter(is_answered), link);
    let streaks = links.iter().flat_map(|calls| calls.chunk_by(|a, b| a.outcome() == b.outcome()));
    let refused = streaks.filter_map(|streak| match streak[0].outcome() {
        Outcome::Answered(gist) if !gist.agrees && !gist.text.is_empty() => Some((streak, gist)),
        _ => None,
    });
    let longest = refused.max_by_key(|(streak, _)| streak.len());
    let Some((streak, gist)) = longest.filter(|(streak, _)| streak.len() >= STREAK) else {
        return Vec::new();
    };

    let count = streak.len();
    let remark = format!("the last of at least {count} replies in a row with {}", gist.text);
    vec![
        streak[0].quote(Weight::Decisive),
        streak[count - 2].quote(Weight::Decisive).filler(),
        streak[count - 1].quote(Weight::Decisive).with(&remark).clue(),
    ]
}

/// Groups the calls by caller, callee and method, and picks the group with the highest total `cost`. Quotes that
/// group's largest call. If the group has sets of identical calls, also quotes the set with the highest total cost.
fn costliest<'a>(recent: &'a [Exchange<'a>], cost: fn(&Exchange<'a>) -> usize) -> Vec<Step> {
    let total = |calls: &[Exchange<'a>]| calls.iter().map(cost).sum::<usize>();
    let links = grouped(recent, link);
    let Some(calls) = links.iter().max_by_key(|calls| total(calls)) else { return Vec::new() };

    let largest = (0..calls.len()).max_by_key(|&position| calls[position].bytes()).unwrap_or(0);
    // Also quote the two calls that precede the largest call. They show whether the same data is being sent again.
    let sized = calls[largest.saturating_sub(2)..=largest].iter();
    let mut steps: Vec<Step> = sized
        .map(|sent| sent.quote(Weight::History).with(&format!("{} bytes", sent.bytes())))
        .collect();

    let repetitions =
        grouped(calls, Exchange::likeness).into_iter().filter(|alike| alike.len() > 1);
    let costliest = repetitions.max_by_key(|alike| total(alike));
    steps.extend(costliest.map(|alike| repeated(&alike, Weight::Decisive)));
    steps
}

/// Quotes the last calls to or from the servers involved in the failure (the holders), one for each combination of
/// caller, method and outcome.
fn last_of_holders(subject: &Subject<'_>, recent: &[Exchange<'_>]) -> Vec<Step> {
    let holders = |Exchange { group, call }: &Exchange<'_>| {
        [call.from, call.to].iter().filter(|peer| group.holders.contains(peer)).count()
    };
    // If the failure is about clients, consider only calls made by servers. The calls of the clients involved are
    // already quoted, and other clients' calls do not matter.
    let candidates = recent.iter().filter(|Exchange { group, call }| {
        group.run.verdict.is_some()
            && (call.from < group.run.servers || !subject.is_about_clients())
    });
    // Prefer calls in which both ends are involved in the failure. They are more informative than calls in which only
    // one end is.
    let most = candidates.clone().map(holders).max().unwrap_or(0).max(1);
    let closest = candidates.filter(|exchange| holders(exchange) == most);

    let has_other_steps = !subject.tracks.is_empty() || subject.is_about_clients();
    let weight = if has_other_steps { Weight::Context } else { Weight::Holder };
    let mut kinds = BTreeSet::new();
    let last =
        closest.rev().filter(|sent| kinds.insert((sent.call.from, sent.method(), sent.outcome())));
    let lags = subject.verdict.kind == Verdict::Liveness && !has_other_steps;
    let quote = |(n, exchange): (_, &Exchange<'_>)| exchange.quote(weight).clue_if(lags && n == 0);
    last.take(LAST_CALLS).enumerate().map(quote).collect()
}

//! Finds the step at which an entry or a leadership was lost. It goes in the report's `progress` block, so that other
//! steps cannot displace it.

use labpage::happened::{Group, Progress, Step, Subject, Weight};
use labrecord::Verdict;
use labrecord::finding::{Finding, Source};
use labrecord::model::{Call, EventKind, seconds};

use crate::replay::{Replay, State};
use crate::symptom::Symptom;

const OWN_TERM: &str = "what the server was doing in this step: it dropped an entry of its current term, which no \
    request can conflict with";

pub(crate) fn follow(subject: &Subject<'_>) -> Option<Progress> {
    let group = subject.blamed()?;
    match subject.verdict.kind {
        Verdict::Safety => entry(subject, group),
        _ if Symptom::of(subject.verdict) == Symptom::LeaderReplaced => silence(subject, group),
        _ => None,
    }
}

/// Finds the last step in which a server dropped the failure's entry from its log, or saved a log without it. A loss
/// within the entry's own term comes first, because a later leader may rightly replace the other copies.
fn entry(subject: &Subject<'_>, group: &Group<'_>) -> Option<Progress> {
    let index = subject.verdict.subject.index?;
    let applied = subject.events(group.run).find_map(|event| match event.what {
        EventKind::Applied { index: at, term, .. } if at == index => Some(term),
        _ => None,
    });
    let (mut replay, mut losses) = (Replay::new(group.run.servers), Vec::new());
    // For each server's log in memory and on disk, the term of its entry at `index`.
    let mut held = vec![[None; 2]; group.run.servers];
    // Whether each server has started, and not shown its log since.
    let mut is_starting = vec![false; group.run.servers];
    for event in subject.events(group.run) {
        replay.step(event);
        let Some(server) = event.server else { continue };
        is_starting[server] |= event.what == EventKind::Started;
        let own = &replay.servers[server];
        let (new, is_saved): (&State, _) = match (&event.what, &own.disk) {
            (EventKind::State(_), _) if group.run.shows(server) => (&own.memory, false),
            (EventKind::Saved { disk: Some(_), .. }, Some(disk)) if group.run.shows(server) => {
                (disk, true)
            }
            _ => continue,
        };
        let restarts = std::mem::take(&mut is_starting[server]);
        let now = new.term_at(index).filter(|_| new.base.0 < index);
        let before = std::mem::replace(&mut held[server][usize::from(is_saved)], now);
        let lost = before.filter(|term| {
            before != now && new.base.0 < index && applied.is_none_or(|own| own == *term)
        });
        if let Some(term) = lost {
            // The same loss usually shows in both logs.
            held[server] = held[server].map(|other| other.filter(|other| *other != term));
            losses.push((event.at, server, term, (is_saved, restarts), new.clone()));
        }
    }

    let (at, server, term, (is_saved, restarts), new) =
        losses.into_iter().max_by_key(|(_, _, term, _, new)| new.term == *term)?;
    let (peer, (end, last_term)) = (group.peer(server), new.last());
    let verb = match (restarts, is_saved) {
        (true, _) => "restarts with",
        (false, true) => "saves",
        (false, false) => "now has",
    };
    let text = format!(
        "{peer}, in T{}, {verb} a log without T{term}:i{index}, which it had before; the log ends at T{last_term}:i{end}",
        new.term
    );
    let mut steps = if restarts { Vec::new() } else { group.causes(server, at, Weight::Decisive) };
    let is_wrong = new.term == term && !steps.is_empty();
    steps.push(Step::new(at, Weight::Decisive, text));
    steps.sort_by_key(|step| step.at);
    let finding = Finding::shown(Source::Progress, OWN_TERM, String::new()).on(peer, at);
    Some(Progress { steps, finding: is_wrong.then_some(Finding { at: None, ..finding }) })
}

/// Finds how long a follower had heard nothing from its leader when it began to campaign. Only a candidate calls another
/// follower, so this needs no knowledge of the messages.
fn silence(subject: &Subject<'_>, group: &Group<'_>) -> Option<Progress> {
    let (run, &leader) = (group.run, subject.verdict.subject.servers.first()?);
    let is_follower = |peer| peer != leader && peer < run.servers;
    let campaign = run.calls.iter().find(|call| {
        call.request.sent >= subject.since && is_follower(call.from) && is_follower(call.to)
    })?;
    let at = campaign.request.sent;
    let requests = run.calls.iter().filter(|call| (call.from, call.to) == (leader, campaign.from));
    let requests: Vec<&Call> = requests.filter(|call| call.request.sent < at).collect();
    let arrivals = requests.iter().filter_map(|call| Some((call.request.arrived?, *call)));
    let (heard, last) =
        arrivals.filter(|(heard, _)| *heard < at).max_by_key(|(heard, _)| *heard)?;

    let [leader, follower, other] =
        [leader, campaign.from, campaign.to].map(|server| group.peer(server));
    let sent = requests.last()?.request.sent;
    let silence = format!(
        "{follower} sends {} to {other}, {} ms after it last got a request from {leader}. {leader} has sent it \
         no request for {} ms, since {}",
        run.methods[campaign.method],
        (at - heard) / 1000,
        (at - sent) / 1000,
        seconds(sent)
    );
    let mut steps = vec![group.message(last, heard, Weight::Decisive)];
    steps.push(Step::new(at, Weight::Decisive, silence));
    Some(Progress { steps, finding: None })
}

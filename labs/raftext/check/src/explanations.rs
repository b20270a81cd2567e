//! When a Lab 3 check fails in a Lab 6 test, this module adds likely causes to the report. The solution has already
//! passed Lab 3, so its new Lab 6 features are the first suspects.

use labtester::text::at;
use labtester::{Failure, Verdict};
use raftext::Change;

use crate::cluster::Shared;
use crate::configurations::{Configurations, Request, describe};

/// The maximum number of voter changes that a report lists. It shows the most recent ones.
const SHOWN: usize = 4;

const OWN_TERM_FIRST: &str = "that a leader begins a change only after it has committed an \
     entry of its own term: until then, another log may hold a change that can still be \
     committed (the 2015 correction to dissertation 4.1)";

const ONE_AT_A_TIME: &str = "that a leader begins a change only when the previous \
     configuration is committed and is not joint";

/// If `failure` is a safety violation that involves several servers, adds the most recent voter changes to its report.
pub(crate) fn add_changes(shared: &Shared, failure: Failure) -> Failure {
    let is_disagreement = failure.verdict == Verdict::Safety && failure.subject.servers.len() > 1;
    if !is_disagreement {
        return failure;
    }
    let history = shared.history.lock();
    let changes = changes_of_voters(&history.configurations);
    if changes.is_empty() {
        return failure;
    }

    let mut lines = vec![failure.observed.clone()];
    let mut hints = Vec::new();
    for (place, request) in changes.iter().enumerate().skip(changes.len().saturating_sub(SHOWN)) {
        let Request { server, term, change, at: when, .. } = request;
        let leader =
            term.map_or(server.to_string(), |term| format!("{server}, the leader of {term},"));
        let mut line = format!("{leader} agreed to {} {}", describe(change), at(*when));
        if term.is_some_and(|term| request.applied_term < term) {
            line += ", before any entry of its term was applied";
            hints.push(OWN_TERM_FIRST);
        } else if place > 0
            && follows_too_soon(&history.configurations, changes[place - 1], request)
        {
            line += ", before its previous change was complete";
            hints.push(ONE_AT_A_TIME);
        }
        lines.push(line);
    }
    hints.sort_unstable();
    hints.dedup();
    failure.observed(lines.join("\n")).hint(hints.join("\ncheck "))
}

/// Returns the accepted requests that would change the voters, without consecutive duplicates.
fn changes_of_voters(configurations: &Configurations) -> Vec<&Request> {
    let asks_for_others = |request: &&Request| {
        let current = &configurations.in_force_at(request.at).configuration;
        matches!(&request.change, Change::SetVoters(voters) if *voters != current.voters)
    };
    let mut changes: Vec<_> = configurations.requests().filter(asks_for_others).collect();
    changes.dedup_by_key(|request| (request.term, request.change.clone()));
    changes
}

/// Returns `true` if a leader accepted `request` while the `previous` change from the same term was still unfinished. A
/// change is unfinished until some server delivers its final configuration.
fn follows_too_soon(
    configurations: &Configurations,
    previous: &Request,
    request: &Request,
) -> bool {
    let current = configurations.in_force_at(request.at);
    previous.term == request.term && (current.at < previous.at || current.configuration.is_joint())
}

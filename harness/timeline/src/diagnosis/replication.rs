//! Diagnoses runs in which a leader fails to bring a follower up to date (Raft 5.3, 7).

use raftapi::{LogIndex, ServerId, Term};

use super::evidence::{Claim, Evidence};
use super::{Diagnosis, OFTEN, list};
use crate::cause::Cause;
use crate::fields::{Method, UNBOUNDED, entry_id};
use crate::finding::Act;
use crate::messages::{Exchange, reachable_since};
use crate::model::{EventKind, Micros, Role, seconds};

/// The time within which a correct server should commit an entry, apply it, or make progress with a follower.
const LONG: Micros = 500_000;

/// How many of the rejected indexes the diagnosis quotes.
const SHOWN: usize = 6;

pub(super) fn diagnose(evidence: &Evidence) -> Option<Diagnosis> {
    let leader = evidence.leader()?;
    let followers = evidence.servers().filter(|server| *server != leader.server);
    let pairs: Vec<Pair> =
        followers.filter_map(|follower| Pair::new(evidence, leader, follower)).collect();
    let patterns = [Pair::rejections, Pair::repetitions, Pair::not_applied, Pair::lost_call];
    let mut all = patterns.iter().flat_map(|pattern| pairs.iter().map(move |pair| (pattern, pair)));
    let found = all.find_map(|(pattern, pair)| Some((pattern(pair)?, pair.follower)));
    match found {
        Some((found, follower)) if found.hint.role == Role::Follower => Some(found.on(follower)),
        Some((found, _)) => Some(found.on(leader.server)),
        None => not_committed(evidence, &pairs),
    }
}

/// The leader of a term, and a follower that it can reach.
struct Pair<'a> {
    evidence: &'a Evidence<'a>,
    leader: ServerId,
    term: Term,
    follower: ServerId,
    /// The time since which both servers have been running and connected.
    since: Micros,
    /// The leader's requests to the follower in `term`.
    calls: Vec<&'a Exchange>,
}

impl<'a> Pair<'a> {
    fn new(evidence: &'a Evidence, leader: Claim, follower: ServerId) -> Option<Pair<'a>> {
        let since = reachable_since(evidence.run, [leader.server, follower], evidence.until)?;
        let led = evidence.calls_to(follower).filter(|call| call.method.is_of_leader());
        let calls = led.filter(|call| Claim::of(call) == Some(leader)).collect();
        Some(Pair { evidence, leader: leader.server, term: leader.term, follower, since, calls })
    }

    /// Returns the answered calls that were sent after the last fault. A call is omitted if its reply has a newer term.
    fn answered(&self) -> impl DoubleEndedIterator<Item = &'a Exchange> {
        let recent = self.calls.iter().copied().filter(|call| call.sent >= self.since);
        recent.filter(|call| call.answered.is_some() && call.reply.term() <= Some(self.term))
    }

    /// Finds a follower that has rejected every AppendEntries for a long time.
    fn rejections(&self) -> Option<Diagnosis> {
        let Pair { evidence, leader, follower, .. } = *self;
        let appends: Vec<_> =
            self.answered().filter(|call| call.method == Method::Append).collect();
        let rejected = appends.rsplit(|call| !call.was_rejected()).next()?;
        let (first, last) = lasting(rejected)?;
        let prev = last.request.prev()?;
        let indexes: Vec<LogIndex> = rejected.iter().filter_map(|call| call.prev_index()).collect();
        let shown = &indexes[indexes.len().saturating_sub(SHOWN)..];
        let text = format!(
            "{leader} got {} rejections in a row from {follower}, for AppendEntries sent since \
             {}; the last ones had prevLogIndex {}",
            rejected.len(),
            seconds(first.sent),
            shown.iter().map(|index| index.0.to_string()).collect::<Vec<_>>().join(", ")
        );
        // A leader never changes its own entries. So if the leader sent two different `prevLogTerm` values for one
        // index, it is at fault. The follower is right to reject one of the two requests.
        let accepted = self.calls.iter().filter(|call| call.was_accepted());
        let mut matched = accepted.filter_map(|call| call.request.prev());
        if let Some(other) =
            matched.find(|entry| entry.index == prev.index && entry.term != prev.term)
        {
            let text = format!(
                "{leader} sent {follower} prev {other}, which was accepted, and later prev {prev}, \
                 which was rejected"
            );
            return Some(Cause::PrevTerm.shown_by(Role::Leader, Act::Request, text));
        }
        // When replies are late or lost, even a leader that backs up correctly tries the same index several times.
        let later = &indexes[indexes.len() / 2..];
        let is_backing_up =
            later.is_sorted_by(|index, next| index >= next) && later[0] > prev.index;
        let snapshot = |server| evidence.snapshot_of(server).filter(|end| *end >= prev.index);
        if let Some(end) = snapshot(follower).filter(|end| *end > prev.index) {
            let text = format!("{text}; {follower} was given a snapshot up to {end}");
            return Some(Cause::BeforeSnapshot.shown_by(Role::Follower, Act::Append, text));
        }
        if prev.index.0 == 0 && prev.term.0 > 0 {
            let text = format!("{text}, with prevLogTerm {}", prev.term.0);
            return Some(Cause::PrevTerm.shown_by(Role::Leader, Act::Request, text));
        }
        if prev.index.0 == 0 {
            return Some(Cause::Rejects.shown_by(Role::Follower, Act::Append, text));
        }
        // Do not blame the leader if the follower has a snapshot that covers `prev.index`, or has already accepted
        // entries up to that index. The leader has no need to back up any further.
        let confirms = |call: &&Exchange| call.was_accepted() && call.request.reach() >= prev.index;
        if snapshot(follower).is_some() || self.calls.iter().any(confirms) {
            return None;
        }
        if let Some(stale) = self.stale_acknowledgement(prev.index).filter(|_| !is_backing_up) {
            return Some(Cause::InitialIndexes.shown_by(
                Role::Leader,
                Act::Elected,
                format!("{text}; {stale}"),
            ));
        }
        if let Some(end) = snapshot(leader) {
            let has_sent_it = self
                .answered()
                .any(|call| call.method == Method::Install && call.sent > first.sent);
            let text = format!("{text}; {leader} was given a snapshot up to {end}");
            return (!has_sent_it)
                .then(|| Cause::SendsSnapshot.shown_by(Role::Leader, Act::Request, text));
        }
        if is_backing_up {
            let text = format!("{text}, and the first had {}", indexes[0].0);
            return Some(Cause::BacksUp.shown_by(Role::Leader, Act::Request, text));
        }
        let ignores_rejection = rejected.iter().any(|earlier| {
            earlier.answered < Some(last.sent) && earlier.prev_index() <= Some(prev.index)
        });
        ignores_rejection.then(|| Cause::Conflicts.shown_by(Role::Leader, Act::Progress, text))
    }

    /// Describes an acknowledgement of `index` from an earlier term. A `matchIndex` left from it would keep the leader
    /// from backing up any further. A view that shows `matchIndex` is checked directly instead.
    fn stale_acknowledgement(&self, index: LogIndex) -> Option<String> {
        let Pair { evidence, leader, follower, .. } = *self;
        if evidence.view(leader).is_some_and(|view| !view.followers.is_empty()) {
            return None;
        }
        let started =
            evidence.events_of(leader).rfind(|event| event.what == EventKind::Started)?.at;
        let accepted = evidence
            .calls_from(leader)
            .filter(|call| call.to == follower && call.sent >= started && call.was_accepted());
        let (highest, term) =
            accepted.filter_map(|call| call.request.end_index().zip(call.request.term())).max()?;
        (highest >= index && term < self.term)
            .then(|| format!("{follower} had acknowledged {highest} to it, but in {term}"))
    }

    /// Checks whether the leader keeps resending entries or a snapshot long after the follower accepted them.
    fn repetitions(&self) -> Option<Diagnosis> {
        let Pair { evidence, leader, follower, .. } = *self;
        let is_taken = |call: &&Exchange| {
            call.request.snapshot.is_some()
                || (call.was_accepted() && call.request.new_entries().next().is_some())
        };
        let begins = |call: &Exchange| (call.request.prev, call.request.snapshot);
        let newest =
            self.answered().rfind(is_taken).filter(|call| call.sent + LONG > evidence.until)?;
        let same: Vec<_> = self
            .answered()
            .filter(|call| is_taken(call) && begins(call) == begins(newest))
            .collect();
        let (first, last) = lasting(&same)?;
        // The view may show that the leader has recorded the reply, and resends for another reason.
        let reach = first.request.reach().0;
        let is_recorded =
            |&(id, next, matched): &_| id == follower.0 && next > reach && matched >= reach;
        if evidence.view(leader).is_some_and(|view| view.followers.iter().any(is_recorded)) {
            return None;
        }
        let what = match last.request.snapshot() {
            Some(last) => format!("the snapshot up to {}", last.index),
            None => format!("the entries after {}", last.prev_index()?),
        };
        let text = format!(
            "{leader} still sent {follower} {what} at {}, although it had received a reply to that request \
             at {}",
            seconds(last.sent),
            seconds(first.answered?)
        );
        Some(Cause::Advances.shown_by(Role::Leader, Act::Progress, text))
    }

    /// Checks whether the leader or the follower has failed to apply a committed entry. An entry is overdue if the
    /// follower accepted a request more than `LONG` ago, and that request showed the entry to be committed.
    fn not_applied(&self) -> Option<Diagnosis> {
        let Pair { evidence, leader, follower, .. } = *self;
        let told = self.answered().rfind(|call| {
            call.was_accepted() && call.answered < evidence.until.checked_sub(LONG)
        })?;
        let commit = told.request.commit()?.min(told.request.end_index()?);
        [(leader, Role::Leader), (follower, Role::Follower)].into_iter().find_map(
            |(server, role)| {
                let applied = evidence.applied(server).filter(|applied| *applied < commit)?;
                let (act, cause) = match evidence.view(server) {
                    // The server has skipped a snapshot that its service lacks, which neither hint explains.
                    Some(view) if (applied.0 + 1..=view.applied).contains(&view.base.0) => {
                        return None;
                    }
                    Some(view) if view.commit() >= commit => (Act::Apply, Cause::WakesApplier),
                    _ if role == Role::Leader => (Act::Apply, Cause::WakesApplier),
                    _ => (Act::Commit, Cause::LearnsCommit),
                };
                let text = format!(
                    "{follower} accepted `{}` from {leader} at {}, but {server}'s service has \
                 received the log only up to {applied}",
                    told.request,
                    seconds(told.replied?)
                );
                Some(cause.shown_by(role, act, text))
            },
        )
    }

    /// Checks whether a request with entries or a snapshot was lost, and the leader never resent its contents.
    fn lost_call(&self) -> Option<Diagnosis> {
        let Pair { evidence, leader, follower, since, .. } = *self;
        let last = self.calls.iter().rfind(|call| call.request.has_entries())?;
        let lags = evidence.applied(follower)? < evidence.applied(leader)?;
        if !lags || last.arrived.is_some() || last.sent.max(since) + 2 * LONG > evidence.until {
            return None;
        }
        let text = format!(
            "{leader}'s request to {follower} at {} did not arrive, and it has sent {follower} \
             neither entries nor a snapshot since",
            seconds(last.sent)
        );
        Some(Cause::HangingCall.shown_by(Role::Leader, Act::Request, text))
    }
}

/// Returns the first and last of these calls if they form a persistent pattern: there are more than `OFTEN` of them,
/// and the last was sent more than `LONG` after the first was answered.
fn lasting<'a>(calls: &[&'a Exchange]) -> Option<(&'a Exchange, &'a Exchange)> {
    let [first, .., last] = *calls else { return None };
    (calls.len() > OFTEN && last.sent > first.answered? + LONG).then_some((first, last))
}

/// Checks whether the leader's last command is still uncommitted long after a majority accepted it.
fn not_committed(evidence: &Evidence, pairs: &[Pair]) -> Option<Diagnosis> {
    let Pair { leader, term, .. } = *pairs.first()?;
    let mut early =
        evidence.events_of(leader).rev().filter(|event| event.at + LONG <= evidence.until);
    let entry = early.find_map(|event| match event.what {
        EventKind::Command { index, term: of, .. } if of == term.0 => Some(entry_id((index, of))),
        _ => None,
    })?;
    let calls = pairs.iter().flat_map(|pair| &pair.calls).copied();
    let has_it = |call: &&Exchange| {
        call.was_accepted() && (entry.index..UNBOUNDED).contains(&call.request.reach())
    };
    let quorum = evidence.quorum(calls.clone().filter(has_it))?;
    let later = calls.filter(|call| call.sent > quorum.at + LONG);
    let commits: Vec<LogIndex> = later.filter_map(|call| call.request.commit()).collect();
    let commit =
        commits.iter().max().filter(|commit| **commit < entry.index && commits.len() >= OFTEN)?;
    // The leader may have committed the entry, and only fail to announce that.
    if evidence.view(leader).is_some_and(|view| view.commit() >= entry.index) {
        return None;
    }
    Some(Cause::LeaderCommits.shown_by(
        Role::Leader,
        Act::Commit,
        format!(
            "{} had accepted {entry} by {}, which makes {} of {} servers counting {leader}, but \
             {leader} still sends leaderCommit {}",
            list(quorum.others.iter().copied()),
            seconds(quorum.at),
            quorum.others.len() + 1,
            evidence.run.servers,
            commit.0
        ),
    ))
}

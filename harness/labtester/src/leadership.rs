//! Checks how leaders are elected and how they step down (Raft 5.2, Figures 2 and 4).
//!
//! An occasional unnecessary election is not an error, so these checks either aggregate over many elections or look
//! for behaviour that a correct server never shows.

use std::sync::Arc;

use labrecord::model::micros;
use labrecord::raft::hints;
use labrpc::{DelayRange, NetEventKind};
use labrt::sim;
use labrt::time::Duration;
use labworld::task::poll;
use parking_lot::Mutex;
use raftapi::harness::elections::SHORTEST_TIMEOUT;
use raftapi::harness::elections::campaigns_too_soon;
use raftapi::{ServerId, Term};

use crate::Resource;
use crate::cluster::Cluster;
use crate::expect::ELECTION_TIMEOUT;
use crate::nemesis;
use crate::purpose::Purpose;
use crate::report::Failure;
use crate::text::{at, span};

/// The limit on the average delay between winning an election and sending the first request. The delay is zero for a
/// leader that sends heartbeats immediately, and between half and one heartbeat interval for a leader that waits for
/// its next timer tick.
const HEARD_WITHIN: Duration = Duration::from_millis(40);

/// The cap on the delay from a leader's election to its first call. Each delay is capped before the delays are
/// averaged. A leader may be deposed before it makes any call, and one such leader must not dominate the average.
const SILENT: Duration = Duration::from_millis(300);

/// The period after an election in which the new leader's calls are counted.
const FIRST_CALLS: Duration = Duration::from_millis(40);

/// The number of calls that a new leader may make to each follower within [`FIRST_CALLS`]. It needs only one.
const MAX_FIRST_CALLS: usize = 3;

/// How long an old leader may take to learn of a newer term. This leaves time for one call to hang on a dead link for
/// as long as possible, and then for another call.
const ANSWERED_WITHIN: Duration = Duration::from_secs(10);

/// The grace period between deciding to start an election and requesting votes. A server may still reply to its leader
/// during this time.
const DECIDED: Duration = Duration::from_millis(10);

/// The timeout for electing a new leader. It is the same as for the first election in a test.
const ELECTED_WITHIN: Duration = Duration::from_secs(5);

impl Cluster {
    /// Checks that the average delay between an election and the new leader's first call is short. Also checks that no
    /// leader flooded its followers with calls right after its election. Leaders elected within the last 300 ms are
    /// ignored.
    pub fn expect_prompt_leaders(&self) {
        if !self.purposes().knows(Purpose::Append) {
            return self
                .not_checked("how soon new leaders send heartbeats: none could be recognized");
        }
        let leaders = self.checker().ask(|history| history.elections.leaders());
        let (mut waited, mut count, mut silent) = (Duration::ZERO, 0, None);
        for (term, leader, noticed) in leaders {
            if noticed + SILENT > sim::elapsed() {
                continue;
            }
            // `get_state` may have answered long after the election, so count every call since the campaign. A vote
            // request can also be retried after the election.
            let just_before = noticed.saturating_sub(Duration::from_millis(1));
            let asked = self.last_vote_request(leader, noticed).unwrap_or(just_before);
            let calls = self.calls_since(leader, asked.min(just_before));
            let since = calls.first().map_or(noticed, |first| noticed.min(*first));
            let wait =
                calls.first().map_or(SILENT, |first| first.saturating_sub(since).min(SILENT));
            if wait == SILENT {
                silent.get_or_insert((term, leader, since));
            }
            waited += wait;
            count += 1;
            let at_once = calls.iter().filter(|time| **time < since + FIRST_CALLS).count();
            let limit = MAX_FIRST_CALLS * (self.len() - 1);
            self.spends("calls upon an election", at_once as u64, limit as u64);
            if at_once > limit {
                let (servers, since, time) = (self.len(), at(since), span(FIRST_CALLS));
                Failure::budget("too many requests after an election")
                    .servers([leader])
                    .term(term)
                    .resource(Resource::Requests)
                    .expected(format!(
                        "in a cluster of {servers}, a new leader makes at most {limit} calls in \
                         its first {time}, not counting RequestVote: three per follower, although \
                         one heartbeat is enough"
                    ))
                    .observed(format!(
                        "{leader} became leader of {term} {since}, and made {at_once} calls"
                    ))
                    .raise();
            }
        }
        let average = waited / count.max(1);
        self.spends("us until a new leader is heard", micros(average), micros(HEARD_WITHIN));
        if average > HEARD_WITHIN {
            let (within, millis) = (span(HEARD_WITHIN), average.as_millis());
            let observed = match silent {
                None => format!(
                    "{count} leaders made their first call {millis} ms after their election, on average"
                ),
                Some((term, leader, since)) => {
                    let before =
                        self.checker().ask(|history| history.elections.led_before(leader, term));
                    let again =
                        before.map_or_default(|before| format!("; it had led {before} before"));
                    format!(
                        "{leader} became leader of {term} {}, and sent no heartbeat for {}{again}",
                        at(since),
                        span(SILENT)
                    )
                }
            };
            Failure::liveness("new leaders send their first heartbeat too late")
                .servers(silent.map(|(_, leader, _)| leader))
                .expected(format!(
                    "a new leader sends heartbeats immediately, within {within} on average, so \
                     that no other server starts an election (Raft 5.2, Figure 2)"
                ))
                .observed(observed)
                .hint(hints::FIRST_HEARTBEAT)
                .raise();
        }
    }

    /// Checks that no leader has stepped down while staying in the same term. `since` is the start of the period to
    /// check, and `except` is a server to ignore.
    ///
    /// Use this only if all other servers have been able to reach a majority throughout that period.
    pub fn expect_no_resignation(&self, except: ServerId, since: Duration) {
        let resigned = self.checker().ask(|history| history.elections.resigned());
        let found = resigned.into_iter().find(|(who, _, when)| *who != except && *when >= since);
        if let Some((who, term, when)) = found {
            Failure::liveness("a leader stepped down in its own term")
                .servers([who])
                .term(term)
                .expected(
                    "a leader that can reach a majority stays leader until it learns of a newer \
                     term (Raft 5.1, Figure 4)",
                )
                .observed(format!(
                    "{who} led {term}; {} it was still in {term}, but was no longer the leader",
                    at(when)
                ))
                .raise();
        }
    }

    /// Checks that the old leader `old` steps down within 10 s. The limit allows for calls that `old` made while
    /// disconnected, which can hang for 7 s.
    ///
    /// Use this only when `old` can reach servers that are in a newer term.
    pub fn expect_to_step_down(&self, old: ServerId) {
        if !self.all_faults_applied() {
            return; // if shrinking omitted a fault, the server may still be the current leader
        }
        let Some((term, true)) = self.look(old) else { return };
        let deadline = sim::elapsed() + ANSWERED_WITHIN;
        while self.look(old) == Some((term, true)) {
            if sim::elapsed() >= deadline {
                Failure::liveness("an old leader does not step down")
                    .servers([old])
                    .term(term)
                    .expected(
                        "a server becomes a follower when it learns of a newer term; every reply \
                         contains the sender's term (Raft 5.1)",
                    )
                    .observed(format!("{old} still leads {term} {}", at(sim::elapsed())))
                    .raise();
            }
            self.sleep(Duration::from_millis(20));
        }
    }

    /// Waits up to 5 s for a connected server to become leader in a newer term. `than` is the term to exceed.
    ///
    /// `old` is the old leader. The wait ends early if `old` steps down or changes its term, because `old` may then
    /// start elections itself.
    pub fn expect_newer_leader(&self, than: Term, old: ServerId) {
        if !self.all_faults_applied() {
            return; // if shrinking omitted a fault, `old` may still lead or may not be isolated
        }
        let before = self.look(old);
        let deadline = sim::elapsed() + ELECTED_WITHIN;
        while self.leader_now().is_none_or(|(term, _)| term <= than) && self.look(old) == before {
            if sim::elapsed() >= deadline {
                let (others, now) = (self.connected().len() - 1, at(sim::elapsed()));
                Failure::liveness("no new leader while an old one keeps sending")
                    .servers([old])
                    .expected(format!(
                        "{others} of {} servers know of {than} and can reach each other, so they \
                         elect a leader within {} (Raft 5.2)",
                        self.len(),
                        span(ELECTED_WITHIN)
                    ))
                    .observed(format!(
                        "{now}, no server leads a term after {than}; {old} receives no messages"
                    ))
                    .raise();
            }
            self.sleep(Duration::from_millis(50));
        }
    }

    /// Checks that a candidate does not count votes from earlier terms.
    ///
    /// The candidate first collects votes from half of the other servers, each vote in a different term. It then
    /// reaches the remaining servers, but their votes arrive several terms late. It must not become leader.
    ///
    /// This leaves servers disconnected, so it must be the last step of the scenario.
    pub fn expect_votes_to_expire(&self, candidate: ServerId) {
        const TERMS_LATER: DelayRange = DelayRange::millis(6000, 6000);
        let others: Vec<ServerId> =
            (1..self.len()).map(|steps| self.after(candidate, steps)).collect();
        let (one_by_one, late) = others.split_at(self.quorum().needed() - 1);
        let _no_rivals = (!self.answers_are_calls()).then(|| self.lose_requests_to(candidate));
        self.split_off(&[candidate]);
        if !one_by_one.chunks(1).all(|voter| self.vote_in_a_new_term(voter, candidate)) {
            return;
        }
        let _late: Vec<_> =
            late.iter().map(|voter| self.delay_replies(*voter, candidate, TERMS_LATER)).collect();
        if self.vote_in_a_new_term(late, candidate) {
            self.sleep(TERMS_LATER.max);
        }
        self.disconnect_each(late);
        if self.all_faults_applied() {
            self.expect_no_leader();
        }
    }

    /// Waits for an isolated candidate to enter a new term. Then lets the candidate reach `voters`, and disconnects the
    /// voters again. Returns `false` if the candidate's term does not advance, as happens with pre-vote.
    fn vote_in_a_new_term(&self, voters: &[ServerId], candidate: ServerId) -> bool {
        const STEP: Duration = Duration::from_millis(20);
        let term = |server| self.look(server).map(|(term, _)| term);
        let before = term(candidate);
        self.sleep(3 * ELECTION_TIMEOUT);
        if term(candidate) == before {
            return false;
        }
        self.partition(|server| usize::from(server == candidate || voters.contains(&server)));
        poll(2 * ELECTION_TIMEOUT, STEP, || term(voters[0]) >= term(candidate));
        self.sleep(STEP); // the votes are in flight
        self.disconnect_each(voters);
        true
    }

    /// Watches `follower` for the duration `length`, and checks that it does not start an election soon after replying
    /// to `leader`.
    ///
    /// The check looks at replies, because a request that has merely arrived may still be waiting for the follower's
    /// lock. It allows an election immediately after a reply, because the follower may have decided on the election
    /// just before the request arrived. A follower that ignores its leader is still caught, because it replies several
    /// times before it starts an election.
    pub fn expect_to_follow(&self, follower: ServerId, leader: ServerId, length: Duration) {
        if self.answers_are_calls() {
            self.not_checked(
                "when a follower starts an election: it sends its replies as separate RPCs",
            );
            return self.sleep(length);
        }
        let watch = Arc::new(Mutex::new(Watch::default()));
        let shared = Arc::clone(&watch);
        let cluster = self.downgrade();
        self.network().observe(move |event| {
            let [from, to] = [event.from, event.to].map(nemesis::server);
            let Some(cluster) = cluster.upgrade() else { return };
            let is_vote = cluster.purpose(event.method) == Purpose::Vote;
            let is_answer = !is_vote && (from, to) == (Some(leader), Some(follower));
            match event.kind {
                NetEventKind::ReplySent if is_answer => shared.lock().answered_at.push(event.at),
                NetEventKind::RequestSent
                    if is_vote
                        && from == Some(follower)
                        && !cluster.following().is_repeat(event.call) =>
                {
                    shared.lock().campaigned_at.get_or_insert(event.at);
                }
                _ => {}
            }
        });
        // A newly started follower may have begun an election before it was connected. Such a follower is in a newer
        // term than `leader`, so it may ignore `leader`.
        let [own, leaders] =
            [follower, leader].map(|server| self.look(server).map(|(term, _)| term));
        self.sleep(length);

        let early_campaign = watch.lock().early_campaign().filter(|_| own <= leaders);
        if let Some(EarlyCampaign { answered_at, campaigned_at }) = early_campaign {
            let (heard, when) = (at(answered_at), at(campaigned_at));
            Failure::liveness("a server started an election although it heard from its leader")
                .servers([leader, follower])
                .expected(format!(
                    "a server does not start an election within {} of an AppendEntries or \
                     InstallSnapshot from the current leader (Raft 5.2)",
                    span(SHORTEST_TIMEOUT)
                ))
                .observed(format!(
                    "{follower} replied to a request from {leader} {heard}, but started an \
                     election {when}"
                ))
                .hint(hints::HEEDS_LEADER)
                .raise();
        }
    }
}

/// The observations that [`Cluster::expect_to_follow`] has made of its follower.
#[derive(Default)]
struct Watch {
    /// The times at which the follower replied to its leader.
    answered_at: Vec<Duration>,
    /// When the follower began its first election. Only that one counts, since the follower is in a newer term than the
    /// leader from then on.
    campaigned_at: Option<Duration>,
}

/// An election that a follower began too soon after a reply to its leader.
struct EarlyCampaign {
    answered_at: Duration,
    campaigned_at: Duration,
}

impl Watch {
    fn early_campaign(&self) -> Option<EarlyCampaign> {
        let campaigned_at = self.campaigned_at?;
        // Ignore replies within the `DECIDED` grace period, because the follower may already have decided on the
        // election when it sent them.
        let forbids =
            |at: &&Duration| campaigns_too_soon(campaigned_at.saturating_sub(**at), DECIDED);
        Some(EarlyCampaign { answered_at: *self.answered_at.iter().find(forbids)?, campaigned_at })
    }
}

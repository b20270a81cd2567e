//! Part 6A: checks on leaders and terms while links are cut (dissertation 6.2, 9.6).

use labrt::sim;
use labrt::time::Duration;
use labtester::expect::{AGREEMENT, PROGRESS};
use labtester::text::{at, list, span};
use labtester::{Failure, titles};
use raftapi::{ServerId, Term};

use crate::hints::TRANSFER_ENDS;
use crate::premises::{LEADER_GIVES_UP, PRE_VOTE};
use crate::{ExtCluster, TIMEOUT};

/// How long a leader may keep accepting commands after it loses its majority. A leader might check its quorum just once
/// per election timeout, so it can take two timeouts to notice the loss. The limit allows a third timeout as a margin.
pub(crate) const STEPS_DOWN: Duration = TIMEOUT.saturating_mul(3);

/// An upper bound on the heartbeat interval. A call over a dead link also fails within this time.
pub const HEARTBEAT: Duration = Duration::from_millis(300);

pub(crate) const DEPOSED: &str = "a working leader lost its leadership";

impl ExtCluster {
    /// Waits for the cluster to settle, and returns the leader. All faults must have ended.
    ///
    /// On return, the connected members have a leader, have applied a new command, and have heard from the leader again
    /// since then.
    pub fn expect_calm(&self) -> ServerId {
        self.expect_quiet_recovery();
        self.expect_agreement_of(1);
        self.sleep(HEARTBEAT);
        self.expect_quiet_recovery()
    }

    /// Returns every server that believes it is the leader, with its term, in ascending order of term.
    pub fn leaders(&self) -> Vec<(Term, ServerId)> {
        let leads =
            |server| self.look(server).filter(|(_, leads)| *leads).map(|state| (state.0, server));
        let mut leaders: Vec<_> = self.servers().filter_map(leads).collect();
        leaders.sort_unstable();
        for &(term, leader) in &leaders {
            self.check_is_voter(leader, term, sim::elapsed());
        }
        leaders
    }

    /// Returns a server's current term, or term 0 if the server is down or paused.
    pub fn term_of(&self, server: ServerId) -> Term {
        self.look(server).map_or(Term(0), |(term, _)| term)
    }

    /// Waits until one of these servers is leader and none of them has a newer term, and returns that leader. Returns
    /// `None` if the wait takes longer than `patience`.
    ///
    /// This method returns as soon as the leader is elected, usually before the first heartbeats have arrived.
    pub fn wait_for_leader(&self, among: &[ServerId], patience: Duration) -> Option<ServerId> {
        self.wait_for(patience, || {
            let state = |server: &ServerId| Some((self.look(*server)?, *server));
            let ((term, leads), newest) = among.iter().filter_map(state).max()?;
            if leads {
                self.check_is_voter(newest, term, sim::elapsed());
            }
            leads.then_some(newest)
        })
    }

    /// Probes whether the servers use pre-vote. All faults must be over.
    ///
    /// Disconnects a follower until it asks for votes, and then reconnects it. The coverage condition [`PRE_VOTE`] is
    /// met if the follower kept its term and reconnecting it caused no election. Otherwise, this method still returns
    /// normally. A test that requires the condition can then pass only by meeting the condition elsewhere.
    pub fn look_for_pre_vote(&self) {
        let leader = self.expect_calm();
        let (term, follower) = (self.term_of(leader), self.after(leader, 1));
        let calls = self.traffic(follower).calls;
        self.disconnect(follower);
        let asked =
            self.wait_for(2 * TIMEOUT, || (self.traffic(follower).calls > calls).then_some(()));
        self.sleep(HEARTBEAT);
        let has_kept_term = self.term_of(follower) == term;

        self.connect(follower);
        // In a cluster of two, the leader has lost its majority and may have stepped down.
        let may_be_replaced = !self.is_majority(&self.all_but(&[follower]));
        self.sleep(HEARTBEAT);
        if asked.is_some() && has_kept_term && (may_be_replaced || self.newest_term() == term) {
            self.witness(PRE_VOTE);
        }
    }

    /// Checks that a leader keeps its role and its term for `length`. The failure report prints
    /// `situation` after the word "while", or the [actual state](labworld::Group::circumstances) if the run is shrunk.
    pub fn expect_leader_stays(&self, leader: ServerId, length: Duration, situation: &str) {
        self.expect_to_stay(leader, length, situation, "");
    }

    /// Like [`expect_leader_stays`](Self::expect_leader_stays), with a [hint](Failure::hint).
    pub fn expect_to_stay(&self, leader: ServerId, length: Duration, situation: &str, hint: &str) {
        let _checking = self.recorder().check(&format!("{leader} leads for {}", span(length)));
        let term = self.term_of(leader);
        let is_deposed = || (self.look(leader) != Some((term, true))).then_some(());
        if self.wait_for(length, is_deposed).is_some() {
            self.expect_to_lead(leader, term, situation, hint);
        }
    }

    /// Checks that a server is still the leader of `term`. The failure report prints `situation` after the word
    /// "while".
    pub(crate) fn expect_to_lead(&self, leader: ServerId, term: Term, situation: &str, hint: &str) {
        if self.look(leader) == Some((term, true)) {
            return;
        }
        let now = at(sim::elapsed());
        let (states, situation) = (self.describe_states(), self.describe_situation(situation));
        Failure::liveness(DEPOSED)
            .servers([leader])
            .term(term)
            .expected(format!(
                "a leader that gets replies from a majority keeps its role and its term \
                 {situation} (dissertation 4.2.3, 9.6)"
            ))
            .observed(format!("{leader} led {term}; {now} the servers are: {states}"))
            .hint(hint)
            .raise();
    }

    /// Checks that a leader accepts a command now. `when` is a phrase for the failure report, such
    /// as `after a restart`.
    pub fn expect_to_accept(&self, leader: ServerId, when: &str, hint: &str) {
        if self.propose(leader).is_some() {
            return;
        }
        let when = self.circumstances(when);
        Failure::liveness("a leader refuses a command without a reason")
            .servers([leader])
            .expected(format!("the leader accepts commands {when} (dissertation 3.10)"))
            .observed(format!(
                "{leader} refused a command {}; the servers are: {}",
                at(sim::elapsed()),
                self.describe_states()
            ))
            .hint(hint)
            .raise();
    }

    /// Checks that none of these servers has a term above `term`. Use this only if none of them can have won a
    /// pre-vote, since a server that has won one may raise its term.
    pub fn expect_terms_at_most(&self, term: Term, servers: &[ServerId]) {
        self.expect_no_term_after(term, servers, "");
    }

    /// Like [`expect_terms_at_most`](Self::expect_terms_at_most), with a [hint](Failure::hint).
    pub fn expect_no_term_after(&self, term: Term, servers: &[ServerId], hint: &str) {
        let Some(&server) = servers.iter().find(|server| self.term_of(**server) > term) else {
            return;
        };
        let (own, now) = (self.term_of(server), at(sim::elapsed()));
        self.fail_given_the_faults(
            Failure::liveness("a term rose without the pre-votes of a majority")
                .servers([server])
                .term(own)
                .expected(
                    "a server raises its term only after a majority has said that it would vote \
                     for it (dissertation 9.6)",
                )
                .observed(format!(
                    "{server} is in {own} {now}, although no majority can have agreed to a term \
                     after {term}"
                ))
                .hint(hint),
        );
    }

    /// Fails if `candidate` is leader while every other server is still in an older term. In that case, no other server
    /// can have voted for `candidate` in its current term.
    pub fn expect_no_leader_without_votes(&self, candidate: ServerId) {
        let hint = "how a candidate distinguishes a vote from a late pre-vote reply";
        self.expect_votes(candidate, hint);
    }

    pub(crate) fn expect_votes(&self, candidate: ServerId, hint: &str) {
        let Some((term, true)) = self.look(candidate) else { return };
        let is_behind = |other: &ServerId| self.look(*other).is_some_and(|(own, _)| own < term);
        if !self.all_but(&[candidate]).iter().all(is_behind) {
            return;
        }
        Failure::safety("a leader was elected without votes")
            .servers([candidate])
            .term(term)
            .expected("a candidate needs the votes of a majority in its term (Raft 5.2)")
            .observed(format!(
                "no other server has reached {term}; {} the servers are: {}",
                at(sim::elapsed()),
                self.describe_states()
            ))
            .hint(hint)
            .raise();
    }

    /// Checks that `leader`, having lost its majority, stops accepting commands within three election timeouts.
    ///
    /// The caller must ensure that only the servers in `side` can reply to the leader. Those servers must not be a
    /// majority of the voters.
    pub fn expect_to_give_up(&self, leader: ServerId, side: &[ServerId]) {
        let _checking = self.recorder().check(&format!("{leader} stops accepting commands"));
        let since = sim::elapsed();
        let mut has_accepted = false;
        while let Some(id) = self.propose(leader) {
            has_accepted = true;
            if sim::elapsed() < since + STEPS_DOWN {
                self.sleep(TIMEOUT / 4);
                continue;
            }
            let (since, now) = (at(since), at(sim::elapsed()));
            let others: Vec<_> = side.iter().copied().filter(|server| *server != leader).collect();
            let configuration = self.configuration();
            return self.fail_given_the_faults(
                Failure::liveness("a leader without a majority keeps accepting commands")
                    .servers([leader])
                    .term(id.term)
                    .expected(format!(
                        "a leader steps down within {} unless a majority of the voters \
                         replies to it (dissertation 6.2)",
                        span(STEPS_DOWN)
                    ))
                    .observed(format!(
                        "the configuration is {configuration}; after being cut off {since}, \
                         {leader} could reach only {}, and it accepted a command as {id} \
                         {now}",
                        list(&others)
                    ))
                    .hint(
                        "when a leader checks its quorum, and which replies it counts: only \
                         recent ones, and only those of voters",
                    ),
            );
        }
        self.world().witness_if(has_accepted, LEADER_GIVES_UP);
    }

    /// Checks that some server applies a new command within 10 s. A majority of the voters must be
    /// connected to each other. `situation` is as in [`expect_leader_stays`](Self::expect_leader_stays).
    pub fn expect_progress(&self, situation: &str, hint: &str) {
        self.expect_progress_within(AGREEMENT, situation, hint);
    }

    /// Like [`expect_progress`](Self::expect_progress), but without a hint. Many different bugs can stop progress, so
    /// the report shows what each server has done rather than suggesting a cause.
    pub fn expect_progress_while(&self, situation: &str) {
        self.expect_progress_within(AGREEMENT, situation, "");
    }

    /// Checks that some server applies a new command once the faults have ended. The deadline is longer than usual,
    /// because the effects of the faults may last for a while.
    pub(crate) fn expect_recovery(&self) {
        self.expect_progress_within(
            PROGRESS + self.repairs(),
            "all servers are up and connected again",
            "",
        );
    }

    fn expect_progress_within(&self, patience: Duration, situation: &str, hint: &str) {
        let _checking = self.recorder().check("progress");
        let Err(failure) = self.try_agreement_on(&self.command(), 1, patience) else { return };
        // If the leader refused the command in the same term as the last leadership transfer, the hint blames that
        // transfer. A hint from the caller takes precedence, because the caller knows the situation.
        let transfer = self.history().transfers.last().map(|last| last.term.0);
        let follows_a_transfer = transfer.is_some() && transfer == failure.subject.term;
        let of_refusal = if hint.is_empty() && follows_a_transfer { TRANSFER_ENDS } else { hint };
        let (title, hint) = match failure.title.as_str() {
            titles::COMMAND_REFUSED => ("a leader keeps refusing commands", of_refusal),
            _ => ("a connected majority makes no progress", hint),
        };
        let situation = self.describe_situation(situation);
        Failure { title: title.to_owned(), ..failure }
            .expected(format!("a command is committed within {} {situation}", span(patience)))
            .hint(hint)
            .raise();
    }

    /// Returns `while` and the test's `situation`, unless shrinking may have made that false.
    pub(crate) fn describe_situation(&self, situation: &str) -> String {
        let mut text = self.circumstances(&format!("while {situation}"));
        // Who is connected says little without knowing who votes.
        let last = self.history().configurations.latest().clone();
        if self.world().is_shrunk() && last.id.index.0 > 0 {
            text = format!("{text}; the last configuration delivered is {}", last.configuration);
        }
        text
    }

    /// Describes the role and the term of every server.
    pub(crate) fn describe_states(&self) -> String {
        let describe = |server| match self.look(server) {
            Some((term, true)) => format!("{server} leader in {term}"),
            Some((term, false)) => format!("{server} not leading in {term}"),
            None if self.is_paused(server) => format!("{server} paused"),
            None => format!("{server} down"),
        };
        self.servers().map(describe).collect::<Vec<_>>().join(", ")
    }
}

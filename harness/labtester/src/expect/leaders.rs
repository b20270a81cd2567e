//! Expectations about elections: that a leader is elected, that it remains leader, and that servers agree on the term.

use labrecord::raft::titles;
use labrt::rand::stream;
use labrt::sim;
use labrt::time::{self, Duration, Instant};
use raftapi::{ServerId, Term};
use rand::RngExt as _;

use super::describe;
use crate::cluster::Cluster;
use crate::report::Failure;
use crate::text::{at, list, span};
use crate::topic;

/// How many times a test checks for a leader, about half a second apart, before it fails.
const LEADER_ROUNDS: u32 = 10;

/// The timeout for an election that only one server can win. It is long because the other servers keep starting
/// elections too, which delays the winner.
const ONLY_WINNER: Duration = Duration::from_secs(30);

impl Cluster {
    /// Waits up to about 5 s for a connected server to be leader, and returns the leader with the newest term. The
    /// first check is made after half a second, which gives an old leader time to step down.
    pub fn expect_one_leader(&self) -> ServerId {
        let _checking = self.recorder().check("one leader");
        let began = sim::elapsed();
        for _ in 0..LEADER_ROUNDS {
            let now = u64::try_from(sim::elapsed().as_nanos()).unwrap_or(u64::MAX);
            let half_a_second = stream("test/leader").at(now).random_range(450..550);
            time::sleep(Duration::from_millis(half_a_second));
            if let Some((term, leader)) = self.leader_now() {
                tracing::info!(target: topic::TEST, "{leader} is the leader, in {term}");
                return leader;
            }
        }
        self.no_leader(began).raise()
    }

    /// Waits up to about 6 s for a settled leader. A leader is settled once all messages from its election have had
    /// time to arrive. In a correct implementation, a settled leader keeps its role as long as nothing fails.
    pub fn expect_settled_leader(&self) -> ServerId {
        let _checking = self.recorder().check("a leader that stays");
        for _ in 0..LEADER_ROUNDS {
            let leader = self.expect_one_leader();
            let before = self.leader_now();
            time::sleep(Duration::from_millis(50));
            if before == self.leader_now() && before.is_some_and(|(_, who)| who == leader) {
                return leader;
            }
        }
        Failure::liveness(titles::TERM_KEEPS_CHANGING)
            .expected("a leader stays if nothing fails (Raft 5.2)")
            .observed(format!(
                "{LEADER_ROUNDS} times in a row, the test found a leader that no longer led 50 ms later; {}: {}",
                at(sim::elapsed()),
                describe(&self.states())
            ))
            .raise()
    }

    /// Returns the current leader among the connected servers, and its term. If there are several, returns the one with
    /// the newest term.
    pub fn leader_now(&self) -> Option<(Term, ServerId)> {
        let leads = |server| match self.look(server) {
            Some((term, true)) => Some((term, server)),
            _ => None,
        };
        self.reachable().into_iter().filter_map(leads).max()
    }

    /// Connects only these three servers, and checks that `first` is elected. `first` must have entries that the other
    /// two lack, so that no other server can win. Returns as soon as `first` is leader, before it can send any entries
    /// to the others.
    pub fn expect_the_first_to_win(&self, [first, second, third]: [ServerId; 3]) {
        let _checking = self.recorder().check(&format!("{first} is elected"));
        let parts = [first, second, third];
        self.disconnect_each(&self.all_but(&parts));
        self.connect_each(&parts);
        let step = Duration::from_micros(100);
        for _ in 0..ONLY_WINNER.as_micros() / step.as_micros() {
            if self.leads(first) {
                return;
            }
            self.sleep(step);
        }
        if self.all_faults_applied() {
            Failure::liveness(titles::ONLY_CANDIDATE_LOSES)
            .servers([first])
            .expected(
                "only a server whose log is at least as up-to-date as a majority's can win, and \
                 it must eventually do so (Raft 5.4.1, 5.2)",
            )
            .observed(format!(
                "{first}, {second} and {third} were connected for {} s, and {first} has entries that the \
                 others lack",
                ONLY_WINNER.as_secs()
            ))
            .raise();
        }
    }

    /// Checks that no connected server claims to be leader. Call it only when fewer than a majority are connected.
    pub fn expect_no_leader(&self) {
        let _checking = self.recorder().check("no leader");
        if let Some((term, leader)) = self.leader_now() {
            let connected = self.reachable();
            if self.is_majority(&connected) {
                return; // shrinking omitted a disconnection
            }
            let (now, away, all) = (at(sim::elapsed()), self.len() - connected.len(), self.len());
            Failure::safety("a leader without a majority")
                .servers([leader])
                .term(term)
                .expected("a server becomes leader only with the votes of a majority (Raft 5.2)")
                .observed(format!("{leader} leads {term} {now}, although the test has disconnected {away} of the {all} servers"))
                .raise();
        }
    }

    /// Checks that all connected servers are in the same term, and returns that term.
    pub fn expect_same_term(&self) -> Term {
        let _checking = self.recorder().check("all in one term");
        let states = self.states();
        let mut terms: Vec<Term> = states.iter().map(|(_, term, _)| *term).collect();
        terms.dedup();
        let [term] = terms[..] else {
            Failure::liveness(titles::TERMS_DIFFER)
                .expected("with a leader and no failures, all servers are in the leader's term (Raft 5.1)")
                .observed(format!("{}: {}", at(sim::elapsed()), describe(&states)))
                .raise()
        };
        term
    }

    /// Checks that the leader and the term do not change for `length`.
    pub fn expect_stable(&self, leader: ServerId, length: Duration) {
        let _checking = self.recorder().check(&format!("{leader} leads for {}", span(length)));
        let before = self.expect_same_term();
        let newest = |cluster: &Cluster| cluster.checker().ask(|h| h.elections.newest_term());
        let deadline = Instant::now() + length;
        loop {
            let now_led = self.leads(leader);
            if newest(self) > before || !now_led {
                let (now, length) = (at(sim::elapsed()), span(length));
                let states = describe(&self.states());
                Failure::liveness(titles::NEEDLESS_ELECTION)
                    .servers([leader])
                    .term(before.next())
                    .expected(format!(
                        "the leader does not change for {length} if nothing fails (Raft 5.2)"
                    ))
                    .observed(format!("{leader} led {before}; {now} the servers are: {states}"))
                    .raise();
            }
            if Instant::now() >= deadline {
                return;
            }
            time::sleep(Duration::from_millis(50).min(deadline - Instant::now()));
        }
    }

    /// Returns the newest term that any server is in.
    pub fn newest_term(&self) -> Term {
        for server in self.servers() {
            self.look(server);
        }
        self.checker().ask(|history| history.elections.newest_term())
    }

    /// Calls `attempt` up to five times, and returns its first `Some` result. `attempt` should return `None` if the
    /// leader changed while it ran. The retries are needed because occasional elections under load are allowed.
    pub fn in_one_term<T>(&self, what: &str, attempt: fn(&Cluster) -> Option<T>) -> T {
        let began = sim::elapsed();
        for n in 0..5 {
            if n > 0 {
                self.sleep(Duration::from_secs(3));
            }
            if let Some(found) = attempt(self) {
                return found;
            }
        }
        let terms =
            sim::observe(|| self.checker().ask(|history| history.elections.terms_since(began)));
        let title = if terms.is_none_or(|terms| terms >= 5) {
            titles::TERM_KEEPS_CHANGING
        } else {
            titles::NO_AGREEMENT
        };
        let terms = terms.map_or_default(|terms| format!("; new terms in that time: {terms}"));
        Failure::liveness(title)
            .expected(format!(
                "one leader stays, and commits its commands, while {what}, in at least one of five attempts"
            ))
            .observed(format!(
                "in each attempt, the term changed or the leader did not commit its commands{terms}"
            ))
            .raise()
    }

    /// Returns a clause about the connected servers that have been elected since `began`, if there are any. A test
    /// that looks only now and then can miss a leader.
    pub(super) fn passing_leaders(&self, began: Duration) -> String {
        let leaders =
            || (self.checker().ask(|history| history.elections.leaders()), self.reachable());
        let (leaders, connected) = sim::observe(leaders).unwrap_or_default();
        let last =
            leaders.iter().rfind(|(_, who, since)| *since > began && connected.contains(who));
        last.map_or_default(|(term, who, since)| {
            format!("; {who} did lead {term} {}, but did not stay leader", at(*since))
        })
    }

    fn no_leader(&self, began: Duration) -> Failure {
        let states = self.states();
        let servers: Vec<ServerId> = states.iter().map(|(server, ..)| *server).collect();
        let passing = self.passing_leaders(began);
        Failure::liveness(titles::NO_LEADER)
            .expected(format!(
                "one of {} becomes leader within about 5 s (Raft 5.2)",
                list(&servers)
            ))
            .observed(format!("{}: {}{passing}", at(sim::elapsed()), describe(&states)))
    }
}

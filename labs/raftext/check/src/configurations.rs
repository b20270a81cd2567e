//! Records requested and committed configurations. Checks each newly committed configuration against the rules for
//! membership changes (dissertation 4.1, 4.3).
//!
//! This module works on plain data and never calls a server. It does not check that all servers deliver the same
//! configurations. The Lab 3 checker already compares configurations across servers, just as it compares commands.

use std::collections::{BTreeMap, BTreeSet};

use labrt::time::Duration;
use labtester::text::{at, list};
use labtester::{Failure, Quorum};
use raftapi::{EntryId, LogIndex, ServerId, Term};
use raftext::{Change, Configuration};

/// Returns the quorums that a decision needs under `configuration`: two during joint consensus, and otherwise one.
pub(crate) fn quorums(configuration: &Configuration) -> impl Iterator<Item = Quorum> {
    let sets = [&configuration.voters, &configuration.old_voters].into_iter();
    sets.filter(|set| !set.is_empty()).map(|set| Quorum::of(set.iter().map(|server| server.0)))
}

/// Returns `true` if these servers can elect a leader and commit without the others.
pub(crate) fn can_decide(configuration: &Configuration, servers: &[ServerId]) -> bool {
    quorums(configuration).all(|quorum| quorum.is_reached_by(servers.iter().map(|server| server.0)))
}

/// Describes a change as an imperative phrase, such as `add S3 as a learner`.
pub(crate) fn describe(change: &Change) -> String {
    match change {
        Change::AddLearner { server, .. } => format!("add {server} as a learner"),
        Change::RemoveLearner(server) => format!("remove the learner {server}"),
        Change::SetVoters(voters) => {
            format!("change the voters to {}", Configuration::of_voters(voters.iter().copied()))
        }
    }
}

/// Lower and upper bounds on who the voters may be: the intersection (`always`) and the union (`ever`) of several voter
/// sets. The bounds also cover the intermediate sets that arise when one of these sets is changed into another, one
/// server at a time.
pub(crate) struct PossibleVoters {
    pub(crate) always: BTreeSet<ServerId>,
    pub(crate) ever: BTreeSet<ServerId>,
}

impl PossibleVoters {
    pub(crate) fn of(sets: &[&BTreeSet<ServerId>]) -> PossibleVoters {
        let ever: BTreeSet<_> = sets.iter().copied().flatten().copied().collect();
        let is_in_all = |voter: &ServerId| sets.iter().all(|set| set.contains(voter));
        PossibleVoters { always: ever.iter().copied().filter(is_in_all).collect(), ever }
    }

    /// Returns `true` if `servers` includes a majority of every possible voter set, that is, of every set that is a
    /// superset of `always` and a subset of `ever`.
    pub(crate) fn have_a_majority_in(&self, servers: &BTreeSet<ServerId>) -> bool {
        self.always.intersection(servers).count() > self.ever.difference(servers).count()
    }
}

/// A call of `change_membership` that has not been refused.
#[derive(Debug, Clone)]
pub(crate) struct Request {
    pub(crate) server: ServerId,
    /// The term in which the server accepted the request. `None` until the call returns, or if the term is unknown.
    pub(crate) term: Option<Term>,
    pub(crate) change: Change,
    pub(crate) at: Duration,
    /// The term of the last entry that any server had applied when the request was made.
    pub(crate) applied_term: Term,
}

/// A committed configuration, which at least one server has delivered to its service.
#[derive(Debug, Clone)]
pub(crate) struct Committed {
    pub(crate) id: EntryId,
    pub(crate) configuration: Configuration,
    /// The virtual time at which a server first delivered the configuration.
    pub(crate) at: Duration,
}

#[derive(Debug)]
pub(crate) struct Configurations {
    /// The total number of servers in the cluster, any of which may become a member.
    pool: usize,
    /// The committed configurations, keyed by log index. The initial configuration is at index 0.
    committed: BTreeMap<LogIndex, Committed>,
    /// The calls to `change_membership` that have not been refused, keyed by the number that `begin_request` returned.
    requests: BTreeMap<u64, Request>,
    calls: u64,
}

impl Configurations {
    pub(crate) fn new(pool: usize, initial: Configuration) -> Configurations {
        let first =
            Committed { id: EntryId::default(), configuration: initial, at: Duration::ZERO };
        let committed = BTreeMap::from([(LogIndex(0), first)]);
        Configurations { pool, committed, requests: BTreeMap::new(), calls: 0 }
    }

    /// Returns the configuration of a server that has applied the log up to `index`.
    pub(crate) fn at(&self, index: LogIndex) -> &Committed {
        let found = self.committed.range(..=index).next_back();
        found.expect("the initial configuration is at index 0").1
    }

    /// Returns the latest configuration that any server had delivered by `time`.
    pub(crate) fn in_force_at(&self, time: Duration) -> &Committed {
        let found = self.committed.values().rev().find(|committed| committed.at <= time);
        found.expect("the initial configuration is from time 0")
    }

    pub(crate) fn latest(&self) -> &Committed {
        self.at(LogIndex(u64::MAX))
    }

    /// Returns the configuration at `index`, and all later ones.
    pub(crate) fn since(&self, index: LogIndex) -> impl Iterator<Item = &Committed> {
        self.committed.range(self.at(index).id.index..).map(|(_, committed)| committed)
    }

    /// Returns bounds on the voters: the servers that must be voters, and those that may be. The bounds cover every
    /// configuration, committed or not, that a server could have used since it applied `index`.
    pub(crate) fn possible_voters(&self, index: LogIndex) -> PossibleVoters {
        PossibleVoters::of(&self.voters_since(self.at(index).id))
    }

    /// Returns the voter sets that a server may use once the committed `entry` is in its log. These are the set in
    /// effect at `entry`, and any later sets that have been committed or requested.
    fn voters_since(&self, entry: EntryId) -> Vec<&BTreeSet<ServerId>> {
        let committed = self.since(entry.index).map(|committed| &committed.configuration);
        let committed =
            committed.flat_map(|configuration| [&configuration.voters, &configuration.old_voters]);
        // Ignore membership changes that were accepted in a term before `entry.term`. Terms never decrease along a log,
        // so those changes cannot follow `entry`.
        let requests =
            self.requests().filter(|request| request.term.is_none_or(|term| term >= entry.term));
        let requested = requests.filter_map(|request| match &request.change {
            Change::SetVoters(voters) => Some(voters),
            _ => None,
        });
        committed.chain(requested).filter(|set| !set.is_empty()).collect()
    }

    /// Returns `true` if these servers, which have all applied `entry`, form a majority under every
    /// configuration that any of them might be using.
    pub(crate) fn always_decide(&self, servers: &[ServerId], entry: EntryId) -> bool {
        let sets = self.voters_since(entry);
        let possible = PossibleVoters::of(&sets);
        let servers: BTreeSet<_> = servers.iter().copied().collect();
        // Each of these servers must be a voter in every possible configuration. Otherwise, elections could stall. The
        // server with the longest log might not know that it is a voter, so it would never start an election. It could
        // still refuse to vote for the others.
        if !servers.is_subset(&possible.always) {
            return false;
        }
        if self.has_a_large_step() {
            sets.iter().all(|voters| 2 * servers.len() > voters.len())
        } else {
            possible.have_a_majority_in(&servers)
        }
    }

    /// Returns `true` if any committed joint configuration changes more than one voter at once.
    pub(crate) fn has_a_large_step(&self) -> bool {
        let mut all = self.committed.values().map(|committed| &committed.configuration);
        all.any(|configuration| {
            configuration.is_joint()
                && (&configuration.voters ^ &configuration.old_voters).len() > 1
        })
    }

    pub(crate) fn requests(&self) -> impl DoubleEndedIterator<Item = &Request> {
        self.requests.values()
    }

    /// Records that `change_membership` is about to be called. Returns a number that identifies the call.
    pub(crate) fn begin_request(&mut self, request: Request) -> u64 {
        self.calls += 1;
        self.requests.insert(self.calls, request);
        self.calls
    }

    /// Records that a call returned `Ok`, and that its server stayed in `term` throughout.
    pub(crate) fn accept_request(&mut self, call: u64, term: Term) {
        if let Some(request) = self.requests.get_mut(&call) {
            request.term = Some(term);
        }
    }

    /// Forgets a call that was refused, since a refused request must have no effect.
    pub(crate) fn refuse_request(&mut self, call: u64) {
        self.requests.remove(&call);
    }

    /// Returns `true` if `server` cannot be a voter in any log: it was not a voter initially, and no request has tried
    /// to make it one, apart from requests that were refused.
    pub(crate) fn was_never_a_voter(&self, server: ServerId) -> bool {
        let promotes = |request: &Request| match &request.change {
            Change::SetVoters(voters) => voters.contains(&server),
            _ => false,
        };
        !self.at(LogIndex(0)).configuration.is_voter(server) && !self.requests().any(promotes)
    }

    /// Checks and records a configuration that `server` has delivered. Returns `true` if no server has delivered that
    /// configuration before.
    pub(crate) fn deliver(
        &mut self,
        server: ServerId,
        id: EntryId,
        configuration: &Configuration,
        now: Duration,
    ) -> Result<bool, Failure> {
        // A configuration has already been delivered at this index or a later one, so this configuration is not new. Do
        // not check it again: the Lab 3 checks catch servers that deliver different entries at the same index.
        if id.index <= self.latest().id.index {
            return Ok(false);
        }
        let before = &self.latest().configuration;
        let step = format!(
            "{server} delivered {configuration} as {id}, {}; the configuration before it is \
             {before}",
            at(now)
        );
        let checked = self
            .check_form(configuration, &step)
            .and_then(|()| self.check_requested(id.term, configuration, &step))
            .and_then(|()| self.check_overlap(configuration, &step));
        checked.map_err(|failure| failure.servers([server]).index(id.index))?;

        let committed = Committed { id, configuration: configuration.clone(), at: now };
        self.committed.insert(id.index, committed);
        Ok(true)
    }

    fn check_form(&self, configuration: &Configuration, step: &str) -> Result<(), Failure> {
        let is_in_pool = configuration.members().iter().all(|server| server.0 < self.pool);
        let learner_votes =
            configuration.learners.iter().any(|learner| configuration.is_voter(*learner));
        if is_in_pool && !learner_votes && !configuration.voters.is_empty() {
            return Ok(());
        }
        Err(Failure::safety("a configuration is invalid")
            .expected(
                "a configuration has at least one voter, all its members are peers, and no \
                 server is both a learner and a voter",
            )
            .observed(step)
            .hint(
                "which requests are refused as invalid, and that a promoted server is no longer a \
                 learner",
            ))
    }

    /// Checks that every difference between the latest configuration and `new` comes from a request that the leader of
    /// `term` accepted.
    fn check_requested(&self, term: Term, new: &Configuration, step: &str) -> Result<(), Failure> {
        let old = &self.latest().configuration;
        let in_term = self
            .requests()
            .filter(|request| request.term.is_none_or(|requested| requested == term));
        let asked: Vec<&Change> = in_term.map(|request| &request.change).collect();
        let servers: BTreeSet<ServerId> = &old.members() | &new.members();
        let unasked = servers.into_iter().find(|server| !is_explained(*server, old, new, &asked));
        let Some(server) = unasked else { return Ok(()) };

        let last = asked.last().map_or("no request".to_owned(), |change| {
            format!("no such request; its last was to {}", describe(change))
        });
        let earlier =
            self.requests().rfind(|request| is_explained(server, old, new, &[&request.change]));
        let earlier = earlier.map_or_default(|request| {
            let change = describe(&request.change);
            format!(
                ". In another term, {} had agreed to {change} {}",
                request.server,
                at(request.at)
            )
        });
        Err(Failure::safety("a configuration has a change that nobody asked for")
            .expected(
                "a leader makes only the changes that it has accepted in its term, and completes \
                 a joint configuration (dissertation 4.1, 4.3)",
            )
            .observed(format!(
                "{step}. The role of {server} differs, but the leader of {term} accepted \
                 {last}{earlier}"
            )))
    }

    /// Checks that no two disjoint sets of servers can both make decisions, one under the latest
    /// configuration and one under the next.
    fn check_overlap(&self, new: &Configuration, step: &str) -> Result<(), Failure> {
        let old = &self.latest().configuration;
        for split in 0..1_u64 << self.pool {
            let servers = (0..self.pool).map(ServerId);
            let (left, right): (Vec<_>, Vec<_>) =
                servers.partition(|server| (split >> server.0) & 1 == 1);
            if !can_decide(old, &left) || !can_decide(new, &right) {
                continue;
            }
            let voters = |side: Vec<ServerId>, of: &Configuration| {
                list(&side.into_iter().filter(|server| of.is_voter(*server)).collect::<Vec<_>>())
            };
            let (left, right) = (voters(left, old), voters(right, new));
            return Err(Failure::safety("two consecutive configurations have disjoint majorities")
                .expected(
                    "every majority of a configuration shares a server with every majority of the \
                     next (dissertation 4.1, 4.3)",
                )
                .observed(format!(
                    "{step}. {left} is a majority of the old configuration, and {right} of \
                     the new one"
                ))
                .hint(
                    "that a change adds or removes one voter, or else passes through a joint \
                     configuration",
                ));
        }
        Ok(())
    }
}

/// Returns `true` if `server` has the same role in `old` and `new`, or if one of the requests in `asked` accounts for
/// its new role.
fn is_explained(
    server: ServerId,
    old: &Configuration,
    new: &Configuration,
    asked: &[&Change],
) -> bool {
    let votes = new.voters.contains(&server);
    if votes != old.voters.contains(&server) {
        return asked.iter().any(|change| match change {
            Change::SetVoters(voters) => voters.contains(&server) == votes,
            _ => false,
        });
    }
    // `is_voter` is also `true` for the `old_voters` of a joint configuration. A server may be in `new.old_voters` only
    // if it could already vote in `old`.
    if new.is_voter(server) {
        return old.is_voter(server);
    }
    let learns = new.learners.contains(&server);
    if learns == old.learners.contains(&server) {
        return true;
    }
    asked.iter().any(|change| match change {
        Change::AddLearner { server: added, .. } => learns && *added == server,
        Change::RemoveLearner(removed) => !learns && *removed == server,
        Change::SetVoters(_) => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(servers: &[usize]) -> BTreeSet<ServerId> {
        servers.iter().copied().map(ServerId).collect()
    }

    fn joint(old: &[usize], new: &[usize]) -> Configuration {
        Configuration { old_voters: ids(old), ..Configuration::of_voters(ids(new)) }
    }

    /// Simulates a membership change, and returns the title of the resulting failure, if any.
    ///
    /// The initial voters are S0 to S2. The leader of term 1 accepts a request to change the voters, and `asked` lists
    /// the new voters. The configurations in `steps` are then delivered in order. Each is paired with its entry's term.
    fn failure(asked: &[usize], steps: &[(u64, Configuration)]) -> Option<String> {
        let mut history = Configurations::new(5, joint(&[], &[0, 1, 2]));
        let call = history.begin_request(Request {
            server: ServerId(0),
            term: None,
            change: Change::SetVoters(ids(asked)),
            at: Duration::ZERO,
            applied_term: Term(1),
        });
        history.accept_request(call, Term(1));
        steps.iter().zip(1..).find_map(|((term, configuration), index)| {
            let id = EntryId { term: Term(*term), index: LogIndex(index) };
            Some(history.deliver(ServerId(0), id, configuration, Duration::ZERO).err()?.title)
        })
    }

    #[test]
    fn single_steps_and_joint_consensus_pass() {
        let single = [&[0, 1, 2, 3][..], &[0, 1, 3], &[0, 1, 3, 4], &[0, 3, 4]];
        assert_eq!(failure(&[0, 3, 4], &single.map(|voters| (1, joint(&[], voters)))), None);
        // The next leader completes the change without being asked.
        let steps = [(1, joint(&[0, 1, 2], &[0, 3, 4])), (2, joint(&[], &[0, 3, 4]))];
        assert_eq!(failure(&[0, 3, 4], &steps), None);
    }

    #[test]
    fn a_majority_of_two_sets_may_be_none_of_a_step_between_them() {
        let voters = PossibleVoters::of(&[&ids(&[0, 1, 2]), &ids(&[0, 1, 3])]);
        assert!(voters.have_a_majority_in(&ids(&[0, 1, 3])));
        assert!(!voters.have_a_majority_in(&ids(&[0, 2, 3])));
        assert!(!voters.have_a_majority_in(&ids(&[0, 1])));
    }

    #[test]
    fn a_step_must_be_small_valid_and_asked_for_in_its_term() {
        let title = |asked: &[usize], term| failure(asked, &[(term, joint(&[], asked))]).unwrap();
        assert!(title(&[0, 1, 3], 1).contains("disjoint majorities"));
        assert!(title(&[0, 1], 2).contains("nobody asked for"));
        assert!(title(&[0, 1, 2, 5], 1).contains("invalid"));
    }
}

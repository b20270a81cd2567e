//! Directed scenarios for the safety rules of Figures 2 and 13, in each context that code tends to handle separately.
//!
//! ```text
//!   near side ─── pivot ─── far side
//!  └── near majority ──┘
//!              └── far majority ──┘
//! ```
//!
//! A scenario puts one server, the *pivot*, into a context. The two majorities then take turns, so that a wrong
//! decision by the pivot gives a term two leaders or loses an applied entry. With four servers, the majorities share a
//! second pivot, which gets the same treatment where possible.
//!
//! `raft/mutants/RULES.md` has the table of rules and contexts. Details that it does not list are drawn at random.

mod commits;
mod logs;
mod pauses;
mod terms;
#[cfg(test)]
mod tests;
mod votes;

use std::fmt;

use labrecord::Seed;
use labrt::rand::Stream;
use labtester::premises::Premise;
use labtester::topic;
use raftapi::ServerId;

use self::Condition::{Compacted, EarlierTerm, Restart, SameCandidate};
use self::Path::{Append, AppendReply, Snapshot, SnapshotReply, Vote, VoteReply};
use super::director::{Content, Director, Others};
use super::network::Delayed;
use crate::generated::election::Scenario;
use crate::generated::setting::{Part, pick};

/// The coverage condition of the directed scenarios.
///
/// All rules share one condition, because a correct design may never reach some contexts. With pre-vote, for example, a
/// server with an outdated log never becomes a candidate.
pub const RULES_TESTED: Premise = Premise::new(
    "a directed scenario for a safety rule reaches its decisive step",
    "that servers answer requests, and act on replies, within 10 ms",
);

/// The message that the pivot handles at the decisive moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Path {
    Append,
    Vote,
    Snapshot,
    AppendReply,
    VoteReply,
    SnapshotReply,
}

/// A variation of a scenario. A rule is tested both with and without each of its conditions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Condition {
    /// The pivot has just taken a snapshot.
    Compacted,
    /// The entries in question are from a term before the leader's.
    EarlierTerm,
    /// The candidate, or the new leader, is the one that the pivot voted for last time.
    SameCandidate,
    /// The pivot restarts from the state that it saved while handling the message.
    Restart,
}

struct Rule {
    name: &'static str,
    paths: &'static [Path],
    conditions: &'static [Condition],
    /// The earliest part that can run the scenario, because it has all the features that every context needs.
    first_part: Part,
    /// The minimum number of times that each seed of a part runs the scenario. If there are fewer contexts, they are
    /// repeated with different random details.
    plays: usize,
    /// Runs the scenario, starting from a leader whose log all servers have applied. Returns `None` if it fails to set
    /// up the context.
    play: fn(&Director<'_>, Context, ServerId) -> Option<()>,
}

const REQUESTS: &[Path] = &[Append, Vote, Snapshot];
const ALL_PATHS: &[Path] = &[Append, Vote, Snapshot, AppendReply, VoteReply, SnapshotReply];

const RULES: &[Rule] = &[
    Rule {
        name: "a server votes for one candidate per term",
        paths: ALL_PATHS,
        conditions: &[Compacted, SameCandidate, Restart],
        first_part: Part::Elections,
        plays: 5,
        play: votes::one_vote,
    },
    Rule {
        name: "a leader has voted for itself",
        paths: &[Vote],
        conditions: &[Compacted, SameCandidate, Restart],
        first_part: Part::Elections,
        plays: 5,
        play: votes::own_vote,
    },
    Rule {
        name: "a voter refuses a shorter log",
        paths: &[Vote],
        conditions: &[Compacted, SameCandidate, Restart],
        first_part: Part::Log,
        plays: 5,
        play: votes::shorter_log,
    },
    Rule {
        name: "a voter refuses a longer log that ends in an earlier term",
        paths: &[Vote],
        conditions: &[Compacted, Restart],
        first_part: Part::Log,
        plays: 5,
        play: votes::older_log,
    },
    Rule {
        name: "a candidate needs the votes of a majority",
        paths: &[VoteReply],
        conditions: &[SameCandidate],
        first_part: Part::Elections,
        plays: 5,
        play: votes::too_few_votes,
    },
    Rule {
        name: "a candidate counts only the votes of its current election",
        paths: &[Append, Vote, Snapshot, VoteReply],
        conditions: &[],
        first_part: Part::Elections,
        plays: 5,
        play: votes::stale_votes,
    },
    Rule {
        name: "a leader steps down for a newer term",
        paths: ALL_PATHS,
        conditions: &[Compacted, Restart],
        first_part: Part::Elections,
        plays: 5,
        play: terms::leader_steps_down,
    },
    Rule {
        name: "a follower adopts a newer term",
        paths: REQUESTS,
        conditions: &[Compacted, Restart],
        first_part: Part::Log,
        plays: 5,
        play: terms::follower_adopts_term,
    },
    Rule {
        name: "a follower rejects an earlier leader",
        paths: &[Append, Snapshot],
        conditions: &[Compacted, SameCandidate, Restart],
        first_part: Part::Log,
        plays: 5,
        play: terms::follower_rejects_old_leader,
    },
    Rule {
        name: "a follower replaces conflicting entries",
        paths: &[Append, Snapshot],
        conditions: &[Compacted, EarlierTerm, Restart],
        first_part: Part::Log,
        plays: 8,
        play: logs::conflict,
    },
    Rule {
        name: "a follower commits only entries that it has matched",
        paths: &[Append, Snapshot],
        conditions: &[Compacted, EarlierTerm, Restart],
        first_part: Part::Log,
        plays: 5,
        play: logs::follower_commit,
    },
    Rule {
        name: "a follower keeps the entries that it has acknowledged",
        paths: &[Append, Snapshot],
        conditions: &[Compacted, EarlierTerm, Restart],
        first_part: Part::Log,
        plays: 5,
        play: logs::late_request,
    },
    Rule {
        name: "a slow service gets commands and snapshots in order",
        paths: &[Snapshot],
        conditions: &[Compacted, Restart],
        first_part: Part::Snapshots,
        plays: 5,
        play: logs::slow_service,
    },
    Rule {
        name: "a leader commits no entry of an earlier term by counting",
        paths: &[AppendReply, SnapshotReply],
        conditions: &[Compacted, Restart],
        first_part: Part::Log,
        plays: 5,
        play: commits::figure_8,
    },
    Rule {
        name: "a leader counts only what a follower has acknowledged",
        paths: &[AppendReply, SnapshotReply],
        conditions: &[Compacted, EarlierTerm],
        first_part: Part::Log,
        plays: 5,
        play: commits::acknowledged_only,
    },
    Rule {
        name: "a leader builds each request from one state, even if a task is paused",
        paths: &[Append, Snapshot],
        conditions: &[Compacted, EarlierTerm],
        first_part: Part::Log,
        plays: 12,
        play: pauses::sender,
    },
    Rule {
        name: "a follower never goes back to an older state, even if a task is paused",
        paths: &[Append, Snapshot],
        conditions: &[Compacted],
        first_part: Part::Snapshots,
        plays: 8,
        play: pauses::receiver,
    },
    Rule {
        name: "a leader ignores replies to its earlier leadership",
        paths: &[AppendReply, SnapshotReply],
        conditions: &[Compacted],
        first_part: Part::Log,
        plays: 5,
        play: commits::stale_replies,
    },
    Rule {
        name: "a follower catches up after lost replies, without new commands",
        paths: &[AppendReply, SnapshotReply],
        conditions: &[Compacted, EarlierTerm, Restart],
        first_part: Part::Log,
        plays: 5,
        play: logs::lost_replies,
    },
];

/// A rule, and the circumstances in which a scenario tests it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Context {
    rule: usize,
    path: Path,
    /// A bit for each condition of the rule, which is set if the condition holds.
    conditions: u8,
}

impl Context {
    fn all() -> impl Iterator<Item = Context> {
        RULES.iter().enumerate().flat_map(|(rule, Rule { paths, conditions, .. })| {
            (0..1 << conditions.len()).flat_map(move |conditions| {
                paths.iter().map(move |&path| Context { rule, path, conditions })
            })
        })
    }

    fn conditions(self) -> impl Iterator<Item = Condition> {
        let all = RULES[self.rule].conditions.iter().enumerate();
        all.filter(move |(bit, _)| self.conditions >> bit & 1 == 1).map(|(_, condition)| *condition)
    }

    fn has(self, condition: Condition) -> bool {
        self.conditions().any(|other| other == condition)
    }

    fn is_in(self, part: Part) -> bool {
        let Rule { first_part, conditions, .. } = RULES[self.rule];
        let has_snapshots = first_part == Part::Snapshots
            || self.has(Compacted)
            || matches!(self.path, Snapshot | SnapshotReply);
        match part {
            Part::Service | Part::CompactService => false,
            Part::Snapshots => has_snapshots,
            _ if has_snapshots => false,
            Part::Elections => first_part == Part::Elections && !self.has(Restart),
            Part::Votes => first_part == Part::Elections && self.has(Restart),
            Part::Log => !self.has(Restart),
            // Commit rules with no restart variant run in 3C as well, where they benefit from the disk probes.
            Part::Persistence if !conditions.contains(&Restart) => self.path == AppendReply,
            Part::Persistence => self.has(Restart),
        }
    }

    /// Returns the contexts that one seed of a part plays.
    fn of(part: Part) -> Vec<Context> {
        let all: Vec<Context> = Context::all().filter(|context| context.is_in(part)).collect();
        let mut contexts = Vec::new();
        for of_rule in all.chunk_by(|a, b| a.rule == b.rule) {
            contexts.extend(
                of_rule.iter().cycle().take(of_rule.len().max(RULES[of_rule[0].rule].plays)),
            );
        }
        contexts
    }

    /// Compacts and restarts these servers, if the context calls for it.
    fn compact_and_restart(self, director: &Director<'_>, servers: &[ServerId]) {
        if self.has(Compacted) {
            director.compact(servers);
        }
        if self.has(Restart) {
            director.restart(servers);
        }
    }
}

impl fmt::Display for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}", RULES[self.rule].name, self.path.name())?;
        self.conditions().try_for_each(|condition| write!(f, ", {}", condition.name()))?;
        f.write_str(")")
    }
}

impl Path {
    fn name(self) -> &'static str {
        match self {
            Append => "AppendEntries",
            Vote => "RequestVote",
            Snapshot => "InstallSnapshot",
            AppendReply => "AppendEntries reply",
            VoteReply => "RequestVote reply",
            SnapshotReply => "InstallSnapshot reply",
        }
    }
}

impl Condition {
    fn name(self) -> &'static str {
        match self {
            Compacted => "after compaction",
            EarlierTerm => "entries from an earlier term",
            SameCandidate => "same candidate as last time",
            Restart => "with a restart",
        }
    }
}

/// The cluster sizes with which every context is tested.
const SIZES: [usize; 3] = [3, 4, 5];

/// The maximum number of contexts in one case. A short run is easier to shrink and to read.
const CONTEXTS_PER_CASE: usize = 20;

/// One run of directed scenarios.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::generated) struct Case {
    pub(in crate::generated) servers: usize,
    /// This run chooses from every `stride`-th context of its part, beginning with `first`.
    first: usize,
    stride: usize,
}

impl Case {
    /// Returns the runs that each seed of a part adds to its sampled ones.
    pub(in crate::generated) fn all(part: Part) -> Vec<Case> {
        let contexts = if part == Part::Votes { 0 } else { Context::of(part).len() };
        let cases = |servers| {
            let stride = contexts.div_ceil(CONTEXTS_PER_CASE * Case::one_in(servers));
            (0..stride).map(move |first| Case { servers, first, stride })
        };
        SIZES.into_iter().flat_map(cases).collect()
    }

    /// Returns the case that a seed selects, or `None` if the seed belongs to another kind of run.
    pub(in crate::generated) fn of(seed: u64, part: Part) -> Option<Case> {
        if part == Part::Votes {
            let rng = &mut Stream::new(seed, "generated/setting").fixed_rng();
            return Some(Case {
                servers: pick(rng, &[(2, 3), (1, 4), (2, 5)]),
                first: 0,
                stride: 1,
            });
        }
        let case = Seed(seed).case()?.checked_sub(first_case(part))?;
        Case::all(part).get(usize::try_from(case).ok()?).copied()
    }

    /// Returns `n` such that each seed runs one in `n` contexts at this cluster size. Larger clusters get only a
    /// sample, because they are slower and a second pivot often masks a bug in the first.
    fn one_in(servers: usize) -> usize {
        match servers {
            3 => 1,
            4 => 4,
            _ => 2,
        }
    }

    /// Returns the contexts of this run.
    ///
    /// The subset depends on the seed's lower 32 bits, which are the same for all cases derived from one seed. A test
    /// checks that the default seeds cover every subset.
    fn contexts(self, part: Part, seed: u64) -> impl Iterator<Item = Context> {
        let one_in = Case::one_in(self.servers);
        let own = Context::of(part).into_iter().skip(self.first).step_by(self.stride);
        own.skip(usize::from(seed.to_le_bytes()[2]) % one_in).step_by(one_in)
    }

    pub(in crate::generated) fn play(self, director: &mut Director<'_>) {
        let cluster = director.cluster;
        let environment = &cluster.measures().environment;
        let setting = environment.lock().clone().unwrap_or_default();
        let mut leader = director.synchronize();
        for context in self.contexts(director.part, labrt::rand::seed()) {
            tracing::info!(target: topic::TEST, "scene: {context}");
            *environment.lock() =
                Some(format!("{setting}; the last scenario tested that {context}"));
            let play = RULES[context.rule].play;
            if leader.and_then(|leader| play(director, context, leader)).is_some() {
                cluster.witness(RULES_TESTED);
                // Outside unit tests, use a single counter: one per context would make records too long.
                let name = if cfg!(test) { &context.to_string() } else { "directed-scenarios" };
                cluster.measures().count(name, 1);
            }
            // If the scenario elected a leader that lacks an applied entry, this overwrites the entry and exposes the
            // bug.
            leader = director.synchronize();
        }
    }
}

/// Returns the number of a part's first [`Case`] among its enumerated runs. In 3A, the election races come first.
pub(in crate::generated) fn first_case(part: Part) -> u64 {
    if part == Part::Elections { Scenario::count() } else { 0 }
}

/// The roles of the servers in a scenario.
struct Cast {
    /// The servers in both majorities. The first is *the* pivot.
    pivots: Vec<ServerId>,
    near: Vec<ServerId>,
    far: Vec<ServerId>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Pivot,
    Near,
    Far,
}

impl Cast {
    /// Assigns the roles so that the leader is the first of this side.
    fn new(director: &Director<'_>, leader: ServerId, side: Side) -> Cast {
        let mut pivots = director.shuffled();
        let outside = pivots.len() - director.majority();
        let place = match side {
            Side::Near => 0,
            Side::Far => outside,
            Side::Pivot => 2 * outside,
        };
        pivots.retain(|server| *server != leader);
        pivots.insert(place, leader);
        let near = pivots.drain(..outside).collect();
        let far = pivots.drain(..outside).collect();
        Cast { pivots, near, far }
    }

    /// Returns the pivot, and the first server of the near and of the far side.
    fn heads(&self) -> [ServerId; 3] {
        [self.pivots[0], self.near[0], self.far[0]]
    }

    fn near_majority(&self) -> Vec<ServerId> {
        [&self.near[..], &self.pivots].concat()
    }

    fn far_majority(&self) -> Vec<ServerId> {
        [&self.far[..], &self.pivots].concat()
    }
}

impl Director<'_> {
    /// Makes a leader send its snapshot to a follower that has missed a committed entry. The request stays pending.
    fn await_snapshot(&self, link: (ServerId, ServerId), others: Others) -> Option<()> {
        self.compact(&[link.0]);
        self.network.lose(|message| message.goes(&[link.0], &[link.1]));
        self.await_request(link, Content::Snapshot, others)
    }

    /// Makes a leader send a follower the type of request that `path` names, and delays it. The follower's log stays up
    /// to date.
    fn delay_request(&self, link: (ServerId, ServerId), path: Path) -> Option<Delayed> {
        let (leader, follower) = link;
        if matches!(path, Snapshot | SnapshotReply) {
            // Hide from the leader that the follower has the entry, and then compact it away, which forces a snapshot.
            let entry = self.commit(leader, &self.all_but(&[follower]))?;
            self.await_request(link, Content::Entry(entry), Others::Arrive)?;
            self.deliver(&[leader], &[follower])?;
            self.lose_answers(&[follower], leader);
            self.await_snapshot(link, Others::Arrive)?;
        } else {
            self.await_request(link, Content::Anything, Others::AreLost)?;
        }
        self.network.delay(&[leader], &[follower])
    }
}

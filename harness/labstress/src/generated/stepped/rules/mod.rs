//! Directed scenarios for the safety rules in Figures 2 and 13 of the Raft paper.
//!
//! Each rule is tested in several *contexts*: situations that solutions tend to handle in separate code paths, such as
//! a different message type or a freshly compacted log.
//!
//! ```text
//!   near side ─── pivot ─── far side
//!  └── near majority ──┘
//!              └── far majority ──┘
//! ```
//!
//! A scenario puts one server, the *pivot*, into a context. The two majorities then take turns, so that a wrong
//! decision by the pivot results in two leaders in one term or in the loss of an applied entry. With four servers, the
//! majorities overlap in a second pivot, which gets the same treatment where possible.
//!
//! `raft/book/en/scenarios.md` has the table of rules and contexts. Details that it does not list are drawn at random.

mod backlogs;
mod case;
mod commits;
mod deposals;
mod logs;
mod terms;
#[cfg(test)]
mod tests;
mod votes;

use std::fmt;
use std::sync::OnceLock;

use labtester::premises::Premise;
use labtester::text::list;
use raftapi::ServerId;

use self::Condition::{Compacted, EarlierTerm, Restart, SameCandidate};
use self::Path::{Append, AppendReply, Snapshot, SnapshotReply, Vote, VoteReply};
pub(in crate::generated) use self::case::{Case, first_case};
use super::director::{Content, Director, Entry, Others};
use super::network::Delayed;
use super::races::End::{self, Receiver, Sender};
use crate::generated::setting::Part;

/// The coverage condition of the directed scenarios: at least one scenario must reach the step that tests its rule.
///
/// There is no separate coverage condition for each rule, because a correct solution may never get into the situation
/// that a rule needs. With pre-vote, for example, a server with an outdated log never becomes a candidate.
pub const RULES_TESTED: Premise = Premise::new(
    "a directed scenario for a safety rule reaches its decisive step",
    "that servers answer requests, and act on replies, without waiting for their next heartbeat or timeout",
);

/// The type of message with which a scenario tests its rule. The message is handled by the *pivot*, the server that the
/// scenario focuses on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Path {
    Append,
    Vote,
    Snapshot,
    AppendReply,
    VoteReply,
    SnapshotReply,
}

/// An optional circumstance in a scenario, such as a restart. Each rule lists the conditions that apply to it, and is
/// tested with every combination of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Condition {
    /// The server under test (the pivot) has just taken a snapshot.
    Compacted,
    /// The entries that the scenario is about were created in an earlier term than the leader's current one.
    EarlierTerm,
    /// The server under test (the pivot) last voted for the same server that is now the candidate or the new leader.
    SameCandidate,
    /// The server under test (the pivot) restarts during the scenario. It keeps only the state that it saved while
    /// handling messages.
    Restart,
}

struct Rule {
    name: &'static str,
    paths: &'static [Path],
    conditions: &'static [Condition],
    /// The earliest lab part in which this rule can be tested. Variations of the scenario that need more features, such
    /// as restarts or snapshots, run in a later part.
    first_part: Part,
    /// The minimum number of times that the scenario runs per seed in each part. If the rule has fewer contexts than
    /// this, they are repeated with different random details.
    plays: usize,
    /// `true` if many violations of the rule need five servers to do harm. It then gets more plays with five.
    needs_five: bool,
    /// The races that every seed plays: a part, a path, and the ends of the link at which tasks are paused. Of all the
    /// other races, each seed plays a random sample.
    races: &'static [(Part, Path, &'static [End])],
    play: Play,
}

/// A function that runs a rule's scenario. Its last argument is the current leader. When the scenario starts, every
/// server has applied that leader's whole log. The function returns `None` if it fails to set up the context.
type Play = fn(&Director<'_>, Context, ServerId) -> Option<()>;

/// Returns a rule that is tested from 3A on, on every path, without conditions or races.
const fn rule(name: &'static str, play: Play) -> Rule {
    let (paths, first_part) = (ALL_PATHS, Part::Elections);
    Rule { name, paths, conditions: &[], first_part, plays: 5, needs_five: false, races: &[], play }
}

impl Rule {
    const fn tested_from(self, first_part: Part) -> Rule {
        Rule { first_part, ..self }
    }

    const fn paths(self, paths: &'static [Path]) -> Rule {
        Rule { paths, ..self }
    }

    const fn conditions(self, conditions: &'static [Condition]) -> Rule {
        Rule { conditions, ..self }
    }

    const fn plays(self, plays: usize) -> Rule {
        Rule { plays, ..self }
    }

    const fn needs_five(self) -> Rule {
        Rule { needs_five: true, ..self }
    }

    const fn races(self, races: &'static [(Part, Path, &'static [End])]) -> Rule {
        Rule { races, ..self }
    }
}

/// The value of `Rule::plays` in 3B with five servers, for a rule that needs them.
const PLAYS_WITH_FIVE: usize = 14;

const REQUESTS: &[Path] = &[Append, Vote, Snapshot];
const ALL_PATHS: &[Path] = &[Append, Vote, Snapshot, AppendReply, VoteReply, SnapshotReply];

const RULES: &[Rule] = &[
    rule("a server votes for one candidate per term", votes::one_vote)
        .conditions(&[Compacted, SameCandidate, Restart])
        .races(&[(Part::Elections, Vote, &[Receiver]), (Part::Persistence, Vote, &[Receiver])]),
    rule("a leader has voted for itself", votes::own_vote)
        .conditions(&[Compacted, SameCandidate, Restart])
        .paths(&[Vote]),
    rule("a voter refuses a shorter log", votes::shorter_log)
        .tested_from(Part::Log)
        .paths(&[Vote])
        .conditions(&[Compacted, SameCandidate, Restart])
        .races(&[(Part::Log, Vote, &[Receiver])]),
    rule("a voter refuses a longer log that ends in an earlier term", votes::older_log)
        .tested_from(Part::Log)
        .paths(&[Vote])
        .conditions(&[Compacted, Restart]),
    rule("a candidate needs the votes of a majority", votes::too_few_votes)
        .paths(&[VoteReply])
        .conditions(&[SameCandidate]),
    rule("a candidate counts only the votes of its current election", votes::stale_votes)
        .paths(&[Append, Vote, Snapshot, VoteReply]),
    rule("a leader steps down for a newer term", terms::leader_steps_down)
        .conditions(&[Compacted, Restart]),
    rule("a follower adopts a newer term", terms::follower_adopts_term)
        .tested_from(Part::Log)
        .paths(REQUESTS)
        .conditions(&[Compacted, Restart])
        .races(&[(Part::Log, Vote, &[Receiver])]),
    rule("a follower rejects an earlier leader", terms::follower_rejects_old_leader)
        .tested_from(Part::Log)
        .paths(&[Append, Snapshot])
        .conditions(&[Compacted, SameCandidate, Restart]),
    rule("a follower replaces conflicting entries", logs::conflict)
        .tested_from(Part::Log)
        .paths(&[Append, Snapshot])
        .conditions(&[Compacted, EarlierTerm, Restart])
        .plays(8),
    rule("a follower commits only entries that it has matched", logs::follower_commit)
        .tested_from(Part::Log)
        .paths(&[Append, Snapshot])
        .conditions(&[Compacted, EarlierTerm, Restart])
        .needs_five(),
    rule("a follower keeps the entries that it has acknowledged", logs::late_request)
        .tested_from(Part::Log)
        .paths(&[Append, Snapshot])
        .conditions(&[Compacted, EarlierTerm, Restart])
        .races(&[
            (Part::Log, Append, &[Receiver]),
            (Part::Persistence, Append, &[Receiver]),
            (Part::Snapshots, Snapshot, &[Receiver]),
        ]),
    rule("a slow service gets commands and snapshots in order", logs::slow_service)
        .tested_from(Part::Snapshots)
        .paths(&[Snapshot])
        .conditions(&[Compacted, Restart]),
    rule("a leader commits no entry of an earlier term by counting", commits::figure_8)
        .tested_from(Part::Log)
        .paths(&[AppendReply, SnapshotReply])
        .conditions(&[Compacted, Restart])
        .needs_five()
        .races(&[
            (Part::Log, AppendReply, &[Sender]),
            (Part::Snapshots, SnapshotReply, &[Receiver]),
        ]),
    rule("a leader counts only what a follower has acknowledged", commits::acknowledged_only)
        .tested_from(Part::Log)
        .paths(&[AppendReply, SnapshotReply])
        .conditions(&[Compacted, EarlierTerm]),
    rule("a deposed leader's unfinished work changes nothing", terms::deposed_leader)
        .tested_from(Part::Log)
        .paths(&[Append, Snapshot, AppendReply, SnapshotReply])
        .plays(2)
        .races(&[(Part::Log, Append, &[Sender]), (Part::Log, AppendReply, &[Receiver])]),
    rule("a follower never goes back to an older state", logs::overtaken_requests)
        .tested_from(Part::Snapshots)
        .paths(&[Append, Snapshot])
        .conditions(&[Compacted, Restart])
        .races(&[(Part::Snapshots, Snapshot, &[Sender, Receiver])]),
    rule("a leader ignores replies to its earlier leadership", commits::stale_replies)
        .tested_from(Part::Log)
        .paths(&[AppendReply, SnapshotReply])
        .conditions(&[Compacted])
        .needs_five()
        .races(&[(Part::Log, AppendReply, &[Receiver])]),
    rule("a follower catches up after lost replies, without new commands", logs::lost_replies)
        .tested_from(Part::Log)
        .paths(&[AppendReply, SnapshotReply])
        .conditions(&[Compacted, EarlierTerm, Restart]),
    rule("a follower installs no snapshot from an earlier term", terms::stale_snapshot)
        .tested_from(Part::Snapshots)
        .paths(&[Snapshot])
        .plays(1),
];

/// A rule, and the circumstances in which a scenario tests it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Context {
    rule: usize,
    path: Path,
    /// A bit mask in which bit `i` is set if the rule's `i`-th condition holds.
    conditions: u8,
    /// `true` if the pivot saves slowly, and restarts as soon as its vote arrives.
    is_slow: bool,
}

impl Context {
    fn all() -> impl Iterator<Item = Context> {
        RULES.iter().enumerate().flat_map(|(rule, Rule { paths, conditions, .. })| {
            (0..1 << conditions.len()).flat_map(move |conditions| {
                paths.iter().map(move |&path| Context { rule, path, conditions, is_slow: false })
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
            // 3C also tests the rules about how a leader commits entries, even if a rule has no `Restart` condition.
            // 3C's disk probes help to catch violations of those rules. A disk probe restarts a majority of the servers
            // from copies of their disks.
            Part::Persistence if !conditions.contains(&Restart) => self.path == AppendReply,
            Part::Persistence => self.has(Restart),
        }
    }

    /// Returns the contexts to run for each seed of a part. If a rule has fewer than `Rule::plays` contexts, its
    /// contexts are repeated to reach that number.
    fn of(part: Part, servers: usize) -> Vec<Context> {
        // Every run asks for these several times, and this crate is not optimized.
        static BY_PART: [OnceLock<Vec<Context>>; Part::CompactService as usize + 1] =
            [const { OnceLock::new() }; _];
        let all = BY_PART[part as usize]
            .get_or_init(|| Context::all().filter(|context| context.is_in(part)).collect());
        let mut contexts = Vec::new();
        for of_rule in all.chunk_by(|a, b| a.rule == b.rule) {
            let Rule { plays, needs_five, .. } = RULES[of_rule[0].rule];
            let plays = if needs_five && servers == 5 && part == Part::Log {
                PLAYS_WITH_FIVE
            } else {
                plays
            };
            contexts.extend(of_rule.iter().cycle().take(of_rule.len().max(plays)));
        }
        contexts
    }

    /// Makes these servers take a snapshot if the context has `Compacted`.
    #[track_caller]
    fn maybe_compact(self, director: &Director<'_>, servers: &[ServerId]) {
        if self.has(Compacted) {
            director.compact(servers);
        }
    }

    /// Restarts these servers if the context has `Restart`.
    #[track_caller]
    fn maybe_restart(self, director: &Director<'_>, servers: &[ServerId]) {
        if self.has(Restart) {
            director.restart(servers);
        }
    }

    /// Does both, in this order.
    #[track_caller]
    fn compact_and_restart(self, director: &Director<'_>, servers: &[ServerId]) {
        self.maybe_compact(director, servers);
        self.maybe_restart(director, servers);
    }
}

impl fmt::Display for Context {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({}", RULES[self.rule].name, self.path.name())?;
        self.conditions().try_for_each(|condition| write!(f, ", {}", condition.name()))?;
        f.write_str(if self.is_slow { ", with a slow disk)" } else { ")" })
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

/// The roles of the servers in a scenario.
struct Cast {
    /// The servers that form a majority with `near`, and also with `far`. Scenarios call the first one "the pivot".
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
    /// Assigns the roles at random, except that the leader becomes the first server on the given side.
    #[track_caller]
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
        director.network.script.cast(|| {
            let [pivots, near, far] = [&pivots, &near, &far].map(|side: &Vec<_>| list(side));
            format!(
                "the pivot is {pivots}, the near side {near}, the far side {far}; {leader} leads"
            )
        });
        Cast { pivots, near, far }
    }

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
    #[track_caller]
    fn await_snapshot(&self, link: (ServerId, ServerId), others: Others) -> Option<()> {
        self.compact_for(link);
        self.await_request(link, Content::Snapshot, others)
    }

    /// Like [`await_snapshot`](Self::await_snapshot), but the follower then gets `entry`, without the leader's knowledge.
    ///
    /// The entry arrives only after the snapshot is sent. A leader may ask with a heartbeat first, and would then learn
    /// that the follower needs no snapshot.
    #[track_caller]
    fn await_needless_snapshot(&self, link: (ServerId, ServerId), entry: Entry) -> Option<()> {
        self.await_request(link, Content::Entry(entry), Others::Arrive)?;
        let entries = self.network.strand(link);
        self.await_snapshot(link, Others::Arrive)?;
        self.network.release(entries)?;
        // In some solutions, the answer is a separate call.
        self.network.lose(|message| message.goes(&[link.1], &[link.0]));
        Some(())
    }

    /// Compacts a leader's log, and drops its pending requests to a follower. If that follower has missed a committed
    /// entry, it now needs the snapshot.
    #[track_caller]
    fn compact_for(&self, (leader, follower): (ServerId, ServerId)) {
        self.compact(&[leader]);
        self.network.lose(|message| message.goes(&[leader], &[follower]));
    }

    /// Makes a leader send a request to a follower, and delays that request. It is an `InstallSnapshot` if `path` is
    /// `Snapshot` or `SnapshotReply`. The follower's log stays up to date.
    #[track_caller]
    fn delay_needless_request(&self, link: (ServerId, ServerId), path: Path) -> Option<Delayed> {
        let (leader, follower) = link;
        if matches!(path, Snapshot | SnapshotReply) {
            let entry = self.commit(leader, &self.all_but(&[follower]))?;
            self.await_needless_snapshot(link, entry)?;
            self.delay_request(link, Content::Snapshot, Others::Arrive)
        } else {
            self.delay_request(link, Content::Anything, Others::AreLost)
        }
    }
}

//! Counts how often each interesting situation occurred in a run.
//!
//! A stress test that never crashed a server during a snapshot has not tested that case, even if its configuration
//! allowed it. The counts are saved in each run's record, and `grade sweep` sums them.

use std::fmt;
use std::sync::atomic::Ordering;

use labrpc::Stats;
use parking_lot::Mutex;
use raftapi::harness::Disk as _;

use crate::cluster::{Cluster, ServiceKind};

/// Declares the `Situation` enum, and the name that each variant has in a run's record. Do not reorder the variants:
/// their order determines which random numbers a stress test draws for each one.
macro_rules! situations {
    ($($(#[$doc:meta])* $situation:ident = $name:literal,)*) => {
        /// A situation that is counted when it occurs in a run.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Situation {
            $(#[doc = concat!("In records: `", $name, "`.")] $(#[$doc])* $situation,)*
        }

        impl Situation {
            const ALL: &[Situation] = &[$(Situation::$situation,)*];

            fn name(self) -> &'static str {
                match self {
                    $(Situation::$situation => $name,)*
                }
            }
        }
    };
}

situations! {
    Leaders = "leaders",
    /// A term ended without a leader, because of a split vote or an isolated candidate.
    TermsWithoutLeader = "terms-without-leader",
    /// A server deleted one log entry because of a conflict with the leader's log.
    ConflictsOfOne = "conflicts-of-1",
    ConflictsOfFew = "conflicts-of-2-to-9",
    ConflictsOfMany = "conflicts-of-10-or-more",
    SnapshotsInstalled = "snapshots-installed",
    /// A service took a snapshot. In Lab 4, this counts every saved snapshot, including those received from the leader.
    SnapshotsTaken = "snapshots-taken",
    CrashesAnyTime = "crashes-any-time",
    CrashesAtSave = "crashes-at-save",
    CrashesAtSend = "crashes-at-send",
    /// A server crashed just as one of its replies was delivered.
    CrashesAtReply = "crashes-at-reply",
    /// A server crashed just as its first reply in a term, usually a vote, was delivered.
    CrashesAtVote = "crashes-at-vote",
    /// A server crashed soon after rejoining the cluster.
    CrashesComingBack = "crashes-coming-back",
    /// A server crashed when its service had received a command, but not applied it.
    CrashesAtApply = "crashes-at-apply",
    /// A server crashed when its service had received a snapshot, but not installed it.
    CrashesAtInstall = "crashes-at-install",
    /// A server crashed right after it was the first to apply an entry.
    CrashesAtFirstApply = "crashes-at-first-apply",
    /// A server crashed while it waited for a slow disk, before anything was saved.
    CrashesInSave = "crashes-in-save",
    /// The leader crashed just as another server's service received a snapshot, forcing an election.
    LeadersCrashAtInstall = "leaders-crash-at-install",
    Restarts = "restarts",
    Partitions = "partitions",
    /// The leader was in the smaller part of a partition.
    LeadersCutOff = "leaders-cut-off",
    /// The first server to apply an entry was isolated immediately, for up to a second.
    LeadersCutOffAtApply = "leaders-cut-off-at-first-apply",
    /// One link, or every link from or to a server, worked in one direction only.
    OneWay = "one-way",
    Flaps = "flaps",
    Pauses = "pauses",
    /// A server was paused during a save.
    SlowSaves = "slow-saves",
    /// A save was waiting for the disk, with nothing written yet, while the server's other tasks kept running.
    SlowDisk = "saves-on-a-slow-disk",
    /// A service received nothing from its apply channel for a while.
    Stalls = "stalls",
    /// A service called `get_state()` and `start()` after it had applied a command.
    CallsBack = "calls-back",
    SlowApplies = "slow-applies",
    CommandsTaken = "commands-taken",
    Applied = "applied",
    /// Commands that a server accepted and no server applied.
    CommandsLost = "commands-lost",
    Operations = "operations",
    /// A client sent another request for the same operation. Every request after the first counts as one retry.
    Retries = "retries",
    Duplicates = "duplicates",
    /// Requests that arrived after the caller had given up.
    LateRequests = "late-requests",
    /// Replies that arrived after they were held back.
    LateReplies = "late-replies",
    /// A majority was restarted from copies of its disks, to check durability.
    DiskTrials = "disk-trials",
    /// A majority that was restarted from copies of its disks did not reach agreement in time, so the durability check
    /// was inconclusive.
    DiskTrialsUndecided = "disk-trials-undecided",
}

/// Situations that can be counted at the end of every test.
const IN_ANY_TEST: [Situation; 6] = [
    Situation::Leaders,
    Situation::TermsWithoutLeader,
    Situation::Restarts,
    Situation::Duplicates,
    Situation::LateRequests,
    Situation::LateReplies,
];

/// The number of times that each [`Situation`] has occurred. A situation has no counter if the scenario cannot produce
/// it or cannot observe it.
#[derive(Debug)]
pub struct Coverage(Mutex<[Option<u64>; Situation::ALL.len()]>);

impl Coverage {
    /// Creates counters for these situations.
    pub fn of(situations: &[Situation]) -> Coverage {
        let count = |n| situations.contains(&Situation::ALL[n]).then_some(0);
        Coverage(Mutex::new(std::array::from_fn(count)))
    }

    /// Creates counters for all situations except these.
    pub fn of_all_but(situations: &[Situation]) -> Coverage {
        let coverage = Coverage::of(Situation::ALL);
        coverage.cannot_count(situations);
        coverage
    }

    /// Stops counting these situations, because they cannot be observed.
    pub fn cannot_count(&self, situations: &[Situation]) {
        for what in situations {
            self.0.lock()[*what as usize] = None;
        }
    }

    /// Counts one occurrence of a situation.
    pub fn met(&self, what: Situation) {
        self.record(what, 1);
    }

    /// Counts `times` occurrences of a situation.
    pub fn record(&self, what: Situation, times: u64) {
        let mut counts = self.0.lock();
        if let Some(count) = &mut counts[what as usize] {
            *count += times;
        }
    }

    /// Returns how often the situation has occurred; 0 if it is not counted.
    pub fn count(&self, what: Situation) -> u64 {
        self.0.lock()[what as usize].unwrap_or(0)
    }

    /// Counts the situations that can be derived from the cluster's history.
    pub fn count_history(&self, cluster: &Cluster) {
        let (leaders, newest) = cluster.checker().ask(|history| {
            let leaders = history.elections.leaders().len() as u64;
            (leaders, history.elections.newest_term().0)
        });
        self.record(Situation::Leaders, leaders);
        self.record(Situation::TermsWithoutLeader, newest.saturating_sub(leaders));
        self.record(Situation::Restarts, cluster.restarts());
        // All server groups in a run share one network. To avoid counting its statistics more than once, attribute them
        // only to the group with an empty name.
        let stats = if cluster.name().is_empty() { cluster.stats() } else { Stats::default() };
        self.record(Situation::Duplicates, stats.duplicates);
        self.record(Situation::LateRequests, stats.late_requests);
        self.record(Situation::LateReplies, stats.late_replies);
    }

    /// Counts the situations that can be reconstructed at the end of any test.
    pub(crate) fn at_the_end_of(cluster: &Cluster) -> Coverage {
        let in_lab = match cluster.setup().service {
            ServiceKind::Tester { .. } => [Situation::Applied, Situation::SnapshotsInstalled],
            ServiceKind::Kv { .. } => [Situation::Operations, Situation::SnapshotsTaken],
        };
        let coverage = Coverage::of(&[&IN_ANY_TEST[..], &in_lab].concat());
        coverage.count_history(cluster);
        let (applied, installed) = cluster.checker().ask(|history| {
            let installs = |server| history.applied.installs(server);
            (history.applied.highest().0, cluster.servers().map(installs).sum())
        });
        coverage.record(Situation::Applied, applied);
        coverage.record(Situation::SnapshotsInstalled, installed);
        if cluster.name().is_empty() {
            coverage.record(
                Situation::Operations,
                cluster.measures().operations.load(Ordering::Relaxed),
            );
        }
        let snapshots = |server| cluster.persister(server).snapshots();
        coverage.record(Situation::SnapshotsTaken, cluster.servers().map(snapshots).sum());
        coverage
    }

    /// Returns all counts by name, including zeros, for the run's record.
    pub(crate) fn by_name(&self) -> impl Iterator<Item = (String, u64)> {
        let counts = Situation::ALL.iter().zip(*self.0.lock());
        counts.filter_map(|(what, count)| Some((what.name().to_owned(), count?)))
    }
}

impl labworld::Counts for Coverage {
    fn counts(&self) -> Vec<(String, u64)> {
        self.by_name().collect()
    }
}

/// Formats the counts as `met leaders=7 terms-without-leader=2 ...`.
impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("met")?;
        self.by_name().try_for_each(|(name, count)| write!(f, " {name}={count}"))
    }
}

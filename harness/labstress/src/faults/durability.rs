//! Checks durability: any majority that restarts from its disks must still have every applied entry, and must not elect
//! a second leader for a term.
//!
//! A *probe* copies the disks of a majority of the servers, and starts only those servers from the copies. It is a
//! separate simulation, which does not affect the current run. The restarted servers must elect a leader and agree on a
//! command.
//!
//! Any two majorities overlap. So at least one restarted server has each committed entry, and only a server with that
//! entry can win the election (Raft 5.4.1). Likewise, each past leader has the vote of at least one restarted server
//! (5.2). If a probe loses an entry or elects a second leader for a term, a real crash at that moment would have done
//! the same. The test therefore fails, regardless of what happens later in the run.
//!
//! Probes do not inspect messages or call `Raft::view`. Most probes happen at random moments, but [`suspects`] also
//! starts one when an entry seems to be at risk, and [`slow_disks`] when the cluster first relies on a disk.

pub(crate) mod slow_disks;
pub(crate) mod suspects;

use std::{fmt, mem};

use labgob::Bytes;
use labrt::rand::Stream;
use labrt::sim;
use labrt::time::Duration;
use labtester::checker::History;
use labtester::cluster::Cluster;
use labtester::coverage::{Coverage, Situation};
use labtester::disk::{self, Takeover};
use labtester::report::Failure;
use labtester::text::{at, command as show, list};
use labtester::titles;
use raftapi::{EntryId, ServerId};
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

/// The maximum number of probes in one run. Each takes a few milliseconds.
const TRIALS: u64 = 24;

/// The command that a probe submits to the restarted servers. It differs from every command that a test submits.
const PROBE: &[u8] = b"torture: is anything lost?";

/// Checks that a random majority, restarted from its disks, still has the entry `id`, which `server` has just applied.
/// The majority excludes `server`, because that server is known to have the entry.
pub(crate) fn try_disks(
    cluster: &Cluster,
    coverage: &Coverage,
    server: ServerId,
    id: EntryId,
    command: &Bytes,
    rng: Stream,
) {
    let mut rng = rng.at(u64::MAX / 2 - id.index.0);
    let mut candidates = cluster.all_but(&[server]);
    candidates.shuffle(&mut rng);
    let entry = AppliedEntry { id, command: command.clone(), by: server, when: sim::elapsed() };
    try_majority(cluster, coverage, &entry, &candidates, rng.random(), None);
}

/// Restarts a majority from copies of its disks, and checks that it still has the last applied entry.
///
/// The majority includes `suspect`. Its other members are the servers that have applied the fewest entries, since they
/// are the likeliest to lack that entry too.
pub(crate) fn try_disks_again(cluster: &Cluster, coverage: &Coverage, suspect: ServerId) {
    let mut candidates: Vec<ServerId> = cluster.servers().collect();
    let entry = cluster.checker().ask(|history| {
        let entry = AppliedEntry::last(history)?;
        let progress = |server| history.applied.progress(server);
        candidates.sort_by_key(|&server| (server != suspect, server == entry.by, progress(server)));
        Some(entry)
    });
    if let Some(entry) = entry {
        try_majority(cluster, coverage, &entry, &candidates, entry.id.index.0, None);
    }
}

#[derive(Clone)]
struct AppliedEntry {
    id: EntryId,
    command: Bytes,
    /// The first server that applied the entry.
    by: ServerId,
    when: Duration,
}

impl AppliedEntry {
    /// Returns the highest entry that any server has applied.
    fn last(history: &History) -> Option<AppliedEntry> {
        let (applied, index) = (&history.applied, history.applied.highest());
        let (by, when) = applied.first(index)?;
        let id = EntryId { term: applied.term_at(index)?, index };
        Some(AppliedEntry { id, command: applied.at(index)?.clone(), by, when })
    }
}

/// What a crash of all servers would have left at one moment.
#[derive(Clone)]
struct Outage {
    at: Duration,
    /// Indexed by server.
    disks: Vec<disk::Disk>,
    /// The saves that it would have interrupted, each with the time when it began.
    unfinished: Vec<(ServerId, Duration)>,
}

impl Outage {
    fn now(cluster: &Cluster) -> Option<Outage> {
        let copy = |server| disk::copy(&cluster.persister(server));
        let disks = sim::observe(|| cluster.servers().map(copy).collect())?;
        Some(Outage { at: sim::elapsed(), disks, unfinished: Vec::new() })
    }
}

/// Restarts a majority from copies of its disks, and checks that it does not elect a second leader for a past term. The
/// first voters in `candidates` form the majority.
pub(crate) fn try_votes(cluster: &Cluster, coverage: &Coverage, candidates: &[ServerId]) {
    try_votes_after(cluster, coverage, candidates, None);
}

/// Like [`try_votes`], but restarts from an earlier `outage`, if one is given. No leader may have been elected since.
fn try_votes_after(
    cluster: &Cluster,
    coverage: &Coverage,
    candidates: &[ServerId],
    outage: Option<Outage>,
) {
    let Some(probe) = Probe::run(cluster, coverage, candidates, 0, outage) else { return };
    let Takeover { leader: rival, term, .. } = probe.takeover;
    let leaders = cluster.checker().ask(|history| history.elections.leaders());
    let Some(&(_, leader, since)) =
        leaders.iter().find(|elected| elected.0 == term && elected.1 != rival)
    else {
        return;
    };
    Failure::safety(titles::VOTE_NOT_ON_DISKS)
        .servers(probe.majority.iter().copied())
        .term(term)
        .expected(
            "a leader has the saved votes of a majority, so no other server can win its term, \
             even after a crash (Raft 5.2, Figure 2)",
        )
        .observed(format!(
            "{leader} was elected in {term}, {}. {probe}, {rival} would have won {term} as well",
            at(since.min(probe.crashed_at))
        ))
        .always()
        .raise()
}

/// Checks that a majority, restarted from its disks, still has `entry`. The majority is taken from the front of
/// `candidates`, and runs in a separate simulation with the given seed. The `outage` is by default one at this moment.
fn try_majority(
    cluster: &Cluster,
    coverage: &Coverage,
    entry: &AppliedEntry,
    candidates: &[ServerId],
    seed: u64,
    outage: Option<Outage>,
) {
    let AppliedEntry { id, ref command, by: server, when } = *entry;
    let Some(probe) = Probe::run(cluster, coverage, candidates, seed, outage) else { return };
    let Takeover { leader, term, ref applied, .. } = probe.takeover;
    let damage = match applied.get(&id.index) {
        Some((_, found)) if *found == command[..] => return,
        Some((term, found)) if found != PROBE => {
            format!("replaced it with {} from {term}", show(&Bytes::from(found.clone())))
        }
        // The probe's leader skipped this index but applied later ones, so it has the entry in a snapshot.
        None if applied.keys().any(|index| *index > id.index) => return,
        _ => "gone on without that entry".to_owned(),
    };
    Failure::safety(titles::ENTRY_NOT_ON_DISKS)
        .servers([server, leader])
        .index(id.index)
        .expected(
            "an applied entry is committed, so it survives when any majority restarts from disk \
             (Raft 5.3, 5.4, Figure 2)",
        )
        .observed(format!(
            "{server} applied {} as {id}, {}. {probe}, {leader} would have won {term} and {damage}",
            show(command),
            at(when),
        ))
        .always()
        .raise()
}

/// The outcome of restarting a majority from copies of its disks.
struct Probe {
    majority: Vec<ServerId>,
    takeover: Takeover,
    crashed_at: Duration,
    /// A save of one of those servers that the crash interrupted, and the time when it began.
    unfinished: Option<(ServerId, Duration)>,
}

impl Probe {
    /// Restarts a majority, formed from the first voters in `candidates`. The first of those servers starts the first
    /// election. Returns `None` if the probe is skipped or inconclusive.
    fn run(
        cluster: &Cluster,
        coverage: &Coverage,
        candidates: &[ServerId],
        seed: u64,
        outage: Option<Outage>,
    ) -> Option<Probe> {
        // Skip the probe if there are too few candidates for a majority. This happens in a cluster of two if the caller
        // has excluded one server.
        let mut majority = cluster.first_majority(candidates)?;
        if !sim::active() || coverage.count(Situation::DiskTrials) >= TRIALS {
            return None;
        }
        let Outage { at, mut disks, unfinished } = outage.or_else(|| Outage::now(cluster))?;
        coverage.met(Situation::DiskTrials);

        let disks = majority.iter().map(|&id| (id, mem::take(&mut disks[id.0]))).collect();
        let (system, servers) = (cluster.setup().system, cluster.len());
        let takeover = on_copies(seed, move || disk::take_over(system, disks, servers, PROBE));
        // A probe that reaches no agreement is inconclusive. Liveness is checked elsewhere.
        coverage.record(Situation::DiskTrialsUndecided, u64::from(takeover.is_none()));
        majority.sort();
        let unfinished = unfinished.into_iter().find(|(server, _)| majority.contains(server));
        Some(Probe { majority, takeover: takeover?, crashed_at: at, unfinished })
    }
}

/// Describes the simulated crash. The text is the first half of a sentence, which the caller completes.
impl fmt::Display for Probe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Had all servers crashed {}, ", at(self.crashed_at))?;
        if let Some((server, began)) = self.unfinished {
            write!(f, "during the slow save that {server} began {}, ", at(began))?;
        }
        write!(f, "and only {} restarted", list(&self.majority))
    }
}

/// Runs copies of servers in a separate simulation. A report does not quote what they print, since it did not happen in
/// the run.
pub(super) fn on_copies<T: Send + 'static>(
    seed: u64,
    run: impl FnOnce() -> Option<T> + Send + 'static,
) -> Option<T> {
    labsupervisor::worker::unquoted(|| disk::aside(seed, run))
}

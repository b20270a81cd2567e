//! Checks durability: any majority, restarted from its disks, still has every applied entry.
//!
//! An entry may be applied only when it is committed, and it is committed when a majority has stored it
//! (Raft 5.3). So when a server applies an entry, this check takes a random majority and starts it from copies
//! of its disks, without the other servers, in a separate run that has no effect on the current one. These
//! servers must elect a leader and agree on a command. Since any two majorities share a server, at least
//! one of the restarted servers has the entry, and only such a server can win the election (5.4.1). So the
//! applied entry must be there. If it is not, too few servers had stored it, whatever would have happened
//! later in the run.
//!
//! The check uses neither messages nor servers' views.

use labgob::Bytes;
use labrt::rand::Stream;
use labrt::sim;
use labrt::time::Duration;
use labtester::cluster::Cluster;
use labtester::coverage::{Coverage, Situation};
use labtester::disk;
use labtester::report::Failure;
use labtester::text::{at, command as show, list};
use labtester::titles;
use raftapi::{EntryId, ServerId};
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

/// Maximum number of majorities that are restarted in one run: each takes a few milliseconds.
const TRIALS: u64 = 24;

/// The command on which the restarted servers agree. No test uses it.
const PROBE: &[u8] = b"torture: is anything lost?";

/// Checks that a random majority, restarted from its disks, still has an applied entry. The majority excludes
/// `server`, which has just applied the entry and so has it.
pub(crate) fn try_disks(
    cluster: &Cluster,
    coverage: &Coverage,
    server: ServerId,
    id: EntryId,
    command: &Bytes,
    dice: Stream,
) {
    let mut dice = dice.at(u64::MAX / 2 - id.index.0);
    let mut candidates = cluster.all_but(&[server]);
    candidates.shuffle(&mut dice);
    let entry = AppliedEntry { id, command: command.clone(), by: server, when: sim::elapsed() };
    try_majority(cluster, coverage, &entry, &candidates, dice.random());
}

/// Checks that a majority that includes `suspect` still has the last entry that was applied. The others are those that
/// have applied least, since they are the likeliest to lack it as well.
pub(crate) fn try_disks_again(cluster: &Cluster, coverage: &Coverage, suspect: ServerId) {
    let mut candidates: Vec<ServerId> = cluster.servers().collect();
    let entry = cluster.checker().ask(|history| {
        let applied = &history.applied;
        let index = applied.highest();
        let (by, when) = applied.first(index)?;
        candidates
            .sort_by_key(|server| (*server != suspect, *server == by, applied.progress(*server)));
        let id = EntryId { term: applied.term_at(index)?, index };
        Some(AppliedEntry { id, command: applied.at(index)?.clone(), by, when })
    });
    if let Some(entry) = entry {
        try_majority(cluster, coverage, &entry, &candidates, entry.id.index.0);
    }
}

struct AppliedEntry {
    id: EntryId,
    command: Bytes,
    /// The first server that applied it.
    by: ServerId,
    when: Duration,
}

/// Restarts the first majority of the candidates in a separate run with this seed, and looks for the entry.
fn try_majority(
    cluster: &Cluster,
    coverage: &Coverage,
    entry: &AppliedEntry,
    candidates: &[ServerId],
    seed: u64,
) {
    let AppliedEntry { id, ref command, by: server, when } = *entry;
    // The other server of two is no majority.
    let Some(mut majority) = cluster.first_majority(candidates) else { return };
    if !sim::active() || coverage.count(Situation::DiskTrials) >= TRIALS {
        return;
    }
    coverage.met(Situation::DiskTrials);
    majority.sort();

    let disk = |server: &ServerId| (*server, disk::copy(&cluster.persister(*server)));
    let disks = sim::observe(|| majority.iter().map(disk).collect::<Vec<_>>());
    let (system, servers) = (cluster.setup().system, cluster.len());
    let applied = disks
        .and_then(|disks| disk::aside(seed, move || disk::agree(system, disks, servers, PROBE)));
    // Other checks require progress, so a trial without agreement proves nothing.
    let Some(applied) = applied else { return coverage.met(Situation::DiskTrialsUndecided) };
    let instead = match applied.get(&id.index) {
        Some((_, found)) if *found == command[..] => return,
        Some((term, found)) if found != PROBE => {
            format!("has {} of {term} there", show(&Bytes::from(found.clone())))
        }
        // A snapshot covers the index.
        None if applied.keys().any(|index| *index > id.index) => return,
        _ => "has nothing there".to_owned(),
    };
    Failure::safety(titles::ENTRY_NOT_ON_DISKS)
        .servers([server])
        .index(id.index)
        .expected(
            "an entry is applied only after a majority has saved it, so it survives when any \
             majority restarts from disk (Raft 5.3, 5.4.1, Figure 2)",
        )
        .observed(format!(
            "{server} applied {} as {id}, {}; when {} were restarted from copies of their disks \
             taken {}, they elected a leader that {instead}",
            show(command),
            at(when),
            list(&majority),
            at(sim::elapsed())
        ))
        .always()
        .raise()
}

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
use labtester::cluster::Cluster;
use labtester::coverage::{Coverage, Situation};
use labtester::disk;
use labtester::report::Failure;
use labtester::text::{at, command as show, list};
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
    // The other server of two is no majority.
    if !sim::active() || cluster.len() < 3 || coverage.count(Situation::DiskTrials) >= TRIALS {
        return;
    }
    coverage.met(Situation::DiskTrials);
    let mut dice = dice.at(u64::MAX / 2 - id.index.0);
    let seed = dice.random();
    let mut majority = cluster.all_but(&[server]);
    majority.shuffle(&mut dice);
    majority.truncate(cluster.len() / 2 + 1);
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
    Failure::safety("an applied entry is not on the disks of a majority")
        .servers([server])
        .index(id.index)
        .expected(
            "an entry is applied when a majority has stored it, so any majority that restarts from what \
             it has saved still has it (Raft 5.3, 5.4.1, Figure 2)",
        )
        .observed(format!(
            "{server} applied {} as {id}, {}; {}, restarted from copies of their disks at this instant, elected \
             a leader, which {instead}",
            show(command),
            at(sim::elapsed()),
            list(&majority)
        ))
        .hint(
            "what is saved before an entry is acknowledged, which acknowledgements the leader counts, and \
             to whom a vote is granted",
        )
        .always()
        .raise()
}

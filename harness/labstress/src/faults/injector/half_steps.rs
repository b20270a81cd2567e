//! Checks the state that a server would recover if it crashed between two saves of one step (a *half step*).
//!
//! In the main run, the other servers nearly always outvote a server whose disk is inconsistent. This module therefore
//! holds a trial election in a separate run, where the server under test has the deciding vote:
//!
//! - The server under test starts from the disk state between the two saves.
//! - The candidate is another server, which starts from an earlier copy of its own disk.
//! - The remaining servers in the majority start with empty disks.
//!
//! As Figure 2 requires, the server under test must not vote twice in a term. It must also reject a candidate whose log
//! is behind the server's snapshot.

use std::collections::VecDeque;
use std::sync::Arc;

use labrpc::Network;
use labrt::sim;
use labrt::time::{self, Duration};
use labtester::text::at;
use labtester::{Cluster, Failure, disk};
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{EntryId, LogIndex, Persister, ServerId, Term};

use super::FaultInjector;
use super::crashes::ONE_STEP;
use crate::faults::durability::on_copies;

/// The maximum number of earlier disk states that are kept.
const KEPT: usize = 200;
/// A disk state is kept only if its Raft state has at most this many bytes.
const LARGEST: usize = 8000;

/// The maximum number of trial elections in one run. Trials test the disk state between two saves of one step. They
/// need a limit, because some correct solutions save twice in most steps.
const TRIALS: usize = 12;

/// The contents of a server's disk just before one of its saves.
#[derive(Clone)]
struct Saved {
    server: ServerId,
    /// The server's last observed term before this save. `has_led` is `true` if the server was leader in that term.
    term: Term,
    has_led: bool,
    at: Duration,
    contents: (Arc<Vec<u8>>, Arc<Vec<u8>>),
}

#[derive(Clone, Default)]
struct Server {
    term: Term,
    has_led: bool,
    saved_at: Option<Duration>,
    /// The server's disk just before its latest save. This is set only if the server had already saved in the same
    /// step. A crash between the two saves would have left this state.
    half_step: Option<Saved>,
}

/// Earlier states of all servers' disks. The candidate in a trial election is started from one of them.
#[derive(Default)]
pub(super) struct Past {
    disks: VecDeque<Saved>,
    /// The tracked state of each server. Empty until `try_half_steps` is called.
    servers: Vec<Server>,
    trials: usize,
}

/// The reason why a server must refuse to vote for a candidate.
#[derive(Clone, Copy)]
enum Promise {
    /// The server has been leader in this term, so it has already voted for itself.
    Vote(Term),
    /// The server's snapshot ends with this entry, so it must reject a candidate whose log ends earlier.
    Snapshot(EntryId),
}

/// The election that a candidate has won in a separate run.
struct Victory {
    /// The term on the candidate's disk.
    began_in: Term,
    /// The entry id that the candidate gave its first command as leader.
    first: EntryId,
}

impl Past {
    /// Records a server's disk just before a save. Returns the recorded state if the server has already saved in the
    /// same step, which means within the last `ONE_STEP` of virtual time.
    fn record(&mut self, server: ServerId, disk: &Persister) -> Option<Saved> {
        let (known, at) = (&mut self.servers[server.0], sim::elapsed());
        let Server { term, has_led, .. } = *known;
        let saved = Saved { server, term, has_led, at, contents: disk.contents() };
        let is_same_step = known.saved_at.replace(at).is_some_and(|last| at <= last + ONE_STEP);
        known.half_step = is_same_step.then(|| saved.clone());
        if saved.contents.0.len() <= LARGEST {
            if self.disks.len() == KEPT {
                self.disks.pop_front();
            }
            self.disks.push_back(saved);
        }
        known.half_step.clone()
    }

    /// Chooses the candidates for trial elections. Each candidate is an earlier disk state of another server. Picks the
    /// candidates that are most likely to win a vote from `voter` in violation of `promise`.
    fn choose_candidates(&mut self, voter: ServerId, promise: Promise) -> Vec<Saved> {
        let others = self.disks.iter().filter(|saved| saved.server != voter);
        let mut found: Vec<Saved> = match promise {
            Promise::Vote(term) => {
                let last_of = |server| {
                    others
                        .clone()
                        .rfind(|saved| saved.server.0 == server && saved.term.next() == term)
                };
                (0..self.servers.len()).filter_map(last_of).cloned().collect()
            }
            // The candidate needs a short log, but with an entry of this term, which the leader's first disk lacks.
            Promise::Snapshot(id) => others
                .filter(|saved| saved.has_led && saved.term == id.term)
                .skip(1)
                .take(2)
                .cloned()
                .collect(),
        };
        found.truncate(TRIALS - self.trials);
        self.trials += found.len();
        found
    }
}

impl FaultInjector {
    /// Starts checking the intermediate disk state whenever a server saves more than once in a step. The checks add no
    /// simulation steps to the run.
    pub(crate) fn try_half_steps(&self) {
        self.shared.past.lock().servers = vec![Server::default(); self.cluster.len()];
        for server in self.cluster.servers() {
            let (cluster, shared) = (self.cluster.downgrade(), Arc::clone(&self.shared));
            self.cluster.persister(server).before_save(move |disk| {
                let half_step = shared.past.lock().record(server, disk);
                if let Some(saved) = half_step
                    && let Some(cluster) = cluster.upgrade()
                    && let Some(id) = installed(&cluster, &saved)
                {
                    try_disk(&cluster, &shared.past, &saved, Promise::Snapshot(id));
                }
            });
        }
    }
}

/// Records a server's term and role. When a leader moves to a newer term, it may save more than once. If it has just
/// done so, this also checks the disk state between the saves.
pub(super) fn on_change(
    cluster: &Cluster,
    past: &Mutex<Past>,
    server: ServerId,
    (term, leads): (Term, bool),
) {
    let half_step = past.lock().servers.get_mut(server.0).and_then(|known| {
        known.has_led = leads || (known.has_led && known.term == term);
        known.term = term;
        known.half_step.take_if(|saved| saved.has_led && saved.term < term)
    });
    if let Some(saved) = half_step {
        try_disk(cluster, past, &saved, Promise::Vote(saved.term));
    }
}

fn try_disk(cluster: &Cluster, past: &Mutex<Past>, voter: &Saved, promise: Promise) {
    let candidates = past.lock().choose_candidates(voter.server, promise);
    for candidate in candidates {
        if let Some(victory) = campaign(cluster, &candidate, voter) {
            promise.check(voter, candidate.server, &victory);
        }
    }
}

/// Returns the last entry of the snapshot in `saved`, if the server's service has not applied that entry yet.
fn installed(cluster: &Cluster, saved: &Saved) -> Option<EntryId> {
    let index: LogIndex = labgob::Decoder::new(&saved.contents.1).decode().ok()?;
    let term = sim::observe(|| {
        cluster.checker().ask(|history| {
            let is_ahead = history.applied.progress(saved.server)? < index;
            history.applied.term_at(index).filter(|_| is_ahead)
        })
    })??;
    Some(EntryId { term, index })
}

/// Holds a trial election in a separate run, with servers started from the saved disks `candidate` and `voter`. Only a
/// bare majority is running, so the candidate needs the voter's vote. Returns `None` if the candidate does not win.
fn campaign(cluster: &Cluster, candidate: &Saved, voter: &Saved) -> Option<Victory> {
    let copy =
        |saved: &Saved| (saved.server, (saved.contents.0.to_vec(), saved.contents.1.to_vec()));
    let blank = cluster.all_but(&[candidate.server, voter.server]).into_iter();
    let disks = [copy(candidate), copy(voter)].into_iter();
    let disks = disks.chain(blank.map(|server| (server, disk::Disk::default())));
    let (system, servers) = (cluster.setup().system, cluster.len());
    let disks: Vec<_> = disks.take(servers / 2 + 1).collect();

    on_copies(candidate.term.0, move || {
        let network = Network::new();
        let start = |(me, disk)| disk::start(system, &network, me, servers, disk);
        let started: Vec<_> = disks.into_iter().map(start).collect::<Option<_>>()?;
        for (node, raft, _) in &started {
            network.serve(node, raft.service());
        }
        // Some servers read their disk in a separate task.
        time::sleep(Duration::from_millis(1));
        let (node, raft, _) = &started[0];
        let began_in = node.run(|| raft.get_state().0).ok()?;
        disk::campaign(node, &network);
        let first = node.run(|| raft.start(vec![0])).ok()?.ok()?;
        // Ignore a leader that merely resumed the term on its disk, since it asked nobody for a vote.
        (first.term > began_in).then_some(Victory { began_in, first })
    })
}

impl Promise {
    fn check(self, saved: &Saved, candidate: ServerId, victory: &Victory) {
        let voter = saved.server;
        let Victory { began_in, first } = *victory;
        let (expected, known, elected) = match self {
            Promise::Vote(term) if first.term == term => (
                "a server votes for at most one candidate per term, no matter when it crashes \
                 (Raft 5.2, Figure 2)",
                format!("had voted for itself in {term}"),
                format!("in {term}"),
            ),
            // A candidate with a shorter log still deserves the vote if its last entry has a later term than the
            // snapshot's last entry. The condition `began_in <= id.term` excludes such a candidate.
            Promise::Snapshot(id) if began_in <= id.term && first.index <= id.index => (
                "a server rejects a candidate whose log is behind the server's snapshot, no matter \
                 when it crashes (Raft 5.4.1, Figure 13)",
                format!("had saved a snapshot up to {id}"),
                format!("whose log ended at {}", first.index.prev()),
            ),
            _ => return,
        };
        Failure::safety("a crash between two saves leaves a wrong state")
            .servers([voter])
            .expected(expected)
            .observed(format!(
                "{voter} {known}, and saved twice in one step {}. When restarted from the first \
                 save in a separate run, it voted for an earlier copy of {candidate} {elected}",
                at(saved.at)
            ))
            .hint("that the term, the vote, the log and the snapshot change in a single save")
            .always()
            .raise();
    }
}

//! Decodes the state that servers have saved, using the servers' own code.
//!
//! The tester sees a save only as opaque bytes. To decode them, it starts a Raft server from those bytes in a small,
//! separate simulation with no network. That server's `view` then shows the state that would have survived a crash
//! right after the save.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::sync::Arc;

use labrecord::Verdict;
use labrt::sim::{self, Config};
use labtester::disk;
use labtester::system::System;
use parking_lot::Mutex;
use raftapi::harness::Disk as _;
use raftapi::{Persister, RaftView, ServerId};
use timeline::Run;
use timeline::model::{EventKind, Micros};

use super::views::difference;
use super::{Tape, restarts};

/// The bytes that servers have saved, which are kept until they can be decoded after the run.
#[derive(Default)]
pub(super) struct Saves {
    kept: VecDeque<Save>,
    /// Each server's latest snapshot. Snapshots rarely change, so consecutive saves share one copy.
    snapshots: BTreeMap<ServerId, Arc<Vec<u8>>>,
    bytes: usize,
    /// The run's restarts, up to a limit of `RESTARTS`. Each has its time, and the save that the server started from.
    restarts: Vec<(Micros, Save)>,
}

#[derive(Clone)]
pub(super) struct Save {
    event: usize,
    server: ServerId,
    state: Vec<u8>,
    snapshot: Arc<Vec<u8>>,
}

/// The maximum number of bytes of saved state to keep. Beyond this, the oldest saves are dropped, since the latest ones
/// are closest to a failure.
const MOST: usize = 64 << 20;

/// The maximum number of bytes of saved state to decode for a run that passed. Every save contains the whole log.
/// Without this limit, decoding a few runs with long logs would take longer than decoding all the others.
const MOST_IF_PASSED: usize = 4 << 20;

impl Tape {
    pub(super) fn saved(&self, server: ServerId, persister: &Persister) {
        // Follow the snapshots even before the recording begins, or its first save would seem to have a new one.
        let (mut saves, (_, snapshot)) = (self.saves.lock(), persister.contents());
        let last = saves.snapshots.insert(server, Arc::clone(&snapshot));
        if !self.group.is_recording() {
            return;
        }
        let state = persister.read_raft_state();
        let (bytes, same) = (state.len(), last.unwrap_or_default() == snapshot);
        let saved = EventKind::Saved { bytes, snapshot: snapshot.len(), same, disk: None };
        self.add(server, saved);
        let event = self.group.run().events.len() - 1;
        saves.bytes += bytes;
        saves.keep_at_most(MOST);
        saves.kept.push_back(Save { event, server, state, snapshot });
    }
}

/// The maximum number of restarts to replay. A sample is enough, because a persistence bug loses state in most
/// restarts.
const RESTARTS: usize = 200;

impl Saves {
    fn keep_at_most(&mut self, bytes: usize) {
        while self.bytes > bytes
            && let Some(oldest) = self.kept.pop_front()
        {
            self.bytes -= oldest.state.len();
        }
    }

    pub(super) fn started(&mut self, server: ServerId, at: Micros) {
        if self.restarts.len() < RESTARTS {
            self.keep_for_restart(server, at);
        }
    }

    fn keep_for_restart(&mut self, server: ServerId, at: Micros) {
        let last = self.kept.iter().rev().find(|save| save.server == server);
        self.restarts.extend(last.map(|last| (at, last.clone())));
    }

    /// Replays each recorded restart on an isolated copy of the server, to find out what state the server recovered.
    /// This is needed for a solution whose `Raft::view` is not implemented or does not show the log.
    pub(super) fn repeat_restarts(&mut self, system: System, run: &mut Run) {
        // The tester can find a safety violation by checking copies of the disks, without restarting any server. To
        // cover that case, treat every server as if it had restarted at the time of the failure.
        if let Some(verdict) =
            run.verdict.as_ref().filter(|verdict| verdict.kind == Verdict::Safety)
        {
            (0..run.servers).for_each(|server| self.keep_for_restart(ServerId(server), verdict.at));
        }
        for (at, Save { server, state, snapshot, .. }) in mem::take(&mut self.restarts) {
            let saved = (state, snapshot.to_vec());
            run.restarts.extend(restarts::repeat(system, server, run.servers, at, saved));
        }
    }

    /// Annotates each save in the recording with the state that a server would recover from it.
    pub(super) fn read_into(&mut self, system: System, run: &mut Run) {
        if run.verdict.is_none() {
            self.keep_at_most(MOST_IF_PASSED);
        }
        let saves = mem::take(&mut self.kept);
        let places: Vec<_> = saves.iter().map(|save| (save.event, save.server)).collect();
        let (wanted, servers) = (saves.len(), run.servers);
        let views = Arc::new(Mutex::new(Vec::new()));
        let read = Arc::clone(&views);
        // Decode the saves in a separate simulation. A failure of that simulation says nothing about the recorded run.
        // So ignore any failure, and use the saves that were already decoded.
        let _ = sim::run(Config::with_seed(0), move || {
            sim::seed_std_hashers();
            for Save { server, state, snapshot, .. } in saves {
                let view = disk::view_of(system, server, servers, (state, snapshot.to_vec()));
                read.lock().push(view);
            }
        });
        let views = mem::take(&mut *views.lock());
        let all =
            run.events.iter().filter(|event| matches!(event.what, EventKind::Saved { .. })).count();
        if views.len() < wanted {
            run.gaps.push(format!(
                "The contents of the disks could be read for only {} of {all} saves.",
                views.len()
            ));
        } else if wanted < all {
            run.gaps.push(format!(
                "The contents of the disks are known only for the last {wanted} of {all} saves."
            ));
        }
        let mut last = vec![RaftView::default(); servers];
        for ((event, server), view) in places.into_iter().zip(views) {
            // If a save could not be decoded, the server's next save has nothing to be compared with. Reset the
            // baseline, so that the next save is recorded in full rather than as a difference.
            let Some(view) = view else {
                last[server.0] = RaftView::default();
                continue;
            };
            if let EventKind::Saved { disk, .. } = &mut run.events[event].what {
                *disk = Some(difference(&last[server.0], &view).unwrap_or_default());
            }
            last[server.0] = view;
        }
    }
}

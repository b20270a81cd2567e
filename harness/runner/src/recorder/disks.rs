//! Reads what servers have saved, using the servers' own code.
//!
//! To the tester, a save is only bytes. But a Raft that is started from them, in a small separate
//! simulation without a network, shows in its view what a crash at that instant would have preserved.

use std::collections::{BTreeMap, VecDeque};
use std::mem;
use std::sync::Arc;

use labrt::sim::{self, Config};
use labtester::disk;
use labtester::system::System;
use parking_lot::Mutex;
use raftapi::{Persister, RaftView, ServerId};
use timeline::Run;
use timeline::model::EventKind;

use super::Tape;
use super::views::difference;

/// What servers have saved, until it can be read.
#[derive(Default)]
pub(super) struct Saves {
    kept: VecDeque<Save>,
    /// The last snapshot of each server. Snapshots seldom change, so saves share them.
    snapshots: BTreeMap<ServerId, Arc<Vec<u8>>>,
    bytes: usize,
    /// The logs from which commands are read in Lab 4: each server's log just before each new snapshot, and its last one.
    pub(super) logs: Vec<Save>,
}

#[derive(Clone)]
pub(super) struct Save {
    event: usize,
    server: ServerId,
    state: Vec<u8>,
    snapshot: Arc<Vec<u8>>,
}

/// How many bytes of saved states are kept for reading. The latest are kept, since they are closest to a failure.
const MOST: usize = 64 << 20;

/// How many of these bytes are read if the run has passed. Each save has the whole log, so a few runs with long logs
/// would otherwise take longer than all others together.
const MOST_IF_PASSED: usize = 4 << 20;

impl Tape {
    pub(super) fn saved(&self, server: ServerId, persister: &Persister) {
        let (state, stored) = (persister.read_raft_state(), persister.read_snapshot());
        let mut saves = self.saves.lock();
        let last = saves.snapshots.entry(server).or_default();
        let same = **last == stored;
        if !same {
            *last = Arc::new(stored);
        }
        let (bytes, snapshot) = (state.len(), Arc::clone(last));
        let saved = EventKind::Saved { bytes, snapshot: snapshot.len(), same, disk: None };
        self.add(server, saved);
        let event = self.run.lock().events.len() - 1;
        if !same {
            saves.keep_log(server);
        }
        saves.bytes += bytes;
        saves.keep_at_most(MOST);
        saves.kept.push_back(Save { event, server, state, snapshot });
    }
}

/// How many logs are kept. Operations whose entries are only in later logs cannot be traced.
const LOGS: usize = 2_000;

impl Saves {
    fn keep_at_most(&mut self, bytes: usize) {
        while self.bytes > bytes
            && let Some(oldest) = self.kept.pop_front()
        {
            self.bytes -= oldest.state.len();
        }
    }

    fn keep_log(&mut self, server: ServerId) {
        let last = self.kept.iter().rev().find(|save| save.server == server);
        if let Some(last) = last.filter(|_| self.logs.len() < LOGS) {
            self.logs.push(last.clone());
        }
    }

    /// Adds to each save of the run what a server would read back.
    pub(super) fn read_into(&mut self, system: System, run: &mut Run) {
        (0..run.servers).for_each(|server| self.keep_log(ServerId(server)));
        if run.verdict.is_none() {
            self.keep_at_most(MOST_IF_PASSED);
        }
        let saves = mem::take(&mut self.kept);
        let places: Vec<_> = saves.iter().map(|save| (save.event, save.server)).collect();
        let (wanted, servers) = (saves.len(), run.servers);
        let views = Arc::new(Mutex::new(Vec::new()));
        let read = Arc::clone(&views);
        // If a server does not start from what it saved, the saves before that have been read.
        let _ = sim::run(Config::with_seed(0), move || {
            for Save { server, state, snapshot, .. } in saves {
                let view = disk::view_of(system, server, servers, (state, snapshot.to_vec()));
                read.lock().push(view);
            }
        });
        let views = mem::take(&mut *views.lock());
        let all =
            run.events.iter().filter(|event| matches!(event.what, EventKind::Saved { .. })).count();
        if views.len() < wanted {
            run.gaps.push("A server does not start from its saved state.".to_owned());
        } else if wanted < all {
            run.gaps.push(format!(
                "The contents of the disks are known only for the last {wanted} of {all} saves."
            ));
        }
        let mut last = vec![RaftView::default(); servers];
        for ((event, server), view) in places.into_iter().zip(views) {
            // After a gap, the next save is recorded in full.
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

/// Index and term of each entry, and its command.
pub(super) type Commands = BTreeMap<(u64, u64), Vec<u8>>;

/// Returns all commands in these logs, which are only bytes to the tester.
///
/// A Raft in a cluster of one is a majority by itself: it commits and applies all of a saved log as soon as it is
/// given another command. A log is skipped if its Raft does not become leader there.
pub(super) fn commands(system: System, logs: Vec<Save>) -> Commands {
    const END: &[u8] = b"the end";
    let read = |log: Save| {
        let saved = vec![(ServerId(0), (log.state, log.snapshot.to_vec()))];
        disk::aside(0, move || disk::agree(system, saved, 1, END))
    };
    let all = logs.into_iter().filter_map(read).flatten();
    all.filter(|(_, (_, command))| command != END)
        .map(|(index, (term, command))| ((index.0, term.0), command))
        .collect()
}

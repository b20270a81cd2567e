use std::{sync::atomic::Ordering::SeqCst, time::Duration};

use crossbeam_channel::Sender;
use parking_lot::MutexGuard;
use raftapi::{ApplyMsg, LogIndex, Term};

use crate::{
    raft::Node,
    state::{Role, State},
};

impl Node {
    pub fn run_applier(&self, apply: &Sender<ApplyMsg>) {
        let mut applied = self.applied.lock();
        while !self.is_killed() {
            let idle = |applied: &mut u64| *applied >= self.commit.load(SeqCst);
            if self.committed.wait_while_for(&mut applied, idle, Duration::from_secs(1)).timed_out()
            {
                continue;
            }
            let next = *applied + 1;
            let Some(index) = MutexGuard::unlocked(&mut applied, || self.deliver(next, apply))
            else {
                return;
            };
            *applied = index;
        }
    }

    fn deliver(&self, next: u64, apply: &Sender<ApplyMsg>) -> Option<u64> {
        let state = self.state.read();
        let log = &state.hard.log;
        let (index, message) = match log.get(next) {
            Some(entry) => {
                let command = entry.command.to_vec();
                (next, ApplyMsg::Command { index: LogIndex(next), term: Term(entry.term), command })
            }
            None => {
                let data = state.snapshot.to_vec();
                (
                    log.base,
                    ApplyMsg::Snapshot {
                        index: LogIndex(log.base),
                        term: Term(log.base_term),
                        data,
                    },
                )
            }
        };
        drop(state);
        apply.send(message).ok().map(|()| index)
    }

    pub fn commit_to(&self, index: u64) {
        if self.commit.fetch_max(index, SeqCst) < index {
            let _applied = self.applied.lock();
            self.committed.notify_one();
        }
    }

    pub fn advance_commit(&self, state: &State) {
        let Role::Leader(progress) = &state.role else { return };
        let mut matched: Vec<u64> = progress.iter().map(|p| p.matched).collect();
        matched.sort_unstable();
        let index = matched[matched.len() - self.quorum()];
        if state.hard.log.term_at(index) == Some(state.hard.term) {
            self.commit_to(index);
        }
    }
}

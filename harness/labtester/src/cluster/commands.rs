//! Creates commands and submits them to servers. The tester records every call to `start`, and checks applied entries
//! against those calls.

use std::sync::atomic::{AtomicBool, Ordering};

use labgob::Bytes;
use labrt::place;
use labrt::sim::{self, Opening};
use labrt::time::{self, Duration, Instant};
use raftapi::{EntryId, ServerId};

use super::Cluster;
use crate::choices::{LEFT_OUT, Verb};
use crate::report::Failure;
use crate::requirements::PROMPT_START;
use crate::text::{at, command as show, span};
use crate::topic;

/// The time within which `start()` and `get_state()` must return, whatever the network does.
pub const PROMPT: Duration = Duration::from_millis(500);

impl Cluster {
    /// Calls `start` on a server, and checks the entry id that it returns. Returns `None` if the server is down or is
    /// not the leader.
    pub fn start(&self, server: ServerId, command: &Bytes) -> Option<EntryId> {
        let Some(step) = self.choices().command(Verb::Start) else {
            time::sleep(LEFT_OUT);
            return None;
        };
        let id = self.give(server, command)?;
        self.choices().given(step, || format!("{} to {server}", show(command)));
        Some(id)
    }

    /// Like [`start`](Self::start), but shrinking cannot omit the command.
    pub(crate) fn give(&self, server: ServerId, command: &Bytes) -> Option<EntryId> {
        let incarnation = self.awake(server)?;
        let call = self.checker().tell(|history, _| Ok(history.applied.starting(command)));
        let (began, called_at) = (Instant::now(), sim::elapsed());
        self.measures().count_direct_call();
        let bytes = command.to_vec();
        let answer = incarnation.call(|raft| raft.start(bytes));
        let took = began.elapsed();
        // After `kill`, a server may return an error from `start` even though it has appended the command. Treat this
        // case as if a crash had interrupted the call.
        let is_running = self.is_running(server);
        let Some(answer) = answer.ok().filter(|answer| answer.is_ok() || is_running) else {
            self.checker().tell(|history, _| {
                history.applied.cut_short(call);
                Ok(())
            });
            return None;
        };
        if answer.is_err() {
            self.recorder().refused(server);
        }
        if took > PROMPT && !self.relaxes_deadlines() {
            let (took, now) = (span(took), at(sim::elapsed()));
            let failure = Failure::liveness("start() blocked")
                .servers([server])
                .expected(format!(
                    "start() returns immediately, within {} (Raft API)",
                    span(PROMPT)
                ))
                .observed(format!("start() on {server} took {took}, and returned {now}"))
                .hint("what start() waits for, and what the task that holds that lock or serves that channel is doing");
            self.world()
                .report_violation(PROMPT_START, failure)
                .unwrap_or_else(|failure| failure.raise());
        }
        if let Ok(id) = answer {
            tracing::info!(target: topic::START, "{server} accepts {} as {id}", show(command));
            self.shared.recorder.command(server, id, command);
            // Check the accepted entry against the server's current term. Assume that the server was the leader,
            // because it may have stepped down since `start` returned, even without a change of term.
            let shown = self.observe_state(server).map(|(term, _)| (term, true));
            self.checker().tell(|history, now| {
                history.elections.took((server, id), shown, now)?;
                if is_running {
                    history.applied.accepted(call, server, id)?;
                } else {
                    // The server crashed during the call, so it may not have saved the entry to its disk. Do not rely
                    // on the entry id that it returned.
                    history.applied.cut_short(call);
                }
                let mut majorities = self.checker().majorities.lock();
                majorities.on_accepted(id, server, called_at);
                if history.applied.term_at(id.index) == Some(id.term) {
                    majorities.on_applied(id, now)?;
                }
                Ok(())
            });
            Some(id)
        } else {
            self.checker().tell(|history, _| history.applied.refused(call));
            None
        }
    }

    /// Makes a failure's report say where `start` releases its lock halfway, if it does. This does not change the run.
    /// It sees only the calls before another pause hook is installed.
    #[doc(hidden)]
    pub fn note_gaps_in_start(&self) {
        let (cluster, is_noted) = (self.downgrade(), AtomicBool::new(false));
        sim::at_pause_points("raft/src", move |point| {
            // The tester holds a lock while it calls `get_state`, so only `start` has gaps in the tester's tasks.
            let is_in_start = !place::is_in(point.spawned_at, "raft/src");
            if let Some(Opening { gap, is_wakeup: false }) = point.opening
                && is_in_start
                && !is_noted.swap(true, Ordering::Relaxed)
                && let Some(cluster) = cluster.upgrade()
            {
                let [after, before] = [gap.after, gap.before].map(place::file_line);
                cluster.measures().note_on_failure(&format!(
                    "start() releases the lock taken at {after}, and goes on at {before}. Other \
                     tasks can run in between"
                ));
            }
        });
    }

    /// Returns a new, unique command.
    pub fn command(&self) -> Bytes {
        let n = self.shared.commands.fetch_add(1, Ordering::Relaxed) + 1;
        Bytes::from(n.to_string().into_bytes())
    }

    /// Returns a new, unique command, padded to at least `bytes` bytes.
    pub fn command_of(&self, bytes: usize) -> Bytes {
        let mut command = self.command().to_vec();
        command.push(b' ');
        command.resize(command.len().max(bytes), b'.');
        Bytes::from(command)
    }

    /// Submits a new command to a server. Returns `None` if the server is down or is not the leader.
    pub fn propose(&self, server: ServerId) -> Option<EntryId> {
        self.start(server, &self.command())
    }

    /// Submits the same new command to every running server. Returns the last server that accepted it.
    pub fn propose_to_all(&self) -> Option<(ServerId, EntryId)> {
        let command = self.command();
        self.servers().filter_map(|server| Some((server, self.start(server, &command)?))).last()
    }
}

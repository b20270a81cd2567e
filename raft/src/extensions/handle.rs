//! The public methods of Lab 6, and the tasks that differ from those in `raft.rs`.
//! [`raftext::Extensions`] specifies the methods.

use std::sync::Arc;

use labgob::Bytes;
use labrpc::{ClientEnd, Service};
use labrt::channel::{Receiver, Sender};
use raftapi::{ApplyMsg, EntryId, LogIndex, NotLeader, Persister, ServerId};
use raftext::{Applied, Change, ExtendedView, Extension, Options, Refused};

use super::membership::SnapshotArgs;
use super::reads::ReadIndexArgs;
use super::{Errand, entry};
use crate::election::ELECTION_TIMEOUT_MAX;
use crate::message::{AppendEntriesArgs, Request};
use crate::raft::{Raft, Shared};
use crate::state::{State, Time};

/// The error of a server that `Raft::new` created.
const NOT_EXTENDED: Refused = Refused::Invalid("the server was not created by `with_options`");

impl Raft {
    /// The parts of Lab 6 that this Raft has: all.
    pub const EXTENSIONS: &[Extension] =
        &[Extension::PreVote, Extension::Transfer, Extension::Reads, Extension::Membership];

    /// Starts a server like [`Raft::new`], but with pre-vote, check-quorum, and the methods below.
    /// Each leader appends a no-op. The state in `persister` may be of either constructor.
    ///
    /// # Panics
    ///
    /// Panics as [`Raft::new`] does, if an initial member is not among the peers, or if the clock
    /// ratio is less than 1.
    pub fn with_options(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<Applied>,
        options: Options,
    ) -> Raft {
        Raft::launch(peers, me, persister, apply.into(), Some(options))
    }

    /// Begins to hand the leadership to `target`, and returns immediately (§3.10).
    ///
    /// # Errors
    ///
    /// If this server does not lead, `target` is not a voter, or a transfer or change is in progress.
    pub fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused> {
        self.extended()?.step(|state, now| state.begin_transfer(target, now))
    }

    /// Returns an index after which the service's state is recent enough for a read that begins
    /// now (§6.4). Waits for other servers, unless this one holds a lease.
    ///
    /// # Errors
    ///
    /// If no leader is known, or it is not confirmed within an election timeout.
    pub fn read_index(&self) -> Result<LogIndex, Refused> {
        let shared = self.extended()?;
        let index = match shared.begin_read() {
            Ok(answer) => answer.recv_timeout(ELECTION_TIMEOUT_MAX).ok(),
            Err(NotLeader { leader: Some(leader) }) => {
                shared.peers[leader.0].call(&ReadIndexArgs).ok().flatten()
            }
            Err(no_leader) => return Err(no_leader.into()),
        };
        index.ok_or(Refused::Unconfirmed)
    }

    /// Begins a change of the configuration, and returns immediately (§4). A leader completes it
    /// without being asked again, unless its first entry is overwritten.
    ///
    /// # Errors
    ///
    /// If this server does not lead or is busy, the change is invalid, or a new voter lags.
    pub fn change_membership(&self, change: Change) -> Result<(), Refused> {
        self.extended()?.step(|state, now| state.begin_change(change, now))
    }

    /// Returns the latest configuration and the lease; `None` for a server of [`Raft::new`].
    pub fn extended_view(&self) -> Option<ExtendedView> {
        let shared = self.extended().ok()?;
        Some(shared.state.lock().extended_view(shared.started_at.elapsed()))
    }

    fn extended(&self) -> Result<&Shared, Refused> {
        if self.shared.is_extended { Ok(&self.shared) } else { Err(NOT_EXTENDED) }
    }
}

impl Shared {
    /// Like [`Shared::event`], and then settles the extensions.
    fn step<T>(&self, event: impl FnOnce(&mut State, Time) -> T) -> T {
        let (result, is_due) = self.event(|state, now| {
            let result = event(state, now);
            state.settle(now);
            (result, state.extended_deadline() < state.timer_deadline)
        });
        if is_due {
            self.timer.notify_one();
        }
        result
    }

    pub(crate) fn start_extended(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
        self.step(|state, now| state.start_command(Bytes::from(command), now))
    }

    fn begin_read(&self) -> Result<Receiver<LogIndex>, NotLeader> {
        self.step(|state, _| state.begin_read())
    }

    /// Returns what the applier sends for a committed entry or snapshot.
    pub(crate) fn interpret(&self, message: ApplyMsg) -> Applied {
        if self.is_extended { entry::interpret(message) } else { message.into() }
    }

    pub(crate) fn extended_service(self: &Arc<Self>) -> Service {
        let [votes, appends, installs, timeouts, reads] = std::array::from_fn(|_| Arc::clone(self));
        Service::new()
            .on(move |args| votes.step(|state, now| state.on_vote(&args, now)))
            .on(move |args: AppendEntriesArgs| {
                appends.step(|state, now| {
                    state.hear_from_leader(args.term, now);
                    state.on_append_entries(args, now)
                })
            })
            .on(move |args: SnapshotArgs| {
                installs.persister.prepare_snapshot(&args.data);
                installs.step(|state, now| state.on_snapshot(args, now))
            })
            .on(move |args| timeouts.step(|state, _| state.on_timeout_now(&args)))
            // Not passed on to a third server: two that name each other would do that forever.
            .on(move |ReadIndexArgs| {
                reads.begin_read().ok()?.recv_timeout(ELECTION_TIMEOUT_MAX).ok()
            })
    }

    pub(crate) fn run_extended_timer(self: &Arc<Self>) {
        while !self.is_killed() {
            for (to, errand) in self.step(State::on_extended_timer) {
                self.spawn("call", move |shared| shared.run_errand(to, errand));
            }
            let mut state = self.state.lock();
            state.timer_deadline = state.extended_deadline();
            if self.is_killed() {
                return;
            }
            match self.started_at.checked_add(state.timer_deadline) {
                Some(deadline) => drop(self.timer.wait_until(&mut state, deadline)),
                None => self.timer.wait(&mut state),
            }
        }
    }

    /// Calls another server, without the lock, and handles the reply.
    fn run_errand(&self, to: ServerId, errand: Errand) {
        let end = &self.peers[to.0];
        match errand {
            Errand::Vote(args, round) => {
                if let Ok(reply) = end.call(&args) {
                    self.step(|state, now| state.on_vote_answer(to, &args, round, &reply, now));
                }
            }
            Errand::TimeoutNow(args) => drop(end.call(&args)),
            Errand::Replicate(request, sent, configuration) => {
                let replied = match (&request, configuration) {
                    (Request::Append(args), _) => end.call(args).map(|reply| {
                        self.step(|state, now| {
                            state.on_append_reply(to, args, &reply, now);
                            state.record_answer(to, sent);
                        });
                    }),
                    (Request::Install(args), Some(configuration)) => {
                        end.call(&SnapshotArgs::new(args, configuration)).map(|reply| {
                            self.step(|state, now| {
                                state.on_install_reply(to, args, &reply, now);
                                state.record_answer(to, sent);
                            });
                        })
                    }
                    _ => {
                        unreachable!("a leader sends entries, or a snapshot with its configuration")
                    }
                };
                if replied.is_err() {
                    self.step(|state, now| state.on_no_reply(to, &request, now));
                }
            }
        }
    }
}

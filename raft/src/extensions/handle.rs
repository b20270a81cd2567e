//! The public methods of Lab 6, and the tasks that differ from those in `raft.rs`.
//! [`raftext::Extensions`] specifies the methods.
//!
//! Functions are `#[inline]` for the reason that [`Extended`] is generic.

use std::sync::Arc;

use labgob::Bytes;
use labrpc::{ClientEnd, Service};
use labrt::channel::{Receiver, Sender};
use labrt::sync::MutexGuard;
use raftapi::{ApplyMsg, EntryId, LogIndex, NotLeader, Persister, ServerId};
use raftext::{Applied, Change, ExtendedView, Extension, Options, Refused};

use super::membership::SnapshotArgs;
use super::reads::ReadIndexArgs;
use super::{Errand, Extended, entry};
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
    #[inline]
    pub fn with_options(
        peers: Vec<ClientEnd>,
        me: usize,
        persister: Arc<Persister>,
        apply: Sender<Applied>,
        options: Options,
    ) -> Raft {
        let hooks = Hooks { service, start, run_timer };
        Raft::launch(peers, me, persister, apply.into(), Some(options), Some(hooks))
    }

    /// Begins to hand the leadership to `target`, and returns immediately (§3.10).
    ///
    /// # Errors
    ///
    /// If this server does not lead, `target` is not a voter, or a transfer or change is in progress.
    #[inline]
    pub fn transfer_leadership(&self, target: ServerId) -> Result<(), Refused> {
        step(self.extended()?, |state, now| state.begin_transfer(target, now))
    }

    /// Returns an index after which the service's state is recent enough for a read that begins
    /// now (§6.4). Waits for other servers, unless this one holds a lease.
    ///
    /// # Errors
    ///
    /// If no leader is known, or it is not confirmed within an election timeout.
    #[inline]
    pub fn read_index(&self) -> Result<LogIndex, Refused> {
        let shared = self.extended()?;
        let index = match begin_read(shared) {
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
    #[inline]
    pub fn change_membership(&self, change: Change) -> Result<(), Refused> {
        step(self.extended()?, |state, now| state.begin_change(change, now))
    }

    /// Returns the latest configuration and the lease; `None` for a server of [`Raft::new`].
    #[inline]
    pub fn extended_view(&self) -> Option<ExtendedView> {
        let shared = self.extended().ok()?;
        Some(Extended(shared.state.lock()).extended_view(shared.started_at.elapsed()))
    }

    fn extended(&self) -> Result<&Shared, Refused> {
        if self.shared.hooks.is_some() { Ok(&self.shared) } else { Err(NOT_EXTENDED) }
    }
}

/// What takes the place of three functions of `raft.rs`.
pub(crate) struct Hooks {
    pub(crate) service: fn(&Arc<Shared>) -> Service,
    pub(crate) start: fn(&Shared, Vec<u8>) -> Result<EntryId, NotLeader>,
    pub(crate) run_timer: fn(&Arc<Shared>),
}

impl Shared {
    /// Returns what the applier sends for a committed entry or snapshot.
    pub(crate) fn interpret(&self, message: ApplyMsg) -> Applied {
        if self.hooks.is_some() { entry::interpret(message) } else { message.into() }
    }
}

type Server<'a> = Extended<MutexGuard<'a, State>>;

/// Runs `event` with the lock held, like `Shared::event`, and then settles the extensions.
fn step<'a, T>(shared: &'a Shared, event: impl FnOnce(&mut Server<'a>, Time) -> T) -> T {
    let mut server = Extended(shared.state.lock());
    let now = shared.started_at.elapsed();
    let result = event(&mut server, now);
    server.settle(now);
    let has_committed = server.has_committed();
    let is_due = server.extended_deadline() < server.timer_deadline;
    drop(server);
    if has_committed {
        shared.committed.notify_one();
    }
    if is_due {
        shared.timer.notify_one();
    }
    result
}

#[inline]
fn start(shared: &Shared, command: Vec<u8>) -> Result<EntryId, NotLeader> {
    step(shared, |state, now| state.start_command(Bytes::from(command), now))
}

#[inline]
fn begin_read(shared: &Shared) -> Result<Receiver<LogIndex>, NotLeader> {
    step(shared, |state, _| state.begin_read())
}

/// Returns the handlers of the RPCs.
#[inline]
fn service(shared: &Arc<Shared>) -> Service {
    let [votes, appends, installs, timeouts, reads] = std::array::from_fn(|_| Arc::clone(shared));
    Service::new()
        .on(move |args| step(&votes, |state, now| state.on_vote(&args, now)))
        .on(move |args: AppendEntriesArgs| {
            step(&appends, |state, now| {
                state.hear_from_leader(args.term, now);
                state.on_append_entries(args, now)
            })
        })
        .on(move |args: SnapshotArgs| {
            installs.persister.prepare_snapshot(&args.data);
            step(&installs, |state, now| state.on_snapshot(args, now))
        })
        .on(move |args| step(&timeouts, |state, _| state.on_timeout_now(&args)))
        // Not passed on to a third server: two that name each other would do that forever.
        .on(move |ReadIndexArgs| begin_read(&reads).ok()?.recv_timeout(ELECTION_TIMEOUT_MAX).ok())
}

/// Handles whatever is due, then sleeps until the next deadline.
#[inline]
fn run_timer(shared: &Arc<Shared>) {
    while !shared.is_killed() {
        for (to, errand) in step(shared, Extended::on_extended_timer) {
            shared.spawn("call", move |shared| run_errand(shared, to, errand));
        }
        let mut server = Extended(shared.state.lock());
        server.timer_deadline = server.extended_deadline();
        if shared.is_killed() {
            return;
        }
        match shared.started_at.checked_add(server.timer_deadline) {
            Some(deadline) => drop(shared.timer.wait_until(&mut server.0, deadline)),
            None => shared.timer.wait(&mut server.0),
        }
    }
}

/// Calls another server, without the lock, and handles the reply.
#[inline]
fn run_errand(shared: &Shared, to: ServerId, errand: Errand) {
    let end = &shared.peers[to.0];
    match errand {
        Errand::Vote(args, round) => {
            if let Ok(reply) = end.call(&args) {
                step(shared, |state, now| state.on_vote_answer(to, &args, round, &reply, now));
            }
        }
        Errand::TimeoutNow(args) => drop(end.call(&args)),
        Errand::Replicate(request, sent, configuration) => {
            let replied = match (&request, configuration) {
                (Request::Append(args), _) => end.call(args).map(|reply| {
                    step(shared, |state, now| {
                        state.on_append_reply(to, args, &reply, now);
                        state.record_answer(to, sent);
                    });
                }),
                (Request::Install(args), Some(configuration)) => {
                    end.call(&SnapshotArgs::new(args, configuration)).map(|reply| {
                        step(shared, |state, now| {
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
                step(shared, |state, now| state.on_no_reply(to, &request, now));
            }
        }
    }
}

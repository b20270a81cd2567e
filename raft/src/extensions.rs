//! Lab 6: what a deployed Raft has beyond Figure 2. In this module, section numbers are those of
//! [Ongaro's dissertation](https://github.com/ongardie/dissertation).
//!
//! | file | what | sections |
//! | --- | --- | --- |
//! | `pre_vote.rs` | pre-vote, protection of a working leader, check-quorum | 9.6, 4.2.3, 6.2 |
//! | `transfer.rs` | leadership transfer | 3.10 |
//! | `reads.rs` | reads outside the log, and leases | 6.4 |
//! | `membership.rs` | majorities, learners, joint consensus | 4 |
//! | `entry.rs` | entries that are not commands | |
//! | `handle.rs` | the public methods and the tasks | |
//!
//! The extensions are a layer around the rules of Figure 2. They decide when an election starts and
//! what a majority is, and leave votes, logs and snapshots to the other files. After every event,
//! [`Extended::settle`] draws the consequences. None of this runs in a server of `Raft::new`.

mod entry;
mod handle;
mod membership;
mod pre_vote;
mod reads;
mod transfer;

use std::collections::VecDeque;
use std::ops::{Deref, DerefMut};

use raftapi::{LogIndex, ServerId, Term};
use raftext::{Configuration, ExtendedView, Options};
use tracing::debug;

use self::entry::Payload;
pub(crate) use self::handle::Hooks;
use self::membership::Membership;
use self::pre_vote::{Poll, VoteArgs};
use self::reads::Read;
use self::transfer::{TimeoutNowArgs, Transfer};
use crate::message::Request;
use crate::state::{Role, State, Time};

/// The state of the extensions. Only the configuration in the snapshot is persistent.
#[derive(Default)]
pub(crate) struct Extensions {
    /// `false` in a server of `Raft::new`.
    pub(crate) are_on: bool,
    max_clock_ratio: Option<f64>,
    membership: Membership,
    /// How often the timer task has run. Unlike a time, this orders any request and any event.
    round: u64,
    /// When a leader was last heard from. At first the start of this server, which may have
    /// answered a leader just before it crashed (§6.4.1).
    heard_from_leader: Time,
    /// The pre-vote that this server is holding.
    poll: Option<Poll>,
    /// The term whose leader has sent TimeoutNow to this server.
    told_to_campaign: Option<Term>,
    leadership: Leadership,
}

/// A server's state, with the methods of the extensions.
///
/// Since it is generic, these are compiled only into programs that call `Raft::with_options`. As
/// methods of [`State`], they would double the time of every build of Lab 3.
struct Extended<S>(S);

/// Access to a server's state, such as the guard of its lock.
trait Locked: DerefMut<Target = State> {}

impl<S: DerefMut<Target = State>> Locked for S {}

impl<S: Locked> Deref for Extended<S> {
    type Target = State;

    fn deref(&self) -> &State {
        &self.0
    }
}

impl<S: Locked> DerefMut for Extended<S> {
    fn deref_mut(&mut self) -> &mut State {
        &mut self.0
    }
}

/// What only a leader has. It is reset when the leader steps down.
#[derive(Default)]
struct Leadership {
    /// One for each server of the pool, by its id.
    contacts: Vec<Contact>,
    transfer: Option<Transfer>,
    has_sent_timeout_now: bool,
    /// In the order of their arrival.
    reads: VecDeque<Read>,
}

/// What a leader knows about a follower besides its `Progress`.
#[derive(Default, Clone, Copy)]
struct Contact {
    /// The round of the last request to it.
    asked_in: u64,
    /// The round of the latest request that it has answered.
    answered_in: u64,
    /// When that request was sent.
    confirmed_at: Option<Time>,
    /// The latest time at which the leader had no entry that the follower has not stored since.
    caught_up_at: Option<Time>,
}

/// The moment at which a leader sent a request.
#[derive(Clone, Copy)]
struct Stamp {
    term: Term,
    round: u64,
    at: Time,
    last_index: LogIndex,
}

/// A request to send to another server.
enum Errand {
    /// With the round in which it is sent.
    Vote(VoteArgs, u64),
    /// AppendEntries; or InstallSnapshot, with the configuration in the snapshot.
    Replicate(Request, Stamp, Option<Configuration>),
    TimeoutNow(TimeoutNowArgs),
}

impl State {
    /// Turns the extensions on if there are options, in a server that has just restored its state.
    ///
    /// # Panics
    ///
    /// Panics if the options are not valid, or if the saved state needs the extensions.
    pub(crate) fn extend(&mut self, options: Option<Options>) {
        let Some(Options { max_clock_ratio, initial, .. }) = options else {
            assert!(!self.extensions.are_on, "only `Raft::with_options` opens what it has saved");
            return;
        };
        assert!(max_clock_ratio.is_none_or(|ratio| ratio >= 1.0), "a clock ratio is at least 1");
        let highest = initial.members().pop_last().unwrap_or(self.me);
        assert!(highest.0 <= self.peers.len(), "{highest} is a member, but not among the peers");

        self.extensions.are_on = true;
        self.extensions.max_clock_ratio = max_clock_ratio;
        self.extensions.membership.begin_with(initial);
        self.update_membership();
    }

    fn update_membership(&mut self) {
        self.extensions.membership.update(&self.log);
    }
}

impl<S: Locked> Extended<S> {
    /// Does what follows from an event, whichever it was.
    fn settle(&mut self, now: Time) {
        self.update_membership();
        if self.is_leader() {
            self.commit_by_majority(now);
            self.continue_change(now); // may step down
        }
        if self.is_leader() {
            self.confirm_reads(now);
        } else {
            self.extensions.leadership = Leadership::default(); // refuses the reads that wait
        }
    }

    /// When [`Extended::on_extended_timer`] next has something to do.
    fn extended_deadline(&self) -> Time {
        if self.is_leader() {
            self.deadline().min(self.quorum_deadline()).min(self.transfer_deadline())
        } else if self.is_told_to_campaign() || self.has_won_poll() {
            Time::ZERO
        } else {
            self.election_deadline
        }
    }

    /// Takes the place of [`State::on_timer`]. Returns the requests to send, with their receivers.
    fn on_extended_timer(&mut self, now: Time) -> Vec<(ServerId, Errand)> {
        self.extensions.round += 1;
        if self.is_leader() && now >= self.quorum_deadline() {
            self.step_down("no majority answers", now);
        }
        if !self.is_leader() {
            return self.seek_election(now);
        }
        let mut errands = self.replicate(now);
        errands.extend(self.continue_transfer(now));
        errands
    }

    /// Returns the entries, snapshots and heartbeats that are due.
    fn replicate(&mut self, now: Time) -> Vec<(ServerId, Errand)> {
        let stamp = Stamp {
            term: self.current_term,
            round: self.extensions.round,
            at: now,
            last_index: self.log.last_entry().index,
        };
        let mut errands = Vec::new();
        for call in self.send_due(now) {
            self.extensions.leadership.contacts[call.to.0].asked_in = stamp.round;
            let configuration = match &call.request {
                Request::Install(args) => {
                    Some(self.extensions.membership.as_of(args.last_included.index).clone())
                }
                _ => None,
            };
            errands.push((call.to, Errand::Replicate(call.request, stamp, configuration)));
        }
        errands
    }

    /// Records that a follower has answered the request of `sent`, after the reply was handled.
    fn record_answer(&mut self, from: ServerId, sent: Stamp) {
        if sent.term != self.current_term {
            return;
        }
        let Some(follower) = self.follower(from) else { return };
        let has_caught_up = follower.match_index >= sent.last_index;
        let contact = &mut self.extensions.leadership.contacts[from.0];
        contact.answered_in = contact.answered_in.max(sent.round);
        contact.confirmed_at = contact.confirmed_at.max(Some(sent.at));
        if has_caught_up {
            contact.caught_up_at = contact.caught_up_at.max(Some(sent.at));
        }
    }

    fn contact(&self, follower: ServerId) -> Contact {
        self.extensions.leadership.contacts[follower.0]
    }

    /// Becomes leader, and appends a no-op: reads (§6.4) and changes of membership wait until an
    /// entry of this term is committed.
    fn take_office(&mut self, now: Time) {
        self.become_leader(now);
        self.extensions.poll = None;
        self.extensions.leadership.contacts = vec![Contact::default(); self.peers.len() + 1];
        self.follow_configuration(now);
        self.append_payload(&Payload::Noop, now);
    }

    /// Gives up the leadership, but stays in the term.
    fn step_down(&mut self, reason: &str, now: Time) {
        debug!(target: "elect", "steps down in {}: {reason}", self.current_term);
        self.role = Role::Follower { leader: None };
        self.reset_election_timer(now);
    }

    /// Returns `true` if an entry of the current term is committed. A leader then knows all that
    /// its predecessors have committed.
    fn has_committed_in_term(&self) -> bool {
        self.log.term_at(self.commit_index) == Some(self.current_term)
    }

    fn extended_view(&self, now: Time) -> ExtendedView {
        ExtendedView { configuration: self.configuration().clone(), lease: self.lease_left(now) }
    }
}

#[cfg(test)]
mod tests;

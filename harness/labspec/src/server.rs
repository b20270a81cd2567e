//! Tracks one server's state variables, and works out what the server may have done since it was last observed.
//!
//! A server cannot be observed while its lock is held, and a message may be sent long after it was built, so any number
//! of actions may occur between two observations. The `may_*` methods return `false` only if no sequence of actions
//! could make their condition true.

use std::collections::{BTreeMap, BTreeSet};

use timeline::fields::Entry;
use timeline::replay::State;

use crate::conjunct::{Conjunct, Enabled};
use crate::messages::{Kind, Message};
use crate::restart::Promise;

/// `Ok` if a step is permitted; otherwise the conjunct that is false, and a description of the step.
pub(crate) type Permitted = Result<(), (Conjunct, String)>;

/// Converts `Enabled` to `Permitted`. `what` describes the step, and is added to the error if there is one.
pub(crate) fn step(enabled: Enabled, what: std::fmt::Arguments<'_>) -> Permitted {
    enabled.map_err(|conjunct| (conjunct, what.to_string()))
}

#[derive(Default)]
pub(crate) struct Server<'a> {
    pub(crate) me: usize,
    pub(crate) servers: usize,
    /// `true` if any server in the run sends pre-vote requests.
    pub(crate) pre_votes: bool,
    /// `true` if the run ever pauses one of this server's tasks. A pause can delay the server's vote requests, so the
    /// server may have started an election that was never observed.
    pub(crate) had_paused_task: bool,
    /// `currentTerm`, `state`, `votedFor`, `log` and `commitIndex`, as last observed.
    pub(crate) seen: State,
    /// The last observation in each earlier term since the server started.
    pub(crate) earlier: Vec<State>,
    /// The requests that have arrived, in order. They are never removed, because the specification's `DuplicateMessage`
    /// action may deliver any of them again.
    pub(crate) requests: Vec<&'a Message<'a>>,
    /// The terms that this server knows of. It learns a term by receiving a message or by starting an election.
    pub(crate) heard: BTreeSet<u64>,
    /// The server's `votedFor` in each term, as shown by its views and its responses.
    pub(crate) voted_for: BTreeMap<u64, usize>,
    /// `votesGranted`, as pairs of term and voter.
    pub(crate) votes_granted: BTreeSet<(u64, usize)>,
    /// The value of `votesGranted` before the last crash. A leader that has lost no entries may restart as the leader.
    /// If it does, these votes are restored.
    pub(crate) votes_before_crash: BTreeSet<(u64, usize)>,
    /// The highest `mmatchIndex` that has arrived, by term and follower.
    pub(crate) match_index: BTreeMap<(u64, usize), u64>,
    /// For each follower, the term of the last request that it answered, or 0 if it has answered none. Only requests
    /// from this server count.
    pub(crate) answered: Vec<u64>,
    /// The state from which the server would restart. `None` if that state is unknown, or if no server saves anything.
    pub(crate) disk: Option<State>,
    pub(crate) promise: Promise,
}

impl Server<'_> {
    /// Checks that some sequence of actions leads from the last observation to `new`.
    pub(crate) fn observe(&mut self, new: &State) -> Permitted {
        self.change_term(new)?;
        self.change_vote(new)?;
        self.change_role(new)?;
        self.change_snapshot(new)?;
        self.change_log(new)?;
        self.change_match_index(new)?;
        self.change_commit_index(new)?;
        self.promise.is_remembered(new)?;
        let old = std::mem::replace(&mut self.seen, new.clone());
        if old.term < new.term {
            self.earlier.push(old);
        }
        Ok(())
    }

    /// Returns the last observed state whose term is at most `term`. If every observed state has a later term, returns
    /// the oldest one.
    pub(crate) fn seen_until(&self, term: u64) -> &State {
        let mut state = &self.seen;
        for earlier in self.earlier.iter().rev() {
            if state.term <= term {
                break;
            }
            state = earlier;
        }
        state
    }

    /// Implements `\E m \in DOMAIN messages`: succeeds if some request that has arrived enables `action`.
    ///
    /// `action` returns `None` for a request that is irrelevant. If no request enables the action, returns the error
    /// for the most recent relevant request, or `otherwise` if no request is relevant.
    pub(crate) fn receive(
        &self,
        otherwise: Conjunct,
        action: &dyn Fn(&Message<'_>) -> Option<Enabled>,
    ) -> Enabled {
        let mut nearest = None;
        for m in self.requests.iter().rev() {
            match action(m) {
                Some(Ok(())) => return Ok(()),
                Some(Err(conjunct)) => nearest = nearest.or(Some(conjunct)),
                None => {}
            }
        }
        Err(nearest.unwrap_or(otherwise))
    }

    pub(crate) fn has_received(&self, fits: &dyn Fn(&Message<'_>) -> bool) -> bool {
        self.requests.iter().rev().any(|m| fits(m))
    }

    /// Returns `true` if the log may have contained `entry` at some time in an interval. The interval starts at the
    /// observed state `from`, and ends when term number `until` ends.
    pub(crate) fn may_hold(&self, from: &State, until: u64, entry: Entry) -> bool {
        // A request can add an entry only if the log already holds the entry at the request's `prevLogIndex`. So search
        // backwards from `entry` through the received requests, and collect these prerequisite entries in `enough`. If
        // the log may have held any one of them, it may have held `entry` too.
        let (mut enough, mut tried) = (vec![entry], 0);
        while let Some(&entry) = enough.get(tried) {
            if holds(from, entry)
                || (from.term..=until).contains(&entry.1) && self.may_lead(entry.1)
            {
                return true;
            }
            for m in &self.requests {
                if may_handle(from, until, m) && m.carries(entry) && !enough.contains(&m.prev()) {
                    enough.push(m.prev());
                }
            }
            tried += 1;
        }
        false
    }
}

/// Returns `true` if the server may have handled the message `m` at some time in an interval. The interval starts at
/// the observed state `from`, and ends when term number `until` ends.
///
/// The specification requires the server to be in the message's term: `m.mterm = currentTerm[i]`. As an extension, a
/// server may install a snapshot in a later term, since a snapshot holds only committed entries.
pub(crate) fn may_handle(from: &State, until: u64, m: &Message<'_>) -> bool {
    m.term <= until && (from.term <= m.term || m.kind == Kind::Install)
}

/// Returns `true` if the log contains this entry, or the snapshot covers it.
pub(crate) fn holds(state: &State, (index, term): Entry) -> bool {
    index == 0 || state.holds(index, term)
}

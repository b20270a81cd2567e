//! The variables of one server, and what it may have done since it was last observed.
//!
//! A server cannot be observed while its lock is held, and a message may leave long after it was made. So any number
//! of actions may lie between two observations. The methods `may_*` return `false` only if no such sequence exists.

use std::collections::{BTreeMap, BTreeSet};

use timeline::fields::Entry;
use timeline::replay::State;

use crate::conjunct::{Conjunct, Enabled};
use crate::messages::{Kind, Message};
use crate::restart::Promise;

/// `Ok` if a step is permitted; otherwise what is false, and what the server did.
pub(crate) type Permitted = Result<(), (Conjunct, String)>;

/// Adds the description of a step to the result of its action.
pub(crate) fn step(enabled: Enabled, what: std::fmt::Arguments<'_>) -> Permitted {
    enabled.map_err(|conjunct| (conjunct, what.to_string()))
}

#[derive(Default)]
pub(crate) struct Server<'a> {
    pub(crate) me: usize,
    pub(crate) servers: usize,
    /// `true` if the run has pre-votes.
    pub(crate) pre_votes: bool,
    /// `true` if this run pauses one of its tasks. An election goes unobserved if its requests are held up that way.
    pub(crate) had_paused_task: bool,
    /// `currentTerm`, `state`, `votedFor`, `log` and `commitIndex`, as last observed.
    pub(crate) seen: State,
    /// The last observation in each earlier term since the server started.
    pub(crate) earlier: Vec<State>,
    /// The requests that have arrived, in order. None is removed, since `DuplicateMessage` may repeat any of them.
    pub(crate) requests: Vec<&'a Message<'a>>,
    /// The terms of all messages that have arrived, and of its own elections.
    pub(crate) heard: BTreeSet<u64>,
    /// `votedFor` in each term, from views and responses.
    pub(crate) voted_for: BTreeMap<u64, usize>,
    /// `votesGranted`, as pairs of term and voter.
    pub(crate) votes_granted: BTreeSet<(u64, usize)>,
    /// `votesGranted` before the last crash.
    pub(crate) votes_before_crash: BTreeSet<(u64, usize)>,
    /// The highest `mmatchIndex` that has arrived, by term and follower.
    pub(crate) match_index: BTreeMap<(u64, usize), u64>,
    /// The term of the last request that each follower has answered.
    pub(crate) answered: Vec<u64>,
    /// The state from which it would restart; `None` if that is unknown, or if no server saves anything.
    pub(crate) disk: Option<State>,
    pub(crate) promise: Promise,
}

impl Server<'_> {
    /// Checks that actions lead from the last observation to `new`.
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

    /// Returns the last observation in `term` or before it; or else the oldest one.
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

    /// `\E m \in DOMAIN messages`: tries the requests for which `action` returns a result. If none enables it, the
    /// nearest is the one that arrived last; if there are none, the error is `otherwise`.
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

    /// Returns `true` if the log may have contained `entry` between the state `from` and the end of the term `until`.
    pub(crate) fn may_hold(&self, from: &State, until: u64, entry: Entry) -> bool {
        // Any of these entries would lead to `entry`, through a chain of requests.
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

/// Returns `true` if `m.mterm = currentTerm[i]` may have held between the state `from` and the end of the term `until`.
///
/// Extension: a snapshot has only committed entries, so it may be installed in a later term.
pub(crate) fn may_handle(from: &State, until: u64, m: &Message<'_>) -> bool {
    m.term <= until && (from.term <= m.term || m.kind == Kind::Install)
}

/// Returns `true` if the log contains this entry, or the snapshot covers it.
pub(crate) fn holds(state: &State, (index, term): Entry) -> bool {
    index == 0 || state.holds(index, term)
}

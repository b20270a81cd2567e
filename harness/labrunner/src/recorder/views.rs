//! Tracks each server's last observed view, so that the recording needs to store only the changes.

use std::sync::Arc;

use labtester::system::RaftServer;
use raftapi::{FollowerView, RaftView, RoleView, ServerId};
use timeline::model::{Change, Micros, Role};

pub(super) struct Views {
    /// Each server's Raft instance, or `None` if it is not running. The instances must be dropped before the run ends,
    /// and with no lock held, because their destructors may call `labrt`.
    pub(super) rafts: Vec<Option<Arc<dyn RaftServer>>>,
    pub(super) seen: Vec<RaftView>,
    /// `true` if any server's `view` has returned `None` or an unusable view.
    pub(super) hidden: bool,
    /// For each server, the time since which every attempt to observe it has failed. `None` if it can be observed.
    closed: Vec<Option<Micros>>,
    blocked: Vec<Blocked>,
}

/// A long period during which a server could not be observed.
pub(super) struct Blocked {
    pub(super) server: ServerId,
    pub(super) since: Micros,
    pub(super) until: Micros,
}

/// How long a server must be unobservable to count as blocked. A task that holds a lock for longer than this is waiting
/// for something.
const LONG: Micros = 1_000_000;

impl Views {
    pub(super) fn new(servers: usize) -> Views {
        Views {
            rafts: (0..servers).map(|_| None).collect(),
            seen: vec![RaftView::default(); servers],
            hidden: false,
            closed: vec![None; servers],
            blocked: Vec::new(),
        }
    }

    /// Records that a server could not be observed, because its lock is held.
    pub(super) fn is_closed(&mut self, server: ServerId, now: Micros) {
        self.closed[server.0].get_or_insert(now);
    }

    /// Records that a server can be observed again, or has stopped.
    pub(super) fn is_open(&mut self, server: ServerId, now: Micros) {
        if let Some(since) = self.closed[server.0].take_if(|since| *since + LONG < now) {
            self.blocked.push(Blocked { server, since, until: now });
        }
        self.closed[server.0] = None;
    }

    /// Returns the long periods during which servers could not be observed. `now` is the end of the run.
    pub(super) fn blocked(&mut self, now: Micros) -> Vec<Blocked> {
        for server in 0..self.closed.len() {
            self.is_open(ServerId(server), now);
        }
        std::mem::take(&mut self.blocked)
    }

    /// Stores a server's latest view, and returns how it differs from the previous one. Returns `None` if nothing has
    /// changed or the server has no view.
    pub(super) fn saw(&mut self, server: ServerId, view: Option<RaftView>) -> Option<Change> {
        let Some(view) = view else {
            self.hidden = true;
            return None;
        };
        let before = std::mem::replace(&mut self.seen[server.0], view);
        difference(&before, &self.seen[server.0])
    }
}

/// Returns the changes that turn `old` into `new`; `None` if they are equal.
pub(super) fn difference(old: &RaftView, new: &RaftView) -> Option<Change> {
    let (old_role, old_leader) = role(old);
    let (new_role, new_leader) = role(new);
    let signed = |server: Option<ServerId>| {
        server.map_or(-1, |server| i64::try_from(server.0).unwrap_or(i64::MAX))
    };
    let base = |view: &RaftView| (view.last_included.index.0, view.last_included.term.0);
    let follower = |f: &FollowerView| (f.server.0, f.next_index.0, f.match_index.0);
    let change = Change {
        term: (old.current_term != new.current_term).then_some(new.current_term.0),
        role: (old_role != new_role).then_some(new_role),
        leader: (old_leader != new_leader).then(|| signed(new_leader)),
        vote: (old.voted_for != new.voted_for).then(|| signed(new.voted_for)),
        base: (old.last_included != new.last_included).then(|| base(new)),
        log: log_difference(old, new),
        commit: (old.commit_index != new.commit_index).then_some(new.commit_index.0),
        applied: (old.last_applied != new.last_applied).then_some(new.last_applied.0),
        followers: (old.followers != new.followers)
            .then(|| new.followers.iter().map(follower).collect()),
    };
    (change != Change::default()).then_some(change)
}

fn role(view: &RaftView) -> (Role, Option<ServerId>) {
    match view.role {
        RoleView::Follower { leader } => (Role::Follower, leader),
        RoleView::Candidate => (Role::Candidate, None),
        RoleView::Leader => (Role::Leader, None),
    }
}

/// Returns the index up to which the log is unchanged, and the terms of the entries after it. Returns `None` if the log
/// has not changed.
fn log_difference(old: &RaftView, new: &RaftView) -> Option<(u64, Vec<u64>)> {
    let from = new.last_included.index;
    let kept = if old.last_included.index > from || old.last().index < from {
        from // the two logs have no entries in common
    } else {
        labtester::views::common(old, new)
    };
    if kept == new.last().index && old.last().index <= kept {
        return None;
    }
    let stays = usize::try_from(kept.0 - from.0).unwrap_or(usize::MAX);
    Some((kept.0, new.entries[stays..].iter().map(|term| term.0).collect()))
}

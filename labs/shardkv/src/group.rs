//! How a clerk or a controller reaches the leader of a group.

use std::{collections::BTreeMap, time::Duration};

use labrpc::{Dialer, Rpc};
use parking_lot::Mutex;
use rsm::SubmitError;
use shardapi::{Config, GroupId};

/// How long a caller waits before it tries a group again. An election takes several hundred
/// milliseconds, and a move only a few.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(30);

/// Calls groups, and remembers their leaders.
#[derive(Debug)]
pub(crate) struct Groups {
    dialer: Dialer,
    /// For each group, the position of the server that answered last.
    leaders: Mutex<BTreeMap<GroupId, usize>>,
}

/// The result of a request that a group has executed.
pub(crate) struct Answer<T> {
    pub(crate) output: T,
    /// `true` if other servers were asked first, so that it may have been executed twice.
    pub(crate) was_resent: bool,
}

impl Groups {
    pub(crate) fn new(dialer: Dialer) -> Groups {
        Groups { dialer, leaders: Mutex::default() }
    }

    /// Sends a request to each server of a group in turn, until one of them has executed it. `None`
    /// if none has said so; the request may still have been executed.
    ///
    /// It makes only one round, because a silent group may be gone for good. Only the current
    /// configuration tells the caller whether to try again.
    pub(crate) fn call<T>(
        &self,
        config: &Config,
        group: GroupId,
        request: &impl Rpc<Reply = Result<T, SubmitError>>,
    ) -> Option<Answer<T>> {
        let servers = config.servers(group);
        let first = self.leaders.lock().get(&group).copied().unwrap_or(0);
        for step in 0..servers.len() {
            let server = (first + step) % servers.len();
            if let Ok(Ok(output)) = self.dialer.end(&servers[server]).call(request) {
                self.leaders.lock().insert(group, server);
                return Some(Answer { output, was_resent: step > 0 });
            }
        }
        None
    }
}

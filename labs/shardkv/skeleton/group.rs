//! How a clerk or a controller reaches the leader of a group.

use labrpc::{Dialer, Rpc};
use rsm::SubmitError;

/// Calls groups.
#[derive(Debug)]
pub(crate) struct Groups {
    /// `dialer.end(name)` returns a client end for the server with this name.
    dialer: Dialer,
    // Part 5A: remember the leader of each group, to ask it first.
}

impl Groups {
    pub(crate) fn new(dialer: Dialer) -> Groups {
        Groups { dialer }
    }

    /// Sends a request to the servers of a group, until one of them has executed it.
    ///
    /// Unlike the clerk of 4D, it must give up after a while, and return `None`: a group that has
    /// left may never answer again. For a put, the caller must also learn whether an earlier attempt
    /// may have been executed, so change the signature as you need.
    #[allow(dead_code, reason = "the clerk and the controller are not written yet")]
    pub(crate) fn call<T>(
        &self,
        servers: &[String],
        request: &impl Rpc<Reply = Result<T, SubmitError>>,
    ) -> Option<T> {
        let _ = (servers, request, &self.dialer);
        todo!("Part 5A: find the leader of a group")
    }
}

//! Items that are kept only so that code written for earlier releases still compiles.

#![expect(deprecated, reason = "these items call each other")]

use labrt::rand::Rng;
use labrt::time::Duration;
use labworld::Requirement;
pub use labworld::choices::StoryFault;
use raftapi::{RaftView, ServerId, Term};

// `Lives` is not marked deprecated, because `#[deprecated]` does not work on a re-export. It works on a type alias, but
// an alias would break imports of variants, such as `use Lives::Short`.
pub use crate::kv::Incarnations as Lives;
use crate::views::Seen;
use crate::{Applied, Cluster, Failure, Following, KvCluster, Views};

impl Cluster {
    /// See [`labworld::World::note_premise`].
    #[deprecated = "declare a `Premise` with `worth`, and call `witness`"]
    pub fn note_premise(&self, happened: bool, what: &str) {
        self.world().note_premise(happened, what);
    }

    #[doc(hidden)]
    #[deprecated = "use `rng`"]
    pub fn dice(&self, name: &str) -> Rng {
        self.rng(name)
    }

    #[doc(hidden)]
    #[deprecated = "use `enforce`"]
    pub fn insist_on(&self, requirement: Requirement) {
        self.enforce(requirement);
    }
}

impl KvCluster {
    /// Reports a skipped check if the network has lost no requests or no replies. Tests that rely on message loss call
    /// this.
    pub fn expect_losses(&self) {
        let stats = self.stats();
        self.note_premise(stats.requests_lost > 0 && stats.replies_lost > 0, "messages are lost");
    }
}

impl Following {
    /// Records that a server sends AppendEntries.
    #[deprecated = "use `on_append_sent`"]
    pub fn calls(
        &mut self,
        server: ServerId,
        call: u64,
        state: impl FnOnce(ServerId) -> Option<(Term, bool)>,
        now: Duration,
    ) {
        self.on_append_sent(server, call, state, now);
    }

    /// Records that a server has received or handled another server's request.
    #[deprecated = "use `on_request_handled`"]
    pub fn is_busy(&mut self, server: ServerId, now: Duration) {
        self.on_request_handled(server, now);
    }

    /// Records that a server sends its reply to AppendEntries.
    #[deprecated = "use `on_append_answered`"]
    pub fn answers(
        &mut self,
        server: ServerId,
        (call, leader): (u64, ServerId),
        state: impl Fn(ServerId) -> Option<(Term, bool)>,
        now: Duration,
    ) {
        self.on_append_answered(server, leader, call, state, now);
    }

    /// Records that a server asks for votes.
    #[deprecated = "use `on_vote_requested`"]
    pub fn campaigns(
        &mut self,
        server: ServerId,
        term: Option<Term>,
        now: Duration,
    ) -> Result<(), Failure> {
        self.on_vote_requested(server, term, now)
    }
}

impl Views {
    /// Records a server's view, and what `get_state` returned at the same instant.
    #[deprecated = "use `check`"]
    pub fn saw(
        &mut self,
        (server, incarnation): (ServerId, u32),
        state: (Term, bool),
        view: RaftView,
        (began, applied): (Option<Duration>, &Applied),
        now: Duration,
    ) -> Result<(), Failure> {
        self.check_seen(Seen { server, incarnation, view, when: now }, state, began, applied)
    }
}

/// Calls `hook` whenever a task that holds no lock is about to use a lock or a channel in a source file in `folder`.
///
/// This is kept for copies of the released 4C and 4D tests. New tests use `World::hold_up`.
pub fn before_steps_in(folder: &'static str, hook: Box<dyn Fn() + Send + Sync>) {
    // Watch all folders (`""`), and filter only on where a gap ends. When a call into Raft returns, a gap can begin
    // inside Raft and end in `folder`. Watching only `folder` would miss that gap.
    labrt::sim::at_gaps_and_wakeups("", move |gap| {
        if labrt::place::is_in(gap.before, folder) {
            hook();
        }
    });
}

#[doc(hidden)]
#[deprecated = "use `requirements`"]
pub mod demands {
    pub use labworld::Demand;

    pub use crate::requirements::*;
}

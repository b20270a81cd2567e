//! Stepped scenes control the delivery of every message, so that a server's unsafe decision has visible effects.
//!
//! On a normal network, a server that makes a mistake is nearly always outvoted, or corrected by the next message.
//! These scenes let only a minimal majority communicate at a time, and disconnect that majority at the worst moment.
//! Messages are delivered in rounds called *hops*: a request takes one hop, and its reply takes another. There are three
//! stepped scenes:
//!
//! - [`short_reigns`] is a random sequence of leaders. Each leader lasts for only a few hops.
//! - [`rules`] has a directed scenario for each safety rule. The scenario runs in each situation where the rule
//!   applies, and is replayed with paused tasks to look for [`races`].
//! - [`election`] pauses a server's tasks at each point of an election.
//!
//! [`rules`] also has runs that depose paused leaders, and that let commands or snapshots pile up. One of the directed
//! runs, [`bursts`], lets messages flow freely instead.
//!
//! No scene requires the servers to follow its script, so none is penalized merely for behaving differently. Instead,
//! the checker and the [disk probes](crate::faults::durability) catch bugs by examining applied entries and leaders.

mod breakpoints;
mod bursts;
mod director;
pub(super) mod election;
mod network;
mod races;
mod reigns;
mod rules;
mod script;

use labrt::rand::Rng;

use self::director::Director;
pub(super) use self::reigns::short_reigns;
pub use self::rules::RULES_TESTED;
pub(super) use self::rules::{Case, first_case};
use super::stage::Stage;

/// Runs a scene in which messages are delivered and snapshots are taken only when the scene says so.
pub(super) fn play(stage: &Stage, rng: &mut Rng, scene: impl FnOnce(&mut Director<'_>)) {
    let _no_snapshots = stage.injector.shared.no_snapshots.hold();
    let mut director = Director::new(stage, rng);
    scene(&mut director);
    director.network.finish();
}

//! Scenes that deliver every message themselves, to make an unsafe decision do its damage.
//!
//! On a free-running network, a server's mistake is nearly always outvoted or repaired by the next message. These scenes
//! let only bare majorities work together, and stop each of them at the worst moment:
//!
//! - [`short_reigns`] is a random workload of leaders that last only a few messages.
//! - [`rules`] has a directed scenario for each safety rule, and plays it in each context.
//!
//! Neither expects any outcome, so a design that takes another path loses nothing. The checker and the
//! [disk probes](crate::torture::durability) judge what the servers apply, and who leads.

pub(super) mod breakpoints;
mod director;
pub(super) mod network;
mod reigns;
mod rules;

use labrt::rand::Rng;

use self::director::Director;
pub(super) use self::reigns::short_reigns;
pub use self::rules::RULES_TESTED;
pub(super) use self::rules::{Case, first_case};
use super::stage::Stage;

/// Plays a scene, during which no message arrives and no service takes a snapshot unless the scene says so.
pub(super) fn play(stage: &Stage, rng: &mut Rng, scene: impl FnOnce(&mut Director<'_>)) {
    let _no_snapshots = stage.injector.shared.no_snapshots.hold();
    let mut director = Director::new(stage, rng);
    scene(&mut director);
    director.network.finish();
}

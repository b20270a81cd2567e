//! Builds Lab 5's failure reports.
//!
//! A report states only what the tester has recorded in its `Journal`: the key, its shard, the shard's last move, and
//! the groups that replied. It also quotes events from the timeline, where `picture.rs` draws a track for each shard
//! and one for the controllers. `Failure::about` selects the track to quote.

mod answers;
mod configs;
mod waits;

use std::time::Duration;

use labworld::text::{at, seconds};
use shardapi::{GroupId, Shard};

pub(crate) use self::answers::{
    answered_in_outage, no_snapshot, not_deleted, not_served_by_owner, value_from_elsewhere,
    violation, went_back,
};
pub(crate) use self::configs::{invented_config, not_published, old_config, two_configs};
pub(crate) use self::waits::{stuck_clerk, stuck_constructor, stuck_controller, stuck_in_store};
use crate::journal::{Journal, Journey};

/// Returns the latest move of the shard that holds `key`. Ignores moves that were proposed after the time `by`.
fn last_move(journal: &Journal, key: &str, by: Duration) -> Option<Journey> {
    journal.journeys(Shard::of(key)).into_iter().rfind(|journey| journey.proposed <= by)
}

/// Describes a key's shard and the shard's [`last_move`]. If a recent proposal named a different owner for the shard
/// but lost to a competing proposal, the description mentions that too.
fn whereabouts(journal: &Journal, key: &str, by: Duration) -> String {
    let shard = Shard::of(key);
    let place = match last_move(journal, key, by) {
        None => format!("which has belonged to {} from the start", GroupId::FIRST),
        Some(Journey { step, num, proposed, published }) => {
            let when = match published {
                Some(end) => format!("{} s to {} s", seconds(proposed), seconds(end)),
                None => format!("proposed {}", at(proposed)),
            };
            format!("which {num} moves from {} to {} ({when})", step.from, step.to)
        }
    };
    format!("{key:?} is in {shard}, {place}.{}", loser(journal, shard).unwrap_or_default())
}

/// Describes a recent losing proposal that would have given `shard` to a different group, if there is one. A proposed
/// configuration loses when another configuration with the same number is published.
fn loser(journal: &Journal, shard: Shard) -> Option<String> {
    journal.published.iter().rev().take(3).find_map(|winner| {
        let num = winner.config.num;
        let lost = journal
            .proposals_for(num)
            .find(|proposal| proposal.config.owner(shard) != winner.config.owner(shard))?;
        Some(format!(
            " {}'s rival {num}, with the shard at {}, has lost.",
            lost.by,
            lost.config.owner(shard)
        ))
    })
}

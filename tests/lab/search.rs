//! Systematic exploration: small clusters, few commands, and combinations of up to three faults.

use labrunner::search::Limits;
use labstress::search::{self, Pace};

/// Raft's properties hold for two commands given one at a time, no matter which messages are lost or late, or when a
/// server crashes (Raft 5, Figure 3).
#[test]
fn two_commands() {
    labsystem::lab("search", "search: two commands, one by one").searched(LIMITS).run(|cluster| {
        search::commands(cluster, 2, Pace::OneByOne);
    });
}

/// Raft's properties also hold if the second command is given before the first is committed (Raft 5.3).
#[test]
fn two_commands_together() {
    labsystem::lab("search", "search: two commands, together").searched(LIMITS).run(|cluster| {
        search::commands(cluster, 2, Pace::Together);
    });
}

/// The limits of `cargo test search`, unless `LAB_SEARCH` and `LAB_DEVIATIONS` set others.
const LIMITS: Limits = Limits { runs: 4000, deviations: 3 };

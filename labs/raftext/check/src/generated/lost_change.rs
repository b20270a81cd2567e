//! A scene in which an isolated leader accepts some commands and a membership change. The other servers continue
//! without it, and later repair its log with entries or a snapshot. The old leader must then discard the change
//! (dissertation 4.1).

use labrt::rand::Rng;
use rand::RngExt as _;

use super::requests;
use crate::{ExtCluster, HEARTBEAT};

pub(super) fn play(cluster: &ExtCluster, rng: &mut Rng) {
    let old = cluster.expect_calm();
    if !cluster.is_majority(&cluster.all_but(&[old])) {
        return;
    }
    cluster.split_off(&[old]);
    // Submit a random number of commands first, to vary the log index of the membership change. A snapshot may later
    // repair the old leader's log, and that snapshot can then end either before or after the change's index.
    for _ in 0..rng.random_range(0..12) {
        cluster.propose(old);
    }
    cluster.world().count_moment(
        "an isolated leader begins a change",
        requests::change_any(cluster, old, rng),
    );
    for _ in 0..rng.random_range(1..4) {
        cluster.expect_progress_while("only the old leader is isolated");
    }
    cluster.heal();
    cluster.sleep(HEARTBEAT);
    if rng.random_bool(0.2) {
        cluster.reboot(old);
    }
    cluster.expect_changes_to_end();
    if cluster.configuration().is_voter(old) {
        cluster.expect_to_know_the_members(old);
    }
}

//! A scene in which a voter is removed and then added back as a learner. While the server is a voter, the scene holds
//! back all messages to and from it, including the messages of a leadership transfer. The messages arrive once the
//! server is a learner, and must not make it start an election (dissertation 3.10, 4.2.1).

use labrt::rand::Rng;
use rand::seq::IndexedRandom as _;

use crate::{ExtCluster, HEARTBEAT};

pub(super) fn play(cluster: &ExtCluster, rng: &mut Rng) {
    let leader = cluster.expect_calm();
    let Some(&server) = cluster.other_voters(leader).choose(rng) else { return };
    let others = cluster.other_voters(server);
    if !cluster.is_majority(&others) {
        return;
    }
    let held = cluster.hold_messages(|from, to| from == server || to == server);
    cluster.world().count_moment(
        "a transfer begins before a demotion",
        cluster.begin_transfer(leader, server),
    );
    cluster.expect_change_to(&others, &[]);
    drop(held);

    cluster.expect_members(&others, &[server]);
    cluster.release(|_| true);
    cluster.expect_no_campaign_of(server, HEARTBEAT);
}

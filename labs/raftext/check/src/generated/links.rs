//! A scene in which random links are cut and stay cut. The expected outcome depends on which
//! servers can still reach each other in both directions (dissertation 6.2, 9.6).

use labrt::rand::Rng;
use labstress::generated::pick;
use raftapi::ServerId;
use rand::RngExt as _;

use crate::{ExtCluster, TIMEOUT};

/// The links that drop all messages, as (sender, receiver) pairs.
struct Cut(Vec<(ServerId, ServerId)>);

impl Cut {
    fn draw(cluster: &ExtCluster, leader: ServerId, rng: &mut Rng) -> Cut {
        let of_others = pick(rng, &[(2, 0.0), (2, 0.3), (1, 0.6)]);
        let of_leader = pick(rng, &[(1, 0.4), (1, 0.8)]);
        let mut links = Vec::new();
        for one in cluster.servers() {
            for other in cluster.servers().filter(|other| one < *other) {
                let share = if one == leader || other == leader { of_leader } else { of_others };
                let both = [(one, other), (other, one)];
                if rng.random_bool(share) {
                    links.extend_from_slice(pick(
                        rng,
                        &[(2, &both[..]), (1, &both[..1]), (1, &both[1..])],
                    ));
                }
            }
        }
        Cut(links)
    }

    fn connects(&self, one: ServerId, other: ServerId) -> bool {
        !self.0.contains(&(one, other)) && !self.0.contains(&(other, one))
    }

    /// Returns the servers that can exchange messages with `server` in both directions, including `server` itself.
    fn side_of(&self, cluster: &ExtCluster, server: ServerId) -> Vec<ServerId> {
        cluster.servers().filter(|other| self.connects(server, *other)).collect()
    }

    fn leaves_a_connected_majority(&self, cluster: &ExtCluster) -> bool {
        (0..1_u32 << cluster.len()).any(|set| {
            let group: Vec<_> =
                cluster.servers().filter(|server| (set >> server.0) & 1 == 1).collect();
            let reaches_all =
                |one: &ServerId| group.iter().all(|other| self.connects(*one, *other));
            cluster.is_majority(&group) && group.iter().all(reaches_all)
        })
    }
}

pub(super) fn play(cluster: &ExtCluster, rng: &mut Rng) {
    let leader = cluster.expect_calm();
    let term = cluster.term_of(leader);
    let cut = Cut::draw(cluster, leader, rng);
    let names: Vec<_> = cut.0.iter().map(|(from, to)| format!("{from} to {to}")).collect();
    let situation = format!("these links are cut: {}", names.join(", "));
    let _cut = cluster.lose_messages_on(cut.0.clone());
    let _load = rng.random_bool(0.5).then(|| cluster.keep_writing(TIMEOUT / 3));

    let side = cut.side_of(cluster, leader);
    if cluster.is_majority(&side) {
        return cluster.expect_leader_stays(leader, 2 * TIMEOUT, &situation);
    }
    cluster.expect_to_give_up(leader, &side);
    if cut.leaves_a_connected_majority(cluster) {
        cluster.expect_progress_while(&situation);
    } else if !cluster.servers().any(|server| cluster.is_majority(&cut.side_of(cluster, server))) {
        cluster.sleep(2 * TIMEOUT);
        cluster.expect_terms_at_most(term, &cluster.all_but(&[]));
    }
}

//! A scene in which one leader makes many membership changes in a row, often with a bare majority. No change removes
//! the leader or takes away its majority, so it must not step down (dissertation 4.2.3, 6.2).

use labrpc::{Conditions, DelayRange};
use labrt::rand::Rng;
use labstress::generated::pick;
use raftapi::ServerId;
use raftext::Configuration;
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

use super::requests::{add_all_as_learners, other_voters};
use crate::configurations::{PossibleVoters, can_decide};
use crate::{ExtCluster, HEARTBEAT, TIMEOUT, configuration};

pub(super) fn play(cluster: &ExtCluster, rng: &mut Rng) {
    let leader = add_all_as_learners(cluster);
    let term = cluster.term_of(leader);
    let mut away = cluster.other_voters(leader);
    away.shuffle(rng);
    away.truncate(pick(rng, &[(3, cluster.voters().len() - cluster.quorum().needed()), (1, 0)]));
    let present = cluster.all_but(&away);
    cluster.disconnect_each(&away);
    if rng.random_bool(0.9) {
        let delay = DelayRange::millis(18, 20);
        cluster.set_conditions(Conditions { delay, ..Conditions::reliable() });
    }
    // A leader steps down unless it has recently heard from a majority. Wait for an election timeout, so that older
    // messages no longer count as recent: the votes that elected the leader, and replies from disconnected servers.
    cluster.sleep(TIMEOUT);

    // Limit the number of learners. The remaining non-voters stay outside the configuration, but keep running.
    let most_learners = pick(rng, &[(3, 1), (1, 3)]);
    for _ in 0..rng.random_range(26..40) {
        let Some(voters) = draw_voters(cluster, leader, &present, rng) else { break };
        let learners: Vec<_> = present
            .iter()
            .copied()
            .filter(|server| !voters.contains(server))
            .take(most_learners)
            .collect();
        let situation = format!(
            "the configuration changes from {} to {}",
            cluster.configuration(),
            configuration(&voters, &learners)
        );
        if rng.random_bool(0.15) {
            cluster.begin_read(leader);
        }
        cluster.expect_change_to(&voters, &learners);
        cluster.expect_to_lead(leader, term, &situation, "");
    }
    cluster.expect_read_succeeds(leader, "a majority of the voters is connected");

    cluster.set_conditions(Conditions::reliable());
    cluster.connect_each(&away);
    cluster.sleep(if away.is_empty() { HEARTBEAT } else { TIMEOUT });
    cluster.expect_to_lead(leader, term, "all servers are connected after changes", "");
}

/// Picks the voters for the next configuration, such that the `present` servers can complete the change on their own.
/// Prefers a set in which the `present` servers are only just a majority. Returns `None` if it finds no suitable set.
fn draw_voters(
    cluster: &ExtCluster,
    leader: ServerId,
    present: &[ServerId],
    rng: &mut Rng,
) -> Option<Vec<ServerId>> {
    let current = cluster.configuration();
    let takes_large_steps = cluster.history().configurations.has_a_large_step();
    let is_possible = |voters: &Vec<ServerId>| {
        let next = Configuration::of_voters(voters.iter().copied());
        // A solution may reach `next` by adding or removing one voter at a time, in any order. The `present` servers
        // must then be a majority of every intermediate voter set.
        let between = PossibleVoters::of(&[&current.voters, &next.voters]);
        let keeps_majority = between.have_a_majority_in(&present.iter().copied().collect())
            || takes_large_steps && can_decide(&next, present);
        keeps_majority && next.is_voter(leader) && next.voters != current.voters
    };
    let to_spare = |voters: &Vec<ServerId>| {
        voters.iter().filter(|voter| present.contains(voter)).count() - voters.len() / 2 - 1
    };
    (0..30).map(|_| other_voters(&current, rng)).filter(is_possible).take(12).min_by_key(to_spare)
}

//! Checks that a candidate becomes a follower when it hears from the winner of its term (Raft 5.2; Figure 2,
//! "Candidates").

use labrecord::raft::hints;
use labrt::sim;
use labrt::time::Duration;
use labtester::Failure;
use labtester::text::{at, span};
use raftapi::ServerId;

use super::race::next;
use crate::generated::stepped::director::Director;

/// The loser of an election should not campaign again right after the winner's heartbeat. The run fails if that happens
/// in this many elections in a row. Once is not enough, because a correct candidate's timer may expire just as the
/// heartbeat arrives.
const REPEATS: usize = 5;

/// The maximum number of attempts to set up the election.
const ATTEMPTS: usize = 3 * REPEATS;

/// How long to watch the losing candidate after it receives the winner's heartbeat. This is well below any election
/// timeout.
const WATCHED: Duration = Duration::from_millis(30);

pub(super) fn check(director: &Director<'_>, servers: &[ServerId]) {
    let Director { cluster, network, .. } = director;
    let (voter, winner, loser) = (servers[0], servers[1], servers[2]);
    let mut repeats = 0;
    for _ in 0..ATTEMPTS {
        network.script.begin(|| "a lost election".to_owned());
        network
            .script
            .cast(|| format!("the voter is {voter}, the winner {winner}, the loser {loser}"));
        let term = next(director.install_leader(voter));
        director.nominate(winner, term, &[voter]);
        director.nominate(loser, term, &[voter]);
        director.collect_votes(winner, &[voter, loser]);
        if cluster.look(winner) != Some((term, true)) || network.term(loser) != term {
            continue;
        }
        director.time_out(winner);
        let heard_at = sim::elapsed();
        if network.term(loser) != term || !network.hop(winner, &[loser]) {
            continue;
        }
        cluster.sleep(WATCHED);
        let later = network.term(loser);
        if later == term || !cluster.all_faults_applied() {
            return;
        }
        repeats += 1;
        if repeats == REPEATS {
            Failure::liveness("a server started an election although it heard from its leader")
                .servers([winner, loser])
                .term(term)
                .expected("a candidate that hears from the leader of its term becomes a follower (Raft 5.2, Figure 2, Candidates)")
                .observed(format!(
                    "{loser} was a candidate in {term} when a heartbeat from its leader {winner} arrived {}. \
                     Within {} it was in {later}. This happened in {REPEATS} elections out of {REPEATS}",
                    at(heard_at),
                    span(WATCHED)
                ))
                .hint(hints::HEEDS_LEADER)
                .raise();
        }
    }
}

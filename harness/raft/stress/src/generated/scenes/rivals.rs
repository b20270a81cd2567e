//! Candidates of one term that ask the same voters, one after the other. If a voter forgets or repeats its vote, or a
//! candidate miscounts, the term gets two leaders.
//!
//! The tester cannot set a server's timer. But a follower that is paused until its timer has expired campaigns as soon
//! as it resumes, in the term after the last that it knew.

use labrt::rand::Rng;
use labrt::time::Duration;
use labtester::cluster::Pause;
use raftapi::{ServerId, Term};
use rand::RngExt as _;
use rand::seq::SliceRandom as _;

use crate::generated::setting::pick;
use crate::generated::stage::{Stage, TIMEOUT};

pub(super) fn rivals(stage: &mut Stage, dice: &mut Rng) {
    let all = stage.all();
    stage.heal();
    let Some(leader) = stage.wait_for_leader(&all, 2 * TIMEOUT) else { return };
    stage.cluster.sleep(Duration::from_millis(150)); // until all know its term
    let mut voters = stage.cluster.shuffled(dice);
    voters.sort_by_key(|server| *server != leader);
    let candidates = voters.split_off(stage.majority() - 1);

    // These services take their snapshots after their servers have voted.
    let is_held = |_: &&ServerId| dice.random_bool(0.3);
    let mut held: Vec<_> =
        voters.iter().filter(is_held).map(|it| stage.injector.hold_service(*it)).collect();
    stage.write(&all, u64::from(!held.is_empty()), dice);

    let mut pauses: Vec<(ServerId, Pause)> = Vec::new();
    for (n, &candidate) in candidates.iter().enumerate() {
        let awake = [&voters, &candidates[n + 1..]].concat();
        stage.link_only(&awake);
        pauses.push((candidate, stage.cluster.pause(candidate)));
        // The first candidate may then lose, and only tell the voters of the new term.
        if n == 0 && candidates.len() > 2 && dice.random_bool(0.6) {
            stage.write(&awake, 1, dice);
            stage.cluster.sleep(Duration::from_millis(30));
        }
    }
    // Only the old leader's heartbeats keep the voters in their term. Some leaders need a majority for that.
    stage.cluster.sleep(pick(dice, &[(2, TIMEOUT), (1, TIMEOUT / 2)]));

    let mut won: Option<Term> = None;
    for (candidate, pause) in pauses {
        // Earlier candidates may be asked as well, the last one first.
        match dice.random_range(0..10) {
            0..3 => voters.rotate_right(1),
            3..5 => voters.shuffle(dice),
            _ => {}
        }
        let asked = &voters[..stage.majority() - 1];
        stage.link_only(&[asked, &[candidate]].concat());
        drop(pause);
        if let Some((term, leads)) = campaign(stage, candidate) {
            stage.cluster.measures().count("late-rivals", u64::from(won == Some(term)));
            won = won.or(leads.then_some(term));
        }
        if won.is_some() {
            held.clear();
        }
        // The voters may hear from the winner, and may crash.
        if dice.random_bool(0.7) {
            stage.cluster.sleep(Duration::from_millis(15) + stage.round_trip());
        }
        // A winner that then reaches nobody may step down within its term.
        if won.is_some() && dice.random_bool(0.3) {
            stage.link_only(&[]);
            stage.cluster.sleep(TIMEOUT.mul_f64(dice.random_range(0.3..1.0)));
        }
        voters.push(candidate);
        let probability = pick(dice, &[(3, 1.0), (1, 0.5), (1, 0.0)]);
        for &voter in &voters {
            stage.maybe_restart(voter, probability, dice);
        }
    }
}

/// Waits until a server that has just resumed has asked for votes and got the replies. Returns its state then.
fn campaign(stage: &Stage, candidate: ServerId) -> Option<(Term, bool)> {
    // Some servers check their timer only occasionally.
    stage.wait_for_leader(&[candidate], Duration::from_millis(40) + 2 * stage.round_trip());
    stage.cluster.look(candidate)
}

//! Candidates of one term that ask the same voters, one after the other. If a voter forgets or repeats its vote, or a
//! candidate miscounts, the term gets two leaders.
//!
//! All candidates campaign while their requests are held back. So each rival's request is at hand at the moment at which
//! a vote has counted, or the voter has restarted from what it had saved by then.

use labrpc::MessageKind;
use labrt::rand::Rng;
use labrt::time::Duration;
use raftapi::{ServerId, Term};
use rand::RngExt as _;

use crate::generated::clocks::{hurry, jump};
use crate::generated::setting::{Cuts, pick};
use crate::generated::stage::{Stage, TIMEOUT};

pub(super) fn rivals(stage: &mut Stage, dice: &mut Rng) {
    let mut voters = stage.cluster.shuffled(dice);
    stage.heal();
    stage.hasten(|_, _| true);
    stage.cluster.sleep(2 * stage.round_trip());
    let Some(leader) = stage.elect(&voters) else { return };
    voters.sort_by_key(|server| *server != leader);
    let mut candidates = voters.split_off(stage.majority() - 1);

    // These services take their snapshots after their servers have voted.
    let is_held = |_: &&ServerId| dice.random_bool(0.3);
    let mut held: Vec<_> =
        voters.iter().filter(is_held).map(|it| stage.injector.hold_service(*it)).collect();
    spread(stage, leader, u64::from(!held.is_empty()), dice);
    // The first candidate then loses, and only tells the voters of the new term.
    if candidates.len() > 2 && dice.random_bool(0.6) {
        stage.split_off(&candidates[..1]);
        spread(stage, leader, 1, dice);
    }

    stage.cut_links_with(Cuts::Slow, |_, _| true);
    nominate(stage, leader, &voters, &mut candidates, dice);
    let mut won: Option<Term> = None;
    let mut earlier = Vec::new();
    for candidate in candidates {
        if let Some((term, leads)) = campaign(stage, candidate, &voters, &earlier, dice) {
            stage.cluster.measures().count("late-rivals", u64::from(won == Some(term)));
            won = won.or(leads.then_some(term));
        }
        if won.is_some() && !held.is_empty() {
            held.clear();
            stage.cluster.sleep(Duration::from_millis(15));
        }
        // A winner that reaches nobody may step down within its term.
        if dice.random_bool(0.5) && stage.cluster.leads(candidate) {
            jump(&stage.cluster, candidate, TIMEOUT, || !stage.cluster.leads(candidate));
        }
        earlier.push(candidate);
        let probability = pick(dice, &[(3, 1.0), (1, 0.5), (1, 0.0)]);
        for &voter in voters.iter().chain(&earlier) {
            stage.maybe_restart(voter, probability, dice);
        }
    }
}

/// Gives the leader some commands, and lets the servers that it reaches learn all that it knows.
fn spread(stage: &mut Stage, leader: ServerId, commands: u64, dice: &mut Rng) {
    stage.load.give(leader, commands, dice);
    stage.beat(leader, 2);
}

/// Lets the candidates begin their elections. Those that do not are removed.
fn nominate(
    stage: &Stage,
    leader: ServerId,
    voters: &[ServerId],
    candidates: &mut Vec<ServerId>,
    dice: &mut Rng,
) {
    let term_of = |server| stage.cluster.look(server).map(|(term, _)| term);
    let term = term_of(leader);
    // Some servers refuse to vote while they know of a leader.
    let probability = pick(dice, &[(1, 1.0), (1, 0.0)]);
    for &voter in voters {
        stage.maybe_restart(voter, probability, dice);
    }
    for &candidate in &*candidates {
        hurry(&stage.cluster, candidate);
    }
    // Some ask for pre-votes first: these requests arrive, and then their replies.
    for _ in 0..2 {
        let mut polling = stage.all();
        polling.retain(|server| term_of(*server) <= term);
        if candidates.iter().any(|candidate| polling.contains(candidate)) {
            stage.hasten(|from, _| polling.contains(&from));
            stage.cluster.sleep(Duration::from_millis(1));
        }
    }
    candidates.retain(|candidate| term_of(*candidate) > term);
}

/// Lets a candidate's requests reach the voters and the earlier candidates, and returns its state once it has the replies.
fn campaign(
    stage: &Stage,
    candidate: ServerId,
    voters: &[ServerId],
    earlier: &[ServerId],
    dice: &mut Rng,
) -> Option<(Term, bool)> {
    // In a second round the voters hear from the winner.
    for _ in 0..dice.random_range(1..=2) {
        stage.hasten(|from, to| {
            from == candidate && (voters.contains(&to) || earlier.contains(&to))
        });
        // Some servers handle messages only every few milliseconds.
        stage.cluster.sleep(Duration::from_millis(12));
        // Some answer with a request of their own. But a request of the winner would end this election.
        stage.hasten_by_kind(|kind, from, to| {
            to == candidate && (kind == MessageKind::Reply || voters.contains(&from))
        });
        stage.wait_for_leader(&[candidate], Duration::from_millis(12));
    }
    stage.cluster.look(candidate)
}

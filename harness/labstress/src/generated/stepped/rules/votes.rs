//! Scenarios for the rules on granting and counting votes (Raft 5.2, 5.4.1).

use labtester::Purpose;
use raftapi::{ServerId, Term};

use super::Condition::{Compacted, Restart, SameCandidate};
use super::Path::{Append, AppendReply, Snapshot, SnapshotReply, Vote, VoteReply};
use super::{Cast, Context, Side};
use crate::generated::links::HEARTBEAT;
use crate::generated::stepped::director::{Director, Others, without};

/// Tests that a server votes only once per term. The pivot (the server under test) votes for `winner`, and then handles
/// another message, which must not make it forget that vote. `rival` then asks for the pivot's vote in the same term.
pub(super) fn one_vote(director: &Director<'_>, context: Context, leader: ServerId) -> Option<()> {
    let is_same = context.has(SameCandidate);
    let side = match context.path {
        AppendReply | SnapshotReply => Side::Pivot,
        // With `SameCandidate`, `winner` is also the candidate in the preliminary election below, so `winner` must not
        // be the initial leader. `Side::Far` makes `rival` the initial leader.
        _ if is_same => Side::Far,
        _ => Side::Near,
    };
    let cast = Cast::new(director, leader, side);
    let (network, all) = (&director.network, director.all_but(&[]));
    let [pivot, winner, rival] = cast.heads();
    let (previous, other) = if is_same { (winner, rival) } else { (rival, winner) };
    let leader = if side == Side::Pivot { pivot } else { other };

    // Prepare the message that `pivot` will receive after it votes. Depending on `context.path`, the message is a
    // request from `winner`, a request from the old leader, or a reply to an earlier request from `pivot`.
    let (mut old_request, mut own_request) = (None, None);
    match context.path {
        Append | Snapshot if director.chance(0.25) => {
            old_request = Some(director.delay_needless_request((leader, pivot), context.path)?);
        }
        // This arm leaves the pivot's log up to date. The next arm makes the pivot miss an entry, so that it will
        // reject the first heartbeat from `winner`.
        Append if !director.part.has_commands() || director.chance(0.5) => {}
        Append | Snapshot => {
            director.commit(leader, &without(&all, pivot))?;
            director.catch_up(leader, &without(&all, pivot))?;
        }
        AppendReply | SnapshotReply => {
            own_request = Some(director.delay_needless_request((pivot, rival), context.path)?);
        }
        VoteReply => {
            own_request =
                Some(director.delay_campaign(pivot, director.next_term(&all), &all, &[rival])?);
        }
        Vote => {}
    }

    // Sometimes make the rival's log more up to date than the winner's.
    if leader == rival && director.chance(0.5) {
        director.start(rival, 1);
    }

    // Hold a preliminary election, in which `pivot` votes for the candidate `previous`. The pivot's reply is lost.
    network.lose(|_| true);
    director.nominate(previous, director.next_term(&all), &all)?;
    if context.path == Vote && !is_same && director.chance(0.5) {
        old_request = network.delay(&[previous], &cast.pivots);
    }
    director.deliver(&[previous], &[&cast.pivots[..], &[leader]].concat())?;
    director.lose_answers(&all, previous);

    // Two candidates campaign in the next term, and the rival's requests are delayed.
    let term = director.next_term(&all);
    let rival_requests = director.delay_campaign(
        rival,
        term,
        &all,
        &[&cast.near[..], &cast.far_majority()].concat(),
    )?;
    director.nominate(winner, term, &all)?;
    let mut late_reply = None;
    if let Some(request) = own_request {
        network.release(request)?;
        late_reply = Some(network.delay(&[rival], &[pivot])?);
    }
    // Sometimes let the pivot learn the new term first, so that granting the vote changes only `votedFor`.
    if let Some(reply) = late_reply.take_if(|_| context.is_slow || director.chance(0.5)) {
        network.release(reply)?;
    }
    if context.is_slow {
        let _step = network.script.step(|| format!("restart {pivot} as soon as its vote arrives"));
        let (cluster, voters, ends) = (director.cluster, cast.near_majority(), [winner]);
        let has_won = || {
            network.deliver(|it| it.goes(&ends, &voters) || it.goes(&voters, &ends));
            cluster.leads(winner)
        };
        cluster.restart_on_answer(pivot, Purpose::Vote, HEARTBEAT, || (), has_won);
        cluster.connect(pivot);
    }
    director.collect_votes(winner, &cast.near_majority())?;

    match (late_reply.or(old_request), context.path) {
        (Some(message), _) => network.release(message)?,
        (None, Append) => {
            for _ in 0..director.draw(1..5) {
                network.hop(winner, &cast.pivots);
            }
        }
        (None, Snapshot) => {
            director.await_snapshot((winner, pivot), Others::Arrive)?;
            director.deliver(&[winner], &[pivot])?;
        }
        (None, _) => {}
    }
    // Sometimes the pivot moves on to a later term, in which its vote is free again. It learns that term from a reply.
    if !context.has(Restart) && director.chance(if director.is_racing() { 0.7 } else { 0.1 }) {
        let near_majority = cast.near_majority();
        director.nominate(pivot, term.next(), &near_majority)?;
        director.depose(winner, &[pivot])?;
        director.nominate(winner, Term(term.0 + 3), &near_majority)?;
        director.nominate(pivot, Term(term.0 + 2), &near_majority)?;
        network.exchange(pivot, &[winner]);
    }
    context.compact_and_restart(director, &cast.pivots);

    network.release(rival_requests)?;
    director.collect_votes(rival, &cast.far_majority());
    Some(())
}

/// Tests that a leader remembers voting for itself. The pivot (the server under test) wins an election, and sometimes
/// steps down without changing its term. `rival` then asks for the pivot's vote in the same term.
pub(super) fn own_vote(director: &Director<'_>, context: Context, leader: ServerId) -> Option<()> {
    let side = if director.chance(0.5) { Side::Far } else { Side::Near };
    let cast = Cast::new(director, leader, side);
    let (network, all) = (&director.network, director.all_but(&[]));
    let [pivot, _, rival] = cast.heads();

    // Sometimes make the rival's log more up to date than the pivot's.
    if side == Side::Far {
        director.start(rival, 1);
        director.depose(rival, &all)?;
    }
    let previous = if context.has(SameCandidate) { rival } else { pivot };
    director.nominate(previous, director.next_term(&all), &all)?;
    director.deliver(&[previous], &all)?;
    director.lose_answers(&all, previous);

    let term = director.next_term(&all);
    let rival_requests = director.delay_campaign(rival, term, &all, &all)?;
    director.nominate(pivot, term, &all)?;
    director.collect_votes(pivot, &cast.near_majority())?;
    if director.chance(0.5) {
        director.expire(&[pivot]);
    }
    context.compact_and_restart(director, &cast.pivots);

    network.release(rival_requests)?;
    director.collect_votes(rival, &cast.far_majority());
    Some(())
}

/// Tests that a voter refuses a candidate with a shorter log. A majority commits an entry, and then a server whose log
/// lacks only that entry campaigns.
pub(super) fn shorter_log(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let is_same = context.has(SameCandidate);
    let side = if is_same || director.chance(0.5) { Side::Pivot } else { Side::Near };
    let cast = Cast::new(director, leader, side);
    let all = director.all_but(&[]);
    let [pivot, near, rival] = cast.heads();
    let leader = if side == Side::Pivot && !is_same { pivot } else { near };

    if is_same {
        // `pivot` votes for `rival`. The other servers then elect `near`, without the pivot taking part.
        let (term, rest) = (director.next_term(&all), director.all_but(&[pivot, rival]));
        let requests = director.delay_campaign(rival, term, &all, &[pivot])?;
        if director.cluster.is_majority(&rest) {
            // Elect `near` in the rival's term. A newer term would clear the pivot's vote for `rival`.
            director.nominate(near, term, &rest)?;
            director.network.release(requests)?;
            director.collect_votes(near, &rest)?;
        } else {
            director.network.release(requests)?;
            director.elect(near, &without(&all, pivot))?;
        }
    }
    challenge_with_outdated_log(director, context, &cast, leader)
}

/// Tests that a voter refuses a candidate whose log ends in an older term. `rival` appends entries that no other server
/// has. A majority of the servers, not including `rival`, then commits a different entry in a newer term. Finally,
/// `rival` campaigns.
pub(super) fn older_log(director: &Director<'_>, context: Context, leader: ServerId) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Far);
    let [pivot, near, rival] = cast.heads();

    director.start(rival, director.draw(1..5))?;
    let leader = if director.chance(0.5) { pivot } else { near };
    director.elect(leader, &cast.near_majority())?;
    challenge_with_outdated_log(director, context, &cast, leader)
}

fn challenge_with_outdated_log(
    director: &Director<'_>,
    context: Context,
    cast: &Cast,
    leader: ServerId,
) -> Option<()> {
    let (near_majority, far_majority) = (cast.near_majority(), cast.far_majority());
    let [pivot, _, rival] = cast.heads();
    // Sometimes the rival campaigns first, and its log becomes outdated only while its requests are delayed.
    if !director.cluster.leads(rival) && (director.is_racing() || director.chance(0.1)) {
        let term = director.next_term(&far_majority);
        let requests = director.delay_campaign(rival, term, &far_majority, &far_majority)?;
        director.commit(leader, &near_majority)?;
        context.compact_and_restart(director, &cast.pivots);
        director.network.release(requests)?;
        director.collect_votes(rival, &far_majority);
        return Some(());
    }
    director.commit(leader, &near_majority)?;
    if context.has(Compacted) {
        // Let the pivots apply every entry so far, so that the snapshot taken below covers their whole log. Sometimes
        // commit one more entry, which the snapshot will not cover.
        director.catch_up(leader, &cast.pivots)?;
        if director.chance(0.3) {
            director.commit(leader, &near_majority)?;
        }
    }
    context.compact_and_restart(director, &cast.pivots);

    // Vary the pivot's state before `rival` asks for its vote. Sometimes the pivot times out and becomes a candidate.
    // Sometimes it wins an election, but then reaches no other server during that term.
    if !director.cluster.leads(pivot) && !context.has(SameCandidate) {
        match director.draw(0..4) {
            0 => director.expire(&[pivot]),
            1 => {
                director.elect(pivot, &far_majority)?;
                director.start(pivot, director.draw(0..3));
                director.expire(&[pivot]);
            }
            _ => {}
        }
    }
    director.depose(rival, &near_majority)?;
    director.network.lose(|_| true);
    let requests = director.delay_campaign(
        rival,
        director.next_term(&far_majority),
        &far_majority,
        &far_majority,
    )?;
    // If `pivot` is the leader, sometimes make it learn the new term before the rival's vote request arrives. It learns
    // the term from the rival's reply to a heartbeat.
    if director.cluster.leads(pivot) && director.chance(0.5) {
        director.exchange_until(pivot, &[rival], || !director.cluster.leads(pivot));
    }
    director.network.release(requests)?;
    director.collect_votes(rival, &far_majority);
    Some(())
}

/// Tests that a candidate needs a majority. The pivot (the server under test) campaigns, and gets one vote too few. The
/// remaining servers vote for a rival, and so refuse the pivot.
pub(super) fn too_few_votes(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Near);
    let (network, all) = (&director.network, director.all_but(&[]));
    let [pivot, _, rival] = cast.heads();
    let supporters = [&cast.near[1..], &cast.pivots].concat();

    director.nominate(pivot, director.next_term(&all), &all)?;
    if context.has(SameCandidate) {
        network.exchange(pivot, &supporters);
    }
    let term = director.next_term(&all);
    let rival_requests = director.delay_campaign(rival, term, &all, &all)?;
    director.nominate(pivot, term, &all)?;
    network.exchange(pivot, &supporters);
    // Sometimes wait and deliver again, because some candidates resend their requests and could count a vote twice.
    if director.chance(0.3) {
        director.cluster.sleep(HEARTBEAT);
        network.exchange(pivot, &supporters);
    }

    network.release(rival_requests)?;
    director.collect_votes(rival, &all);
    director.collect_votes(pivot, &all);
    if director.chance(0.5) {
        director.expect_campaign(pivot);
    }
    Some(())
}

/// Tests that a candidate ignores votes from an earlier term. The pivot (the server under test) campaigns, but its
/// messages are delayed. The votes arrive only after the pivot has entered a later term, which another server wins.
pub(super) fn stale_votes(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Far);
    let (network, all) = (&director.network, director.all_but(&[]));
    let [pivot, winner, _] = cast.heads();
    let others = without(&all, pivot);

    director.nominate(pivot, director.next_term(&all), &all)?;
    // Sometimes let `pivot` receive one vote now. Do this only in a larger cluster, where that vote does not give
    // `pivot` a majority. The other votes are delayed below.
    if cast.far.len() > 1 && director.chance(0.5) {
        director.deliver(&[pivot], &cast.far[1..])?;
        director.deliver(&cast.far[1..], &[pivot])?;
    }
    let delayed = if director.chance(0.25) {
        network.delay(&[pivot], &others)?
    } else {
        director.deliver(&[pivot], &others)?;
        network.delay(&others, &[pivot])?
    };

    let term = director.next_term(&all);
    let winners_request = director.delay_campaign(winner, term, &others, &[pivot])?;
    director.collect_votes(winner, &others)?;
    match context.path {
        Vote => network.release(winners_request)?,
        Append => director.deliver(&[winner], &[pivot])?,
        Snapshot => {
            director.commit(winner, &others)?;
            director.await_snapshot((winner, pivot), Others::AreLost)?;
            director.deliver(&[winner], &[pivot])?;
        }
        _ => director.nominate(pivot, term, &others)?,
    }
    network.release(delayed)?;
    director.collect_votes(pivot, &others);
    director.expect_campaign(pivot);
    Some(())
}

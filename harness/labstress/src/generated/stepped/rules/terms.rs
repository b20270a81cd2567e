//! Scenarios that test two rules: a server adopts a newer term, and it rejects requests from an older term (Raft 5.1;
//! Figure 2, "All Servers").

use labrt::sim;
use labtester::Failure;
use labtester::text::at;
use raftapi::ServerId;
use raftapi::harness::Disk as _;

use super::Condition::SameCandidate;
use super::Path::{self, Append, AppendReply, Snapshot, SnapshotReply, Vote, VoteReply};
use super::{Cast, Context, Side};
use crate::generated::links::{HEARTBEAT, MOMENT};
use crate::generated::setting::Part;
use crate::generated::stepped::director::{Content, Director, Others, without};

/// The pivot (the server under test) remains leader while the others elect a successor. The pivot learns the new term
/// from a single message. It is then offered more commands, which it must refuse.
pub(super) fn leader_steps_down(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Pivot);
    let (network, all) = (&director.network, director.all_but(&[]));
    let [pivot, successor, _] = cast.heads();
    let others = without(&all, pivot);

    let mut own_request = None;
    match context.path {
        AppendReply | SnapshotReply => {
            own_request = Some(director.delay_needless_request((pivot, successor), context.path)?);
        }
        VoteReply => {
            director.depose(pivot, &others)?;
            own_request = Some(director.delay_campaign(
                pivot,
                director.next_term(&all),
                &all,
                &[successor],
            )?);
            director.collect_votes(pivot, &without(&all, successor))?;
        }
        _ => {}
    }
    context.maybe_compact(director, &[pivot]);
    // Half of the time, give the pivot (the server under test) some unreplicated entries. The pivot will then refuse
    // to vote for the successor, and their logs will conflict.
    director.start(pivot, director.draw(1..5) * director.draw(0..2));

    network.lose(|_| true);
    let vote_request =
        director.delay_campaign(successor, director.next_term(&all), &others, &[pivot])?;
    director.collect_votes(successor, &others)?;
    match (context.path, own_request) {
        (_, Some(request)) => {
            network.release(request)?;
            director.deliver_answer(successor, pivot)?;
        }
        (Vote, _) => network.release(vote_request)?,
        (path, _) => hear_from_leader(director, (successor, pivot), path, &others)?,
    }
    context.maybe_restart(director, &[pivot]);

    if director.start(pivot, 2).is_some() {
        network.exchange(pivot, &cast.far);
    }
    Some(())
}

/// The pivot (the server under test) is deposed in the middle of its work: a call to `start`, a request or a reply.
/// That work ends only after a successor has committed another entry, and must not undo it.
pub(super) fn deposed_leader(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Pivot);
    let network = &director.network;
    let [pivot, follower, successor] = cast.heads();
    let (link, others) = ((pivot, follower), director.all_but(&[pivot]));

    let mut unfinished = Vec::new();
    if context.path == Append {
        unfinished.push(director.start_concurrently(pivot));
        network.lose(|_| true);
        unfinished.extend(director.delay_request(link, Content::Anything, Others::AreLost));
    } else {
        director.commit(pivot, &director.all_but(&[follower]))?;
        if context.path != AppendReply {
            director.compact_for(link);
        } else if director.chance(0.7) {
            // A new leader assumes that the follower is up to date, so the reply will be a rejection.
            director.elect(pivot, &others)?;
        }
        let content =
            if context.path == AppendReply { Content::Anything } else { Content::Snapshot };
        unfinished.push(if context.path == Snapshot {
            director.delay_request(link, content, Others::Arrive)?
        } else {
            director.await_request(link, content, Others::Arrive)?;
            director.deliver(&[pivot], &[follower])?;
            network.delay(&[follower], &[pivot])?
        });
    }
    director.start(pivot, director.draw(1..3));

    director.elect(successor, &others)?;
    director.deliver(&[successor], &[pivot]);
    // The pivot usually learns only the new term, and keeps its own entries.
    let reached = if director.chance(0.75) { others } else { director.all_but(&[]) };
    director.commit(successor, &reached)?;
    for work in unfinished {
        network.release(work);
    }
    network.exchange(pivot, &cast.near_majority());
    director.elect_among(&cast.near_majority());
    Some(())
}

/// The pivot (the server under test) learns the new term from a message of type `context.path`. It then receives an
/// AppendEntries from the old leader.
pub(super) fn follower_adopts_term(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    old_leader_returns(director, context, leader, context.path, Append)
}

/// The pivot (the server under test) learns the new term from a request of a random type. The old leader's request then
/// reaches the pivot. `context.path` selects the type of this stale request.
pub(super) fn follower_rejects_old_leader(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
) -> Option<()> {
    if context.has(SameCandidate) {
        return leader_is_reelected(director, context, leader);
    }
    let paths = if director.part == Part::Snapshots { 3 } else { 2 };
    let news = [Vote, Append, Snapshot][director.draw(0..paths)];
    old_leader_returns(director, context, leader, news, context.path)
}

/// The pivot (the server under test) needs a snapshot, which arrives only after the pivot has entered a newer term.
///
/// The snapshot's entries are committed, so installing it does no visible harm. The rule is therefore checked directly.
pub(super) fn stale_snapshot(director: &Director<'_>, _: Context, leader: ServerId) -> Option<()> {
    let [pivot, new, old] = Cast::new(director, leader, Side::Far).heads();
    let last = director.commit(old, &director.all_but(&[pivot]))?.id;
    director.await_snapshot((old, pivot), Others::Arrive)?;
    let request = director.network.strand((old, pivot));
    director.elect(new, &director.all_but(&[old]))?;
    director.cluster.sleep(MOMENT);

    let (term, disk) = (director.network.term(pivot), director.cluster.persister(pivot));
    let snapshots = disk.snapshots();
    (term > last.term && director.applied(pivot) < last.index).then_some(())?;
    director.network.release(request)?;
    director.cluster.sleep(MOMENT);
    if disk.snapshots() == snapshots || director.applied(pivot) < last.index {
        return Some(());
    }
    Failure::safety("a server accepted a snapshot from an earlier term")
        .servers([pivot, old])
        .term(last.term)
        .expected("a server rejects every request of an earlier term (Raft 5.1; Figure 13, rule 1)")
        .observed(format!(
            "{pivot} was in {term}, but {} it installed a snapshot that {old} had sent in {}",
            at(sim::elapsed()),
            last.term
        ))
        .hint("that the handler of InstallSnapshot compares the terms first")
        .always()
        .raise()
}

/// Delays a leader's request until that leader has lost its leadership and been re-elected with a different log.
fn leader_is_reelected(director: &Director<'_>, context: Context, leader: ServerId) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Near);
    let (network, near_majority) = (&director.network, cast.near_majority());
    let [pivot, leader, interim] = cast.heads();

    let request = if context.path == Snapshot {
        director.delay_needless_request((leader, pivot), Snapshot)?
    } else {
        let content = Content::Entry(director.start(leader, director.draw(1..4))?);
        let send = || director.await_request((leader, pivot), content, Others::Arrive);
        network.delay_prompted(leader, &cast.pivots, send)?
    };
    network.abandon(&request);

    director.elect(interim, &director.all_but(&[leader]))?;
    director.commit(interim, &director.all_but(&[pivot]))?;
    director.catch_up(interim, &[leader])?;
    director.elect(leader, &near_majority)?;
    director.commit(leader, &near_majority)?;
    context.compact_and_restart(director, &cast.pivots);

    network.release(request)?;
    director.elect_among(&cast.far_majority());
    Some(())
}

fn old_leader_returns(
    director: &Director<'_>,
    context: Context,
    leader: ServerId,
    news: Path,
    stale: Path,
) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Far);
    let (network, near_majority) = (&director.network, cast.near_majority());
    let [pivot, new, old] = cast.heads();
    // If possible, leave the old leader out of `voters`. The code below can then give the old leader an extra entry.
    // That entry would make the old leader refuse to vote for the new leader.
    let voters = match director.all_but(&[pivot, old]) {
        _ if news == Vote => near_majority.clone(),
        rest if director.cluster.is_majority(&rest) => rest,
        _ => director.all_but(&[pivot]),
    };

    let mut requests = Vec::new();
    if stale == Snapshot {
        let snapshot = director.delay_needless_request((old, pivot), Snapshot)?;
        network.abandon(&snapshot);
        requests.push(snapshot);
    } else if director.chance(0.4) {
        // Make the pivot (the server under test) miss an entry, and stop the old leader partway through repairing the
        // pivot's log.
        let others = director.all_but(&[pivot]);
        director.commit(old, &others)?;
        director.elect(old, &others)?;
        director.deliver(&[old], &[pivot])?;
        director.deliver(&[pivot], &[old])?;
        network.lose(|_| true);
    }
    let entry = if voters.contains(&old) { None } else { director.start(old, director.draw(1..4)) };
    let content = entry.map_or(Content::Anything, Content::Entry);
    let send = || director.await_request((old, pivot), content, Others::Arrive);
    requests.push(network.delay_prompted(old, &cast.pivots, send)?);

    director.elect(new, &voters)?;
    if news != Vote && hear_from_leader(director, (new, pivot), news, &voters).is_none() {
        // Some leaders never open with a snapshot. If the rule is about the stale request, any news will do.
        (news != context.path || stale == Snapshot).then_some(())?;
        hear_from_leader(director, (new, pivot), Append, &voters)?;
    }
    // The new leader commits either before or after the old leader's delayed requests arrive. If the pivot (the server
    // under test) wrongly accepts those requests, the old leader can commit too. Whichever leader commits second then
    // overwrites the other's committed entry.
    let commits_first = director.chance(0.5);
    if commits_first {
        director.commit(new, &near_majority)?;
    }
    context.compact_and_restart(director, &cast.pivots);

    for request in requests {
        network.release(request)?;
    }
    network.exchange(old, &cast.far_majority());
    if director.highest_applied() > director.applied(new) || !commits_first {
        director.commit(new, &near_majority);
    }
    director.elect_among(&cast.far_majority());
    Some(())
}

/// Delivers one request from a new leader to a server that has not yet seen the leader's term. `voters` are the servers
/// that elected the leader. Fails the run if the receiver applies the leader's entry but does not adopt the new term.
fn hear_from_leader(
    director: &Director<'_>,
    link: (ServerId, ServerId),
    path: Path,
    voters: &[ServerId],
) -> Option<()> {
    let (leader, server) = link;
    let entry = if path == Snapshot {
        let entry = director.commit(leader, voters)?;
        director.await_snapshot(link, Others::AreLost)?;
        Some(entry)
    } else {
        let entry = director.start(leader, director.draw(0..2));
        let content = entry.map_or(Content::Anything, Content::Entry);
        director.await_request(link, content, Others::AreLost)?;
        entry
    };
    director.deliver(&[leader], &[server])?;

    // If the server has just applied the entry, check that the server's term is at least the entry's term. A server
    // that kept its old term could obey an old leader or keep leading. Exposing either mistake would take five servers
    // and several more faults, so check the term directly instead.
    let Some(entry) = entry.filter(|entry| director.applied(server) >= entry.id.index) else {
        return Some(());
    };
    // A paused task may be the one that publishes the term.
    if director.network.paused_server() == Some(server) {
        return Some(());
    }
    let is_behind = || director.cluster.look(server).filter(|(term, _)| *term < entry.id.term);
    if is_behind().is_some() {
        director.cluster.sleep(HEARTBEAT);
    }
    let Some((term, leads)) = is_behind() else { return Some(()) };
    Failure::safety("a server ignored its leader's newer term")
        .servers([server, leader])
        .term(entry.id.term)
        .expected(
            "a server that accepts a request of a newer term adopts that term, and becomes a \
             follower (Raft 5.1; Figure 2, All Servers)",
        )
        .observed(format!(
            "{server} has applied everything up to {}, which it got from {leader}, but {} it {} {term}",
            entry.id,
            at(sim::elapsed()),
            if leads { "still leads" } else { "is still in" },
        ))
        .hint("that the handlers of AppendEntries and InstallSnapshot both adopt a newer term")
        .always()
        .raise()
}

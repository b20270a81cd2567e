//! Scenarios for check-then-act races. Each pauses a task between two critical sections, and then changes the state
//! that the task read in the first.

use raftapi::ServerId;

use super::Condition::{Compacted, EarlierTerm};
use super::Path::Snapshot;
use super::{Cast, Context, Side};
use crate::generated::clocks::jump;
use crate::generated::links::{HEARTBEAT, MOMENT};
use crate::generated::stepped::breakpoints::Tracer;
use crate::generated::stepped::director::{Content, Director, Others};

/// The number of pause points that a scenario chooses from. The scenario prompts a server to act, and may then pause it
/// at one of the first `POINTS` pause points that its tasks reach.
const POINTS: usize = 6;

/// Pauses one of the leader's tasks while it sends a request. Meanwhile the log advances, or another server takes over.
pub(super) fn sender(director: &Director<'_>, context: Context, leader: ServerId) -> Option<()> {
    let cast = Cast::new(director, leader, Side::Pivot);
    if !races_with_compaction(context) {
        return pause_sender(director, context, &cast, early_point(director));
    }
    // The race between sending and log compaction has a narrow window, so try several pause points. That is cheap,
    // because no election is needed between attempts.
    let first = director.draw(0..2);
    let rounds = (first..POINTS).step_by(2).map(|nth| pause_sender(director, context, &cast, nth));
    rounds.flatten().last()
}

fn races_with_compaction(context: Context) -> bool {
    context.has(Compacted) && !context.has(EarlierTerm)
}

fn pause_sender(director: &Director<'_>, context: Context, cast: &Cast, nth: usize) -> Option<()> {
    let network = &director.network;
    let [pivot, follower, successor] = cast.heads();
    let others = director.all_but(&[follower]);

    if context.path == Snapshot {
        director.commit(pivot, &others)?;
        director.compact(&[pivot]);
    }
    let tracer = pause_during(director, pivot, nth, |tracer| {
        if races_with_compaction(context) {
            // Leave the leader's other tasks running. They must replicate to another follower, or the log cannot
            // advance.
            tracer.pause_only_one_task();
        }
        network.lose(|_| true);
        if context.path == Snapshot || director.chance(0.5) {
            jump(director.cluster, pivot, HEARTBEAT, || tracer.has_paused());
        } else {
            director.start(pivot, 1);
        }
    });
    tracer.has_paused().then_some(())?;

    // The leader (`pivot`) may be unable to make progress without the paused task, so the steps below may fail.
    if context.has(EarlierTerm) {
        director.start(pivot, 1);
        director.elect(successor, &director.all_but(&[pivot]));
        // The old leader (`pivot`) either receives the new leader's entries, or learns only the new term.
        if director.chance(0.3) {
            director.commit(successor, &others);
        } else {
            director.deliver(&[successor], &[pivot]);
            director.commit(successor, &director.all_but(&[pivot]));
        }
    } else if context.path == Snapshot || !context.has(Compacted) {
        director.commit(pivot, &others);
    } else {
        // We do not know which follower the paused task is sending to, so replicate and commit on all of them. The
        // snapshot taken below then covers the entry that the task was about to send.
        director.start(pivot, 1);
        director.commit(pivot, &director.all_but(&[]));
    }
    if context.has(Compacted) {
        director.compact(&[pivot]);
    }
    tracer.resume();
    director.cluster.sleep(MOMENT);
    network.exchange(pivot, &director.all_but(&[]));
    Some(())
}

/// Pauses one of a follower's tasks while it handles a request or takes a snapshot. Meanwhile a newer snapshot arrives.
pub(super) fn receiver(director: &Director<'_>, context: Context, leader: ServerId) -> Option<()> {
    let [pivot, ..] = Cast::new(director, leader, Side::Near).heads();
    let (link, others) = ((leader, pivot), director.all_but(&[pivot]));

    let entry = director.commit(leader, &others)?;
    if context.path == Snapshot {
        director.await_snapshot(link, Others::Arrive)?;
    } else {
        director.await_request(link, Content::Entry(entry), Others::Arrive)?;
    }
    let first = director.network.delay(&[leader], &[pivot])?;
    director.network.abandon(&first);
    director.commit(leader, &others)?;
    director.await_snapshot(link, Others::Arrive)?;
    let second = director.network.delay(&[leader], &[pivot])?;

    let nth = early_point(director);
    let tracer = if context.has(Compacted) {
        director.network.release(first)?;
        let applied = director.applied(pivot);
        pause_during(director, pivot, nth, |_| director.compact_to(pivot, applied))
    } else {
        pause_during(director, pivot, nth, |_| _ = director.network.release(first))
    };
    director.network.release(second)?;
    tracer.resume();
    director.cluster.sleep(MOMENT);
    Some(())
}

/// Draws the index of a pause point. Low indexes are favoured, because most steps have only a few pause points.
fn early_point(director: &Director<'_>) -> usize {
    director.draw(0..POINTS).min(director.draw(0..POINTS))
}

/// Calls `trigger`, and pauses the server's tasks at the `nth` pause point that they reach from then on.
fn pause_during(
    director: &Director<'_>,
    server: ServerId,
    nth: usize,
    trigger: impl FnOnce(&Tracer),
) -> Tracer {
    let tracer = Tracer::at_nth(director.cluster, server, nth);
    trigger(&tracer);
    director.cluster.sleep(MOMENT);
    tracer.stop_watching(&mut Vec::new());
    tracer
}

//! Checks that a deposed leader campaigns again, whichever message deposed it and whatever its tasks were about to do
//! (Raft 5.2; Figure 2, "Followers").
//!
//! ```text
//!   successor ─── pivot ─── witness
//! ```
//!
//! The pivot wins an election with the successor's vote, and begins to lead until one of its tasks is paused. Its
//! requests to the witness stay pending. The witness then elects the successor, whose requests to the pivot stay
//! pending too. Each of these requests is a *path* by which the pivot can learn the new term, either directly or from
//! the reply. The paths are therefore those that the solution really uses, such as pre-votes.

use raftapi::ServerId;

use crate::generated::links::MOMENT;
use crate::generated::setting::Part;
use crate::generated::stepped::breakpoints::{Breakpoint, Kind, Tracer};
use crate::generated::stepped::director::{Director, Others};

/// A leader may keep some entries that its snapshot covers. A follower must miss more than these to be sent the snapshot.
const KEPT_ENTRIES: usize = 8;

/// Deposes the pivot at each of its breakpoints. The likeliest ones are tried with every path.
pub(super) fn play(director: &Director<'_>) {
    director.for_each_breakpoint(|target| {
        let mut deposal = Deposal { director, target, reached: Vec::new() };
        // The first path is a reply. Unlike most requests, it resets no timer, and so hides no bug.
        let paths = deposal.run(0).unwrap_or_default();
        if target.is_none_or(|target| target.kind == Kind::Gap) {
            (1..paths).for_each(|path| _ = deposal.run(path));
        }
        deposal.reached
    });
    director.network.clear();
}

struct Deposal<'a, 'b> {
    director: &'a Director<'b>,
    /// Where to pause the pivot's tasks, if anywhere.
    target: Option<Breakpoint>,
    reached: Vec<Breakpoint>,
}

impl Deposal<'_, '_> {
    /// Plays the scenario with one path. Returns the number of paths that are worth trying.
    fn run(&mut self, path: usize) -> Option<usize> {
        let (director, network) = (self.director, &self.director.network);
        network.script.begin(|| "the scenario for: a deposed leader campaigns again".to_owned());
        let witness = director.synchronize()?;
        let [pivot, successor] = [1, 2].map(|steps| director.cluster.after(witness, steps));
        network.script.cast(|| {
            format!("the pivot is {pivot}, its successor {successor}, the witness {witness}")
        });

        // Some servers refuse their vote until they have stopped hearing from their leader, even without pre-vote.
        director.expire(&[successor]);
        let term = director.next_term(&[witness, successor]);
        director.nominate(pivot, term, &[successor])?;
        director.deliver(&[pivot], &[successor])?;
        // The earlier parts cover all paths but two: the reply to the pivot's snapshot, and the successor's snapshot.
        let has_snapshots = director.part == Part::Snapshots;
        if has_snapshots {
            director.collect_votes(pivot, &[successor])?;
            director.start(pivot, KEPT_ENTRIES);
            director.commit(pivot, &[successor])?;
            director.await_snapshot((pivot, witness), Others::Arrive)?;
        }
        self.reached = network.pause_during(pivot, self.target, |tracer| {
            lead(director, (pivot, successor), tracer);
        });
        // If the paused task is the server's only one, as in an event loop, nothing can overtake it.
        network.answers_get_state(pivot).then_some(())?;

        let mut paths = network.delay_each((pivot, witness));
        director.depose(witness, &[successor])?;
        director.nominate(successor, director.next_term(&[successor]), &[witness])?;
        director.collect_votes(successor, &[witness])?;
        if has_snapshots && path > 0 {
            paths.clear();
            director.start(successor, KEPT_ENTRIES);
            director.commit(successor, &[witness])?;
            director.await_snapshot((successor, pivot), Others::AreLost)?;
        }
        paths.extend(network.delay_each((successor, pivot)));

        // A leader may ignore some of these messages, such as a pre-vote. The next one follows in that case.
        let count = paths.len();
        paths.rotate_left(path.min(count));
        for message in paths.into_iter().take_while(|_| network.term(pivot) <= term) {
            network.release(message);
            director.deliver_answer(witness, pivot);
        }
        network.resume();
        director.cluster.sleep(MOMENT);
        director.expect_campaign(pivot);
        director.cluster.measures().count("deposals", 1);
        Some(if has_snapshots { 2 } else { count })
    }
}

/// Takes a server through its first steps as leader, until one of its tasks is paused.
fn lead(director: &Director<'_>, (leader, follower): (ServerId, ServerId), tracer: &Tracer) {
    let hop = || _ = director.network.hop(leader, &[follower]);
    let steps: [&dyn Fn(); 5] = [
        &hop, // the deciding vote
        &hop, // the first heartbeat
        &hop, // its reply
        // With a longer log than the successor's, it will refuse its vote, which resets no timer.
        &|| _ = director.part.has_commands().then(|| director.start_concurrently(leader)),
        &|| director.time_out(leader),
    ];
    for step in steps.into_iter().take_while(|_| !tracer.has_paused()) {
        step();
        tracer.next_hop();
    }
}

//! The final step of every lock test, which checks two things:
//!
//! - While one client holds a lock, a second client cannot acquire it.
//! - If two clients race for a lock, only one of them gets it.

use std::sync::Arc;

use labrpc::Conditions;
use labrt::channel;
use labrt::sim;
use labrt::time::{Duration, Instant};
use labworld::task::poll;
use labworld::{Begun, World};

use crate::gate::Gate;
use crate::locks::Locks;
use crate::premises::HANDED_OVER;
use crate::service::PATIENCE;

/// An upper bound on the clerk calls that a solution needs to acquire a free lock.
const MOST_CALLS: usize = 6;

/// How often the scenario polls the racing clients.
const STEP: Duration = Duration::from_millis(10);

/// Makes the network reliable. Then, for each of the scenario's locks, has one new client hand the lock over to
/// another. Finally, has two clients race for the first lock. All locks must be free when this is called.
pub(crate) fn hand_over_all(world: &World, locks: &Locks) {
    world.set_conditions(Conditions::reliable());
    for name in locks.names() {
        // Catch a fake `acquire` that merely sleeps. Such a fake takes about the same time, `took`, for both clients.
        // The first client holds the lock for longer than `took`, so the second client's `acquire` would return early.
        hand_over(world, locks, &name, |took, _| world.sleep(2 * took + Duration::from_millis(50)));
    }
    if let Some(name) = locks.names().first() {
        (1..MOST_CALLS).take_while(|calls| race(locks, name, *calls)).for_each(drop);
    }
}

/// Pauses a client inside `acquire`, and lets a rival try to take the lock during the pause. `calls` is the number of
/// clerk calls that the client makes before the pause. Returns `false` if `acquire` finishes within that many calls, in
/// which case there is no pause.
///
/// Simply starting two clients together would not guarantee a race, because `acquire` may sleep.
fn race(locks: &Locks, name: &str, calls: usize) -> bool {
    let (client, rival) = (locks.client(), locks.client());
    let gate = Arc::new(Gate::new(client.clone()));
    let mut lock = locks.handle_with(&client, Arc::clone(&gate) as _, name);
    let mut rivals_lock = locks.handle(&rival, name);

    let closed = gate.close_after(calls);
    let acquiring = Arc::clone(&gate);
    let turn = client.begin(move |_| {
        lock.acquire();
        acquiring.spare();
        lock.release();
    });
    poll(PATIENCE, STEP, || gate.holds() || turn.has_ended());
    if !gate.holds() {
        drop(closed);
        turn.wait();
        return false;
    }

    let (leave, may_leave) = channel::bounded::<()>(0);
    let rivals_turn = locks.during(|| {
        let rivals_turn = rival.begin(move |_| {
            rivals_lock.acquire();
            _ = may_leave.recv();
            rivals_lock.release();
        });
        // The rival might not get the lock: the paused client may already hold it, or be ahead in a queue for it.
        let_try(&rivals_turn, || locks.is_held_by(name, &rival));
        drop(closed);
        rivals_turn
    });
    let_try(&turn, || turn.has_ended());
    drop(leave);
    turn.wait();
    rivals_turn.wait();
    true
}

/// Waits until `has_succeeded` returns `true`, or the client running `turn` has made another `MOST_CALLS` clerk calls.
/// Gives up after half of `PATIENCE`.
fn let_try(turn: &Begun<()>, has_succeeded: impl Fn() -> bool) {
    let enough = turn.operations() + MOST_CALLS as u64;
    poll(PATIENCE / 2, STEP, || has_succeeded() || turn.operations() >= enough);
}

/// Has a new client acquire a lock and release it to a second, waiting client.
///
/// `hold` runs while the first client holds the lock. It receives two arguments: the duration of the first `acquire`,
/// and the waiting client's task.
pub(crate) fn hand_over(
    world: &World,
    locks: &Locks,
    name: &str,
    hold: impl FnOnce(Duration, &Begun<()>),
) {
    let rival = locks.client();
    let mut first = locks.handle(&locks.client(), name);
    let mut second = locks.handle(&rival, name);
    let began = Instant::now();
    first.acquire();
    let took = began.elapsed();

    let waiting = rival.begin(move |_| {
        second.acquire();
        second.release();
    });
    hold(took, &waiting);
    let released_at = sim::elapsed();
    first.release();
    waiting.wait();

    if locks.has_asked_while_acquiring(name, released_at) {
        world.witness(HANDED_OVER);
    }
}

//! The final step of every lock test. It checks that each lock keeps a second client out until it is released, and that
//! only one of two racing clients gets it.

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

/// Makes the network reliable, and passes each lock that the scenario used from one new client to another. Then has two
/// clients race for the first lock. All locks must be free when this is called.
pub(crate) fn hand_over_all(world: &World, locks: &Locks) {
    world.set_conditions(Conditions::reliable());
    for name in locks.names() {
        // Catch a fake `acquire` that merely sleeps. It would take about as long for the second client as it `took` for
        // the first. The first client holds the lock for longer than that, so the fake would return too early.
        hand_over(world, locks, &name, |took, _| world.sleep(2 * took + Duration::from_millis(50)));
    }
    if let Some(name) = locks.names().first() {
        (1..MOST_CALLS).take_while(|calls| race(locks, name, *calls)).for_each(drop);
    }
}

/// Pauses a client inside `acquire` after `calls` clerk calls, while a rival tries to take the lock. Returns `false` if
/// `acquire` made no more than `calls` calls, so that the client was never paused.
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
/// `hold` runs while the first client holds the lock. Its arguments are the time that the first `acquire` took, and the
/// waiting client's task.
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

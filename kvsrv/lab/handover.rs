//! How every test of a lock ends: each lock keeps a second client out, and then lets it in.

use labrpc::Conditions;
use labrt::sim;
use labrt::time::{Duration, Instant};
use labworld::{Begun, World};

use crate::locks::Locks;
use crate::premises::HANDED_OVER;

/// Hands over each lock that the story has used, on a reliable network. No client may hold one.
pub(crate) fn hand_over_all(world: &World, locks: &Locks) {
    world.set_conditions(Conditions::reliable());
    for name in locks.names() {
        // A lock that only lets time pass takes about as long for the second client as for the first.
        hand_over(world, locks, &name, |took, _| world.sleep(2 * took + Duration::from_millis(50)));
    }
}

/// Lets a new client hold a lock while a second one waits for it. `hold` gets the time that the first one took to
/// acquire it, and the task of the second.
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

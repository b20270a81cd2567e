//! Injects network and scheduling faults into the Lab 2 tests. These faults do not include server crashes.

use std::sync::Arc;
use std::time::Duration;

use labrpc::{Conditions, Decision, DelayRange, MessageKind, Outgoing};
use labrt::rand::Rng;
use labworld::choices::Verb;
use labworld::{Begun, Client, Gaps, World};
use parking_lot::Mutex;
use rand::RngExt as _;

/// Pauses each of the student's tasks after it releases one lock and before it takes the next. A pause lasts about one
/// message delay. By the time the task resumes, anything that it read under the first lock may be stale.
pub(crate) fn interrupt_handlers(world: &World) {
    interrupt_at(world, Gaps::BetweenLocks("kvsrv/src"));
}

/// Like [`interrupt_handlers`], at the given points.
pub(crate) fn interrupt_at(world: &World, gaps: Gaps) {
    let mut rng = world.rng("interruptions");
    let length = move || Some(Duration::from_micros(rng.random_range(0..500)));
    world.hold_up("tasks", gaps, Box::new(length));
}

/// Injects network faults, and disconnects or pauses clients, for two seconds. The seed chooses the faults. Afterwards
/// the network is reliable, but requests that were delayed earlier may still arrive.
pub(crate) fn inject_for_a_while(world: &World, clients: &[Client]) {
    let mut rng = world.rng("faults");
    for _ in 0..4 {
        world.set_conditions(generate_conditions(&mut rng));
        let victim = &clients[rng.random_range(0..clients.len())];
        match rng.random_range(0..3) {
            0 => victim.disconnect(),
            1 => world.pause_client(victim.node()),
            _ => {}
        }
        world.sleep(Duration::from_millis(500));
        victim.node().resume();
        victim.connect();
    }
    world.set_conditions(Conditions::reliable());
}

/// Returns network conditions in which each kind of fault is either absent or frequent enough to matter.
fn generate_conditions(rng: &mut Rng) -> Conditions {
    let mut rate = || if rng.random_bool(0.5) { rng.random_range(0.05..0.5) } else { 0.0 };
    // Make duplicates arrive well after the original request. If a duplicate overtook the original, the duplicate could
    // take effect and the original would return `WrongVersion`, although the clerk sent the put only once. A lock
    // implementation may assume that `WrongVersion` means the put had no effect.
    let soon = DelayRange::millis(50, 500);
    Conditions {
        request_loss: rate(),
        reply_loss: rate(),
        duplicate: rate(),
        duplicate_delay: soon,
        late_request: rate() / 2.0,
        late_request_delay: DelayRange::millis(5, 2000),
        late_reply: rate() / 2.0,
        late_reply_delay: soon,
        ..Conditions::unreliable()
    }
}

/// Drops selected messages to or from one client. Messages are selected by counting them, not by their contents, so
/// this works with any RPC design.
pub(crate) struct Losses {
    world: World,
    plan: Arc<Mutex<Plan>>,
}

#[derive(Default)]
struct Plan {
    /// The kind of message to drop, or `None` for both requests and replies.
    kind: Option<MessageKind>,
    /// The number of matching messages to let through before dropping any.
    spared: u32,
    /// The number of matching messages that are still to be dropped.
    left: u32,
    /// The number of messages dropped so far.
    lost: u32,
}

impl Losses {
    /// Starts intercepting a client's messages, without dropping any yet.
    pub(crate) fn of(world: &World, client: &Client) -> Losses {
        let plan = Arc::new(Mutex::new(Plan::default()));
        let shared = Arc::clone(&plan);
        let name = client.name().to_owned();
        world.network().intercept(move |message| {
            if message.from != name && message.to != name {
                return Decision::Default;
            }
            shared.lock().decide(message)
        });
        Losses { world: world.clone(), plan }
    }

    /// Drops the next `count` messages of this kind.
    pub(crate) fn lose_next(&self, kind: MessageKind, count: u32) {
        self.begin(
            Plan { kind: Some(kind), left: count, ..Plan::default() },
            &format!("the next {count} of kind {kind}"),
        );
    }

    /// Lets `spared` messages through, and drops all later ones until [`end`](Self::end).
    pub(crate) fn lose_all_after(&self, spared: u32) {
        self.begin(
            Plan { spared, left: u32::MAX, ..Plan::default() },
            &format!("all messages after {spared}"),
        );
    }

    /// Activates the plan, unless shrinking omits this fault.
    fn begin(&self, plan: Plan, what: &str) {
        let happens = self.world.choices().fault(Verb::Deafen, || what.to_owned());
        *self.plan.lock() = if happens { plan } else { Plan::default() };
    }

    /// Returns how many messages the current plan has dropped.
    pub(crate) fn count(&self) -> u32 {
        self.plan.lock().lost
    }

    /// Waits for an operation to finish. The operation's timeout restarts whenever a message is dropped, so the clerk
    /// is not penalized for being unable to reach the server.
    pub(crate) fn wait_for(&self, operation: Begun<()>) {
        let mut lost = 0;
        while !operation.has_ended() {
            self.world.sleep(Duration::from_millis(10));
            if self.count() > lost {
                lost = self.count();
                self.world.settle();
            }
        }
        operation.wait();
    }

    pub(crate) fn end(&self) {
        *self.plan.lock() = Plan::default();
    }
}

impl Plan {
    fn decide(&mut self, message: &Outgoing<'_>) -> Decision {
        if self.left == 0 || self.kind.is_some_and(|kind| kind != message.kind) {
            return Decision::Default;
        }
        if self.spared > 0 {
            self.spared -= 1;
            return Decision::Default;
        }
        self.left -= 1;
        self.lost += 1;
        Decision::Lost
    }
}

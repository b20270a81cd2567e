//! Part 2B: a lock built on the key/value server.
//!
//! Throughout every test, [`Locks`] checks that each lock has at most one holder, and that a free lock does not keep
//! clients waiting. The top of `kvsrv_2A.rs` explains `worth`, coverage conditions and the final history checks.
//!
//! Every test ends with `hand_over_all`, on a reliable network. A new client acquires each lock while a second client
//! waits. The second client must not get the lock until the first releases it. Then the test pauses a client between
//! the steps of `acquire`, while a rival tries to take the same lock. The two must not both hold the lock.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use kvcheck::KvClient;
use labrpc::Conditions;
use labrt::channel;
use labrt::rand::Rng;
use labrt::time::{Instant, sleep};
use labworld::{Begun, Client, World};
use rand::RngExt as _;

use crate::faults::{self, Losses};
use crate::handover::{hand_over, hand_over_all};
use crate::locks::{Handle, Locks};
use crate::premises::{CONTENDED, CUT_OFF, GUARDED, HANDED_OVER, RESENT};
use crate::service::lab;

/// A lock can be acquired and released, and then acquired by another client.
#[test]
fn reliable_basic() {
    lab("2B", "acquire and release").worth(1, &[HANDED_OVER]).run(|world| {
        let locks = Locks::start(world);

        // Nobody else wants the lock, so both calls must return.
        let mut lock = locks.handle(&locks.client(), "a");
        lock.acquire();
        lock.release();

        // The release must have left the lock free for other clients.
        hand_over_all(world, &locks);
    });
}

/// Locks with different names are independent, even if one clerk holds both.
#[test]
fn reliable_nested() {
    lab("2B", "one clerk, two locks").worth(1, &[HANDED_OVER]).run(|world| {
        let locks = Locks::start(world);
        let client = locks.client();
        let mut a = locks.handle(&client, "a");
        let mut b = locks.handle(&client, "b");

        // Holding one lock must not block the other, in either order.
        nest(&mut a, &mut b);
        nest(&mut b, &mut a);

        // Locks may be released in any order. Here `a` is released and acquired again while `b` stays held.
        a.acquire();
        b.acquire();
        a.release();
        a.acquire();
        a.release();
        b.release();
        hand_over_all(world, &locks);
    });
}

/// Acquires and releases `inner` while holding `outer`.
fn nest(outer: &mut Handle, inner: &mut Handle) {
    outer.acquire();
    inner.acquire();
    inner.release();
    outer.release();
}

/// A client acquires and releases a lock again and again.
#[test]
fn one_client_reliable() {
    let lab = lab("2B", "one client, reliable net").worth(1, &[HANDED_OVER]);
    lab.run(|world| take_turns(world, 1));
}

/// Ten clients compete for a lock, and only one holds it at a time.
#[test]
fn many_clients_reliable() {
    let lab = lab("2B", "ten clients, reliable net").worth(3, &[HANDED_OVER, CONTENDED]);
    lab.run(|world| take_turns(world, 10));
}

/// A client does not lose its lock when a put returns `Maybe`. Nor does the client wait for a lock that it already
/// holds.
#[test]
fn one_client_unreliable() {
    lab("2B", "one client, unreliable net").worth(2, &[HANDED_OVER, RESENT]).run(|world| {
        world.set_conditions(Conditions::unreliable());
        take_turns(world, 1);
    });
}

/// Ten clients compete for a lock, and their puts may return `Maybe`. Still, only one client holds the lock at a time.
#[test]
fn many_clients_unreliable() {
    lab("2B", "ten clients, unreliable net").worth(3, &[HANDED_OVER, CONTENDED, RESENT]).run(
        |world| {
            world.set_conditions(Conditions::unreliable());
            take_turns(world, 10);
        },
    );
}

/// Has clients compete for one lock for two seconds, and for at least ten turns in total.
fn take_turns(world: &World, clients: usize) {
    let locks = Locks::start(world);
    let end = Instant::now() + Duration::from_secs(2);
    let begin = |_| {
        let locks = locks.clone();
        locks.client().begin(move |client| {
            // Each client first checks that it can hold two different locks at once.
            let mut lock = locks.handle(client, "a");
            nest(&mut lock, &mut locks.handle(client, "b"));
            for _ in (0..).take_while(|turns| turns * clients < 10 || Instant::now() < end) {
                // The holder writes a key, waits, and clears it. No other `acquire` may return in the meantime.
                lock.acquire();
                client.overwrite(GUARDED, client.client().name());
                sleep(Duration::from_millis(10));
                client.overwrite(GUARDED, "");
                lock.release();
            }
        })
    };
    let workers: Vec<Begun<()>> = (0..clients).map(begin).collect();
    workers.into_iter().for_each(Begun::wait);
    hand_over_all(world, &locks);
}

/// `acquire` neither gives up nor takes the lock from its holder, however long the lock is held.
#[test]
fn a_client_waits_as_long_as_the_lock_is_held() {
    let lab = lab("2B", "a lock is held for long").worth(1, &[HANDED_OVER]);
    lab.virtual_time_only().run(|world| {
        let locks = Locks::start(world);

        // One client holds the lock for a minute. The other must keep waiting, and get it after the release.
        hand_over(world, &locks, "a", |_, waiting| {
            let end = Instant::now() + Duration::from_mins(1);
            while Instant::now() < end && waiting.operations() < 1200 {
                world.sleep(Duration::from_millis(100));
            }
            // Simulating a full minute of rapid polling is slow, so after 1,200 operations the waiting client is paused
            // for the rest of the minute.
            locks.during(|| {
                waiting.client().node().pause();
                world.sleep(end.saturating_duration_since(Instant::now()));
                waiting.client().node().resume();
            });

            // Give the waiting client a few more tries while the lock is still held. It must not assume that the lock
            // has expired.
            let_act(world, waiting, || false);
        });
        hand_over_all(world, &locks);
    });
}

/// Even if a client is cut off during `acquire` or `release`, the lock never has two holders and never gets stuck. It
/// does not matter which message is lost first, or what a rival client does in the meantime. `release` returns even if
/// the rival has taken the lock.
#[test]
fn a_rival_acts_while_a_client_is_cut_off() {
    let lab = lab("2B", "a loss at each message").worth(4, &[HANDED_OVER, CUT_OFF]);
    lab.time_limit(Duration::from_hours(1)).virtual_time_only().run(|world| {
        /// No solution needs this many messages for an uncontended `acquire` and `release`.
        const MOST_MESSAGES: u32 = 40;
        /// How long `release` may take once the server is reachable.
        const RELEASE: Duration = Duration::from_secs(30);
        let locks = Locks::start(world);
        let client = locks.client();
        let rival = locks.client();
        let losses = Losses::of(world, client.client());
        for rival_stays in [true, false] {
            for spared in 0..MOST_MESSAGES {
                // The client starts a turn (acquire, hold, release), and is cut off after `spared` messages. Each
                // iteration moves the cut one message later.
                let lock = locks.handle(&client, "a");
                losses.lose_all_after(spared);
                let has_held = Arc::new(AtomicBool::new(false));
                let holds = Arc::clone(&has_held);
                let turn = begin_turn(&client, lock, move || {
                    holds.store(true, Ordering::Relaxed);
                    sleep(Duration::from_millis(10));
                });
                while losses.count() == 0 && !turn.has_ended() {
                    world.sleep(Duration::from_millis(1));
                }
                if losses.count() == 0 {
                    losses.end();
                    // The turn ended without losing a message. Normally this means that `spared` covers the whole turn,
                    // so the loop is done. But keep going if shrinking omitted a fault, because the omitted fault may
                    // be this turn's message loss.
                    if world.all_faults_applied() {
                        break;
                    }
                    continue;
                }
                world.witness(CUT_OFF);

                // While the client is cut off, a rival tries to acquire the lock. Then the client is reconnected. If
                // `rival_stays`, the rival keeps the lock until the client has had time to react. Otherwise the rival
                // releases it at once.
                let (leave, may_leave) = channel::bounded::<()>(0);
                let leave = rival_stays.then_some(leave);
                let hold = move || while may_leave.recv().is_ok() {};
                let rivals_turn = locks.during(|| {
                    let rivals_turn = begin_turn(&rival, locks.handle(&rival, "a"), hold);
                    let_act(world, &rivals_turn, || rival_stays && locks.is_held_by("a", &rival));
                    losses.end();
                    rivals_turn
                });

                // The client may not know whether its last put took effect. It must not just assume that it holds the
                // lock. If it does hold the lock, it must not wait for it. If the rival now holds the lock, the client
                // must not release it.
                let_act(world, &turn, || false);

                // A client that has got as far as `release` must return from it, however long the rival keeps the lock.
                let waiting = if turn.has_ended() || has_held.load(Ordering::Relaxed) {
                    let hint = "that `release` does not wait to see the lock free: another client may have taken it";
                    turn.expect_within(RELEASE, Instant::now(), "`release`", hint);
                    None
                } else {
                    Some(turn)
                };

                // The client tries again, and must wait if the rival still holds the lock.
                let next_turn = waiting
                    .is_none()
                    .then(|| begin_turn(&client, locks.handle(&client, "a"), || ()));
                if let Some(next_turn) = &next_turn {
                    let_act(world, next_turn, || false);
                }

                // Once the rival releases the lock, every turn must finish.
                drop(leave);
                waiting.or(next_turn).map(Begun::wait);
                rivals_turn.wait();
            }
        }
        hand_over_all(world, &locks);
    });
}

/// Starts a turn in the background: the client acquires the lock, calls `hold`, and releases the lock.
fn begin_turn(
    client: &KvClient,
    mut lock: Handle,
    hold: impl FnOnce() + Send + 'static,
) -> Begun<()> {
    client.begin(move |_| {
        lock.acquire();
        hold();
        lock.release();
    })
}

/// Waits until `turn` ends or `is_enough` returns `true`. Gives up after four seconds, or once the turn's client has
/// made eight more key/value operations, since the client is then probably waiting for the lock.
fn let_act(world: &World, turn: &Begun<()>, is_enough: impl Fn() -> bool) {
    let most_operations = turn.operations() + 8;
    let end = Instant::now() + Duration::from_secs(4);
    while !turn.has_ended()
        && !is_enough()
        && turn.operations() < most_operations
        && Instant::now() < end
    {
        world.sleep(Duration::from_millis(10));
    }
}

/// Each of several locks has at most one holder and never gets stuck, whatever happens to messages.
#[test]
fn generated_runs() {
    let lab = lab("2B", "generated runs").worth(4, &[HANDED_OVER, CONTENDED, RESENT]);
    lab.runs_per_seed(5).virtual_time_only().run(|world| {
        const NAMES: [&str; 3] = ["a", "a b", "锁"];
        let locks = Locks::start(world);

        // Two to four clients repeatedly acquire and release random subsets of up to three locks.
        let mut rng = world.rng("setting");
        let names = &NAMES[..rng.random_range(1..=NAMES.len())];
        let end = Instant::now() + Duration::from_millis(2200);
        let begin = |n| {
            let locks = locks.clone();
            let mut rng = world.rng(&format!("client {n}"));
            locks.client().begin(move |client| {
                let mut handles: Vec<Handle> =
                    names.iter().map(|name| locks.handle(client, name)).collect();
                for _ in (0..).take_while(|rounds| *rounds < 3 || Instant::now() < end) {
                    hold_some(&mut handles, &mut rng);
                }
            })
        };
        let workers: Vec<Begun<()>> = (0..rng.random_range(2..=4)).map(begin).collect();

        // Meanwhile, the network loses, delays and duplicates messages, and clients are cut off or paused. Once that
        // ends, every client must finish.
        let clients: Vec<Client> = workers.iter().map(|worker| worker.client().clone()).collect();
        locks.during(|| faults::inject_for_a_while(world, &clients));
        workers.into_iter().for_each(Begun::wait);

        // Wait for delayed requests to arrive. They must not leave any lock held.
        world.sleep(Duration::from_secs(3));
        hand_over_all(world, &locks);
    });
}

/// Holds a random subset of the locks briefly. All clients acquire them in the same order, so they cannot deadlock.
fn hold_some(handles: &mut [Handle], rng: &mut Rng) {
    let mut chosen: Vec<&mut Handle> =
        handles.iter_mut().filter(|_| rng.random_bool(0.6)).collect();
    for handle in &mut chosen {
        handle.acquire();
    }
    sleep(Duration::from_millis(rng.random_range(1..60)));
    for handle in chosen {
        handle.release();
    }
    sleep(Duration::from_millis(rng.random_range(0..60)));
}

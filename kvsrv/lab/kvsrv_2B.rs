//! Part 2B: a lock on the server. In every test, [`Locks`] checks that a lock has at most one
//! holder, and that a free lock is acquired.

use std::time::Duration;

use kvcheck::KvClient;
use labrt::channel;
use labrt::rand::Rng;
use labrt::time::{Instant, sleep};
use labworld::{Begun, Client, World};
use rand::RngExt as _;

use crate::faults::{self, Losses, UNRELIABLE};
use crate::locks::{Handle, Locks};
use crate::service::lab;

/// A lock can be acquired and released, and then acquired by another client.
#[test]
fn reliable_basic() {
    lab("2B", "acquire and release").points(1).run(|world| {
        let locks = Locks::start(world);
        for _ in 0..2 {
            let mut lock = locks.handle(&locks.client(), "a");
            lock.acquire();
            lock.release();
        }
    });
}

/// Locks with different names are independent, even if one clerk holds both.
#[test]
fn reliable_nested() {
    lab("2B", "one clerk, two locks").points(2).run(|world| {
        let locks = Locks::start(world);
        let client = locks.client();
        let mut a = locks.handle(&client, "a");
        let mut b = locks.handle(&client, "b");
        nest(&mut a, &mut b);
        nest(&mut b, &mut a);

        // They need not be released in the opposite order.
        a.acquire();
        b.acquire();
        a.release();
        a.acquire();
        a.release();
        b.release();
    });
}

fn nest(outer: &mut Handle, inner: &mut Handle) {
    outer.acquire();
    inner.acquire();
    inner.release();
    outer.release();
}

/// A client acquires and releases a lock again and again.
#[test]
fn one_client_reliable() {
    lab("2B", "one client, reliable net").points(1).run(|world| take_turns(world, 1));
}

/// Ten clients hold a lock one at a time.
#[test]
fn many_clients_reliable() {
    lab("2B", "ten clients, reliable net").points(3).run(|world| take_turns(world, 10));
}

/// A client neither loses its lock nor waits for itself if a put returns `Maybe`.
#[test]
fn one_client_unreliable() {
    lab("2B", "one client, unreliable net").points(2).run(|world| {
        world.set_conditions(UNRELIABLE);
        take_turns(world, 1);
    });
}

/// Ten clients hold a lock one at a time, although their puts may return `Maybe`.
#[test]
fn many_clients_unreliable() {
    lab("2B", "ten clients, unreliable net").points(3).run(|world| {
        world.set_conditions(UNRELIABLE);
        take_turns(world, 10);
    });
}

/// Lets clients compete for a lock for two seconds. The holder writes a key, waits, and clears it.
fn take_turns(world: &World, clients: usize) {
    let locks = Locks::start(world);
    let end = Instant::now() + Duration::from_secs(2);
    let begin = |_| {
        let client = locks.client();
        let mut lock = locks.handle(&client, "a");
        let mut other = locks.handle(&client, "b");
        client.begin(move |client| {
            nest(&mut lock, &mut other);
            while Instant::now() < end {
                lock.acquire();
                client.overwrite("guarded", client.client().name());
                sleep(Duration::from_millis(10));
                client.overwrite("guarded", "");
                lock.release();
            }
        })
    };
    let workers: Vec<Begun<()>> = (0..clients).map(begin).collect();
    workers.into_iter().for_each(Begun::wait);
}

/// Whichever message of `acquire` or `release` is lost, and whatever a rival does before the client
/// is heard again, the lock has one holder and is not lost.
#[test]
fn a_rival_acts_while_a_client_is_cut_off() {
    lab("2B", "a loss at each message").points(4).virtual_time_only().run(|world| {
        /// More than any lock needs to be acquired and released without competition.
        const MOST_MESSAGES: u32 = 16;
        let locks = Locks::start(world);
        let client = locks.client();
        let rival = locks.client();
        let losses = Losses::of(world, client.client());
        for rival_stays in [true, false] {
            for spared in 0..MOST_MESSAGES {
                losses.lose_all_after(spared);
                let turn = begin_turn(&locks, &client, || sleep(Duration::from_millis(10)));
                while !losses.have_begun() && !turn.has_ended() {
                    world.sleep(Duration::from_millis(1));
                }
                if !losses.have_begun() {
                    // The turn had no more messages, unless shrinking has left out this loss.
                    if world.all_faults_applied() {
                        break;
                    }
                    continue;
                }

                // If the rival stays, it holds the lock until the client has had time to react.
                let (leave, may_leave) = channel::bounded::<()>(0);
                let leave = rival_stays.then_some(leave);
                let rivals_turn =
                    begin_turn(&locks, &rival, move || while may_leave.recv().is_ok() {});
                world.sleep(Duration::from_millis(20));
                losses.end();
                let deadline = Instant::now() + Duration::from_millis(1200);
                while !turn.has_ended() && Instant::now() < deadline {
                    world.sleep(Duration::from_millis(10));
                }

                // The client tries again, and must wait if the rival still holds the lock.
                let next_turn = turn.has_ended().then(|| begin_turn(&locks, &client, || ()));
                world.sleep(Duration::from_millis(20));
                drop(leave);
                turn.wait();
                next_turn.map(Begun::wait);
                rivals_turn.wait();
            }
        }
    });
}

/// Lets a client acquire a lock, call `hold`, and release the lock.
fn begin_turn(locks: &Locks, client: &KvClient, hold: impl FnOnce() + Send + 'static) -> Begun<()> {
    let mut lock = locks.handle(client, "a");
    client.begin(move |_| {
        lock.acquire();
        hold();
        lock.release();
    })
}

/// Each of several locks has one holder and is not lost, whatever happens to messages.
#[test]
fn generated_runs() {
    lab("2B", "generated runs").points(4).runs_per_seed(5).virtual_time_only().run(|world| {
        const NAMES: [&str; 3] = ["a", "a b", "锁"];
        let locks = Locks::start(world);
        let mut dice = world.dice("setting");
        let names = &NAMES[..dice.random_range(1..=NAMES.len())];
        let end = Instant::now() + Duration::from_millis(2200);
        let begin = |n| {
            let client = locks.client();
            let mut handles: Vec<Handle> =
                names.iter().map(|name| locks.handle(&client, name)).collect();
            let mut dice = world.dice(&format!("client {n}"));
            client.begin(move |_| {
                while Instant::now() < end {
                    hold_some(&mut handles, &mut dice);
                }
            })
        };
        let workers: Vec<Begun<()>> = (0..dice.random_range(2..=4)).map(begin).collect();

        let clients: Vec<Client> = workers.iter().map(|worker| worker.client().clone()).collect();
        faults::inject_for_a_while(world, &clients);
        workers.into_iter().for_each(Begun::wait);

        // Every lock must still be free when the last late request has arrived.
        world.sleep(Duration::from_secs(3));
        let last = locks.client();
        for name in names {
            locks.handle(&last, name).acquire();
        }
    });
}

/// Holds some of the locks for a moment. All clients acquire them in one order, so they cannot deadlock.
fn hold_some(handles: &mut [Handle], dice: &mut Rng) {
    let mut chosen: Vec<&mut Handle> =
        handles.iter_mut().filter(|_| dice.random_bool(0.6)).collect();
    for handle in &mut chosen {
        handle.acquire();
    }
    sleep(Duration::from_millis(dice.random_range(1..60)));
    for handle in chosen {
        handle.release();
    }
    sleep(Duration::from_millis(dice.random_range(0..60)));
}

//! Part 4D: the versioned key/value service, replicated with Raft (Raft 7, 8).
//!
//! In every test, the clients' history must be linearizable. That check covers every result, including those that a
//! test discards with `let _`. The top of `rsm_4C.rs` explains `worth` and coverage conditions.
//!
//! [`Service::play`] adds final checks that the test's body does not show. All servers crash and restart. Then the
//! tester disconnects several minorities, one at a time. Each time, the remaining servers must serve two new clients.
//! Both clients try a put with the same version number. One client then reads the first key that the test wrote.
//!
//! Many tests consist of one call to `run`. The comment on `run` lists the steps of those tests.

use std::time::Duration;

use kvcheck::{KvClient, Load};
use kvrsm::{KvClerk as _, Version};
use labrpc::{Conditions, DelayRange};
use labrt::time::Instant;
use labrun::Test;
use labstress::generated::OtherService;
use labtester::kv::{Campaign, rewrites};
use labtester::premises::SNAPSHOT_INSTALLED;
use labtester::requirements;
use labworld::text::span;
use labworld::{Begun, Client, Failure, ServerId, World};
use rand::RngExt as _;

use crate::generated;
use crate::premises::{
    ANSWERED_DESPITE_LOSS, PUT_ACKNOWLEDGED, PUT_OUTLIVES_LEADER, PUT_REJECTED, PUTS_RACE,
    READ_AFTER_RESTART, RESTART_FROM_SNAPSHOT, TWO_LEADERS_ANSWER,
};
use crate::servers::{LIMIT, LOSSY, Shape, lab};
use crate::service::{LONGEST_PAUSE, Service};
use crate::visitors::Visitors;

const FIVE: Shape = Shape::of(5);

/// The time limit for an operation on a majority that has lost its leader. It is generous because choosing a new leader
/// can take several elections on an unreliable network.
const WITH_ELECTIONS: Duration = Duration::from_secs(30);

#[track_caller]
const fn lab_4d(title: &'static str) -> Test {
    lab("4D", title, &["raft", "rsm", "kvrsm"])
}

/// Runs a campaign (rounds of client operations under faults). The campaign is no stricter than MIT's Go tests. `keys`
/// is the number of keys.
///
/// `Campaign::of(n)` has `n` clients. Each client repeatedly gets a key, and puts a new value at the version that it
/// read. Every second client uses only the first key, so that puts conflict. A round has these steps:
///
/// - The clients run for a second without crashes or partitions, and keep running through the next steps.
/// - Four more seconds pass. With `partitions`, the servers are split into two new groups about once a second.
/// - With `crashes`, all servers then crash at once, and restart a second later.
/// - The partitions end, and the clients stop a second later. Every pending operation must complete.
/// - A new client reads every key. The history must be linearizable and, with snapshots, the logs must be short.
///
/// With `unreliable`, the network loses and delays messages throughout.
fn run(world: &World, shape: Shape, campaign: Campaign, keys: usize) {
    Service::play(world, shape.as_in_go(), |service| {
        // First write more than fits in the log. The servers then need snapshots even if the clients complete only a
        // few operations.
        if shape.max_raft_state.is_some() {
            service.fill_logs();
        }
        let load = Load { longest_pause: 2 * LONGEST_PAUSE, ..Load::on_keys(keys) };
        campaign.as_in_go().run_workload(service, &mut service.contending_clients(load));

        // Force a race: two puts for the same version are both in the leader's log before either commits. Only one may
        // take effect.
        if campaign.has_races() {
            let put = |client: &KvClient| client.put("race", client.client().name(), Version(1));
            service.client().overwrite("race", "");
            for write in service.overlap(|servers| service.client_with(servers).begin(put)) {
                _ = write.wait(); // the linearizability check covers the result
            }
        }
    });
}

/// A client sees the effect of each of its puts (Raft 8).
#[test]
fn basic() {
    lab_4d("one client").worth(2, &[PUT_ACKNOWLEDGED]).run(|world| {
        run(world, FIVE, Campaign::of(1).rounds(1), 1);
    });
}

/// An operation waits only until a majority has stored it (Raft 8).
#[test]
fn speed() {
    lab_4d("ops complete fast enough").worth(2, &[PUT_ACKNOWLEDGED]).run(|world| {
        Service::play(world, Shape::of(3).as_in_go(), expect_speed);
    });
}

/// Makes one client do a thousand puts back to back. Checks that the average put takes at most a third of a heartbeat
/// interval. Only the total time is limited, so one election along the way does no harm.
fn expect_speed(service: &Service) {
    const PUTS: u32 = 1000;
    /// The limit on the mean time per put: a third of a 100 ms heartbeat interval, as in the Go tests.
    const MEAN: Duration = Duration::from_micros(33_334);

    // Do a get first, so that the time spent finding the leader is not measured.
    let client = service.client().with(Client::unshrinkable);
    client.expect_get("k", None);

    let began = Instant::now();
    for n in 0..PUTS {
        // Ignore the result, which may be `Maybe` if the leader changes. The get below checks that every put took
        // effect.
        let _ = client.put("k", &n.to_string(), Version(n.into()));
    }
    let took = began.elapsed();
    client.expect_get("k", Some((&(PUTS - 1).to_string(), Version(PUTS.into()))));
    if took > MEAN * PUTS {
        Failure::budget("operations are slow")
            .expected(format!(
                "{PUTS} sequential puts take at most {} each, on average",
                span(MEAN)
            ))
            .observed(format!(
                "the puts by {} took {} each",
                client.client().name(),
                span(took / PUTS)
            ))
            .raise();
    }
}

/// Of the puts that race for one version, exactly one takes effect (Raft 8).
#[test]
fn concurrent() {
    lab_4d("many clients").worth(2, &[PUT_ACKNOWLEDGED, PUTS_RACE]).run(|world| {
        run(world, FIVE, Campaign::of(5).rounds(1), 1);
    });
}

/// A put takes effect at most once, although messages are lost (Raft 8).
#[test]
fn unreliable() {
    let premises = &[PUT_ACKNOWLEDGED, PUTS_RACE, ANSWERED_DESPITE_LOSS];
    lab_4d("unreliable net, many clients").worth(2, premises).run(|world| {
        run(world, FIVE.unreliable(), Campaign::of(5).rounds(1), 1);
    });
}

/// During a partition, the majority executes operations and the minority executes none. When the partition ends, the
/// minority's waiting clients get their answers (Raft 8).
#[test]
fn one_partition() {
    let premises = &[PUT_ACKNOWLEDGED, TWO_LEADERS_ANSWER];
    lab_4d("progress in majority; completion after heal").worth(2, premises).run(|world| {
        Service::play(world, FIVE.as_in_go(), |service| {
            service.client().overwrite("k", "before");

            // Split the leader and one follower off from the other three servers, and make the network lossy.
            let old_leader = service.expect_settled_leader();
            let minority = [old_leader, service.after(old_leader, 2)];
            world.set_conditions(LOSSY);
            service.split_off(&minority);

            // The majority must elect a leader and serve a client.
            let majority_client = client_of_majority(service, &service.all_but(&minority));
            majority_client.overwrite("k", "in the majority");

            // Two more clients reach only the minority. Neither client may receive an answer. Even a read must wait,
            // because the minority's copy of the key is out of date.
            let put = service.client_of(&minority).begin(|client| {
                let _ = client.put("k", "in the minority", Version(2));
            });
            let get = service.client_of(&minority).begin(|client| drop(client.get("k")));
            service.await_requests(
                "requests wait in a minority",
                old_leader,
                [&put, &get].map(|task| task.client().name()),
            );
            world.sleep(Duration::from_secs(1));
            service.expect_waiting(&put, "a put");
            service.expect_waiting(&get, "a get");
            majority_client.expect_get("k", Some(("in the majority", Version(2))));

            // End the partition. The two clerks on the minority side must find the current leader and finish. No other
            // client is active, so there may be no new log entry to wake a request that is waiting on the old leader.
            world.set_conditions(Conditions::reliable());
            service.heal();
            service.settle();
            let healed = Instant::now();
            put.client().connect();
            get.client().connect();
            let limit = Duration::from_secs(4);
            let what = "after the partition, a put in the minority";
            put.expect_done_within(limit, healed, what);
            // Unlike the put, the get has no separate deadline. This matches MIT's Go test.
            get.wait();

            // The put from the minority side used the key's current version, so it must have taken effect exactly once.
            service.client().expect_get("k", Some(("in the minority", Version(3))));
        });
    });
}

/// Creates a client that can reach only the servers in `majority`. Its operations must complete despite the faults.
fn client_of_majority(service: &Service, majority: &[ServerId]) -> KvClient {
    service.client_of(majority).with(|client| client.with_promise(WITH_ELECTIONS))
}

/// A single client's puts are not lost while the partitions change every second (Raft 8).
#[test]
fn many_partitions_one_client() {
    let lab = lab_4d("partitions, one client").worth(2, &[PUT_ACKNOWLEDGED, TWO_LEADERS_ANSWER]);
    lab.run(|world| {
        run(world, FIVE, Campaign::of(1).rounds(2).partitions(), 1);
    });
}

/// The service is linearizable while partitions change every second (Raft 8).
#[test]
fn many_partitions_many_clients() {
    let premises = &[PUT_ACKNOWLEDGED, PUTS_RACE, TWO_LEADERS_ANSWER];
    lab_4d("partitions, many clients").worth(2, premises).run(|world| {
        run(world, FIVE, Campaign::of(5).rounds(1).partitions(), 1);
    });
}

/// An acknowledged put survives crashes, even if all servers crash (Raft 8).
#[test]
fn persist_one_client() {
    lab_4d("restarts, one client").worth(2, &[READ_AFTER_RESTART]).run(|world| {
        run(world, FIVE, Campaign::of(1).rounds(2).crashes(), 1);
    });
}

/// The service is linearizable for many clients while servers crash (Raft 8).
#[test]
fn persist_concurrent() {
    lab_4d("restarts, many clients").worth(2, &[READ_AFTER_RESTART, PUTS_RACE]).run(|world| {
        run(world, FIVE, Campaign::of(5).rounds(1).crashes(), 1);
    });
}

/// The service is linearizable with crashes, on an unreliable network (Raft 8).
#[test]
fn persist_concurrent_unreliable() {
    let premises = &[READ_AFTER_RESTART, PUTS_RACE, ANSWERED_DESPITE_LOSS];
    lab_4d("unreliable net, restarts, many clients").worth(2, premises).run(|world| {
        run(world, FIVE.unreliable(), Campaign::of(5).rounds(1).crashes(), 1);
    });
}

/// The service is linearizable with crashes and partitions at the same time (Raft 8).
#[test]
fn persist_partition() {
    let premises = &[READ_AFTER_RESTART, PUTS_RACE, TWO_LEADERS_ANSWER];
    lab_4d("restarts, partitions, many clients").worth(2, premises).run(|world| {
        run(world, FIVE, Campaign::of(5).rounds(1).crashes().partitions(), 1);
    });
}

/// The service is linearizable with crashes, partitions and an unreliable network (Raft 8).
#[test]
fn persist_partition_unreliable() {
    let premises = &[READ_AFTER_RESTART, TWO_LEADERS_ANSWER, ANSWERED_DESPITE_LOSS];
    lab_4d("unreliable net, restarts, partitions").worth(3, premises).run(|world| {
        run(world, FIVE.unreliable(), Campaign::of(5).rounds(2).crashes().partitions(), 1);
    });
}

/// The service is linearizable with crashes, partitions and an unreliable network. The test uses fifteen clients, seven
/// servers and a hundred keys (Raft 8).
#[test]
fn persist_partition_unreliable_linearizable() {
    let premises = &[READ_AFTER_RESTART, TWO_LEADERS_ANSWER, ANSWERED_DESPITE_LOSS];
    lab_4d("the same, 15 clients and 7 servers").worth(3, premises).run(|world| {
        run(
            world,
            Shape::of(7).unreliable(),
            Campaign::of(15).rounds(1).crashes().partitions(),
            100,
        );
    });
}

/// A server that was unreachable gets the keys and their versions from a snapshot, and serves them when
/// it leads (Raft 7).
#[test]
fn snapshot_rpc() {
    let lab = lab_4d("InstallSnapshot RPC").worth(3, &[SNAPSHOT_INSTALLED, TWO_LEADERS_ANSWER]);
    lab.run(|world| {
        Service::play(world, Shape::of(3).as_in_go().snapshots(), |service| {
            let [s0, s1, s2] = [0, 1, 2].map(ServerId);

            // Isolates one server, and returns a client of the other two.
            let without = |absent: ServerId| {
                service.split_off(&[absent]);
                client_of_majority(service, &service.all_but(&[absent]))
            };
            let expect_old_keys = |client: &KvClient| {
                client.expect_get("a", Some(("again", Version(2))));
                client.expect_get("0", Some(("0", Version(1))));
                client.expect_get("49", Some(("49", Version(1))));
            };
            service.client().overwrite("a", "once");

            // While S2 is away, these keys will be created, emptied, changed, or set to the value that they have.
            let client = service.client();
            for (key, old, _) in rewrites() {
                if let Some(old) = old {
                    client.overwrite(&key, old);
                }
            }
            world.sleep(Duration::from_millis(300));

            // While S2 is isolated, write far more than fits in the log. S0 and S1 must take snapshots.
            let client = without(s2);
            client.overwrite("a", "again");
            for (key, _, new) in rewrites() {
                client.overwrite(&key, new);
            }
            for n in 0..50 {
                client.overwrite(&n.to_string(), &n.to_string());
            }
            for version in 0..400 {
                let _ = client.put("busy", "", Version(version));
            }
            service.expect_short_logs_at_rest();
            // Restart S0 and S1, because a Raft may keep entries in memory even though its snapshot covers them. After
            // the restart, the two servers no longer have those entries, and must send S2 the snapshot instead.
            service.start_again(s0);
            service.start_again(s1);

            // Now S2 is needed for a majority, and only a snapshot can bring it up to date.
            let client = without(s1);
            client.overwrite("b", "new");
            expect_old_keys(&client);

            // S1 lacks `b`, so S2 has to lead (Raft 5.4.1). It must serve the values and versions from the snapshot.
            let client = without(s0);
            expect_old_keys(&client);
            rewrites().for_each(|(key, ..)| drop(client.get(&key)));
            client.overwrite("b", "newer");

            // With all three connected again, every write must still be visible, and the logs must be short.
            service.heal();
            service.settle();
            let client = service.client();
            expect_old_keys(&client);
            client.expect_get("b", Some(("newer", Version(2))));
            service.expect_short_logs_at_rest();
        });
    });
}

/// A snapshot contains the keys, not the operations that led to them (Raft 7).
#[test]
fn snapshot_size() {
    let premises = &[PUT_ACKNOWLEDGED, RESTART_FROM_SNAPSHOT];
    lab_4d("snapshot size is reasonable").worth(2, premises).run(|world| {
        Service::play(world, Shape::of(3).as_in_go().snapshots(), |service| {
            // Overwrite one key 400 times. The state stays tiny, so the snapshots must stay small too.
            let client = service.client();
            for n in 0..400 {
                client.overwrite("k", &(n % 2).to_string());
            }
            service.expect_short_logs_at_rest();
            service.expect_snapshots_within(500, "one key, with its value and version");
        });
    });
}

/// Taking snapshots does not slow operations down (Raft 7).
#[test]
fn snapshot_speed() {
    let premises = &[PUT_ACKNOWLEDGED, RESTART_FROM_SNAPSHOT];
    lab_4d("ops with snapshots are fast enough").worth(2, premises).run(|world| {
        Service::play(world, Shape::of(3).as_in_go().snapshots(), expect_speed);
    });
}

/// A restarted server uses its snapshot and the later log entries to recover every key and version (Raft 7).
#[test]
fn snapshot_recover() {
    let premises = &[READ_AFTER_RESTART, RESTART_FROM_SNAPSHOT];
    lab_4d("restarts, snapshots, one client").worth(2, premises).run(|world| {
        run(world, FIVE.snapshots(), Campaign::of(1).rounds(2).crashes(), 1);
    });
}

/// Servers restart from their snapshots while they serve twenty clients (Raft 7, 8).
#[test]
fn snapshot_recover_many_clients() {
    let premises = &[READ_AFTER_RESTART, RESTART_FROM_SNAPSHOT, PUTS_RACE];
    lab_4d("restarts, snapshots, many clients").worth(2, premises).run(|world| {
        run(world, FIVE.snapshots(), Campaign::of(20).rounds(1).crashes(), 1);
    });
}

/// The service is linearizable with snapshots, on an unreliable network (Raft 7, 8).
#[test]
fn snapshot_unreliable() {
    let premises = &[PUT_ACKNOWLEDGED, RESTART_FROM_SNAPSHOT, ANSWERED_DESPITE_LOSS];
    lab_4d("unreliable net, snapshots, many clients").worth(2, premises).run(|world| {
        run(world, FIVE.snapshots().unreliable(), Campaign::of(5).rounds(1), 1);
    });
}

/// A put takes effect at most once, even if its first attempt has already been compacted into a snapshot (Raft 7, 8).
#[test]
fn snapshot_unreliable_recover() {
    let premises = &[READ_AFTER_RESTART, RESTART_FROM_SNAPSHOT, ANSWERED_DESPITE_LOSS];
    lab_4d("unreliable net, restarts, snapshots").worth(2, premises).run(|world| {
        run(world, FIVE.snapshots().unreliable(), Campaign::of(5).rounds(2).crashes(), 1);
    });
}

/// The service is linearizable with snapshots, crashes, partitions and an unreliable network (Raft 7, 8).
#[test]
fn snapshot_unreliable_recover_concurrent_partition() {
    let premises =
        &[READ_AFTER_RESTART, RESTART_FROM_SNAPSHOT, TWO_LEADERS_ANSWER, ANSWERED_DESPITE_LOSS];
    lab_4d("unreliable net, restarts, partitions, snapshots").worth(3, premises).run(|world| {
        run(
            world,
            FIVE.snapshots().unreliable(),
            Campaign::of(5).rounds(2).crashes().partitions(),
            1,
        );
    });
}

/// The service is linearizable with snapshots, crashes, partitions and an unreliable network. The test uses fifteen
/// clients, seven servers and a hundred keys (Raft 7, 8).
#[test]
fn snapshot_unreliable_recover_concurrent_partition_linearizable() {
    let premises =
        &[READ_AFTER_RESTART, RESTART_FROM_SNAPSHOT, TWO_LEADERS_ANSWER, ANSWERED_DESPITE_LOSS];
    lab_4d("the same, 15 clients and 7 servers").worth(3, premises).run(|world| {
        run(
            world,
            Shape::of(7).snapshots().unreliable(),
            Campaign::of(15).rounds(1).crashes().partitions(),
            100,
        );
    });
}

/// Gets and puts return the same results as they would on a single server, including for absent keys and mismatched
/// versions.
#[test]
fn results_are_those_of_one_server() {
    let lab = lab_4d("absent keys and wrong versions").worth(2, &[PUT_ACKNOWLEDGED, PUT_REJECTED]);
    lab.run(|world| {
        Service::play(world, Shape::of(3), |service| {
            // Make the clerk try the leader first, so that it never has to resend a put. After a resend, it could
            // return `Maybe`, which would hide the server's answer.
            let leader = service.expect_settled_leader();
            let servers = [&[leader], &service.all_but(&[leader])[..]].concat();
            let client = service.client_with(&servers).with(Client::unshrinkable);

            // Create a key, then put at a past and a future version. Both must return `WrongVersion` and change
            // nothing. The linearizability check verifies each put's result.
            client.expect_get("k", None);
            let _ = client.put("k", "first", Version::ABSENT);
            let _ = client.put("k", "too old", Version::ABSENT);
            let _ = client.put("k", "too new", Version(9));
            client.expect_get("k", Some(("first", Version(1))));

            // On an absent key, a put at any version but 0 must return `NoKey`, and must not create the key.
            let _ = client.put("absent", "too new", Version(1));
            client.expect_get("absent", None);

            // `max_raft_state` is `None`, so no server may take a snapshot.
            service.enforce(requirements::NO_NEEDLESS_SNAPSHOT);
            client.overwrite("large", &".".repeat(10 * LIMIT));

            // An empty value is a value like any other: the key still exists.
            let _ = client.put("k", "", Version(1));
            client.expect_get("k", Some(("", Version(2))));
        });
    });
}

/// A put that one leader could not commit may still be committed by the next leader. The clerk must therefore not
/// report it as rejected, even though no message to or from the client was lost (Raft 5.4.2, 7, 8).
#[test]
fn the_next_leader_commits_a_put_that_was_given_up() {
    let premises = &[PUT_OUTLIVES_LEADER, TWO_LEADERS_ANSWER];
    lab_4d("a put outlives its leader").worth(2, premises).run(|world| {
        Service::play(world, Shape::of(3).snapshots(), |service| {
            let client = service.client();
            let (old_leader, put) = strand_a_put(service, &client, "k");

            // The old leader steps down without knowing the outcome. The put does take effect, so the clerk may return
            // `Ok` or `Maybe`, but not the `WrongVersion` that a second attempt gets.
            service.connect(old_leader);
            service.settle();
            put.wait();
            client.expect_get("k", Some(("given up", Version(1))));

            // This time the put is lost: a new leader has executed an equal put of another client, at the same index.
            // Only that one may return `Ok`.
            let old_leader = service.expect_settled_leader();
            client.get("k");
            service.split_off(&[old_leader]);
            let rival = client_of_majority(service, &service.all_but(&[old_leader]));
            let _ = rival.put("k", "equal", Version(1));
            rival.expect_get("k", Some(("equal", Version(2))));
            client.client().reach(service.group(), &[old_leader]);
            let put = client.begin(|client| client.put("k", "equal", Version(1)));
            service.await_requests(
                "equal requests reach an old leader",
                old_leader,
                [put.client().name()],
            );
            world.sleep(Duration::from_millis(20));
            put.client().connect();
            service.heal();
            service.settle();
            let _ = put.wait();

            cover_a_put_with_a_snapshot(service);

            // A reply takes 6 s. If the clerk has given up on that call and moved on, the reply arrives during the next
            // get, which must not return the other key's value. The clerk first finds the leader, or the late reply
            // would be a follower's refusal.
            client.get("k");
            let name = client.client().name();
            service.reply_late_to(name, ["k", "absent"], |key| drop(client.get(key)));
        });
    });
}

/// Lets a leader replicate a put that creates `key`, and replaces that leader before it can commit the put. Returns the
/// old leader, which is still disconnected, and the put.
fn strand_a_put(service: &Service, client: &KvClient, key: &'static str) -> (ServerId, Begun<()>) {
    let old_leader = service.expect_settled_leader();
    client.expect_get(key, None);

    // The followers store the put, but their answers to the leader are lost, even those that are calls.
    service.disturb();
    let followers = service.all_but(&[old_leader]);
    let lost = service.lose_messages_on(followers.iter().map(|&from| (from, old_leader)).collect());
    let put = client.begin(move |client| _ = client.put(key, "given up", Version::ABSENT));
    service.await_requests("a put reaches a deaf leader", old_leader, [put.client().name()]);
    service.sleep(Duration::from_millis(150));
    if !put.has_ended() {
        service.world().witness(PUT_OUTLIVES_LEADER);
    }

    // Cut the leader off. The followers elect a new one, whose log contains the put.
    service.disconnect(old_leader);
    drop(lost);
    service.expect_one_leader();
    (old_leader, put)
}

/// Lets an old leader learn the outcome of a put only from a snapshot. Even a layer that never gives up waiting must then
/// return `Unknown`, and the clerk must count that attempt.
fn cover_a_put_with_a_snapshot(service: &Service) {
    service.set_patience(WITH_ELECTIONS);
    let client = service.client();
    let (old_leader, put) = strand_a_put(service, &client, "covered");

    // As in `snapshot_rpc`, the others write far more than fits in the log, and restart to drop the entries in memory.
    let others = service.all_but(&[old_leader]);
    let writer = client_of_majority(service, &others);
    for version in 0..400 {
        let _ = writer.put("busy", "", Version(version));
    }
    for &server in &others {
        service.start_again(server);
    }

    service.connect(old_leader);
    service.settle();
    put.wait();
    client.expect_get("covered", Some(("given up", Version(1))));
}

/// Sends a get to a leader that has just been replaced, and lets it hear from its former followers: by late replies, or
/// by being reconnected. Neither proves that it still leads, so it must not answer with the old value.
fn read_at_a_replaced_leader(service: &Service, has_late_replies: bool) {
    let old_leader = service.expect_settled_leader();
    let others = service.all_but(&[old_leader]);
    let [early, late] =
        [(); 2].map(|()| service.client_with(&[&[old_leader], &others[..]].concat()));
    let writer = client_of_majority(service, &others);
    early.overwrite("stale", "old");
    late.get("stale");

    // An earlier get is still waiting for the followers' replies when the leader is cut off.
    service.disturb();
    let delay = |from| service.delay_replies(from, old_leader, DelayRange::millis(3000, 3000));
    let held: Vec<_> = others.iter().copied().filter(|_| has_late_replies).map(delay).collect();
    let first = early.begin(|client| drop(client.get("stale")));
    service.sleep(Duration::from_millis(10));
    service.split_off(&[old_leader]);
    drop(held);
    writer.overwrite("stale", "new");

    let second = late.begin(|client| drop(client.get("stale")));
    let moment = "a request reaches a server that must refuse it";
    service.await_requests(moment, old_leader, [second.client().name()]);
    if has_late_replies {
        service.deliver_early(Duration::from_millis(5));
    } else {
        // The followers have stored the put, but may not know that it is committed.
        service.split_off(service.leader_now().map(|(_, leader)| leader).as_slice());
    }
    service.sleep(Duration::from_millis(100));
    service.heal();
    service.settle();
    first.wait();
    second.wait();
}

/// A clerk finds the new leader if the leader that it was using is cut off or never answers again, and waits however
/// long there is none. A replaced leader answers nothing stale (Raft 8).
#[test]
fn a_client_finds_the_new_leader() {
    const LONG: usize = 250;
    let premises = &[PUT_ACKNOWLEDGED, TWO_LEADERS_ANSWER];
    lab_4d("a client whose leader is gone").worth(2, premises).run(|world| {
        Service::play(world, FIVE, |service| {
            // Cut the leader off, usually with a follower, but let a client reach both sides. A clerk whose calls keep
            // failing must move on to the others, even if that follower sends it back.
            let leader = service.expect_settled_leader();
            let minority = service.minority_with(leader, &mut world.rng("minority"));
            let client =
                service.client_with(&[&minority[..], &service.all_but(&minority)].concat());
            client.get("long");
            service.split_off(&minority);
            let put = client.begin(|client| client.put("long", &".".repeat(LONG), Version::ABSENT));
            service.expect_to_leave(leader, put.client().name(), LONG, &|| put.has_ended());
            service.heal();
            service.settle();
            let _ = put.wait();

            for has_late_replies in [true, true, false].repeat(2) {
                read_at_a_replaced_leader(service, has_late_replies);
            }
            if service.time_is_free() {
                // Crash all servers for 100 s. A get and a put must wait for them.
                let [reader, writer] = [(); 2].map(|()| service.client());
                service.outlast_an_outage(|| {
                    let get = reader.begin(|client| drop(client.get("outage")));
                    [get, writer.begin(|client| _ = client.put("outage", "late", Version::ABSENT))]
                });
            }

            let client = service.client().with(|client| client.with_promise(WITH_ELECTIONS));
            client.overwrite("k", "with the first leader");

            // Crash the leader that the clerk has been using, and leave it down. The get must try other servers.
            service.crash(service.expect_one_leader());
            client.expect_get("k", Some(("with the first leader", Version(1))));

            // Crash the second leader too. This time it is a put, not a get, that has to find the new leader.
            service.crash(service.expect_one_leader());
            let _ = client.put("k", "with the third", Version(1));
            client.expect_get("k", Some(("with the third", Version(2))));
        });
    });
}

/// The service is linearizable for any keys, values and versions, whatever happens to servers and messages (Raft 7, 8).
///
/// The seed chooses the cluster, the log limit, the network and the workload. Most runs play a few scenes. A scene
/// creates a situation, such as a short-lived leader or a server that returns from far behind. The test sends clients
/// to the servers involved (see `visitors.rs`). In the other runs, two to four clients work during crashes, partitions
/// or both. The solution's tasks are often paused at random. Once the faults end, every operation must complete.
#[test]
fn generated_runs() {
    let premises = &[PUT_ACKNOWLEDGED, RESTART_FROM_SNAPSHOT];
    lab_4d("generated runs").worth(5, premises).runs_per_seed(8).virtual_time_only().run(|world| {
        let scenes = world.rng("scenes or a campaign").random_bool(0.7).then(OtherService::draw);
        let shape = match &scenes {
            Some(run) => Shape { max_raft_state: run.max_raft_state(), ..Shape::of(run.servers()) },
            None => generated::shape(world),
        };
        Service::play(world, shape, |service| {
            world.set_patience(WITH_ELECTIONS);
            let load = Load::generate(&mut world.rng("load"), LONGEST_PAUSE);

            // Write some keys that stay untouched during the faults. In some runs, their values are large, so that the
            // snapshots are very large too.
            let stock = service.stock();
            if let Some(mut run) = scenes {
                if world.rng("pauses").random_bool(0.5) {
                    run = generated::with_pauses(world, run);
                }
                let load = Load { longest_pause: Duration::ZERO, ..load };
                run.play(service, Visitors::new(service, load));
                service.settle();
            } else {
                generated::run(service, &mut service.contending_clients(load));
            }

            // The untouched keys must have survived every restart and snapshot.
            let client = service.client().with(Client::unshrinkable);
            stock.read_all(&client);

            // However the run went, all servers must still take snapshots, even for a few large values.
            if world.rng("large values").random_bool(0.3) {
                service.expect_large_entries_to_be_compacted(&|bytes| {
                    client.overwrite("large", &".".repeat(bytes));
                });
            }
        });
    });
}

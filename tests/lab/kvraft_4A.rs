//! Part 4A: a key/value service on Raft, without snapshots (Raft 8).
//!
//! The top of `raft_3A.rs` explains how to read a test, including points, coverage conditions and requirements. Here
//! the tests act through *clients*, each of which runs one of your clerks. `kv.client()` reaches all servers, and
//! `kv.client_of(servers)` only those. `begin` runs operations in the background, and `with_promise` sets a deadline
//! for each operation that holds even during faults.
//!
//! Every operation is recorded. **After the last step of each test, the whole history must be linearizable**, so a
//! `get` is checked even if the test ignores its result.
//!
//! # Shared steps
//!
//! - A `Campaign` runs rounds of about six seconds, in which clients get, put and append. They share keys, unless
//!   `own_keys` gives each its own. Faults occupy the middle four seconds: `partitions` splits the servers anew about
//!   every second, and `crashes` takes all servers down for a second at the end. All operations must complete once the
//!   faults are over.
//! - `hold_a_retry_during(steps)` lets an append execute but drops its reply, pauses that client, and overwrites the
//!   key. After `steps`, the client resumes and retries. The retry must be answered, and must not be executed again.
//! - `use_limits_of_go` relaxes the limits to those of MIT's Go tests: an operation may take two minutes, and requests
//!   are not counted.
//!
//! # Ending
//!
//! Every scripted test ends with `expect_any_majority_to_serve`, in its body or in a helper. It ends all faults, and
//! disconnects one minority after another until each server has been away. Each time, the remaining servers must
//! complete an append and a get, and the value must go through the Raft log.

/// Limits on time and requests that the Go tests do not have.
mod costs;

use std::time::Duration;

use labrpc::{Conditions, DelayRange};
use labrt::time::Instant;
use labrunner::Lab;
use labstress::generated::{self, Part};
use labsystem::lab;
use labtester::kv::premises::{
    ASKED_WITHOUT_A_LEADER, CANDIDATE_ASKED, LEADER_STUTTERS, LEADS_AGAIN, OLD_LEADER_ASKED,
    OPERATIONS_OVERLAP, SERVICE_HELD_UP, TWO_LEADERS_SERVE, WRITE_IS_READ, WRITE_IS_RETRIED,
    WRITE_SURVIVES_RESTART,
};
use labtester::kv::{Begun, Campaign, Client, rewrites};
use labtester::premises::{MESSAGE_LOST, Premise, REPLY_LATE};
use labtester::{KvCluster, requirements};
use raftapi::ServerId;
use rand::seq::IteratorRandom as _;

/// Creates a test of this part, with five servers that take no snapshots.
#[track_caller]
const fn lab_4a(title: &'static str) -> Lab {
    lab("4A", title).servers(5).kv(None).time_limit(TIME_LIMIT)
}

/// Like [`lab_4a`], on the unreliable network of the Go tests, which loses and delays messages but repeats none.
#[track_caller]
const fn unreliable_4a(title: &'static str) -> Lab {
    lab_4a(title).conditions(Conditions::unreliable())
}

/// The limit on a test's virtual time. It leaves room for operations that take as long as the Go tests allow.
pub(crate) const TIME_LIMIT: Duration = Duration::from_mins(5);

/// The coverage conditions of the campaigns with partitions, and of those with crashes.
const PARTITIONS: &[Premise] = &[TWO_LEADERS_SERVE, WRITE_IS_RETRIED];
const RESTARTS: &[Premise] = &[WRITE_SURVIVES_RESTART, WRITE_IS_RETRIED];

/// Runs a campaign without faults, then a [`race`] and the ending. It uses the limits of the Go tests; the tests in
/// [`costs`] have stricter ones.
fn run_calm(kv: &KvCluster, campaign: Campaign) {
    kv.use_limits_of_go();
    campaign.run(kv);
    race(kv, campaign);
    kv.expect_any_majority_to_serve();
}

/// Runs a campaign with the faults and the limits of the Go tests, then a [`race`] and the ending. One client's retry
/// is held back for the whole campaign.
pub(crate) fn run(kv: &KvCluster, campaign: Campaign) {
    kv.use_limits_of_go();
    kv.hold_a_retry_during(|| campaign.as_in_go().run(kv));
    race(kv, campaign);
    kv.expect_any_majority_to_serve();
}

/// Makes two appends to one key overlap, if the campaign's clients share keys. Both are in the leader's log before
/// either commits, and the linearizability check verifies that a later get sees both.
fn race(kv: &KvCluster, campaign: Campaign) {
    if campaign.has_races() {
        let append = |client: &mut Client| client.append("race", &format!("{} ", client.name()));
        for write in kv.overlap(|servers| kv.client_with(servers).begin(append)) {
            write.wait();
        }
        kv.client().get("race");
    }
}

/// A client reads what it wrote (Raft 8).
#[test]
fn basic() {
    lab_4a("one client").worth(2, &[WRITE_IS_READ]).run_kv(|kv| {
        // `max_raft_state` is `None`, so no server may take a snapshot.
        kv.enforce(requirements::NO_NEEDLESS_SNAPSHOT);

        // One client appends to its key and reads it for six seconds. Each get must return exactly what it has written.
        run_calm(kv, Campaign::of(1).rounds(1).own_keys());
    });
}

/// An operation waits only until a majority has stored it (Raft 8).
#[test]
fn speed() {
    lab_4a("ops complete fast enough").worth(2, &[WRITE_IS_READ]).servers(3).run_kv(|kv| {
        kv.use_limits_of_go();

        // One client makes a thousand appends, one after the other. They must average at most 33 ms, which is too fast
        // to wait for a heartbeat each time.
        kv.expect_speed(1000);
        kv.expect_any_majority_to_serve();
    });
}

/// An operation is answered promptly even if its entry is committed before the leader begins to wait for it (Raft 8).
#[test]
fn an_operation_may_be_committed_before_the_server_waits_for_it() {
    let lab = lab_4a("ops on a leader that stutters").worth(1, &[LEADER_STUTTERS, WRITE_IS_READ]);
    lab.servers(3).run_kv(|kv| {
        // One client makes 300 puts. The leader is often paused just after it sends a request, and its service's tasks
        // are sometimes delayed, so an entry may be applied before its handler starts to wait. The handler must not
        // miss the result: each put must finish within 300 ms.
        kv.expect_speed_of_a_leader_that_stutters(300);
        kv.expect_any_majority_to_serve();
    });
}

/// Operations of concurrent clients appear to execute one at a time: the service is linearizable (Raft 8).
#[test]
fn concurrent() {
    lab_4a("many clients").worth(2, &[OPERATIONS_OVERLAP, WRITE_IS_READ]).run_kv(|kv| {
        // Five clients read and write two shared keys, without faults. Their results must fit a single order.
        run_calm(kv, Campaign::of(5).rounds(1));
    });
}

/// A server keeps working if it gives up requests at the very moment at which their entries are applied (Raft 8).
/// A clerk that gives up on a call does not take its late reply for the reply to the next operation.
#[test]
fn a_server_survives_requests_that_it_gives_up() {
    let lab = lab_4a("requests given up while they are executed");
    lab.worth(1, &[SERVICE_HELD_UP, WRITE_IS_RETRIED, REPLY_LATE]).virtual_time_only().run_kv(
        |kv| {
            // The test measures how long the leader waits before it gives up on a request. Then, in eight rounds, it delays
            // the leader's service so that entries are applied just as their handlers time out. Whichever comes first, the
            // server must not block or panic, and every put must complete.
            kv.hold_a_retry_during(|| kv.expect_progress_after_abandoned_requests());

            // A reply takes 6 s. If the clerk has retried and moved on, it arrives during the next operation. That get must
            // not return the other key's value, and that put must not return before it is executed.
            let mut client = kv.client();
            let (name, keys) = (client.name().to_owned(), ["first", "second"]);
            for key in keys {
                client.put(key, key);
            }
            kv.reply_late_to(&name, keys, |key| drop(client.get(key)));
            kv.reply_late_to(&name, keys, |key| {
                client.put(key, "new");
                kv.client().get(key);
            });
            kv.expect_any_majority_to_serve();
        },
    );
}

/// An operation is executed only once, even if the client retries it because it may have been lost (Raft 8).
#[test]
fn unreliable() {
    let lab =
        unreliable_4a("unreliable net, many clients").worth(3, &[MESSAGE_LOST, WRITE_IS_RETRIED]);
    lab.run_kv(|kv| {
        // Five clients work while one message in ten is lost. A clerk cannot tell whether its request or the reply was
        // lost, so it retries operations that may already have been executed.
        run(kv, Campaign::of(5).rounds(1));
    });
}

/// When clients append to one key as fast as they can over an unreliable network, nothing is lost or appended twice
/// (Raft 8).
#[test]
fn unreliable_one_key() {
    const CLIENTS: usize = 5;
    const APPENDS: usize = 10;
    let lab = unreliable_4a("concurrent append to same key, unreliable").servers(3);
    lab.worth(3, &[MESSAGE_LOST, WRITE_IS_RETRIED]).run_kv(|kv| {
        kv.use_limits_of_go();
        let mut reader = kv.client();
        reader.put("k", "");

        // Five clients each append ten distinct pieces at the same time. Lost messages make them retry.
        let pieces = |n: usize| (0..APPENDS).map(move |j| format!("C{n}.{j} "));
        let begin = |n| {
            kv.client().begin(move |client| pieces(n).for_each(|piece| client.append("k", &piece)))
        };
        let clients: Vec<_> = (0..CLIENTS).map(begin).collect();
        clients.into_iter().for_each(Begun::wait);

        // The value must contain every piece exactly once, and each client's pieces in the order it sent them.
        let value = reader.get("k");
        for n in 0..CLIENTS {
            kv.expect_once_and_in_order(&value, pieces(n));
        }

        // A server could recognize those retries by searching the value for the piece. That does not work for this one,
        // because the key is overwritten before the retry arrives.
        kv.hold_a_retry_during(|| ());
        kv.expect_any_majority_to_serve();
    });
}

/// During a partition, the majority executes operations and the minority executes none; when the partition ends,
/// waiting clients are served (Raft 8).
#[test]
fn one_partition() {
    let lab = lab_4a("progress in majority; completion after heal").worth(2, &[TWO_LEADERS_SERVE]);
    lab.run_kv(|kv| {
        kv.use_limits_of_go();

        // Partition the leader into a minority. The majority must keep serving, while a put and a get sent to the
        // minority must not complete.
        let Waiting { put, get, .. } = wait_in_a_minority(kv);

        // After the partition heals, both must complete. The put takes effect only now, so it overwrites the majority's
        // last value.
        let healed = heal(kv, &[&put, &get]);
        put.expect_within(Duration::from_secs(4), healed, "a put that waits in the minority");
        kv.client().expect("1", "15");
        get.wait();
        kv.expect_any_majority_to_serve();
    });
}

/// Operations whose clients reach only a minority.
struct Waiting {
    put: Begun<()>,
    get: Begun<()>,
    minority: [ServerId; 2],
}

/// Partitions the leader into a minority, and returns a put and a get that are waiting there.
fn wait_in_a_minority(kv: &KvCluster) -> Waiting {
    kv.client().put("1", "13");

    // Split the leader and one follower from the other three servers.
    let old_leader = kv.expect_settled_leader();
    let minority = [old_leader, kv.after(old_leader, 2)];
    let majority = kv.all_but(&minority);
    kv.split_off(&minority);

    // The majority must elect a leader, and serve each operation within 5 s.
    let mut client = kv.client_of(&majority).with_promise(WITH_AN_ELECTION);
    client.put("1", "14");
    client.expect("1", "14");

    // The old leader cannot commit, so it must answer neither a put nor a get. Its value is already stale.
    let put = kv.client_of(&minority).begin(|client| client.put("1", "15"));
    let get = kv.client_of(&minority).begin(|client| drop(client.get("1")));
    kv.await_requests("requests wait in a minority", old_leader, [put.client(), get.client()]);
    kv.sleep(Duration::from_secs(1));
    kv.expect_under_way(&put, "a put");
    kv.expect_under_way(&get, "a get");

    // The waiting put must have no effect on the majority, which keeps serving.
    client.expect("1", "14");
    client.put("1", "16");
    client.expect("1", "16");
    Waiting { put, get, minority }
}

/// Checks that these operations are still waiting, then ends the partition and lets their clients reach all servers.
/// Returns the time at which it did so.
fn heal(kv: &KvCluster, waiting: &[&Begun<()>]) -> Instant {
    for begun in waiting {
        kv.expect_under_way(begun, "an operation");
    }
    kv.heal();
    kv.settle();
    for begun in waiting {
        begun.reach(&kv.all_but(&[]));
    }
    Instant::now()
}

/// Time limit for an operation on a majority that has lost its leader: an election, and not much more.
const WITH_AN_ELECTION: Duration = Duration::from_secs(5);

/// A client finds the new leader when the old one is isolated, whether or not the client still reaches it (Raft 8).
#[test]
fn a_client_finds_the_new_leader() {
    let lab = lab_4a("a client whose leader is gone");
    lab.worth(1, &[TWO_LEADERS_SERVE, WRITE_IS_RETRIED]).run_kv(|kv| {
        kv.hold_a_retry_during(|| {
            // A first put shows the clerk which server leads.
            let leader = kv.expect_settled_leader();
            let mut client = kv.client().with_promise(WITH_AN_ELECTION);
            client.put("2", "with the leader");

            // Cut that leader off from its peers and from the client. The clerk must try the other servers, and be
            // served within 5 s.
            client.reach(&kv.all_but(&[leader]));
            kv.split_off(&[leader]);
            client.append("2", ", and without");
            client.expect("2", "with the leader, and without");
            kv.heal();
            kv.settle();

            // Make the held retry arrive over a minute late, and after another write. A server that expires its record
            // of a client by then executes the append twice.
            if kv.time_is_free() {
                kv.sleep(Duration::from_secs(70));
                kv.client().put("3", "a minute later");
            }
        });

        // Cut the leader off again, usually with a follower, but let the client reach both sides. A clerk whose calls
        // keep failing must move on to the others, even if that follower sends it back.
        kv.expect_a_clerk_to_leave_an_isolated_leader();
        kv.expect_any_majority_to_serve();
    });
}

/// A leader that was paused while the others elected a new one does not answer reads with stale data (Raft 8).
#[test]
fn a_paused_leader_answers_nothing_stale() {
    lab_4a("a leader that was paused").worth(1, &[OLD_LEADER_ASKED]).run_kv(|kv| {
        // Pause the leader just after it has sent an entry to a majority. The others elect a new leader and complete an
        // append, and then a get is sent to the paused server. When it resumes, its followers' acknowledgements are
        // waiting, but it must not answer the get with a value that lacks the append.
        kv.expect_nothing_stale_from_a_sleeper();
        kv.expect_any_majority_to_serve();
    });
}

/// An old leader that reaches its followers again, right after a new leader has completed a write, does not answer
/// reads with stale data (Raft 8).
#[test]
fn a_returning_leader_answers_nothing_stale() {
    lab_4a("a leader that returns").worth(1, &[OLD_LEADER_ASKED]).run_kv(|kv| {
        // Three times, isolate the leader until a new one has completed a put, and then swap the two. The followers
        // have stored the put, but may not know that it is committed. A get sent to the old leader must not return the
        // earlier value.
        kv.expect_nothing_stale_from_a_returning_leader();
        kv.expect_any_majority_to_serve();
    });
}

/// Clients pause between their attempts when there is no leader, and never give up (Raft 8).
#[test]
fn clients_without_a_leader_send_few_requests() {
    let lab = lab_4a("requests without a leader").time_limit(2 * TIME_LIMIT);
    lab.worth(1, &[ASKED_WITHOUT_A_LEADER, WRITE_IS_RETRIED]).run_kv(|kv| {
        // Restart all servers in isolation, so that none can be elected and each refuses requests at once. A clerk with
        // a pending get may send at most 1,000 requests in a second, and must be served after the partition heals.
        kv.hold_a_retry_during(|| kv.expect_few_requests_without_a_leader());
        if kv.time_is_free() {
            // Crash all servers for 100 s. A get and an append must wait for them.
            let [reader, writer] = [(); 2].map(|()| kv.client());
            kv.outlast_an_outage(|| {
                let get = reader.begin(|client| drop(client.get("outage")));
                [get.task, writer.begin(|client| client.append("outage", "late")).task]
            });
            kv.client().get("outage");
        }
        kv.expect_any_majority_to_serve();
    });
}

/// A candidate that cannot win rejects requests, so that clients go on to find the leader (Raft 8).
#[test]
fn a_candidate_sends_clients_away() {
    let lab = lab_4a("a client that asks a candidate");
    lab.worth(1, &[CANDIDATE_ASKED, WRITE_IS_RETRIED]).run_kv(|kv| {
        // Isolate the leader and, separately, a follower, which becomes a candidate. A client sends an append to the
        // candidate first, and can then reach the majority too. The append must complete within 5 s.
        kv.hold_a_retry_during(|| kv.expect_an_answer_past_a_candidate());
        kv.expect_any_majority_to_serve();
    });
}

/// A request is not answered with the result of another request that was committed at its index (Raft 8).
#[test]
fn a_request_gets_no_other_requests_result() {
    lab_4a("a leader that leads again").worth(1, &[LEADS_AGAIN, WRITE_IS_RETRIED]).run_kv(|kv| {
        // In each of twelve rounds, an isolated leader accepts four appends. A second leader overwrites their entries,
        // usually with fewer. The first is then elected again, and gets another append. Handlers that still wait must
        // not report success for another request's entry: each append must be in the final value exactly once.
        // In six more rounds, the replacements are equal operations of another client, or their duplicates.
        kv.hold_a_retry_during(|| kv.expect_no_answer_of_another_term());
        kv.expect_any_majority_to_serve();
    });
}

/// Late replies from followers do not convince an old leader that it still leads, so it does not answer reads with
/// stale data (Raft 8).
#[test]
fn late_replies_confirm_no_leader() {
    lab_4a("late replies to an old leader").worth(1, &[OLD_LEADER_ASKED]).run_kv(|kv| {
        // Four times, hold back all replies to the leader while clients read from it. Then isolate it, and complete a
        // put on the other side. The replies arrive as soon as a newer get is waiting. They show only that the server
        // used to lead, so it must not answer that get with the old value.
        kv.expect_nothing_stale_by_late_answers();
        kv.expect_any_majority_to_serve();
    });
}

/// Nothing that a single client wrote is lost while partitions change every second (Raft 8).
#[test]
fn many_partitions_one_client() {
    lab_4a("partitions, one client").worth(3, PARTITIONS).run_kv(|kv| {
        // One client appends to its key and reads it, while the leader often ends up in a minority. The clerk must find
        // each new leader, and every get must return exactly what the client has written.
        run(kv, Campaign::of(1).rounds(2).own_keys().partitions());
    });
}

/// The service is linearizable while partitions change every second (Raft 8).
#[test]
fn many_partitions_many_clients() {
    let lab = lab_4a("partitions, many clients").worth(3, PARTITIONS);

    // Five clients share keys while the leader often ends up in a minority. Requests that an old leader accepted may be
    // overwritten, and each must still take effect exactly once.
    lab.run_kv(|kv| run(kv, Campaign::of(5).rounds(1).partitions()));
}

/// Writes that a client saw complete survive crashes, even of all servers at the same time (Raft 8).
#[test]
fn persist_one_client() {
    lab_4a("restarts, one client").worth(3, RESTARTS).run_kv(|kv| {
        // In each of two rounds, all servers crash while one client is at work. They must rebuild the data from their
        // logs, and the client must then read exactly what it has written.
        run(kv, Campaign::of(1).rounds(2).own_keys().crashes());
    });
}

/// The service is linearizable for many clients while servers crash (Raft 8).
#[test]
fn persist_concurrent() {
    let lab = lab_4a("restarts, many clients").worth(3, RESTARTS);

    // All servers crash while five clients are at work. An interrupted operation may already be in the log, so the
    // restarted servers must recognize its retry.
    lab.run_kv(|kv| run(kv, Campaign::of(5).rounds(1).crashes()));
}

/// An operation is executed once, even if its retry reaches a server that was down the first time (Raft 8).
#[test]
fn persist_concurrent_unreliable() {
    let lab = unreliable_4a("unreliable net, restarts, many clients").worth(3, RESTARTS);

    // As in `persist_concurrent`, but lost messages cause retries before and after the crash as well.
    lab.run_kv(|kv| run(kv, Campaign::of(5).rounds(1).crashes()));
}

/// The service is linearizable with crashes and partitions at the same time (Raft 8).
#[test]
fn persist_partition() {
    lab_4a("restarts, partitions, many clients").worth(3, RESTARTS).run_kv(|kv| {
        // Five clients work through changing partitions, and then all servers crash, possibly with logs that differ.
        // Every operation that completed must survive.
        run(kv, Campaign::of(5).rounds(1).crashes().partitions());
    });
}

/// The service is linearizable with crashes, partitions, and a network that loses and delays messages (Raft 8).
#[test]
fn persist_partition_unreliable() {
    let lab = unreliable_4a("unreliable net, restarts, partitions, many clients");

    // Two rounds like that of `persist_partition`, while one message in ten is lost.
    lab.worth(4, RESTARTS).run_kv(|kv| run(kv, Campaign::of(5).rounds(2).crashes().partitions()));
}

/// The service is linearizable with fifteen clients, seven servers, crashes, partitions and an unreliable network
/// (Raft 8).
#[test]
fn persist_partition_unreliable_linearizable() {
    let lab = unreliable_4a("the same, 15 clients and 7 servers").servers(7);

    // One round of partitions and lost messages, and a crash of all servers. With fifteen clients on five keys, many
    // more operations overlap.
    lab.worth(4, RESTARTS).run_kv(|kv| run(kv, Campaign::of(15).rounds(1).crashes().partitions()));
}

/// The service is linearizable while servers crash one by one, some right after a reply, and a client is paused (Raft 8).
#[test]
fn servers_crash_under_load() {
    unreliable_4a("single servers crash under load").worth(1, RESTARTS).run_kv(|kv| {
        kv.use_limits_of_go();

        // Besides the faults of the other campaigns, single servers crash and restart while the rest keep serving, and
        // one client is paused for up to 2 s, possibly in the middle of an operation. A write must survive even if its
        // server crashes right after acknowledging it.
        kv.hold_a_retry_during(|| Campaign::of(5).rounds(2).crashes().partitions().run(kv));
        kv.expect_any_majority_to_serve();
    });
}

/// The service is linearizable for any keys and values, whichever server answers and however late a retry comes
/// (Raft 8).
///
/// In each run, up to eight clients send operations to servers that the test picks, including deposed leaders. Leaders
/// change quickly, servers crash or fall behind and then have to lead, and replies are dropped so that clerks retry,
/// sometimes minutes later. Keys and values may be empty, unprintable or very large.
///
/// Then the faults end. Waiting operations must complete without the help of new ones, and reads and writes must
/// succeed. Some runs repeat this with a bare majority, or with other leaders.
#[test]
fn generated_runs() {
    let lab = lab("4A", "generated runs").worth(5, &[TWO_LEADERS_SERVE, WRITE_IS_READ]);
    generated::setup(lab, Part::Service, 18).run_kv(|kv| {
        generated::kv(kv, Part::Service);
        duplicate_an_old_put(kv);
    });
}

/// Delivers a copy of a put after another client has overwritten its key. The copy must have no effect, even if the
/// original had none because the key already had that value.
fn duplicate_an_old_put(kv: &KvCluster) {
    let Some((key, old, new)) = rewrites().choose(&mut kv.rng("old put")) else { return };
    kv.settle();
    let [mut first, mut second] = [(); 2].map(|()| kv.client());
    if let Some(old) = old {
        second.put(&key, old);
    }
    let duplicate_delay = DelayRange::millis(3000, 3000);
    kv.set_conditions(Conditions { duplicate: 1.0, duplicate_delay, ..Conditions::reliable() });
    first.put(&key, new);
    kv.set_conditions(Conditions::reliable());
    second.put(&key, "overwritten");
    kv.deliver_early(Duration::ZERO);
    kv.sleep(Duration::from_millis(20));
    second.get(&key);
}

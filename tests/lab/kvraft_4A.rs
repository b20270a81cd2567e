//! Part 4A: a key/value service on Raft, without snapshots (Raft 8).

/// Limits on time and requests that the Go tests do not have.
mod costs;

use std::time::Duration;

use labrt::time::Instant;
use labrunner::Lab;
use labstress::generated::{self, Part};
use labsystem::lab;
use labtester::KvCluster;
use labtester::kv::Campaign;
use raftapi::ServerId;

/// Creates a test of this part, with five servers that take no snapshots.
#[track_caller]
const fn lab_4a(title: &'static str) -> Lab {
    lab("4A", title).servers(5).kv(None).time_limit(TIME_LIMIT)
}

/// Enough for operations that take as long as the Go tests allow.
pub(crate) const TIME_LIMIT: Duration = Duration::from_mins(5);

/// Runs a campaign with the limits of the Go tests. The tests in [`costs`] have stricter ones.
pub(crate) fn run(kv: &KvCluster, campaign: Campaign) {
    kv.use_limits_of_go();
    campaign.run(kv);
}

/// A client reads what it wrote (Raft 8).
#[test]
fn basic() {
    lab_4a("one client").points(2).run_kv(|kv| run(kv, Campaign::of(1).rounds(1).own_keys()));
}

/// An operation waits only until a majority has stored it (Raft 8).
#[test]
fn speed() {
    lab_4a("ops complete fast enough").points(2).servers(3).run_kv(|kv| {
        kv.use_limits_of_go();
        kv.expect_speed(1000);
    });
}

/// An operation is answered promptly even if its entry is committed before the leader begins to wait for it (Raft 8).
#[test]
fn an_operation_may_be_committed_before_the_server_waits_for_it() {
    lab_4a("ops on a leader that stutters").points(1).servers(3).run_kv(|kv| {
        kv.expect_speed_of_a_leader_that_stutters(300);
    });
}

/// Operations of concurrent clients appear to execute one at a time: the service is linearizable (Raft 8).
#[test]
fn concurrent() {
    lab_4a("many clients").points(2).run_kv(|kv| run(kv, Campaign::of(5).rounds(1)));
}

/// A server keeps working if it gives up requests at the very moment at which their entries are applied (Raft 8).
#[test]
fn a_server_survives_requests_that_it_gives_up() {
    let lab = lab_4a("requests given up while they are executed").points(1);
    lab.virtual_time_only().run_kv(|kv| {
        kv.expect_progress_after_abandoned_requests();
    });
}

/// An operation is executed only once, even if the client retries it because it may have been lost (Raft 8).
#[test]
fn unreliable() {
    lab_4a("unreliable net, many clients").points(3).unreliable().run_kv(|kv| {
        run(kv, Campaign::of(5).rounds(2));
        kv.expect_losses();
    });
}

/// When clients append to one key as fast as they can over an unreliable network, nothing is lost or appended twice
/// (Raft 8).
#[test]
fn unreliable_one_key() {
    const CLIENTS: usize = 5;
    const APPENDS: usize = 10;
    let lab = lab_4a("concurrent append to same key, unreliable").points(3).servers(3);
    lab.unreliable().run_kv(|kv| {
        kv.use_limits_of_go();
        let mut reader = kv.client();
        reader.put("k", "");
        let pieces = |n: usize| (0..APPENDS).map(move |j| format!("C{n}.{j} "));
        let clients: Vec<_> = (0..CLIENTS)
            .map(|n| {
                kv.client().begin(move |client| {
                    pieces(n).for_each(|piece| client.append("k", &piece));
                })
            })
            .collect();
        for client in clients {
            client.wait();
        }
        let value = reader.get("k");
        for n in 0..CLIENTS {
            kv.expect_once_and_in_order(&value, pieces(n));
        }
        kv.expect_losses();
    });
}

/// During a partition, the majority executes operations and the minority executes none; when the partition ends,
/// waiting clients are served (Raft 8).
#[test]
fn one_partition() {
    lab_4a("progress in majority; completion after heal").points(2).run_kv(|kv| {
        kv.use_limits_of_go();
        wait_in_a_minority(kv, Duration::from_secs(4));
    });
}

/// Lets clients wait in a minority. They must be served within `after_healing` once the partition has ended.
fn wait_in_a_minority(kv: &KvCluster, after_healing: Duration) {
    kv.client().put("1", "13");
    let old = kv.expect_settled_leader();
    let minority = [old, kv.after(old, 2)];
    let majority = kv.all_but(&minority);
    kv.partition(|server| usize::from(minority.contains(&server)));

    let mut client = kv.client_of(&majority).with_promise(WITH_AN_ELECTION);
    client.put("1", "14");
    client.expect("1", "14");

    let put = kv.client_of(&minority).begin(|client| client.put("1", "15"));
    let get = kv.client_of(&minority).begin(|client| client.get("1"));
    kv.sleep(Duration::from_secs(1));
    kv.expect_under_way(&put, "a put");
    kv.expect_under_way(&get, "a get");
    client.expect("1", "14");
    client.put("1", "16");
    client.expect("1", "16");

    // This get has only just begun to wait when the partition ends.
    let late = kv.client_of(&minority).begin(|client| client.get("1"));
    kv.sleep(Duration::from_millis(400));

    // No other client does anything until these are served, so no new entry is committed that would wake
    // the waiting requests.
    kv.heal();
    kv.settle();
    let healed = Instant::now();
    let all: Vec<ServerId> = kv.servers().collect();
    put.reach(&all);
    get.reach(&all);
    late.reach(&all);
    put.expect_within(after_healing, healed, "a put that waits in the minority");
    get.expect_within(after_healing, healed, "a get that waits in the minority");
    late.expect_within(after_healing, healed, "a get that has just begun");
    kv.client().expect("1", "15");
}

/// Time limit for an operation on a majority that has lost its leader: an election, and not much more.
const WITH_AN_ELECTION: Duration = Duration::from_secs(5);

/// A client finds the new leader when the old one is isolated, whether or not the client still reaches it (Raft 8).
#[test]
fn a_client_finds_the_new_leader() {
    lab_4a("a client whose leader is gone").points(1).run_kv(|kv| {
        let leader = kv.expect_settled_leader();
        let mut client = kv.client().with_promise(WITH_AN_ELECTION);
        client.put("2", "with the leader");
        client.reach(&kv.all_but(&[leader]));
        kv.partition(|server| usize::from(server == leader));
        client.append("2", ", and without");
        client.expect("2", "with the leader, and without");
        kv.heal();
        kv.settle();
        kv.expect_a_clerk_to_leave_an_isolated_leader();
    });
}

/// A leader that was paused while the others elected a new one does not answer reads with stale data (Raft 8).
#[test]
fn a_paused_leader_answers_nothing_stale() {
    lab_4a("a leader that was paused").points(1).run_kv(|kv| {
        kv.expect_nothing_stale_from_a_sleeper();
    });
}

/// An old leader that reaches its followers again, right after a new leader has completed a write, does not answer
/// reads with stale data (Raft 8).
#[test]
fn a_returning_leader_answers_nothing_stale() {
    lab_4a("a leader that returns").points(1).run_kv(|kv| {
        kv.expect_nothing_stale_from_a_returning_leader();
    });
}

/// Clients pause between their attempts when there is no leader (Raft 8).
#[test]
fn clients_without_a_leader_send_few_requests() {
    lab_4a("requests without a leader").points(1).run_kv(|kv| {
        kv.expect_few_requests_without_a_leader();
    });
}

/// A candidate that cannot win rejects requests, so that clients go on to find the leader (Raft 8).
#[test]
fn a_candidate_sends_clients_away() {
    lab_4a("a client that asks a candidate").points(1).run_kv(|kv| {
        kv.expect_an_answer_past_a_candidate();
    });
}

/// A request is not answered with the result of another request that was committed at its index (Raft 8).
#[test]
fn a_request_gets_no_other_requests_result() {
    lab_4a("a leader that leads again").points(1).run_kv(|kv| {
        kv.expect_no_answer_of_another_term();
    });
}

/// Late replies from followers do not convince an old leader that it still leads, so it does not answer reads with
/// stale data (Raft 8).
#[test]
fn late_replies_confirm_no_leader() {
    lab_4a("late replies to an old leader").points(1).run_kv(|kv| {
        kv.expect_nothing_stale_by_late_answers();
    });
}

/// Nothing that a single client wrote is lost while partitions change every second (Raft 8).
#[test]
fn many_partitions_one_client() {
    lab_4a("partitions, one client").points(3).run_kv(|kv| {
        run(kv, Campaign::of(1).rounds(2).own_keys().partitions());
    });
}

/// The service is linearizable while partitions change every second (Raft 8).
#[test]
fn many_partitions_many_clients() {
    lab_4a("partitions, many clients")
        .points(3)
        .run_kv(|kv| run(kv, Campaign::of(5).rounds(1).partitions()));
}

/// Writes that a client saw complete survive crashes, even of all servers at the same time (Raft 8).
#[test]
fn persist_one_client() {
    lab_4a("restarts, one client").points(3).run_kv(|kv| {
        run(kv, Campaign::of(1).rounds(2).own_keys().crashes());
    });
}

/// The service is linearizable for many clients while servers crash (Raft 8).
#[test]
fn persist_concurrent() {
    lab_4a("restarts, many clients")
        .points(3)
        .run_kv(|kv| run(kv, Campaign::of(5).rounds(1).crashes()));
}

/// An operation is executed once, even if its retry reaches a server that was down the first time (Raft 8).
#[test]
fn persist_concurrent_unreliable() {
    let lab = lab_4a("unreliable net, restarts, many clients").points(3).unreliable();
    lab.run_kv(|kv| run(kv, Campaign::of(5).rounds(1).crashes()));
}

/// The service is linearizable with crashes and partitions at the same time (Raft 8).
#[test]
fn persist_partition() {
    lab_4a("restarts, partitions, many clients").points(3).run_kv(|kv| {
        run(kv, Campaign::of(5).rounds(1).crashes().partitions());
    });
}

/// The service is linearizable with crashes, partitions, and a network that loses, delays and repeats messages
/// (Raft 8).
#[test]
fn persist_partition_unreliable() {
    let lab = lab_4a("unreliable net, restarts, partitions, many clients").points(4).unreliable();
    lab.run_kv(|kv| run(kv, Campaign::of(5).crashes().partitions()));
}

/// The service is linearizable with fifteen clients, seven servers, crashes, partitions and an unreliable network
/// (Raft 8).
#[test]
fn persist_partition_unreliable_linearizable() {
    let lab = lab_4a("the same, 15 clients and 7 servers").points(5).servers(7).unreliable();
    lab.run_kv(|kv| run(kv, Campaign::of(15).rounds(2).crashes().partitions()));
}

/// The service is linearizable for any keys and values, whichever server answers and however late a retry comes
/// (Raft 8).
#[test]
fn generated_runs() {
    let lab = lab("4A", "generated runs").points(5);
    generated::setup(lab, Part::Service, 30).run_kv(|kv| generated::kv(kv, Part::Service));
}

//! Part 4B: the service with snapshots (Raft 7, 8).

use std::time::Duration;

use labrpc::Conditions;
use labrunner::Lab;
use labstress::generated::{self, Part};
use labsystem::lab;
use labtester::KvCluster;
use labtester::cluster::ServiceKind;
use labtester::kv::premises::{
    SNAPSHOT_RENEWED, SNAPSHOT_RESTORED, TWO_LEADERS_SERVE, WRITE_IS_READ, WRITE_IS_RETRIED,
    WRITE_SURVIVES_RESTART,
};
use labtester::kv::{Campaign, Lives};
use labtester::premises::{MESSAGE_LOST, Premise, SNAPSHOT_INSTALLED};
use raftapi::ServerId;

use crate::kvraft_4A::TIME_LIMIT;

/// The limit on the saved Raft state, in bytes, as in the Go tests.
const LIMIT: usize = 1000;

/// Creates a test of this part, whose servers take snapshots to stay within [`LIMIT`].
#[track_caller]
const fn lab_4b(title: &'static str) -> Lab {
    lab("4B", title).kv(Some(LIMIT)).time_limit(TIME_LIMIT)
}

/// Like [`lab_4b`], on the unreliable network of the Go tests, which loses and delays messages but repeats none.
#[track_caller]
const fn unreliable_4b(title: &'static str) -> Lab {
    lab_4b(title).conditions(Conditions::unreliable())
}

/// The premises of the tests without faults, and of the campaigns with crashes.
const SNAPSHOTS: &[Premise] = &[SNAPSHOT_RENEWED, SNAPSHOT_RESTORED];
const RESTARTS: &[Premise] = &[SNAPSHOT_RESTORED, WRITE_SURVIVES_RESTART, WRITE_IS_RETRIED];

/// Ends a story with the rules of this part.
fn end(kv: &KvCluster) {
    kv.expect_snapshots_to_replace_the_log();
    kv.expect_any_majority_to_serve();
}

/// Runs a campaign with the limits of the Go tests. A retry comes when its first attempt is in snapshots only.
fn run(kv: &KvCluster, campaign: Campaign) {
    kv.use_limits_of_go();
    kv.hold_a_retry_during(|| {
        campaign.run(kv);
        kv.expect_snapshots_to_replace_the_log();
    });
    kv.expect_any_majority_to_serve();
}

/// Like [`run`], with only the faults of the Go tests.
fn run_as_in_go(kv: &KvCluster, campaign: Campaign) {
    run(kv, campaign.as_in_go());
}

/// A server that was unreachable is brought up to date by a snapshot. When it becomes leader, it knows everything in
/// the snapshot, including which operations it must not execute again (Raft 7, 8).
#[test]
fn snapshot_rpc() {
    let lab = lab_4b("InstallSnapshot RPC");
    lab.worth(4, &[SNAPSHOT_INSTALLED, SNAPSHOT_RESTORED, WRITE_IS_RETRIED]).run_kv(|kv| {
        kv.use_limits_of_go();
        kv.hold_a_retry_during(|| lead_from_a_snapshot(kv));
        end(kv);
    });
}

/// Makes S2 catch up from a snapshot, and then lead.
fn lead_from_a_snapshot(kv: &KvCluster) {
    let [s0, s1, s2] = [0, 1, 2].map(ServerId);
    let mut early = kv.client();
    early.put("a", "A");
    early.expect("a", "A");

    // More than eight times the limit, which is the longest log that MIT's tests allow.
    kv.split_off(&[s2]);
    let mut client = kv.client_of(&[s0, s1]).with_promise(WITH_AN_ELECTION);
    let value = |i: u32| format!("{i} {:.<200}", "");
    for i in 0..50 {
        client.put(&i.to_string(), &value(i));
    }
    kv.sleep(Duration::from_secs(1));
    client.put("b", "B");

    // Now S2 is needed for a majority. Only a snapshot can bring it up to date: a Raft may keep entries before its
    // snapshot in memory, but not across a restart.
    kv.crash(s0);
    kv.start_again(s0);
    kv.split_off(&[s1]);
    let mut client = kv.client_of(&[s0, s2]).with_promise(WITH_AN_ELECTION);
    client.put("c", "C");
    client.put("d", "D");
    for (key, value) in [("a", "A"), ("b", "B"), ("1", &value(1)), ("49", &value(49))] {
        client.expect(key, value);
    }
    kv.expect_short_logs_at_rest();

    // S1 lacks `c` and `d`, so S2 has to lead (Raft 5.4.1).
    kv.split_off(&[s0]);
    let mut client = kv.client_of(&[s1, s2]).with_promise(WITH_AN_ELECTION);
    let all = [("a", "A"), ("b", "B"), ("c", "C"), ("d", "D"), ("1", &value(1))];
    for (key, value) in all {
        client.expect(key, value);
    }

    kv.heal();
    kv.settle();
    early.put("e", "E");
    for (key, value) in [("c", "C"), ("e", "E"), ("1", &value(1)), ("49", &value(49))] {
        early.expect(key, value);
    }
}

/// Time limit for an operation on a majority that may have lost its leader: an election, and not much more.
const WITH_AN_ELECTION: Duration = Duration::from_secs(5);

/// A snapshot contains the keys and values, not the operations that led to them (Raft 7).
#[test]
fn snapshot_size() {
    lab_4b("snapshot size is reasonable").worth(3, SNAPSHOTS).run_kv(|kv| {
        kv.use_limits_of_go();
        overwrite_one_key(kv, 200);
        kv.expect_short_logs_at_rest();
        kv.expect_snapshots_within(
            500,
            "the state is only one key, its value, and two clients' last operations",
        );
        end(kv);
    });
}

/// Snapshots are taken when the Raft state nears its limit: not much later, and not all the time. They delay no
/// operation, and resume after one that exceeds the limit by itself (Raft 7).
#[test]
fn snapshots_are_taken_near_the_limit() {
    const ROUNDS: u64 = 100;
    lab_4b("when snapshots are taken").worth(1, SNAPSHOTS).run_kv(|kv| {
        overwrite_one_key(kv, ROUNDS);
        let leader = kv.expect_one_leader();
        kv.expect_snapshot_on(leader, "the log of 400 operations does not fit in 1000 bytes");
        kv.expect_state_within(
            4 * LIMIT,
            "with one client and no faults, the state can be kept near its limit of 1000 bytes",
        );
        kv.expect_snapshots_at_most(
            ROUNDS * 2,
            "that is one for every two operations, already more than `max_raft_state` requires",
        );

        // Entries that change nothing fill a log too.
        let mut reader = kv.client();
        for _ in 0..2 * ROUNDS {
            reader.get(&"absent".repeat(8));
        }

        kv.allow_long_logs();
        kv.client().put("x", &".".repeat(10 * LIMIT));
        overwrite_one_key(kv, ROUNDS);
        end(kv);
    });
}

/// Makes one client run four operations in each round.
fn overwrite_one_key(kv: &KvCluster, rounds: u64) {
    let mut client = kv.expect_prompt_answers();
    for _ in 0..rounds {
        for value in ["0", "1"] {
            client.put("x", value);
            client.expect("x", value);
        }
    }
    kv.sleep(Duration::from_secs(1));
}

/// Taking snapshots does not slow operations down (Raft 7).
#[test]
fn speed() {
    lab_4b("ops complete fast enough").worth(3, SNAPSHOTS).run_kv(|kv| {
        kv.use_limits_of_go();
        kv.expect_speed(1000);
        end(kv);
    });
}

/// A server restarts from a snapshot and the log after it (Raft 7).
#[test]
fn snapshot_recover() {
    lab_4b("restarts, snapshots, one client").worth(4, RESTARTS).servers(5).run_kv(|kv| {
        run_as_in_go(kv, Campaign::of(1).rounds(2).own_keys().crashes());
    });
}

/// Servers restart from their snapshots while they serve twenty clients (Raft 7, 8).
#[test]
fn snapshot_recover_many_clients() {
    lab_4b("restarts, snapshots, many clients").worth(4, RESTARTS).servers(5).run_kv(|kv| {
        run_as_in_go(kv, Campaign::of(20).rounds(1).crashes());
    });
}

/// The service is linearizable with snapshots, on a network that loses and delays messages (Raft 7, 8).
#[test]
fn snapshot_unreliable() {
    let lab = unreliable_4b("unreliable net, snapshots, many clients").servers(5);
    lab.worth(4, &[MESSAGE_LOST, SNAPSHOT_RESTORED, WRITE_IS_RETRIED])
        .run_kv(|kv| run_as_in_go(kv, Campaign::of(5).rounds(1)));
}

/// An operation is executed once, even if its retry reaches a server that has the first attempt in its snapshot
/// (Raft 7, 8).
#[test]
fn snapshot_unreliable_recover() {
    let lab = unreliable_4b("unreliable net, restarts, snapshots, many clients").servers(5);
    lab.worth(4, RESTARTS).run_kv(|kv| run_as_in_go(kv, Campaign::of(5).rounds(2).crashes()));
}

/// The service is linearizable with snapshots, crashes, partitions and an unreliable network (Raft 7, 8).
#[test]
fn snapshot_unreliable_recover_concurrent_partition() {
    let lab = unreliable_4b("unreliable net, restarts, partitions, snapshots").servers(5);
    lab.worth(5, RESTARTS)
        .run_kv(|kv| run_as_in_go(kv, Campaign::of(5).rounds(2).crashes().partitions()));
}

/// The service is linearizable with snapshots, fifteen clients, seven servers, crashes, partitions and an unreliable
/// network (Raft 7, 8).
#[test]
fn snapshot_unreliable_recover_concurrent_partition_linearizable() {
    let lab = unreliable_4b("the same, 15 clients and 7 servers").worth(5, RESTARTS).servers(7);
    lab.run_kv(|kv| run_as_in_go(kv, Campaign::of(15).rounds(1).crashes().partitions()));
}

/// Servers restart from their snapshots one by one while the others serve, and a client is paused (Raft 7, 8).
#[test]
fn servers_crash_under_load() {
    let lab = unreliable_4b("single servers crash under load").worth(1, RESTARTS).servers(5);
    lab.run_kv(|kv| run(kv, Campaign::of(5).rounds(2).crashes().partitions()));
}

/// A server that got its state from a snapshot answers like any other, even if it has led before. Its log stays
/// short, however often it restarts (Raft 7, 8).
#[test]
fn generated_runs() {
    let lab =
        lab("4B", "generated runs").worth(5, &[SNAPSHOT_RENEWED, TWO_LEADERS_SERVE, WRITE_IS_READ]);
    generated::setup(lab, Part::CompactService, 26).run_kv(|kv| {
        generated::kv(kv, Part::CompactService);
        sometimes_fill_the_logs(kv);
    });
}

/// Checks that snapshots go on after a generated run. That takes as many operations as the run itself, so most runs
/// whose logs are short leave it out.
fn sometimes_fill_the_logs(kv: &KvCluster) {
    let ServiceKind::Kv { max_raft_state: Some(limit) } = kv.setup().service else { return };
    let otherwise = (kv.largest_state().0 > 2 * limit).then_some(Lives::Long);
    let choices = [(1, Some(Lives::Short)), (1, Some(Lives::Long)), (6, otherwise)];
    let Some(lives) = generated::pick(&mut kv.dice("lives"), &choices) else { return };

    let mut client = kv.client().unshrinkable().with_promise(Duration::from_secs(30));
    let mut writes = 0;
    kv.expect_compaction(lives, &mut || {
        writes += 1;
        client.put("n", &writes.to_string());
    });
    client.get("n");
}

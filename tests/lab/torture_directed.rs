//! Scripted scenarios for the paper's Figures 7 and 8, and for other situations that random faults produce too rarely.
//! Each tests one claim. They are worth no points.
//!
//! The servers elect their own leaders, so a script refers to servers by role: the first leader, or the one that is
//! elected without it. To make a particular server win, the script connects a bare majority in which only that server
//! has all entries. The others need its vote, and do not get it (Raft 5.4.1).
//!
//! Besides its claim, each run is checked against the rules that hold in every test. No script depends on how a server
//! repairs a log, how soon, or with how many messages, because correct solutions differ in that.

use std::time::Duration;

use labrpc::Conditions;
use labrunner::Lab;
use labsystem::lab;
use labtester::premises::Premise;
use labtester::{Cluster, Failure, titles};
use raftapi::{LogIndex, ServerId};
use rand::RngExt as _;

/// Time for a leader's entries to reach all servers that it can reach: messages take half a millisecond at most.
const SETTLED: Duration = Duration::from_millis(300);

/// The maximum number of attempts. A script retries if the leader is deposed just before it is needed.
const TRIES: u32 = 20;

/// Declares a test with five servers.
#[track_caller]
const fn history(title: &'static str) -> Lab {
    lab("torture", title).servers(5)
}

/// Fails the test: a leader that was just disconnected does not accept commands.
fn refuses() -> ! {
    Failure::liveness(titles::COMMAND_REFUSED)
        .expected("a leader accepts commands until it learns that it has been replaced (Raft 5.3)")
        .observed(format!("{TRIES} leaders in a row refused a command"))
        .hint("how start() decides that this server is not the leader")
        .raise()
}

/// Disconnects the leader, and then gives it this many `commands`, which no other server gets. Returns the leader.
fn leader_with_a_tail(cluster: &Cluster, commands: u64) -> ServerId {
    for _ in 0..TRIES {
        let leader = cluster.expect_settled_leader();
        cluster.disconnect(leader);
        if (0..commands).all(|_| cluster.propose(leader).is_some()) {
            return leader;
        }
        cluster.connect(leader);
    }
    refuses()
}

/// Returns a random follower.
fn some_follower(cluster: &Cluster) -> ServerId {
    let leader = cluster.expect_settled_leader();
    cluster.after(leader, cluster.rng("a follower").random_range(1..cluster.len()))
}

/// Connects all servers, and expects them to agree whatever was in their logs.
fn all_agree(cluster: &Cluster) {
    cluster.connect_all();
    let last = cluster.expect_agreement_of(cluster.len());
    cluster.expect_applied(last, cluster.len());
}

/// Lets the four connected servers agree on this many `commands`.
fn four_agree(cluster: &Cluster, commands: u32) {
    for _ in 0..commands {
        cluster.expect_agreement_of(4);
    }
}

/// Disconnects the leader until the others have elected a new one, and then reconnects it.
fn change_the_leader(cluster: &Cluster) {
    let old_leader = cluster.expect_settled_leader();
    cluster.disconnect(old_leader);
    cluster.expect_settled_leader();
    cluster.connect(old_leader);
}

// ---- Figure 7: what a leader may find in a follower's log ----

/// (a) A follower that lacks the last entry gets it (Raft 5.3, Figure 7).
#[test]
fn figure_7_a_one_entry_is_missing() {
    history("Figure 7 (a): an entry is missing").run(|cluster| {
        cluster.expect_agreement_of(5);

        // A follower misses one command.
        cluster.disconnect(some_follower(cluster));
        cluster.expect_agreement_of(4);

        // A new leader knows nothing about that follower's log. It must find the gap and fill it.
        change_the_leader(cluster);
        all_agree(cluster);
    });
}

/// (b) A follower that lacks entries of several terms gets them all (Raft 5.3, Figure 7).
#[test]
fn figure_7_b_entries_of_several_terms_are_missing() {
    history("Figure 7 (b): entries of several terms are missing").run(|cluster| {
        cluster.expect_agreement_of(5);

        // A follower misses two commands from each of three leaders.
        cluster.disconnect(some_follower(cluster));
        for _ in 0..3 {
            four_agree(cluster, 2);
            change_the_leader(cluster);
        }

        // A fourth leader must back up past all those terms, and send the follower everything.
        all_agree(cluster);
    });
}

/// (c) A follower with one extra entry loses it (Raft 5.3, Figure 7).
#[test]
fn figure_7_c_one_extra_entry() {
    history("Figure 7 (c): an extra entry").run(|cluster| {
        cluster.expect_agreement_of(5);

        // An isolated leader accepts one command, and the others elect a new leader without it.
        leader_with_a_tail(cluster, 1);
        cluster.expect_settled_leader();

        // The old leader returns, and must replace that entry with the next committed one.
        all_agree(cluster);
    });
}

/// (d) A follower with entries of a term that no other server knows loses them (Raft 5.3, Figure 7).
#[test]
fn figure_7_d_an_extra_term() {
    history("Figure 7 (d): entries of an extra term").run(|cluster| {
        cluster.expect_agreement_of(5);

        // A second leader is isolated and accepts two commands, the only entries of its term.
        change_the_leader(cluster);
        leader_with_a_tail(cluster, 2);

        // The others elect a third leader. When the second returns, it must give up both entries.
        cluster.expect_settled_leader();
        all_agree(cluster);
    });
}

/// (e) A follower with extra entries gets the committed ones at the same indexes (Raft 5.3, Figure 7).
#[test]
fn figure_7_e_other_entries_at_the_same_indexes() {
    history("Figure 7 (e): other entries at the same indexes").run(|cluster| {
        cluster.expect_agreement_of(5);
        cluster.expect_agreement_of(5);

        // An isolated leader accepts two commands. Two later leaders commit six others, starting at the same index.
        leader_with_a_tail(cluster, 2);
        for _ in 0..2 {
            four_agree(cluster, 3);
            change_the_leader(cluster);
        }

        // The old leader returns, and must replace its two entries with those six.
        all_agree(cluster);
    });
}

/// (f) A follower that led several terms without replicating any of their entries loses all these entries (Raft 5.3,
/// Figure 7).
#[test]
fn figure_7_f_several_extra_terms() {
    history("Figure 7 (f): entries of several extra terms").run(|cluster| {
        cluster.expect_agreement_of(5);

        // One server leads two terms, and accepts three commands in each that no other server gets.
        let follower = terms_of_its_own(cluster, 2, 3);

        // The others commit six commands at those indexes. The server must replace all six when it returns.
        cluster.connect_each(&cluster.all_but(&[follower]));
        four_agree(cluster, 6);
        all_agree(cluster);
    });
}

/// Makes a server the leader of this many `terms`, and gives it this many `commands` in each, which no other server
/// gets. Returns the server, disconnected.
fn terms_of_its_own(cluster: &Cluster, terms: u64, commands: u64) -> ServerId {
    let leader = leader_with_a_tail(cluster, commands);
    let mut led = 1;
    for _ in 0..TRIES {
        if led == terms {
            return leader;
        }
        let others = cluster.all_but(&[leader]);
        cluster.expect_the_first_to_win([leader, others[0], others[1]]);
        cluster.disconnect(leader);
        led += u64::from((0..commands).all(|_| cluster.propose(leader).is_some()));
    }
    refuses()
}

// ---- Figure 8: entries of earlier terms ----

/// (e) Once a majority has an entry of the leader's own term, all entries before it are committed as well, and a
/// server that lacks them cannot win (Raft 5.4.2, Figure 8). Scene (d) is a test of part 3C.
#[test]
fn figure_8_e_an_entry_of_its_own_term_commits_all_before_it() {
    history("Figure 8 (e): an entry of the leader's own term").run(|cluster| {
        cluster.expect_agreement_of(5);
        // (a) The leader of T2 replicates an entry to one other server.
        let (s1, s2, rest) = (0..TRIES)
            .find_map(|_| {
                let s1 = cluster.expect_settled_leader();
                let others = cluster.all_but(&[s1]);
                cluster.disconnect_each(&others[1..]);
                let taken = cluster.propose(s1).is_some();
                if !taken {
                    cluster.connect_all();
                }
                taken.then(|| (s1, others[0], others[1..].to_vec()))
            })
            .unwrap_or_else(|| refuses());
        cluster.sleep(SETTLED);
        // (b) It crashes. Another server is elected without the two, accepts another entry, and crashes.
        cluster.crash(s1);
        cluster.disconnect(s2);
        cluster.connect_each(&rest);
        let s5 = leader_with_a_tail(cluster, 1);
        cluster.crash(s5);
        let rest: Vec<ServerId> = rest.into_iter().filter(|server| *server != s5).collect();
        let [s3, s4] = [rest[0], rest[1]];
        // (c) The two are back, and one of them is elected: it replicates the entry to a third.
        cluster.disconnect(s4);
        cluster.restart(s1);
        cluster.connect_each(&[s1, s2]);
        cluster.expect_settled_leader();
        cluster.sleep(SETTLED);
        // (e) It also replicates an entry of its own term. S1 and S2 crash, and S5 returns: it cannot win.
        cluster.expect_agreement_of(3);
        cluster.crash(s1);
        cluster.crash(s2);
        cluster.restart(s5);
        cluster.connect_each(&[s3, s4, s5]);
        cluster.expect_agreement_of(3);
        cluster.restart(s1);
        cluster.restart(s2);
        all_agree(cluster);
    });
}

// ---- Other histories ----

/// A server that was disconnected applies what was committed before the leader changed: the new leader sends its
/// commit index without waiting for a command of its own term (Raft 5.3, AppendEntries rule 5; only counting
/// replicas is restricted to the current term, 5.4.2).
#[test]
fn an_idle_leader_sends_its_commit_index() {
    history("an idle leader and a server that was away").run(|cluster| {
        cluster.expect_agreement_of(5);

        // A follower misses a committed command, and then the leader changes.
        let away = some_follower(cluster);
        cluster.disconnect(away);
        let last = cluster.expect_agreement_of(4);
        change_the_leader(cluster);
        cluster.expect_settled_leader();

        // The follower returns. No new command is submitted, but it must still get the old one and apply it.
        cluster.connect(away);
        cluster.expect_applied(last, 5);
    });
}

/// Two of four servers elect no leader and commit nothing: half is not a majority (Raft 5.2, 5.3).
#[test]
fn half_of_four_decides_nothing() {
    history("two of four servers").servers(4).run(|cluster| {
        cluster.expect_agreement_of(4);

        // Leave the leader with one follower. Two copies out of four must not commit a command.
        let leader = cluster.expect_settled_leader();
        let [near, far, farther] = [1, 2, 3].map(|steps| cluster.after(leader, steps));
        cluster.disconnect_each(&[far, farther]);
        let uncommitted = cluster.propose(leader);
        cluster.sleep(Duration::from_secs(1));
        if let Some(uncommitted) = uncommitted {
            cluster.expect_nothing_at(uncommitted.index);
        }

        // Connect only the other two. Two votes out of four must not elect a leader.
        cluster.disconnect_each(&[leader, near]);
        cluster.connect_each(&[far, farther]);
        cluster.sleep(Duration::from_secs(4));
        cluster.expect_no_leader();

        // With all four connected, the cluster must recover.
        all_agree(cluster);
    });
}

/// A log in which each entry has a different term is repaired like any other (Raft 5.3).
#[test]
fn terms_of_one_entry_each_are_repaired() {
    history("terms of one entry each").time_limit(Duration::from_mins(8)).run(|cluster| {
        cluster.expect_agreement_of(5);

        // One server leads eight terms, and accepts one command in each that no other server gets.
        let follower = terms_of_its_own(cluster, 8, 1);

        // The others commit twelve commands. Skipping a term at a time gains nothing on this log, but the server must
        // still be repaired when it returns.
        cluster.connect_each(&cluster.all_but(&[follower]));
        four_agree(cluster, 12);
        all_agree(cluster);
    });
}

/// A former leader with a committed entry that the others lack is elected, since no other server can win; so the
/// entry is not lost (Raft 5.4.1).
#[test]
fn a_former_leader_is_the_only_server_that_can_win() {
    history("the only server that can win led before").run(|cluster| {
        cluster.expect_agreement_of(5);
        let servers = cluster.shuffled(&mut cluster.rng("who lacks it"));
        let (lacking, having) = servers.split_at(2);
        // An entry is committed on three servers; then two of them are disconnected, and the leader restarts.
        cluster.disconnect_each(lacking);
        cluster.expect_agreement_of(3);
        let leader = cluster.expect_settled_leader();
        cluster.disconnect_each(having);
        cluster.crash(leader);
        cluster.restart(leader);

        // It is connected only to the two that lack the entry. It must win, and pass the entry on.
        cluster.expect_the_first_to_win([leader, lacking[0], lacking[1]]);
        cluster.expect_agreement_of(3);
        all_agree(cluster);
    });
}

/// A follower receives a snapshot of a megabyte over a slow link, while the leader keeps taking snapshots. When the
/// reply arrives, the leader has a newer snapshot; the reply still counts (Raft 7).
#[test]
fn a_large_snapshot_over_slow_links() {
    const COMMAND: usize = 40_000;
    const OVERTAKEN: Premise = Premise::new(
        "snapshots of a megabyte are taken while a follower catches up",
        "that snapshot() saves the snapshot",
    );
    let lab = lab("torture", "a snapshot of a megabyte over slow links").snapshots();
    lab.worth(0, &[OVERTAKEN]).run(|cluster| {
        cluster.expect_agreement_of(3);

        // Large messages take longer on these links. A follower misses 1.4 MB of commands, which end up in a snapshot.
        cluster.set_conditions(Conditions::reliable().with_slow_links(Duration::from_micros(60)));
        let away = some_follower(cluster);
        cluster.disconnect(away);
        let mut last = LogIndex(0);
        for _ in 0..35 {
            last = cluster.expect_agreement_on(&cluster.command_of(COMMAND), 2, AGREEMENT_LIMIT);
        }

        // It returns. While the snapshot is in transit, the others keep committing and take newer ones.
        cluster.connect(away);
        let mut overtaken = 0;
        for _ in 0..4 {
            let before = max_snapshot_size(cluster);
            for _ in 0..12 {
                last =
                    cluster.expect_agreement_on(&cluster.command(), 2, AGREEMENT_LIMIT).max(last);
            }
            overtaken += u32::from(max_snapshot_size(cluster) > before);
            cluster.sleep(Duration::from_millis(60));
        }

        // The follower must still catch up. The pass counts only if the snapshots really were large, and were replaced
        // in the meantime.
        cluster.expect_applied(last, 3);
        if overtaken > 1 && max_snapshot_size(cluster) > 1_000_000 {
            cluster.witness(OVERTAKEN);
        }
    });
}

/// Returns the size of the largest snapshot on any disk, in bytes.
fn max_snapshot_size(cluster: &Cluster) -> usize {
    let sizes = cluster.servers().map(|server| cluster.persister(server).snapshot_size());
    sizes.max().unwrap_or_default()
}

/// Time limit for an agreement, including elections.
const AGREEMENT_LIMIT: Duration = Duration::from_secs(20);

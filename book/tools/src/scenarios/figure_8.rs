//! The paper's Figure 8, step by step; S1 to S5 of the paper are S0 to S4 here (Raft 5.4.2).
//!
//! The reference avoids the problem: in (c) it does not commit the entry of T2, although a majority has stored it. So
//! (d) overwrites no committed entry.

use labtester::Cluster;
use labtester::expect::ELECTION_TIMEOUT;
use raftapi::ServerId;
use timeline::Run;
use timeline::model::Role;

use crate::scenarios::figure::logs;
use crate::scenarios::scenario::{
    Drawn, SETTLED, Scenario, all_who_took, lab, log, moment, must, servers, when,
};

pub(crate) const LOST: Scenario =
    Scenario { name: "figure-8", seed: 225, play: play_lost, draw: draw_lost };
pub(crate) const SAVED: Scenario =
    Scenario { name: "figure-8-e", seed: 225, play: play_saved, draw: draw_saved };

const S0: ServerId = ServerId(0);
const S2: ServerId = ServerId(2);
const S3: ServerId = ServerId(3);
const S4: ServerId = ServerId(4);

fn play_lost() {
    lab("Figure 8, (a) to (d)").servers(5).run(|cluster| {
        up_to_c(cluster);
        // The entry of T4 is not replicated, and S4 is elected again.
        cluster.crash(S0);
        cluster.restart(S4);
        cluster.connect_each(&[S3, S4]);
        elected(cluster, S4);
        moment(cluster, "d");
    });
}

fn play_saved() {
    lab("Figure 8, (a) to (c) and (e)").servers(5).run(|cluster| {
        up_to_c(cluster);
        // The entry of T4 reaches a majority, so S4 cannot win an election when it is back.
        cluster.connect(S0);
        cluster.sleep(ELECTION_TIMEOUT / 5);
        moment(cluster, "e");
        cluster.crash(S0);
        cluster.restart(S4);
        cluster.connect_each(&[S3, S4]);
        let leader = cluster.expect_settled_leader();
        cluster.assert_premise(leader != S4, "S4 does not win");
    });
}

fn up_to_c(cluster: &Cluster) {
    // T1: all servers store one entry. Then the leader is disconnected, so that S0 becomes leader of T2.
    let first = cluster.expect_one_leader();
    cluster.assert_premise(first != S0, "another server leads T1");
    propose(cluster, first);
    cluster.sleep(SETTLED);
    cluster.disconnect(first);
    elected(cluster, S0);
    cluster.connect(first);
    cluster.sleep(ELECTION_TIMEOUT / 5); // a heartbeat

    // (a) The leader of T2 replicates an entry to S1 only.
    cluster.disconnect_each(&[S2, S3, S4]);
    propose(cluster, S0);
    moment(cluster, "a");

    // (b) S0 is disconnected. S4 is elected, and accepts another entry at the same index.
    cluster.disconnect(S0);
    cluster.connect_each(&[S2, S3, S4]);
    elected(cluster, S4);
    cluster.disconnect(S4);
    propose(cluster, S4);
    moment(cluster, "b");

    // (c) S0 is back, leads T4, and replicates the entry of T2 to a majority. S3 is disconnected.
    cluster.crash(S4);
    cluster.disconnect(S3);
    cluster.connect(S0);
    elected(cluster, S0);
    cluster.sleep(SETTLED);
    cluster.disconnect(S0);
    propose(cluster, S0);
    moment(cluster, "c");
}

fn propose(cluster: &Cluster, leader: ServerId) {
    cluster.assert_premise(cluster.propose(leader).is_some(), "it leads");
}

/// Waits for a leader, which must be this server. The seed is chosen so that it is.
fn elected(cluster: &Cluster, who: ServerId) {
    let leader = cluster.expect_one_leader();
    cluster.assert_premise(leader == who, "the expected server leads");
}

fn draw_lost(run: &Run) -> Drawn {
    let mut figures = draw_up_to_c(run)?;
    let at = when(run, "d")?;
    let state = servers(run, at);
    must((1..5).all(|n| log(&state[n]) == [1, 3]), "in (d) the entry of T3 is everywhere")?;
    figures.push(("d", logs(run, at)));
    Ok(figures)
}

fn draw_saved(run: &Run) -> Drawn {
    draw_up_to_c(run)?;
    let at = when(run, "e")?;
    let state = servers(run, at);
    must((0..3).all(|n| log(&state[n]) == [1, 2, 4]), "in (e) the entry of T4 is on a majority")?;
    must(state[0].memory.commit == 3, "and so all is committed")?;
    Ok(vec![("", logs(run, at))])
}

fn draw_up_to_c(run: &Run) -> Drawn {
    let led: Vec<(usize, u64)> =
        all_who_took(run, Role::Leader).iter().map(|taken| (taken.server, taken.term)).collect();
    must(led.len() >= 4 && led[1..4] == [(0, 2), (4, 3), (0, 4)], "S0 leads T2, S4 T3, S0 T4")?;
    let scenes: [(&'static str, [&[u64]; 5]); 3] = [
        ("a", [&[1, 2], &[1, 2], &[1], &[1], &[1]]),
        ("b", [&[1, 2], &[1, 2], &[1], &[1], &[1, 3]]),
        ("c", [&[1, 2, 4], &[1, 2], &[1, 2], &[1], &[1, 3]]),
    ];
    let mut figures = Vec::new();
    for (name, logs_then) in scenes {
        let at = when(run, name)?;
        let state = servers(run, at);
        must(state.iter().map(log).eq(logs_then), &format!("the logs of ({name})"))?;
        must(
            state.iter().all(|server| server.memory.commit <= 1),
            &format!("in ({name}) only the first entry is committed"),
        )?;
        figures.push((name, logs(run, at)));
    }
    Ok(figures)
}

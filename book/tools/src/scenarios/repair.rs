//! A new leader finds different logs, and makes them equal to its own (Raft 5.3, Figure 7).

use raftapi::ServerId;
use timeline::Run;
use timeline::model::Role;

use crate::scenarios::figure::{lanes, logs};
use crate::scenarios::scenario::{
    Drawn, Scenario, all_who_took, calls, lab, log, moment, must, servers, when,
};

pub(crate) const SCENARIO: Scenario = Scenario { name: "repair", seed: 619, play, draw };

/// Leaders are isolated one after the other, each with commands that no other server receives.
fn play() {
    lab("logs that differ, and their repair").servers(5).run(|cluster| {
        let propose = |leader, times: usize| {
            (0..times).for_each(|_| {
                cluster.assert_premise(cluster.propose(leader).is_some(), "it leads");
            });
        };

        // T1: two commands on all servers, and four that only the leader has.
        let first = cluster.expect_settled_leader();
        propose(first, 2);
        moment(cluster, "all");
        cluster.disconnect(first);
        propose(first, 4);

        // T2: one command on four servers, and two that only the leader has.
        let second = cluster.expect_settled_leader();
        propose(second, 1);
        moment(cluster, "four");
        cluster.disconnect(second);
        propose(second, 2);

        // T3: two commands on three servers, and two that only the leader and one follower have.
        let third = cluster.expect_settled_leader();
        propose(third, 2);
        moment(cluster, "three");
        let rest: Vec<ServerId> = cluster.connected().into_iter().filter(|s| *s != third).collect();
        cluster.disconnect(rest[0]);
        propose(third, 2);
        moment(cluster, "two");
        cluster.crash(third);

        // T4: only one of the remaining servers can win.
        cluster.connect_each(&[first, second, rest[0]]);
        cluster.expect_settled_leader();
        moment(cluster, "repaired");
    });
}

fn draw(run: &Run) -> Drawn {
    let led = all_who_took(run, Role::Leader);
    must(led.iter().map(|taken| taken.term).eq(1..=4), "a leader in each of T1 to T4")?;
    must(led.iter().map(|taken| taken.server).eq([3, 4, 1, 2]), "S3, S4, S1 and S2 lead")?;
    let (took_office, repaired) = (led[3].then, when(run, "repaired")?);
    let before = servers(run, took_office);
    let log_of = |n: usize| log(&before[led[n].server]);
    must(log_of(3) == [1, 1, 2, 3, 3, 3, 3], "the leader of T4 has all entries of T3")?;
    must(log_of(0) == [1; 6], "the leader of T1 has extra entries")?;
    must(log_of(1) == [1, 1, 2, 2, 2], "the leader of T2 has extra entries and lacks others")?;
    let after = servers(run, repaired);
    let mut up = after.iter().filter(|server| server.up);
    must(up.all(|server| log(server) == log_of(3)), "all logs are equal in the end")?;

    let mut last = took_office.at;
    for call in calls(run, "AppendEntries", took_office.at, took_office.at + ROUNDS) {
        last = last.max(call.reply.as_ref().and_then(|reply| reply.arrived).unwrap_or(last));
    }
    let window = took_office.at - 100..=last + 100;
    Ok(vec![
        ("a", logs(run, took_office)),
        ("calls", lanes(run, &[window])),
        ("b", logs(run, repaired)),
    ])
}

/// The period that is drawn: a little more than two round trips, so it ends long before the next heartbeat.
const ROUNDS: u64 = 10_000;

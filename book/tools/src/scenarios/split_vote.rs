//! Two candidates in one term, neither of which gets a majority (Raft 5.2).

use raftapi::ServerId;
use timeline::Run;
use timeline::model::Role;

use crate::scenarios::figure::lanes;
use crate::scenarios::scenario::{Drawn, Scenario, all_who_took, lab, must};

pub(crate) const SCENARIO: Scenario = Scenario { name: "split-vote", seed: 412, play, draw };

/// One of five servers is down, so a candidate needs three of four votes. The rest depends on the seed.
fn play() {
    lab("a split vote").servers(5).run(|cluster| {
        cluster.crash(ServerId(4));
        cluster.expect_settled_leader();
    });
}

fn draw(run: &Run) -> Drawn {
    let campaigned = all_who_took(run, Role::Candidate);
    let led = all_who_took(run, Role::Leader);
    must(
        campaigned.iter().map(|taken| taken.term).eq([1, 1, 2]),
        "two candidates in T1, one in T2",
    )?;
    must(campaigned.iter().map(|taken| taken.server).eq([0, 1, 2]), "S0, S1 and S2 campaign")?;
    must(led.len() == 1 && led[0].term == 2, "a leader in T2, and none in T1")?;
    let windows = [
        campaigned[0].then.at - 100..=campaigned[1].then.at + 900,
        campaigned[2].then.at - 100..=led[0].then.at + 600,
    ];
    Ok(vec![("", lanes(run, &windows))])
}

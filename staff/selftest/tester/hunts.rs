//! A hunt that fails on purpose, and the effect of each of its choices.

use std::collections::BTreeSet;
use std::sync::Arc;

use labrpc::Conditions;
use labrt::sim::{self, Config};
use labstress::search::hunt;
use labsystem::{SYSTEM, lab};
use labtester::choices::{Choices, Subset};
use labtester::cluster::{ServiceKind, Setup};
use labtester::forced::{Choice, Forced};
use labtester::{Cluster, Failure};

use crate::child::{fails, report};

#[test]
fn a_find_is_shrunk_and_can_be_replayed() {
    let fail = |variables: &[(&str, &str)]| {
        fails(
            lab("self", "few elections").setup_by_seed(hunt::setup).hunted(),
            variables,
            |cluster| {
                hunt::raft(cluster);
                if cluster.newest_term().0 > 3 {
                    Failure::liveness("a fourth term")
                        .observed(format!("{:?}", sim::elapsed()))
                        .raise();
                }
            },
        )
    };
    let found = fail(&[("LAB_SHRINK", "600")]);
    let printed = String::from_utf8_lossy(&found.stdout);
    let word_after = |start: &str| printed.split_once(start).unwrap().1.split(' ').next().unwrap();
    let [before, after] =
        [" s, with ", "warning    forced "].map(|start| word_after(start).parse::<u32>().unwrap());
    assert!(after < before, "{printed}");
    assert_eq!(report(&fail(&[("LAB_REPLAY", word_after("LAB_REPLAY="))])), report(&found));
}

#[test]
fn every_choice_changes_the_run_in_its_own_way() {
    let run = |forced: Forced| {
        let choices = Arc::new(Choices::new(Subset { forced, ..Subset::EVERYTHING }, false));
        let service = ServiceKind::Tester { snapshots: false };
        let setup =
            Setup { system: SYSTEM, servers: 3, conditions: Conditions::reliable(), service };
        let outcome = sim::run(Config::with_seed(1), move || {
            hunt::raft(&Cluster::start_up(&setup, Arc::default(), choices.clone(), Arc::new(())));
            choices.happened().points
        });
        (outcome.report.trace_hash, outcome.result.unwrap())
    };
    let (usual, points) = run(Forced::new());
    let mut traces = BTreeSet::from([usual]);
    for choice in Choice::ALL {
        let (point, _) =
            (1..).zip(&points).skip(20).find(|(_, point)| point.choices.contains(&choice)).unwrap();
        let is_new = traces.insert(run(Forced::from([(point, choice)])).0);
        assert_eq!(is_new, choice != Choice::CheckDisks, "{choice}"); // a check has no side effects
    }
}

//! Checks that `raft/book/en/scenarios.md` agrees with both the code and the generated runs in `cargo test`.

use std::collections::BTreeSet;
use std::sync::Arc;

use labrecord::Seed;
use labrpc::Conditions;
use labrt::sim::{self, Config};
use labtester::choices::{Choices, Subset};
use labtester::cluster::{Boot, Cluster, ServiceKind, Setup};
use labworld::{Measures, World};

use super::case::SIZES;
use super::*;

const TESTS: [(Part, &str); 4] = [
    (Part::Elections, "raft_3A::generated_runs"),
    (Part::Log, "raft_3B::generated_runs"),
    (Part::Persistence, "raft_3C::generated_runs"),
    (Part::Snapshots, "raft_3D::generated_runs"),
];

const DEFAULT_SEEDS: u64 = 10;

/// The contexts in which a snapshot brings the news of a term. The reference solution sends a snapshot only to a server
/// that has answered in this term. `make smoke` reaches such a context with R126, whose base does not wait.
const NEWS_BY_SNAPSHOT: [&str; 3] = [
    "a candidate counts only the votes of its current election (InstallSnapshot)",
    "a follower adopts a newer term (InstallSnapshot",
    "a leader steps down for a newer term (InstallSnapshot",
];

#[test]
fn the_table_lists_every_rule_with_its_contexts() {
    let row = |rule: &Rule| {
        let paths: Vec<_> = rule.paths.iter().map(|path| path.name()).collect();
        let conditions = [Compacted, EarlierTerm, SameCandidate, Restart]
            .map(|condition| if rule.conditions.contains(&condition) { "both" } else { "" });
        format!("| {} | {} | {} |", rule.name, paths.join(", "), conditions.join(" | "))
            .replace("  ", " ")
    };
    let rows: Vec<String> = RULES.iter().map(row).collect();
    let table = format!("| --- |\n{}\n\n", rows.join("\n"));

    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../raft/book/en/scenarios.md");
    assert!(std::fs::read_to_string(page).unwrap().contains(&table), "it should have:\n{table}");
}

#[test]
fn the_default_seeds_reach_every_context_with_every_number_of_servers() {
    for (part, test) in TESTS {
        for servers in SIZES {
            let mut missing: BTreeSet<_> =
                Context::of(part, servers).iter().map(Context::to_string).collect();
            missing.retain(|context| {
                context.contains("reply")
                    || !NEWS_BY_SNAPSHOT.iter().any(|news| context.starts_with(news))
            });
            for seed in (0..DEFAULT_SEEDS).map(|n| Seed::derived(test, n)) {
                let cases = (0..).map(|case| seed.with_case(first_case(part) + case));
                for (seed, case) in cases.zip(Case::all(part)) {
                    let is_needed = case
                        .contexts(part, seed.0)
                        .iter()
                        .any(|context| missing.contains(&context.to_string()));
                    if case.servers == servers && is_needed {
                        let reached = run(seed, part).situations();
                        missing.retain(|context| !reached.contains_key(context));
                    }
                }
            }
            assert!(missing.is_empty(), "{test} with {servers} servers never reaches {missing:#?}");
        }
    }
}

#[test]
fn every_context_belongs_to_a_part() {
    assert!(Context::all().all(|context| TESTS.iter().any(|(part, _)| context.is_in(*part))));
}

fn run(seed: Seed, part: Part) -> Arc<Measures> {
    let (conditions, service) = (Conditions::reliable(), ServiceKind::Tester { snapshots: false });
    let usual = Setup { system: labsystem::SYSTEM, servers: 3, conditions, service };
    let setup = part.setup_by_seed()(usual, seed.0);
    let measures = Arc::<Measures>::default();
    let of_run = Arc::clone(&measures);
    let outcome = sim::run(Config::with_seed(seed.0), move || {
        let choices = Arc::new(Choices::new(Subset::EVERYTHING, false));
        let world = World::new(of_run, choices, None);
        let cluster = Cluster::start_in(&world, "", &setup, Boot::of(&setup), Arc::new(()));
        crate::generated::raft(&cluster, part);
    });
    outcome.result.unwrap_or_else(|failure| panic!("seed {seed}: {failure}"));
    measures
}

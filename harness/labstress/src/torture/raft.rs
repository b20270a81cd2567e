//! The stress test of Raft.

use std::sync::atomic::Ordering;

use labrpc::Conditions;
use labrt::rand::{Rng, seed};
use labrt::sim;
use labrt::time::{self, Duration};
use labtester::cluster::{Cluster, UNRELIABLE};
use labtester::coverage::{Coverage, Situation};
use labtester::expect::PROGRESS;
use labtester::report::Failure;
use labtester::text::at;
use labtester::topic;
use raftapi::ServerId;
use rand::RngExt as _;

use super::task_leaks;
use crate::faults::durability::try_disks_again;
use crate::faults::environment::{Environment, RAFT};
use crate::faults::injector::{FaultInjector, leaders};

/// The time that it takes, after the faults end, for all delayed messages to arrive.
pub(super) const OLD_MESSAGES: Duration = Duration::from_secs(9);

/// How long the idle cluster is observed.
const SILENCE: Duration = Duration::from_secs(3);

/// Runs the stress test of Raft.
pub fn raft(cluster: &Cluster) {
    let environment = Environment::draw(seed(), RAFT);
    announce(cluster, &environment);
    let injector = FaultInjector::new(cluster, environment.clone());
    if cluster.time_is_free() {
        injector.begin();
        for n in 0..environment.clients {
            injector.start(&format!("client {n}"), client);
        }
        cluster.sleep(environment.length);
    }
    injector.end();
    a_majority_makes_progress(cluster);
    all_servers_make_progress(cluster, &environment);
    conclude(cluster, &injector);
    task_leaks::expect_an_end(cluster);
}

pub(super) fn announce(cluster: &Cluster, environment: &Environment) {
    tracing::info!(target: topic::TEST, "{environment}");
    *cluster.measures().environment.lock() = Some(environment.to_string());
}

/// Submits bursts of commands to the servers that believe they are the leader.
fn client(injector: &FaultInjector, rng: &mut Rng) {
    let FaultInjector { cluster, shared, .. } = injector;
    let Environment {
        commands, burst, between_bursts, command_bytes, all_leaders, clients, ..
    } = shared.environment;
    let mut left = commands / clients;
    while left > 0 && injector.sleep(between_bursts.mul_f64(rng.random_range(0.0..2.0))) {
        for _ in 0..burst.min(left) {
            left -= 1;
            let command = if command_bytes == 0 {
                cluster.command()
            } else {
                cluster.command_of(rng.random_range(1..=command_bytes))
            };
            let mut takers = leaders(cluster);
            if takers.is_empty() {
                let anybody = ServerId(rng.random_range(0..cluster.len()));
                takers.push((raftapi::Term(0), anybody));
            } else if !all_leaders {
                takers = takers.into_iter().max().into_iter().collect();
            }
            for (_, server) in takers {
                if let Some(_inside) = shared.enter(server) {
                    let taken = u64::from(cluster.start(server, &command).is_some());
                    shared.coverage.record(Situation::CommandsTaken, taken);
                }
            }
        }
    }
}

fn a_majority_makes_progress(cluster: &Cluster) {
    let mut rng = cluster.rng("torture/the others");
    cluster.set_conditions(if rng.random_bool(0.5) { UNRELIABLE } else { Conditions::reliable() });
    for server in cluster.servers() {
        match rng.random_range(0..3) {
            0 => cluster.crash(server),
            1 => cluster.disconnect(server),
            _ => {}
        }
    }
    cluster.expect_progress_of_a_majority("torture/majority");
}

fn all_servers_make_progress(cluster: &Cluster, environment: &Environment) {
    cluster.set_conditions(Conditions::reliable());
    cluster.servers().for_each(|server| cluster.bring_up(server));
    let last = cluster.expect_agreement_on(&cluster.command(), cluster.len(), PROGRESS);
    cluster.expect_applied(last, cluster.len());
    time::sleep(OLD_MESSAGES);
    if cluster.time_is_free() {
        cluster.expect_idle(SILENCE);
    }
    expect_short_logs(cluster, environment);
    try_disks_again(cluster, &Coverage::of(&[]), ServerId(0));
}

/// Checks that each server keeps only the entries after its last snapshot, and perhaps a few before it.
fn expect_short_logs(cluster: &Cluster, environment: &Environment) {
    const ENTRY: usize = 100;
    const HEADER: usize = 1000;
    const SPARE: u64 = 20;
    let Some(intervals) = &environment.snapshots else { return };
    for (server, interval) in cluster.servers().zip(intervals) {
        let entries = usize::try_from(2 * interval + SPARE).unwrap_or(usize::MAX);
        let most = HEADER + entries * (ENTRY + environment.command_bytes);
        let found = cluster.persister(server).raft_state_size();
        if found > most && cluster.all_faults_applied() {
            Failure::budget("the saved Raft state is too large")
                .servers([server])
                .expected(format!(
                    "once everything is applied, a server that takes a snapshot every {interval} entries \
                     has at most {most} bytes of saved Raft state (Raft 7)"
                ))
                .observed(format!("{server} has saved {found} bytes, {}", at(sim::elapsed())))
                .raise();
        }
    }
}

/// Adds the final coverage counts to the run's record, and notes what could not be checked.
pub(super) fn conclude(cluster: &Cluster, injector: &FaultInjector) {
    let coverage = &injector.shared.coverage;
    coverage.count_history(cluster);
    let applied = cluster.checker().ask(|history| history.applied.highest().0);
    let taken = coverage.count(Situation::CommandsTaken);
    coverage.record(Situation::CommandsLost, taken.saturating_sub(applied));
    let note = |text: &str| cluster.measures().notes.lock().push(text.to_owned());
    if !injector.shared.logs_are_shown.load(Ordering::Relaxed) {
        coverage.cannot_count(&[
            Situation::ConflictsOfOne,
            Situation::ConflictsOfFew,
            Situation::ConflictsOfMany,
        ]);
        note("log conflicts could not be counted: no server showed a log");
    }
    if coverage.count(Situation::DiskTrials) == 0 {
        coverage.cannot_count(&[Situation::DiskTrials, Situation::DiskTrialsUndecided]);
        note(NOT_TRIED);
    }
    tracing::info!(target: topic::TEST, "{coverage}");
}

const NOT_TRIED: &str = "durability was not checked: the seed selected no applied entry for the check, \
    or time is not virtual";

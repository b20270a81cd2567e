//! Detects leaked tasks: an idle server should have few, and none should keep running after `kill()`.
//!
//! `kill()` must stop a server's background activity. Calls in flight, sleeps and deliveries may finish first, so the
//! check waits for them.
//!
//! A task that is blocked forever costs only memory, so a killed server may leave some behind, as solutions to the Go
//! labs do. The limit allows for a typical design, which has about one task per peer and a few more. A loop that keeps
//! running is a bug, because it sends, saves or wakes up forever.

use labrt::node::LiveTask;
use labrt::sim;
use labrt::time::{self, Duration};
use labtester::cluster::Cluster;
use labtester::report::Failure;
use labtester::task;
use labtester::text::{at, span};
use raftapi::ServerId;

/// The maximum number of tasks on an idle server: far more than a few per peer, and far fewer than one per command.
const AT_REST: usize = 200;

/// How long to wait after `kill()` for work in flight to finish.
const WINDING_UP: Duration = Duration::from_secs(5);

/// A killed server may leave behind this many blocked tasks, plus twice the cluster size.
const LEFT_WAITING: usize = 8;

/// Checks that each server has few tasks when idle, and stops when killed. All servers are down afterwards.
pub(super) fn expect_an_end(cluster: &Cluster) {
    if !sim::active() {
        return; // on the wall clock tasks cannot be observed
    }
    for server in cluster.servers() {
        let tasks = tasks_of(cluster, server);
        if tasks.len() > AT_REST {
            let (now, shown) = (at(sim::elapsed()), some(&tasks));
            Failure::budget("an idle server has too many tasks")
                .servers([server])
                .expected(format!("an idle server has at most {AT_REST} tasks"))
                .observed(format!("{server} has {}, {now}: {shown}", tasks.len()))
                .hint("what each task waits for, and what ends it")
                .raise();
        }
    }
    let killed = sim::elapsed();
    cluster.servers().for_each(|server| cluster.kill_by_its_api(server));
    time::sleep(WINDING_UP);
    let most = LEFT_WAITING + 2 * cluster.len();
    for server in cluster.servers() {
        let (going_on, waiting): (Vec<_>, Vec<_>) =
            tasks_of(cluster, server).into_iter().partition(|task| task.will_run);
        let observed = |tasks: &[LiveTask], what: &str| {
            let (killed, now, count) = (at(killed), at(sim::elapsed()), tasks.len());
            let shown = some(tasks);
            format!("{server} was killed {killed}; {now} {count} of its tasks are {what}: {shown}")
        };
        if !going_on.is_empty() {
            Failure::budget("a task keeps running after kill()")
                .servers([server])
                .expected(format!(
                    "kill() ends a server's tasks: {} later, none is running or sleeping",
                    span(WINDING_UP)
                ))
                .observed(observed(&going_on, "still running"))
                .hint("that every loop tests whether the server was killed")
                .raise();
        }
        if waiting.len() > most {
            Failure::budget("kill() leaves too many blocked tasks")
                .servers([server])
                .expected(format!(
                    "kill() ends a server's tasks; at most {most} may stay blocked forever"
                ))
                .observed(observed(&waiting, "blocked"))
                .hint("that kill() wakes blocked tasks")
                .raise();
        }
    }
    cluster.servers().for_each(|server| cluster.crash(server));
}

fn tasks_of(cluster: &Cluster, server: ServerId) -> Vec<LiveTask> {
    let Some(running) = cluster.running(server) else { return Vec::new() };
    let is_its_own = |task: &LiveTask| !task::is_testers(&task.info);
    running.node.tasks().into_iter().filter(is_its_own).collect()
}

fn some(tasks: &[LiveTask]) -> String {
    let one = |task: &LiveTask| match (task.waits_for, task.at) {
        (Some(what), Some(at)) => {
            format!("{} waits for {what} at {}", task.info, labrt::place::file_line(at))
        }
        (Some(what), None) => format!("{} waits for {what}", task.info),
        (None, _) => format!("{} can run", task.info),
    };
    let more = if tasks.len() > 3 { ", ..." } else { "" };
    tasks.iter().take(3).map(one).collect::<Vec<_>>().join(", ") + more
}

//! Checks that a service built on Raft keeps working no matter which server is unavailable.

use labrpc::Conditions;
use labrt::channel::{self, RecvTimeoutError, Sender};
use labrt::sim;
use labrt::time::Duration;
use labworld::text::{at, list, span};
use raftapi::ServerId;
use rand::distr::{Alphanumeric, SampleString as _};

use crate::cluster::Cluster;
use crate::report::Failure;
use crate::task;

/// The time allowed for the client's operations while one minority is disconnected. It is long enough for several
/// elections, and for a clerk that waits a long time between retries.
const PATIENCE: Duration = Duration::from_secs(30);

/// The length of the random alphanumeric value that a client writes while each minority of the servers is disconnected.
const LETTERS: usize = 400;

/// A lower bound on the encoded size of a value of `LETTERS` random characters. It holds even if the value is
/// compressed, because each character carries almost six bits of entropy.
const FEWEST_BYTES: usize = 256;

impl Cluster {
    /// Checks that the service does not depend on any single server, and that clients' writes are replicated as Raft
    /// commands. Call it at the end of a scenario.
    ///
    /// This ends all faults, then disconnects one minority after another until every server has been disconnected. Each
    /// time, it calls `serve` with the connected servers and a long value. `serve` must restrict a client to those
    /// servers, write the value, and read back what was written earlier. Shrinking must not be able to remove these
    /// operations, so use an `unshrinkable` client.
    ///
    /// Deadlines for client operations are [suspended](labworld::World::disturb), and stay suspended afterwards.
    pub fn expect_no_indispensable_server(&self, mut serve: impl FnMut(&[ServerId], &str)) {
        self.end_all_faults();
        let mut rng = self.rng("values without a minority");
        for absent in self.minorities() {
            let _check =
                self.world().check(&format!("the service works without {}", list(&absent)));
            self.disconnect_each(&absent);
            // Stop if shrinking has omitted a disconnection. A server in `absent` could then remain leader, and the
            // client, which may contact only the other servers, could not reach it.
            if !self.all_faults_applied() && absent.iter().any(|server| self.is_reachable(*server))
            {
                return self.connect_each(&absent);
            }
            let _serving = self.limit_turn(&absent);

            let (began, bytes) = (sim::elapsed(), self.commits().bytes());
            serve(&self.all_but(&absent), &Alphanumeric.sample_string(&mut rng, LETTERS));
            self.expect_value_in_commands(began, self.commits().bytes() - bytes);
            self.connect_each(&absent);
        }
    }

    fn end_all_faults(&self) {
        let world = self.world();
        if !world.is_reliable() {
            world.set_conditions(Conditions::reliable());
        }
        world.set_long_delays(false);
        sim::remove_pause_hook();
        world.disturb();
        self.heal();
        for server in self.servers() {
            self.restart_if_down(server);
            if !self.is_connected(server) {
                self.connect(server);
            }
        }
    }

    /// Divides the servers into minorities, to be disconnected one after another. The leader goes in the last one, so
    /// that the whole sequence usually needs only one election. Returns an empty list for fewer than three servers.
    fn minorities(&self) -> Vec<Vec<ServerId>> {
        let size = self.len() - self.quorum().needed();
        if size == 0 {
            return Vec::new();
        }
        let leader = self.leader_now().map(|(_, leader)| leader);
        let mut servers = self.all_but(leader.as_slice());
        servers.extend(leader);
        servers.chunks(size).map(<[ServerId]>::to_vec).collect()
    }

    /// Starts a watchdog that fails the run unless the returned sender is dropped in time.
    fn limit_turn(&self, absent: &[ServerId]) -> Sender<()> {
        // The report should show the history of the waiting client. Do not call `.servers(..)` on this failure, or the
        // report would show a server's history instead.
        let failure = Failure::liveness("the service stops when a minority is away")
            .expected(format!(
                "any connected majority serves a client within {} (Raft 2, 8)",
                span(PATIENCE)
            ))
            .observed(format!(
                "at the end of the test, the tester disconnected {} {}; {} later, a client \
                 connected to {} was still waiting",
                list(absent),
                at(sim::elapsed()),
                span(PATIENCE),
                list(&self.all_but(absent))
            ));
        let (serving, served) = channel::bounded(0);
        let cluster = self.clone();
        task::start("patience", move || {
            if served.recv_timeout(PATIENCE) == Err(RecvTimeoutError::Timeout) {
                cluster.world().fail(cluster.accuser()(failure));
            }
        });
        serving
    }

    /// Checks that the commands delivered since `began`, whose total size is `bytes`, are large enough to contain the
    /// random value that the client wrote.
    fn expect_value_in_commands(&self, began: Duration, bytes: usize) {
        // The tester cannot observe apply channels when running on the wall clock.
        if bytes >= FEWEST_BYTES || !sim::active() {
            return;
        }
        let failure = Failure::safety("what a client wrote is not in Raft's log")
            .expected(
                "each write, including its value, is replicated as a Raft command (Raft 2, 8)")
            .observed(format!(
                "a client started writing {LETTERS} random letters {} and finished {}, but the \
                 new commands on all apply channels in that time total only {bytes} bytes",
                at(began),
                at(sim::elapsed())
            ))
            .hint("what is passed to start, and that the state changes only when a command is applied");
        self.world().fail(self.accuser()(failure).always());
    }
}

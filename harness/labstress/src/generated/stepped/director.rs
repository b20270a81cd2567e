//! The building blocks of the stepped scenes: elections, commands, snapshots and restarts.
//!
//! A step returns `None` if the servers did not behave as the scenario needs. That ends the scenario, but does not fail
//! the test.

mod elections;

use std::cell::{Cell, RefCell};
use std::cmp::Reverse;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use labrpc::MessageKind;
use labrpc::harness::LateAction;
use labrt::rand::Rng;
use labrt::sim;
use labrt::time::Duration;
use labtester::elections::SURELY_SAVED;
use labtester::text::list;
use labtester::{Cluster, marks, topic};
use raftapi::{EntryId, LogIndex, ServerId};
use rand::RngExt as _;

use super::breakpoints::{Breakpoint, Kind};
use super::network::{DELIVER, Delayed, HANDLING, Pending, SteppedNetwork};
use super::script::Step;
use crate::faults::injector::Shared;
use crate::generated::clocks::{LONGEST_JUMP, jump};
use crate::generated::links::HEARTBEAT;
use crate::generated::setting::Part;
use crate::generated::stage::Stage;

/// The maximum number of rounds of message delivery in one exchange. This is enough for a leader to move `nextIndex`
/// back by a dozen entries, at one entry per round trip.
const MAX_HOPS: usize = 60;

/// The maximum number of heartbeats to trigger while waiting for a leader to send a request. Some leaders wait a second
/// before they resend a snapshot, so the heartbeats must span at least that long.
const HEARTBEATS: usize = 20;

/// The maximum number of breakpoints to try. This keeps a run within its time limit, however many tasks a solution has.
const MAX_BREAKPOINTS: usize = 100;

/// A command that a leader has accepted.
#[derive(Clone, Copy)]
pub(super) struct Entry {
    pub(super) id: EntryId,
    /// A number embedded in the command. The director searches messages for this number to recognize the command.
    mark: usize,
}

/// The content that a scenario is waiting for in a leader's request.
#[derive(Clone, Copy)]
pub(super) enum Content {
    Anything,
    /// The request carries this entry or a later one.
    Entry(Entry),
    /// The request carries neither this entry nor a later one.
    NothingFrom(Entry),
    Snapshot,
    EntryOrSnapshot(Entry),
}

impl fmt::Display for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Content::Anything => f.write_str("a request"),
            Content::Entry(entry) => write!(f, "a request with {}", entry.id),
            Content::NothingFrom(entry) => write!(f, "a request without {}", entry.id),
            Content::Snapshot => f.write_str("a snapshot"),
            Content::EntryOrSnapshot(entry) => write!(f, "{} or a snapshot", entry.id),
        }
    }
}

/// What happens to a leader's other requests while a scenario waits for a particular one.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Others {
    Arrive,
    AreLost,
}

/// Drives the cluster through a stepped scene, one election, command or message delivery at a time.
pub(in crate::generated) struct Director<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) network: SteppedNetwork<'a>,
    pub(super) part: Part,
    pub(super) faults: &'a Shared,
    pub(super) rng: RefCell<&'a mut Rng>,
    commands: Cell<usize>,
    /// The size of a heartbeat in bytes, or `None` if it has not been measured.
    ///
    /// It is measured only if commands cannot be recognized inside messages, for example because the solution
    /// compresses them. Any request larger than a heartbeat is then assumed to carry entries or a snapshot.
    heartbeat_size: Cell<Option<usize>>,
    /// `true` once a server has kept its term through several election timeouts.
    has_pre_vote: Cell<bool>,
}

impl<'a> Director<'a> {
    pub(super) fn new(stage: &'a Stage, rng: &'a mut Rng) -> Director<'a> {
        let (cluster, faults, part) = (&stage.cluster, &*stage.injector.shared, stage.setting.part);
        // Watch the servers' saves only from 3C on. Before that, a correct server saves nothing.
        if part.has_crashes() {
            faults.suspects.watch(cluster, &faults.coverage);
        }
        let network = SteppedNetwork::new(cluster);
        let (rng, (commands, heartbeat_size, has_pre_vote)) =
            (RefCell::new(rng), Default::default());
        Director { cluster, network, part, faults, rng, commands, heartbeat_size, has_pre_vote }
    }

    /// Begins a step of the script, at the scenario's line.
    #[track_caller]
    fn step(&self, text: impl FnOnce() -> String) -> Step<'_> {
        self.network.script.step(text)
    }

    pub(super) fn chance(&self, probability: f64) -> bool {
        self.rng.borrow_mut().random_bool(probability)
    }

    pub(super) fn draw(&self, range: Range<usize>) -> usize {
        self.rng.borrow_mut().random_range(range)
    }

    /// Returns `true` if this run replays its scenario with paused tasks.
    pub(super) fn is_racing(&self) -> bool {
        self.network.sweep.borrow().is_some()
    }

    /// Calls `run` with each breakpoint at which it should pause a task. `run` returns the breakpoints that it has
    /// reached. The first call has no pause, and only discovers them. Those that later calls discover are tried too.
    pub(super) fn for_each_breakpoint(&self, run: impl Fn(Option<Breakpoint>) -> Vec<Breakpoint>) {
        let mut breakpoints = run(None);
        for next in 0..MAX_BREAKPOINTS {
            let Some(&target) = breakpoints.get(next) else { break };
            // These differ from the task's next breakpoint only if it reads an atomic in between, so a sample is enough.
            if matches!(target.kind, Kind::Start | Kind::Unlock) && self.chance(0.6) {
                continue;
            }
            let mut reached = run(Some(target));
            reached.retain(|breakpoint| !breakpoints.contains(breakpoint));
            breakpoints.extend(reached);
        }
    }

    pub(super) fn shuffled(&self) -> Vec<ServerId> {
        self.cluster.shuffled(&mut self.rng.borrow_mut())
    }

    pub(super) fn all_but(&self, servers: &[ServerId]) -> Vec<ServerId> {
        self.cluster.all_but(servers)
    }

    pub(super) fn majority(&self) -> usize {
        self.cluster.quorum().needed()
    }

    /// Advances a server's clock until it sends a request.
    #[track_caller]
    pub(super) fn time_out(&self, server: ServerId) {
        let _step = self.step(|| format!("make {server} time out"));
        self.await_call(server, LONGEST_JUMP);
    }

    /// Advances a server's clock by at most `limit`, and returns `true` as soon as it has sent a request.
    fn await_call(&self, server: ServerId, limit: Duration) -> bool {
        // `jump` advances the clock to the server's next timer. A task that has just woken may not have set its timer
        // yet, and the clock would then jump by seconds. Sleep first, so that the task can set the timer.
        self.cluster.sleep(HANDLING / 10);
        let since = sim::elapsed();
        let has_called = || self.cluster.has_called_since(server, since);
        jump(self.cluster, server, limit, || has_called() || self.network.is_interrupted());
        has_called()
    }

    /// Submits `commands` new commands to a leader, and returns the entry for the last one. Submits nothing in part 3A,
    /// which tests only elections.
    #[track_caller]
    pub(super) fn start(&self, leader: ServerId, commands: usize) -> Option<Entry> {
        let _step = self.step(|| format!("call start on {leader}, commands: {commands}"));
        let mut last = None;
        for _ in (0..commands).filter(|_| self.part.has_commands()) {
            let mark = self.commands.replace(self.commands.get() + 1);
            let id = self.cluster.start(leader, &marks::command(mark))?;
            self.faults.suspects.on_accepted(mark, id);
            last = Some(Entry { id, mark });
        }
        last
    }

    /// Submits a command from a separate task, which a race may pause inside `start`.
    #[track_caller]
    pub(super) fn start_concurrently(&self, leader: ServerId) -> Delayed {
        let _step = self.step(|| format!("call start on {leader} from another task"));
        self.network.delay_reaction(leader, || {
            let Some(node) = self.cluster.node_if_up(leader) else { return };
            let mark = self.commands.replace(self.commands.get() + 1);
            let (cluster, suspects) = (self.cluster.clone(), Arc::clone(&self.faults.suspects));
            drop(node.spawn(move || {
                if let Some(id) = cluster.start(leader, &marks::command(mark)) {
                    suspects.on_accepted(mark, id);
                }
            }));
            self.cluster.sleep(HANDLING);
        })
    }

    /// Delivers a leader's requests to these peers, and their replies, until `is_done` returns `true`.
    #[track_caller]
    pub(super) fn exchange_until(
        &self,
        leader: ServerId,
        peers: &[ServerId],
        is_done: impl Fn() -> bool,
    ) -> Option<()> {
        let _step = self.step(|| format!("let {leader} talk to {}", list(peers)));
        let mut heartbeats = 0..HEARTBEATS;
        for _ in 0..MAX_HOPS {
            if is_done() {
                return Some(());
            }
            if !self.network.hop(leader, peers) && !is_done() {
                heartbeats.next()?;
                self.heartbeat(leader)?;
            }
        }
        None
    }

    /// Lets a leader send its next heartbeats, which stay pending.
    #[track_caller]
    pub(super) fn heartbeat(&self, leader: ServerId) -> Option<()> {
        let _step = self.step(|| format!("make {leader} send heartbeats"));
        if self.network.is_interrupted() || !self.cluster.leads(leader) {
            return None;
        }
        if self.network.paused_server() == Some(leader) {
            // The paused task may be the one that sends, and waiting for it would only waste time.
            return self.await_call(leader, HEARTBEAT).then_some(());
        }
        self.time_out(leader);
        Some(())
    }

    /// Submits a new command to a leader, and lets it replicate the command to `peers`. Returns as soon as the leader
    /// has applied it.
    #[track_caller]
    pub(super) fn commit(&self, leader: ServerId, peers: &[ServerId]) -> Option<Entry> {
        let _step = self.step(|| format!("let {leader} commit a command with {}", list(peers)));
        let entry = self.start(leader, 1)?;
        self.exchange_until(leader, peers, || self.applied(leader) >= entry.id.index)?;
        Some(entry)
    }

    /// Delivers messages until these followers have applied everything that their leader has applied.
    #[track_caller]
    pub(super) fn catch_up(&self, leader: ServerId, followers: &[ServerId]) -> Option<()> {
        let _step = self.step(|| format!("let {leader} bring {} up to date", list(followers)));
        let index = self.applied(leader);
        self.exchange_until(leader, followers, || {
            followers.iter().all(|follower| self.applied(*follower) >= index)
        })
    }

    pub(super) fn applied(&self, server: ServerId) -> LogIndex {
        self.cluster.checker().ask(|history| history.applied.progress(server)).unwrap_or_default()
    }

    pub(super) fn highest_applied(&self) -> LogIndex {
        self.cluster.checker().ask(|history| history.applied.highest())
    }

    /// Waits until `leader` has sent `follower` a request that matches `content`, and leaves that request pending.
    ///
    /// The leader's non-matching requests to `follower` are delivered or dropped, depending on `others`. On success,
    /// only matching requests to `follower` are still pending.
    #[track_caller]
    pub(super) fn await_request(
        &self,
        (leader, follower): (ServerId, ServerId),
        content: Content,
        others: Others,
    ) -> Option<()> {
        let _step = self.step(|| format!("wait until {leader} sends {follower} {content}"));
        let snapshot = self.cluster.persister(leader).shared_snapshot();
        let is_request = |message: &Pending<'_>| message.goes(&[leader], &[follower]);
        let is_long = |message: &Pending<'_>| {
            self.heartbeat_size.get().is_some_and(|size| message.bytes.len() > size)
        };
        let has = |message: &Pending<'_>, entry: Entry| {
            is_long(message) || marks::find(message.bytes).iter().any(|mark| *mark >= entry.mark)
        };
        let has_snapshot =
            |message: &Pending<'_>| is_long(message) || marks::contains(message.bytes, &snapshot);
        let is_wanted = |message: &Pending<'_>| {
            is_request(message)
                && match content {
                    Content::Anything => true,
                    Content::Entry(entry) => has(message, entry),
                    Content::NothingFrom(entry) => !has(message, entry),
                    Content::Snapshot => has_snapshot(message),
                    Content::EntryOrSnapshot(entry) => has(message, entry) || has_snapshot(message),
                }
        };

        let mut heartbeats =
            0..if matches!(content, Content::NothingFrom(_)) { 2 } else { HEARTBEATS };
        for _ in 0..MAX_HOPS {
            let mut is_sent = false;
            if self.network.is_pending(is_request) {
                self.network.act(|message| {
                    is_sent |= is_wanted(message);
                    LateAction::Wait
                });
            }
            let fate =
                if others == Others::Arrive && !is_sent { DELIVER } else { LateAction::Lose };
            let has_arrived = self.network.act(|message| {
                if is_request(message) && !is_wanted(message) { fate } else { LateAction::Wait }
            });
            if is_sent {
                return Some(());
            } else if has_arrived {
                self.deliver(&[follower], &[leader]);
            } else {
                heartbeats.next()?;
                self.heartbeat(leader)?;
            }
        }
        None
    }

    /// Like [`await_request`](Self::await_request), but the call also fails, while its request stays pending.
    ///
    /// A leader may send nothing but heartbeats until then, and a call can no longer be failed once a race has paused
    /// its handler.
    #[track_caller]
    pub(super) fn await_failed_request(
        &self,
        link: (ServerId, ServerId),
        content: Content,
    ) -> Option<()> {
        self.await_request(link, content, Others::Arrive)?;
        let is_request = |message: &Pending<'_>| message.goes(&[link.0], &[link.1]);
        self.network.act(
            |message| if is_request(message) { LateAction::Abandon } else { LateAction::Wait },
        );
        Some(())
    }

    /// Like [`await_request`](Self::await_request), but also delays the request.
    #[track_caller]
    pub(super) fn delay_request(
        &self,
        link: (ServerId, ServerId),
        content: Content,
        others: Others,
    ) -> Option<Delayed> {
        let _step = self.step(|| format!("delay {content} from {} to {}", link.0, link.1));
        self.network.delay_prompted(link.0, &[link.1], || self.await_request(link, content, others))
    }

    /// Delivers the pending messages from `senders` to `receivers`. If there are none, waits briefly for one, and
    /// returns `None` if none is sent.
    #[track_caller]
    pub(super) fn deliver(&self, senders: &[ServerId], receivers: &[ServerId]) -> Option<()> {
        let _step = self.step(|| {
            format!(
                "deliver messages from {} to {}",
                self.ends(senders, receivers),
                self.ends(receivers, senders)
            )
        });
        self.network.deliver_soon(|message| message.goes(senders, receivers))
    }

    /// Lists each of `servers` that can exchange messages with one of `peers`.
    fn ends(&self, servers: &[ServerId], peers: &[ServerId]) -> String {
        let mut ends = self.all_but(&[]);
        ends.retain(|end| servers.contains(end) && peers.iter().any(|peer| peer != end));
        list(&ends)
    }

    /// Delivers `server`'s replies to `caller`. Unlike [`deliver`](Self::deliver), this leaves `server`'s requests to
    /// `caller` pending.
    ///
    /// Some solutions send each response as a separate request. For those solutions, the requests are delivered too.
    #[track_caller]
    pub(super) fn deliver_answer(&self, server: ServerId, caller: ServerId) -> Option<()> {
        let _step = self.step(|| format!("deliver {server}'s reply to {caller}"));
        let is_answer = |message: &Pending<'_>| {
            message.goes(&[server], &[caller])
                && (message.kind == MessageKind::Reply || self.cluster.answers_are_calls())
        };
        self.network.deliver_soon(is_answer)
    }

    /// Waits briefly for these servers to reply to `caller`, and drops the replies.
    #[track_caller]
    pub(super) fn lose_answers(&self, servers: &[ServerId], caller: ServerId) {
        let _step = self
            .step(|| format!("drop replies from {} to {caller}", self.ends(servers, &[caller])));
        if self.network.is_pending(|message| message.goes(servers, &[caller])) {
            self.network.lose(|message| message.goes(servers, &[caller]));
        }
    }

    /// Makes each of these servers take a snapshot of everything that it has applied.
    #[track_caller]
    pub(super) fn compact(&self, servers: &[ServerId]) {
        for &server in servers {
            self.compact_to(server, self.applied(server));
        }
    }

    /// Lets a server take a snapshot of all but the last `lag` entries that it has applied.
    #[track_caller]
    pub(super) fn compact_before(&self, server: ServerId, lag: usize) {
        self.compact_to(server, LogIndex(self.applied(server).0.saturating_sub(lag as u64)));
    }

    #[track_caller]
    pub(super) fn compact_to(&self, server: ServerId, index: LogIndex) {
        let _step = self.step(|| format!("call snapshot on {server}, up to {index}"));
        if index > LogIndex(0) {
            tracing::info!(target: topic::TEST, "{server} takes a snapshot up to {index}");
            self.cluster.take_snapshot(server, index);
            self.cluster.sleep(HANDLING);
        }
    }

    /// Crashes and restarts these servers. Half of the time, it first waits long enough for them to save their terms.
    #[track_caller]
    pub(super) fn restart(&self, servers: &[ServerId]) {
        let _step = self.step(|| format!("restart {}", list(servers)));
        // A paused task may be about to save, so give it the time that any other would have had.
        self.network.resume();
        let waits = self.chance(0.5) || self.is_racing();
        if waits {
            self.cluster.sleep(SURELY_SAVED);
        }
        for &server in servers {
            // Tell the checker about the crash, so that it requires the server to remember its term after the restart.
            // The tester skips this step in runs with clock jumps, because such runs may also pause tasks, and a pause
            // can delay a save. This run has clock jumps but no task is paused here, so the check is valid.
            self.cluster.checker().tell(|history, now| {
                history.elections.crashed(server, now);
                Ok(())
            });
            self.cluster.reboot(server);
        }
    }

    /// Drops all messages, and has a leader commit a command that all servers apply. Returns that leader.
    ///
    /// The servers get only that one command, and take no snapshots. This therefore also checks that a lagging server
    /// can catch up without further commands or a new snapshot.
    #[track_caller]
    pub(super) fn synchronize(&self) -> Option<ServerId> {
        let _step = self.step(|| {
            "drop all messages, and let all servers agree on a leader and its log".to_owned()
        });
        self.network.clear();
        let all = self.shuffled();
        let newest =
            all.iter().filter_map(|server| Some((self.cluster.look(*server)?, *server))).max();
        let ((_, leads), newest) = newest?;
        let leader = leads.then_some(newest).or_else(|| {
            // The server that has applied the most entries is the most likely to win.
            let mut candidates = all.clone();
            candidates.sort_by_cached_key(|server| Reverse(self.applied(*server)));
            candidates.into_iter().find(|server| self.elect(*server, &all).is_some())
        });
        leader.and_then(|leader| self.reach_all(leader)).or_else(|| {
            // Delivering messages step by step did not work, which can happen if a solution needs more time or more
            // heartbeats. Let messages flow freely until the cluster recovers, and then try again.
            let cluster = self.cluster;
            let leader = self.network.unhold(|| cluster.expect_quiet_recovery());
            self.reach_all(leader)
        })
    }

    fn reach_all(&self, leader: ServerId) -> Option<ServerId> {
        let all = self.all_but(&[]);
        if self.part.has_commands() {
            self.commit(leader, &all)?;
            self.catch_up(leader, &all)?;
            if !self.network.has_seen_marks.get() {
                self.measure_heartbeat(leader)?;
            }
        } else {
            self.heartbeat(leader)?;
            self.network.exchange(leader, &all);
        }
        self.cluster.leads(leader).then_some(leader)
    }

    /// Lets `leader` send heartbeats, and records the size of a heartbeat. The followers must be up to date.
    fn measure_heartbeat(&self, leader: ServerId) -> Option<()> {
        let all = self.all_but(&[]);
        self.network.exchange(leader, &all);
        self.heartbeat(leader)?;
        self.network.act(|message| {
            if message.from == leader {
                self.heartbeat_size.set(Some(message.bytes.len()));
            }
            LateAction::Wait
        });
        self.network.exchange(leader, &all);
        Some(())
    }
}

pub(super) fn without(servers: &[ServerId], server: ServerId) -> Vec<ServerId> {
    servers.iter().copied().filter(|other| *other != server).collect()
}

//! A timed list of faults and client commands, which can be run both on real processes and in the simulation.

use std::fmt;
use std::str::FromStr;

use labrt::rand::Stream;
use rand::RngExt;
use rand::seq::SliceRandom as _;
use serde::{Deserialize, Serialize};

/// The keys that commands use. There are only a few, so that clients share them.
pub const KEYS: [&str; 3] = ["x", "y", "z"];

/// Identifies a server relative to the leader that the last [`Step::FindLeader`] found: 0 is that leader, 1 is the next
/// server, and so on.
///
/// Different runs elect different leaders. Using ranks instead of server IDs makes a fault hit a server with the same
/// role in every run.
pub type Rank = usize;

/// The condition of the link from one server to another. It affects requests and replies that travel in that direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Link {
    /// The link works normally.
    #[default]
    Up,
    /// Nothing arrives, and callers notice immediately.
    Cut,
    /// Nothing arrives, and callers wait until they time out.
    HalfOpen,
    /// One message in five is lost.
    Lossy,
    /// Messages take up to 300 ms, and overtake each other.
    Delayed,
    /// A message takes 100 ms for each kilobyte.
    Slow,
}

/// A client command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Op {
    /// Reads a key.
    Get(String),
    /// Sets a key to a value.
    Put(String, String),
    /// Appends a value to a key.
    Append(String, String),
}

/// The number of clients per server.
pub const CLIENTS: usize = 3;

/// One action in a schedule, such as a fault or a client command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Step {
    /// Looks up the current leader, if there is one. Later steps refer to that server as rank 0. This step is never
    /// scheduled while a server is paused.
    FindLeader,
    /// Queues a command for a client, which is identified by its server and its index among that server's clients. Does
    /// nothing if the client already has a command queued.
    Command(Rank, usize, Op),
    /// Kills a server.
    Kill(Rank),
    /// Kills all servers. They lose any data that they have not synced to disk.
    PowerLoss,
    /// Pauses a server.
    Pause(Rank),
    /// Sets the condition of every link from a server in the first list to one in the second.
    Links(Vec<Rank>, Vec<Rank>, Link),
    /// Restarts killed servers, resumes paused ones, and repairs all links.
    Heal,
}

/// A list of steps in chronological order, each with its time in milliseconds since the start of the run. The text
/// format has one line of JSON per step.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Schedule(pub Vec<(u64, Step)>);

impl Schedule {
    /// Generates a schedule that lasts `length` milliseconds. `servers` must be at least three.
    pub fn draw(seed: u64, servers: usize, length: u64) -> Schedule {
        let mut rng = Stream::new(seed, "real").fixed_rng();
        let (mut steps, mut kinds) = (Vec::new(), Vec::new());
        let mut at = 1200;
        while at < length {
            if kinds.is_empty() {
                kinds.extend(Kind::ALL);
                kinds.shuffle(&mut rng);
            }
            let (faults, duration) = fault(kinds.remove(0), servers, &mut rng);
            steps.push((at, Step::FindLeader));
            steps.extend(faults.into_iter().map(|fault| (at, fault)));
            at += rng.random_range(duration * 2 / 3..duration * 4 / 3);
            steps.push((at.min(length), Step::Heal));
            at += rng.random_range(50..900);
        }
        for at in (0..length).step_by(15) {
            let (key, value) =
                (KEYS[rng.random_range(0..KEYS.len())].to_owned(), format!("({at})"));
            // One client is read-only, so that a server whose writes hang still gets requests.
            let client = rng.random_range(0..CLIENTS);
            let op = match client {
                0 => Op::Get(key),
                _ if rng.random_bool(0.05) => Op::Put(key, value),
                _ => Op::Append(key, value),
            };
            steps.push((at, Step::Command(rng.random_range(0..servers), client, op)));
        }
        steps.sort_by_key(|(at, _)| *at);
        Schedule(steps)
    }
}

/// The kinds of fault in a schedule. A schedule uses every kind once before it repeats any.
#[derive(Clone, Copy)]
enum Kind {
    Partition,
    DeafFollower,
    Loss,
    Delays,
    Pause,
    KilledMinority,
    /// The leader stops receiving messages, though it can still send them. A follower is killed at the same time.
    DeafLeader,
    PowerLoss,
}

impl Kind {
    const ALL: [Kind; 8] = [
        Kind::Partition,
        Kind::DeafFollower,
        Kind::Loss,
        Kind::Delays,
        Kind::Pause,
        Kind::KilledMinority,
        Kind::DeafLeader,
        Kind::PowerLoss,
    ];
}

/// Returns the steps that begin a fault, and the fault's average duration in milliseconds.
fn fault(kind: Kind, servers: usize, rng: &mut impl RngExt) -> (Vec<Step>, u64) {
    let all: Vec<Rank> = (0..servers).collect();
    let (minority, majority) =
        all.split_at(rng.random_range(1..=servers - labtester::Quorum::of_all(servers).needed()));
    let links = |from: &[Rank], to: &[Rank], link| Step::Links(from.to_vec(), to.to_vec(), link);
    let dead = if rng.random() { Link::Cut } else { Link::HalfOpen };
    let follower = rng.random_range(1..servers);
    let victim = if rng.random() { 0 } else { follower };
    match kind {
        Kind::Partition => {
            (vec![links(minority, majority, dead), links(majority, minority, dead)], 2000)
        }
        Kind::DeafFollower => (vec![links(&all, &[follower], dead)], 1200),
        Kind::Loss => (vec![links(&all, &all, Link::Lossy)], 1200),
        Kind::Delays => {
            (vec![links(&all, &all, Link::Slow), links(&[victim], &all, Link::Delayed)], 1200)
        }
        Kind::Pause => (vec![Step::Pause(victim)], 1200),
        Kind::KilledMinority => {
            (minority.iter().map(|rank| Step::Kill(rank + victim)).collect(), 1200)
        }
        Kind::DeafLeader => (vec![links(&all, &[0], dead), Step::Kill(follower)], 600),
        Kind::PowerLoss => (vec![Step::PowerLoss], 100),
    }
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for step in &self.0 {
            writeln!(f, "{}", serde_json::to_string(step).map_err(|_| fmt::Error)?)?;
        }
        Ok(())
    }
}

impl FromStr for Schedule {
    type Err = String;

    fn from_str(text: &str) -> Result<Schedule, String> {
        let step = |line| serde_json::from_str(line).map_err(|error| format!("`{line}`: {error}"));
        text.lines().map(step).collect::<Result<_, _>>().map(Schedule)
    }
}

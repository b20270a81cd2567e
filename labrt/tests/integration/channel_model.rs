//! Compares labrt's channels with `crossbeam_channel`. Random programs with a few threads run in the
//! simulation, with many seeds, and on the real engine, which uses `crossbeam_channel` itself.
//!
//! A small model of the documented behaviour of `crossbeam_channel` tries every order in which the
//! operations of a program can happen. The outcome on either engine must be one that the model finds, which
//! includes deadlocks.

use std::collections::{BTreeSet, HashSet, VecDeque};
use std::sync::Arc;

use super::{MS, join_all, really};
use labrt::channel::{Receiver, Select, Sender, bounded, unbounded};
use labrt::sim::{Config, FailureKind, run};
use labrt::thread;
use parking_lot::Mutex;
use rand::rngs::Xoshiro256PlusPlus;
use rand::{RngExt as _, SeedableRng as _};

/// The operations of each thread, in order. Afterwards the thread drops its ends of all channels.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Program {
    /// `None` for no limit.
    capacities: Vec<Option<usize>>,
    threads: Vec<Vec<Op>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Op {
    /// One operation, or the first of several that is possible.
    Do { arms: Vec<Arm>, patience: Patience },
    /// Drops this thread's sender of a channel, or its receiver.
    Drop(Arm),
}

/// A send to the channel with this number, or a receive from it. It also stands for that end of the channel.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum Arm {
    Send(usize),
    Recv(usize),
}

impl Arm {
    fn other(self) -> Arm {
        match self {
            Arm::Send(channel) => Arm::Recv(channel),
            Arm::Recv(channel) => Arm::Send(channel),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Patience {
    Forever,
    /// In milliseconds: a power of two that no other operation of the program has.
    Millis(u32),
    None,
}

/// The outcome of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
enum Done {
    Sent(usize),
    /// The channel, the thread that sent the message, and the position of the operation in that thread.
    Received(usize, usize, usize),
    Disconnected(Arm),
    /// The operation timed out, or would have blocked.
    GaveUp,
}

/// The outcomes of each thread's operations: of all of them, unless the thread never returns.
type Outcome = Vec<Vec<Done>>;

const CHANNELS: usize = 2;

fn program(rng: &mut Xoshiro256PlusPlus) -> Program {
    let capacity = |rng: &mut Xoshiro256PlusPlus| match rng.random_range(0..6) {
        0..3 => Some(0),
        3 => Some(1),
        4 => Some(2),
        _ => None,
    };
    let capacities = (0..CHANNELS).map(|_| capacity(rng)).collect();
    let mut clock = 0;
    let threads = (0..rng.random_range(2..=3))
        .map(|_| (0..rng.random_range(1..=3)).map(|_| op(rng, &mut clock)).collect())
        .collect();
    Program { capacities, threads }
}

fn op(rng: &mut Xoshiro256PlusPlus, clock: &mut u32) -> Op {
    if rng.random_bool(0.1) {
        return Op::Drop(arm(rng));
    }
    let arms = (0..rng.random_range(1..=2)).map(|_| arm(rng)).collect();
    let patience = match rng.random_range(0..4) {
        0 => Patience::None,
        1 => {
            *clock += 1;
            Patience::Millis(1 << *clock)
        }
        _ => Patience::Forever,
    };
    Op::Do { arms, patience }
}

fn arm(rng: &mut Xoshiro256PlusPlus) -> Arm {
    let channel = rng.random_range(0..CHANNELS);
    if rng.random_bool(0.5) { Arm::Send(channel) } else { Arm::Recv(channel) }
}

// ---- The engines ----

type Message = (usize, usize);

/// The ends that one thread holds.
struct Ends {
    send: Vec<Option<Sender<Message>>>,
    receive: Vec<Option<Receiver<Message>>>,
}

/// Runs the program with labrt's channels, and records each outcome as it happens.
fn play(program: &Program, outcome: &Arc<Mutex<Outcome>>) {
    let ends: Vec<_> =
        program.capacities.iter().map(|c| c.map_or_else(unbounded, bounded)).collect();
    let prepare = |(id, ops): (usize, Vec<Op>)| {
        let mut ends = Ends {
            send: ends.iter().map(|(send, _)| Some(send.clone())).collect(),
            receive: ends.iter().map(|(_, receive)| Some(receive.clone())).collect(),
        };
        let outcome = outcome.clone();
        move || {
            for (place, op) in ops.iter().enumerate() {
                if let Some(done) = ends.perform(op, (id, place)) {
                    outcome.lock()[id].push(done);
                }
            }
        }
    };
    let threads: Vec<_> = program.threads.iter().cloned().enumerate().map(prepare).collect();
    drop(ends);
    join_all(threads.into_iter().map(thread::spawn).collect());
}

impl Ends {
    fn sender(&self, channel: usize) -> &Sender<Message> {
        self.send[channel].as_ref().expect("this thread has it")
    }

    fn receiver(&self, channel: usize) -> &Receiver<Message> {
        self.receive[channel].as_ref().expect("this thread has it")
    }

    fn perform(&mut self, op: &Op, message: Message) -> Option<Done> {
        let (arms, patience) = match op {
            Op::Do { arms, patience } => (arms, *patience),
            Op::Drop(arm) => {
                match *arm {
                    Arm::Send(channel) => self.send[channel] = None,
                    Arm::Recv(channel) => self.receive[channel] = None,
                }
                return None;
            }
        };
        let has = |arm: &Arm| match *arm {
            Arm::Send(channel) => self.send[channel].is_some(),
            Arm::Recv(channel) => self.receive[channel].is_some(),
        };
        let arms: Vec<Arm> = arms.iter().copied().filter(has).collect();
        match arms[..] {
            [] => None,
            [arm] => Some(self.single(arm, patience, message)),
            _ => Some(self.select(&arms, patience, message)),
        }
    }

    fn single(&self, arm: Arm, patience: Patience, message: Message) -> Done {
        let failed = |is_disconnected| {
            if is_disconnected { Done::Disconnected(arm) } else { Done::GaveUp }
        };
        match arm {
            Arm::Send(channel) => {
                let sender = self.sender(channel);
                let sent = match patience {
                    Patience::Forever => sender.send(message).map_err(|_| true),
                    Patience::None => sender.try_send(message).map_err(|e| e.is_disconnected()),
                    Patience::Millis(n) => {
                        sender.send_timeout(message, n * MS).map_err(|e| e.is_disconnected())
                    }
                };
                sent.map_or_else(failed, |()| Done::Sent(channel))
            }
            Arm::Recv(channel) => {
                let receive = self.receiver(channel);
                let received = match patience {
                    Patience::Forever => receive.recv().map_err(|_| true),
                    Patience::None => receive.try_recv().map_err(|e| e.is_disconnected()),
                    Patience::Millis(n) => {
                        receive.recv_timeout(n * MS).map_err(|e| e.is_disconnected())
                    }
                };
                received.map_or_else(failed, |(id, place)| Done::Received(channel, id, place))
            }
        }
    }

    fn select(&self, arms: &[Arm], patience: Patience, message: Message) -> Done {
        let mut select = Select::new();
        for arm in arms {
            match *arm {
                Arm::Send(channel) => select.send(self.sender(channel)),
                Arm::Recv(channel) => select.recv(self.receiver(channel)),
            };
        }
        let chosen = match patience {
            Patience::Forever => Some(select.select()),
            Patience::None => select.try_select().ok(),
            Patience::Millis(n) => select.select_timeout(n * MS).ok(),
        };
        let Some(chosen) = chosen else { return Done::GaveUp };
        let arm = arms[chosen.index()];
        let done = match arm {
            Arm::Send(channel) => {
                chosen.send(self.sender(channel), message).ok().map(|()| Done::Sent(channel))
            }
            Arm::Recv(channel) => {
                let received = chosen.recv(self.receiver(channel)).ok();
                received.map(|(id, place)| Done::Received(channel, id, place))
            }
        };
        done.unwrap_or(Done::Disconnected(arm))
    }
}

/// Runs the program in the simulation. Returns its outcome, and whether all threads finished.
#[expect(clippy::result_large_err, reason = "the run's own result")]
fn simulated(program: &Program, seed: u64) -> (Outcome, bool) {
    let config = Config { quiet: true, ..Config::with_seed(seed) };
    let (outcome, result) = record(program, |main| run(config, main).result);
    match result {
        Ok(()) => (outcome, true),
        Err(failure) if failure.kind == FailureKind::Deadlock => (outcome, false),
        Err(failure) => panic!("{program:#?}: {failure}"),
    }
}

/// Runs the program with `run`. Returns the outcome of the program and what `run` returned.
fn record<R>(program: &Program, run: impl FnOnce(Box<dyn FnOnce() + Send>) -> R) -> (Outcome, R) {
    let outcome = Arc::new(Mutex::new(vec![Vec::new(); program.threads.len()]));
    let (copy, notes) = (program.clone(), outcome.clone());
    let returned = run(Box::new(move || play(&copy, &notes)));
    (outcome.lock().clone(), returned)
}

// ---- The model ----

/// When a timeout may expire.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Clock {
    /// Only while nothing else can happen, and the shortest first, as in virtual time.
    Virtual,
    /// At any time while its operation waits.
    Real,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct World {
    /// The messages in each channel.
    channels: Vec<VecDeque<Message>>,
    threads: Vec<Thread>,
    /// Virtual time, in milliseconds.
    now: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Thread {
    next: usize,
    /// Set while the thread waits in the operation `next`: the end of the wait, or [`NEVER`].
    waits: Option<u32>,
    /// The ends of channels that it has not dropped.
    ends: BTreeSet<Arm>,
    done: Vec<Done>,
}

const NEVER: u32 = u32::MAX;

struct Model<'a> {
    program: &'a Program,
    clock: Clock,
    seen: HashSet<World>,
    outcomes: BTreeSet<(Outcome, bool)>,
}

/// Returns all possible outcomes of the program, each with whether all threads finish.
fn possible(program: &Program, clock: Clock) -> BTreeSet<(Outcome, bool)> {
    let ends = (0..CHANNELS).flat_map(|channel| [Arm::Send(channel), Arm::Recv(channel)]).collect();
    let thread = Thread { next: 0, waits: None, ends, done: Vec::new() };
    let world = World {
        channels: vec![VecDeque::new(); CHANNELS],
        threads: vec![thread; program.threads.len()],
        now: 0,
    };
    let mut model = Model { program, clock, seen: HashSet::new(), outcomes: BTreeSet::new() };
    model.explore(world);
    model.outcomes
}

impl Model<'_> {
    fn explore(&mut self, world: World) {
        if !self.seen.insert(world.clone()) {
            return;
        }
        let ids = 0..world.threads.len();
        let next: Vec<World> = ids.clone().flat_map(|id| self.steps(&world, id)).collect();
        let moved = !next.is_empty();
        for next in next {
            self.explore(next);
        }
        let due = |id: usize| world.threads[id].waits.filter(|at| *at != NEVER);
        let first = ids.clone().filter_map(due).min();
        for id in ids.clone() {
            let Some(at) = due(id) else { continue };
            if self.clock == Clock::Real || (!moved && Some(at) == first) {
                let mut world = world.clone();
                if self.clock == Clock::Virtual {
                    world.now = at;
                }
                world.complete(id, Some(Done::GaveUp));
                self.explore(world);
            }
        }
        if !moved && first.is_none() {
            let all_ended =
                ids.clone().all(|id| world.threads[id].next > self.program.threads[id].len());
            let outcome = world.threads.into_iter().map(|thread| thread.done).collect();
            self.outcomes.insert((outcome, all_ended));
        }
    }

    /// Returns the possible states after the next step of a thread.
    fn steps(&self, world: &World, id: usize) -> Vec<World> {
        let thread = &world.threads[id];
        let mut world = world.clone();
        let (arms, patience) = match self.program.threads[id].get(thread.next) {
            None if thread.next > self.program.threads[id].len() => return Vec::new(),
            None => {
                world.threads[id].ends.clear();
                world.complete(id, None);
                return vec![world];
            }
            Some(Op::Drop(arm)) => {
                world.threads[id].ends.remove(arm);
                world.complete(id, None);
                return vec![world];
            }
            Some(Op::Do { arms, patience }) => (arms, *patience),
        };
        let arms: Vec<Arm> = arms.iter().copied().filter(|arm| thread.ends.contains(arm)).collect();
        if arms.is_empty() {
            world.complete(id, None);
            return vec![world];
        }
        let mut next: Vec<World> = arms.iter().flat_map(|arm| self.act(&world, id, *arm)).collect();
        if next.is_empty() && thread.waits.is_none() {
            match patience {
                Patience::None => world.complete(id, Some(Done::GaveUp)),
                Patience::Millis(n) => world.threads[id].waits = Some(world.now + n),
                Patience::Forever => world.threads[id].waits = Some(NEVER),
            }
            next.push(world);
        }
        next
    }

    /// Returns the possible states after an operation that can complete now.
    fn act(&self, world: &World, id: usize, arm: Arm) -> Vec<World> {
        let (Arm::Send(channel) | Arm::Recv(channel)) = arm;
        let is_connected = world.threads.iter().any(|thread| thread.ends.contains(&arm.other()));
        let mut next = Vec::new();
        let mut can = |change: &dyn Fn(&mut World)| {
            let mut world = world.clone();
            change(&mut world);
            next.push(world);
        };
        match (arm, self.program.capacities[channel]) {
            (_, Some(0)) => {
                for other in self.waiting(world, id, arm.other()) {
                    let is_sender = arm == Arm::Send(channel);
                    let (from, to) = if is_sender { (id, other) } else { (other, id) };
                    let place = world.threads[from].next;
                    can(&|world| {
                        world.complete(from, Some(Done::Sent(channel)));
                        world.complete(to, Some(Done::Received(channel, from, place)));
                    });
                }
            }
            (Arm::Send(_), capacity) => {
                let has_room = capacity.is_none_or(|n| world.channels[channel].len() < n);
                if is_connected && has_room {
                    can(&|world| {
                        world.channels[channel].push_back((id, world.threads[id].next));
                        world.complete(id, Some(Done::Sent(channel)));
                    });
                }
            }
            (Arm::Recv(_), _) => {
                if let Some(&(from, place)) = world.channels[channel].front() {
                    can(&|world| {
                        world.channels[channel].pop_front();
                        world.complete(id, Some(Done::Received(channel, from, place)));
                    });
                }
            }
        }
        if next.is_empty() && !is_connected {
            let mut world = world.clone();
            world.complete(id, Some(Done::Disconnected(arm)));
            next.push(world);
        }
        next
    }

    /// Returns the other threads that wait in this operation.
    fn waiting(&self, world: &World, id: usize, arm: Arm) -> Vec<usize> {
        let waits = |&other: &usize| {
            let thread = &world.threads[other];
            let op = self.program.threads[other].get(thread.next);
            other != id
                && thread.waits.is_some()
                && thread.ends.contains(&arm)
                && matches!(op, Some(Op::Do { arms, .. }) if arms.contains(&arm))
        };
        (0..world.threads.len()).filter(waits).collect()
    }
}

impl World {
    /// Moves a thread on to its next operation.
    fn complete(&mut self, id: usize, done: Option<Done>) {
        let thread = &mut self.threads[id];
        thread.done.extend(done);
        thread.next += 1;
        thread.waits = None;
    }
}

// ---- The comparison ----

/// Returns how many programs to try. `CHANNEL_PROGRAMS` sets the number, for a longer search.
fn programs() -> u64 {
    let set = std::env::var("CHANNEL_PROGRAMS").ok();
    set.map_or(300, |n| n.parse().expect("CHANNEL_PROGRAMS is a number"))
}

#[test]
fn the_simulation_does_only_what_crossbeam_may_do() {
    for number in 0..programs() {
        let program = program(&mut Xoshiro256PlusPlus::seed_from_u64(number));
        let possible = possible(&program, Clock::Virtual);
        for seed in 0..20 {
            let outcome = simulated(&program, seed);
            assert!(
                possible.contains(&outcome),
                "program {number}, seed {seed}: {program:#?}\nhad the outcome {outcome:?}\nand not one of \
                 {possible:#?}"
            );
        }
    }
}

/// The model is not too permissive: most outcomes that it allows occur in the simulation.
#[test]
fn all_that_is_possible_happens_under_some_seed() {
    let (mut possible_ones, mut seen_ones) = (0, 0);
    for number in 0..30 {
        let program = program(&mut Xoshiro256PlusPlus::seed_from_u64(number));
        let possible = possible(&program, Clock::Virtual);
        let seen: BTreeSet<_> = (0..400).map(|seed| simulated(&program, seed)).collect();
        possible_ones += possible.len();
        seen_ones += possible.intersection(&seen).count();
    }
    assert!(
        seen_ones * 10 >= possible_ones * 8,
        "of {possible_ones} outcomes only {seen_ones} were seen"
    );
}

#[test]
fn the_real_engine_does_what_the_model_says() {
    for number in 0..programs() {
        let program = program(&mut Xoshiro256PlusPlus::seed_from_u64(number));
        let possible = possible(&program, Clock::Real);
        if possible.iter().any(|(_, ended)| !ended) {
            continue; // it could block forever
        }
        let outcome = (record(&program, really).0, true);
        assert!(
            possible.contains(&outcome),
            "program {number}: {program:#?}\nhad the outcome {outcome:?}\nand not one of {possible:#?}"
        );
    }
}

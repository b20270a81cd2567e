//! Threads, time, locks and channels that run as one deterministic simulation.
//!
//! Lab code (the code that students write) reaches this crate under the names `std`, `parking_lot`, `crossbeam_channel`
//! and `rand`. A simulated thread is called a *task*, and a simulated machine a *node*. Only one task runs at a
//! time, and a *seed* determines every scheduling decision and random number, so rerunning with the same seed
//! reproduces a failure exactly. Time is virtual: when all tasks are blocked, the clock jumps to the next timer.
//!
//! ```text
//!   student's code:   spawn   sleep   lock   wait   send   recv   call
//!                        │      │       │      │      │      │      │
//!                        ▼      ▼       ▼      ▼      ▼      ▼      ▼
//!   labrt:         ┌───────────── park and wake a task ─────────────┐
//!                  │  run queue ── timers ── who waits for what     │ ◀── seed
//!                  └─────────── one virtual clock ──────────────────┘
//!                        │  resume / suspend
//!                        ▼
//!   backend:        coroutines on one OS thread
//! ```
//!
//! ```
//! use labrt::sim::{self, Config};
//! use labrt::{channel, thread, time};
//! use std::time::Duration;
//!
//! let a_day = Duration::from_secs(24 * 60 * 60);
//! let outcome = sim::run(Config::with_seed(7), move || {
//!     let (send, receive) = channel::unbounded();
//!     thread::spawn(move || {
//!         time::sleep(a_day); // takes no real time at all
//!         send.send("good morning").unwrap();
//!     });
//!     receive.recv().unwrap()
//! });
//! assert_eq!(outcome.result.unwrap(), "good morning");
//! assert!(outcome.report.virtual_time >= a_day);
//!
//! // A deadlock fails the run. The failure lists each task and the line where it is blocked.
//! let outcome = sim::run(Config::with_seed(7), || channel::never::<()>().recv());
//! assert!(outcome.result.unwrap_err().message.contains("no task can ever run again"));
//! ```
//!
//! A *run* is a call to [`sim::run`]. The lab tests start one for you, and in your own tests [`simulate`] does. Outside a
//! run, threads, time, locks, channels and random numbers are real.
//!
//! # Modules
//!
//! These modules provide familiar APIs. In a solution, the crates `std`, `parking_lot`, `crossbeam_channel` and `rand`
//! are built on them.
//!
//! - [`thread`] and [`time`] follow `std`, and add a Go-style [`time::Timer`].
//! - [`sync`] provides locks and condition variables, and follows `parking_lot`.
//! - [`channel`] follows `crossbeam_channel`, including [`channel::select!`].
//! - [`rand`] provides a seeded random number generator for each node, and named random streams.
//! - [`collections`] provides std's hash maps and sets with a deterministic iteration order. Create them with
//!   `HashMap::default()`.
//! - [`println!`](crate::println) prints to the run's log.
//!
//! The test harness also uses these:
//!
//! - [`sim`] runs a closure as a simulation and returns the outcome. It can also use OS threads and the wall clock
//!   instead, which is called the [real engine](sim::Engine::Real).
//! - [`node`] kills and pauses servers, and gives each server its own clock.
//! - [`event`] and [`oneshot`] are the building blocks for a simulated network.
//!
//! This crate knows nothing about networking (see `labrpc`) or Raft. A simulation does not depend on wall-clock
//! time, except that a watchdog aborts runs that are stuck.
//!
//! # Node lifecycle
//!
//! - A task belongs to the node it was spawned on, and so do any tasks it spawns.
//! - The tasks of a [`thread::scope`] are killed with the task that waits for them, and unwind before it leaves the
//!   scope. If one of them is abandoned (see below), so is the waiting task.
//! - [`Node::kill`](node::Node::kill) simulates a crash. It terminates all of the node's tasks before it returns
//!   or, if called from an [`event`], right after that event. The node cannot ignore or delay the kill, and none of
//!   its code runs afterwards.
//! - A killed task unwinds from the labrt call where it was blocked or preempted. Its destructors run, and its
//!   locks are released without poisoning. If the task catches the unwind, it unwinds again at its next labrt call.
//! - A real crash runs no destructors, so these ones never notice the kill: the node's other tasks appear frozen. Sends
//!   succeed, but a destructor that would have to wait, as in a `join`, `recv` or `sleep`, is *abandoned*: it never
//!   continues, and what its task still owns is leaked, including lock guards and channel ends. Joining the task still
//!   returns [`Killed`](node::Killed). The same holds at the end of a run.
//! - A live task that is inside [`Node::run`](node::Node::run) is not abandoned, since it may have lent out its data. The
//!   waits of its destructors fail instead. To avoid that, use [`Node::spawn`](node::Node::spawn) and join the task.
//! - A destructor can still find its own data half updated. Skip its assertions if [`thread::panicking`], since a panic
//!   during an unwind aborts the process.
//! - Restarting a node creates a new *incarnation* with the same name. The new incarnation shares nothing with the
//!   old one, except what the harness hands to it, such as a disk.
//! - A panic fails the whole run, unless it is caught before its task ends or is killed. A kill does not count as a
//!   panic, and neither does a panic of a task that has caught its kill.

#![expect(clippy::inline_always, reason = "only in every step or operation, where it was measured")]

mod backend;
#[doc(hidden)]
pub mod blame;
#[doc(hidden)]
pub mod budget;
pub mod channel;
pub mod collections;
mod config;
#[doc(hidden)]
pub mod debugger;
#[doc(hidden)]
pub mod dying;
pub mod event;
mod foreign;
#[doc(hidden)]
pub mod foreign_locks;
mod gap;
#[doc(hidden)]
pub mod guard;
mod hash_keys;
mod hook;
mod kernel;
mod live;
mod local;
mod mode;
pub mod node;
mod observe;
pub mod oneshot;
mod outcome;
mod outside;
#[doc(hidden)]
pub mod place;
#[doc(hidden)]
pub mod print;
pub mod rand;
mod real;
mod scheduler;
pub mod sim;
mod stack;
mod stall;
pub mod sync;
mod task;
pub mod thread;
pub mod time;
mod turns;
mod unit_test;
mod watchdog;

pub use unit_test::simulate;

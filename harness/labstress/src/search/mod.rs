//! Bounded systematic exploration: runs the same scenario repeatedly, forcing different choices each time.
//!
//! ```text
//!             a list of forced choices                        the choices on offer
//!  Frontier ──────────────────────────────▶ one run of the seed ──────────────────────────▶ Frontier
//!   │  none; then each one alone;        │ Explorer offers a choice at each point:
//!   │  then each two; ...                │   a new message leaves      lose it, delay it, deafen its receiver
//!   │                                    │   a disk has changed        ┐
//!   ▼                                    │   a reply has arrived       ├ crash for long, crash and restart
//!  Found: the first list that fails,     │   an entry is applied       ┘
//!  or how much was covered               ▼ every rule of the checker, as in any run
//! ```
//!
//! Runs are deterministic, so a run is fully described by its seed and its *forced choices*. A forced choice replaces
//! the default behaviour at one point, for example by dropping the message at the 17th point. Each run starts from the
//! beginning, with the student's code unchanged. `Explorer` offers the choices and applies them. The book's page
//! "Systematic exploration" describes the choices and the bugs that they have found.
//!
//! # Choice points
//!
//! - A message is a choice point if it is *new*. A message is new if its bytes differ from the previous message of the
//!   same kind on the same link. The reply to a new request is also new. A retransmission is not a choice point, and
//!   neither is a heartbeat that repeats the previous one.
//! - The *deafen* choice simulates a server whose election timer fires first. The receiver of the request gets no more
//!   requests until it asks for votes, or until 3 s have passed. In an asynchronous system the adversary would control
//!   the timer directly, but the tester cannot set a student's timer.
//! - [`Pace::Together`] adds a choice point whenever a task is between two critical sections while a new request to its
//!   server is in flight. The task can be preempted there until the request has been handled.
//! - A [`hunt`] uses the same choice points. It offers more choices, and does not try all combinations.
//!
//! # Limitations
//!
//! The seed fixes the rest of the schedule, message delays below a second, and election timeouts. The exploration
//! therefore does not choose which server is elected first, which matters little because the servers are identical.
//! Messages are not duplicated, although the sender of a late message may retry it. Servers are not paused, clocks are
//! accurate, and two servers are never down together for more than an instant. There are no snapshots.
//!
//! A choice is tried only once in each *state*. The state consists of:
//!
//! - the terms, roles, votes, logs and indexes in the servers' views
//! - the servers' disks, and the entries that the servers have applied
//! - the new messages in flight
//! - which servers are down or deaf
//! - the number of commands submitted
//! - the event at which the choice is offered
//!
//! When a state recurs, an earlier run has already reached it with at most as many forced choices. The state's
//! continuations have therefore already been explored, and are skipped. Skipping them can miss bugs if the two runs
//! differ in their timers, or in server state that the tester cannot see. The tester sees less if the solution does not
//! implement [`RaftServer::view`](labtester::system::RaftServer::view).

mod checks;
mod explorer;
pub mod hunt;
mod outages;
mod scenario;
mod scope;
mod shape;
mod state;

pub use scenario::{Pace, commands};

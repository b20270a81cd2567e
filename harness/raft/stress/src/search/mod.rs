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
//! Runs are deterministic, so a run is fully described by its seed and its *deviations*: the choices that differ from
//! the default, such as dropping the message at the 17th point. Each run starts from the beginning, with the student's
//! code unchanged. `Explorer` offers the choices and applies them. The book's page "Systematic exploration" describes
//! the choices and the bugs that they have found.
//!
//! # Points
//!
//! - A message is a point if it is *new*: its bytes differ from those of the last message of its kind on
//!   its link, or it is the reply to a new request. Heartbeats that repeat the previous one, and
//!   retransmissions, are not points.
//! - *Deafen* stands for an election timer that fires first: the receiver of the request gets no more
//!   requests until it asks for votes, for at most 3 s. In an asynchronous system the adversary controls
//!   time, but the tester cannot set a student's timer.
//! - With [`Pace::Together`], a task that is between two critical sections while a new request to its server is in
//!   flight is a point as well. It can be preempted until the request has been handled.
//! - A [`hunt`] uses the same points with more choices, and does not try all combinations.
//!
//! # Limitations
//!
//! The seed fixes the rest of the schedule, message delays below a second, and election timeouts. The exploration
//! therefore does not choose which server is elected first, which matters little because the servers are identical.
//! Messages are not duplicated, although the sender of a late message may retry it. Servers are not paused, clocks are
//! accurate, and two servers are never down together for more than an instant. There are no snapshots.
//!
//! A choice is tried only once in each *state*. The state consists of the terms, roles, votes, logs and
//! indexes that servers show, their disks, what they have applied, the new messages in flight, which servers
//! are down or deaf, how many commands were given, and the event at which the choice is offered. If two states
//! are equal, what follows has already been explored, after at most as many deviations, unless timers or hidden
//! state of a server make a difference. Without [`RaftServer::view`](labtester::system::RaftServer::view), more of
//! the state is hidden.

mod checks;
mod explorer;
pub mod hunt;
mod outages;
mod scenario;
mod scope;
mod shape;
mod state;

pub use scenario::{Pace, commands};

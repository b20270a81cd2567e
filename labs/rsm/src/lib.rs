//! The layer between Raft and any state machine: the reference implementation. Students replace it
//! with their own.
//!
//! ```text
//!  submit(op) ──────start──────▶ Raft ◀──────snapshot──────┐
//!     │ waits                     │ committed, in order    │ if the log is long
//!     ▼                           ▼                        │
//!  Waiters ◀─────output─────── apply loop ──apply(op)──▶ StateMachine
//! ```
//!
//! ```
//! use std::{sync::Arc, thread::sleep, time::Duration};
//!
//! use labrt::{node::Node, sim};
//! use rsm::{Rsm, StateMachine, SubmitError};
//!
//! struct Sum(u64);
//!
//! impl StateMachine for Sum {
//!     type Op = u64;
//!     type Output = u64;
//!
//!     fn apply(&mut self, number: u64) -> u64 {
//!         self.0 += number;
//!         self.0
//!     }
//!
//!     fn snapshot(&self) -> Vec<u8> {
//!         labgob::to_bytes(&self.0)
//!     }
//!
//!     fn restore(&mut self, snapshot: &[u8]) {
//!         self.0 = labgob::from_bytes(snapshot).expect("a sum");
//!     }
//! }
//!
//! let outcome = sim::run(sim::Config::with_seed(7), || {
//!     let network = labrpc::Network::new();
//!     let peers = vec![network.client_end(&Node::current(), "S0")]; // a cluster of one
//!     let rsm = Rsm::new(peers, 0, Arc::default(), Some(1000), Sum(0));
//!     sleep(Duration::from_secs(1)); // it elects itself
//!     assert_eq!(rsm.submit(2), Ok(2));
//!     assert_eq!(rsm.submit(3), Ok(5));
//!
//!     rsm.kill();
//!     assert_eq!(rsm.submit(4), Err(SubmitError::NotLeader));
//! });
//! outcome.result.expect("no panic, no deadlock");
//! ```
//!
//! In reading order:
//!
//! - `machine.rs`: [`StateMachine`], which a service implements.
//! - `server.rs`: [`Rsm`], which submits an operation and waits for its result.
//! - `waiters.rs`: which caller waits for which entry.
//! - `apply.rs`: the task that executes committed operations and takes snapshots.
//! - `patience.rs`: when a caller gives up. A fixed timeout is enough for the lab.
//! - Out of scope: duplicates. An operation that is submitted twice is executed twice, so a service
//!   makes its operations safe to repeat, as versions do.

mod apply;
mod machine;
mod patience;
mod server;
mod waiters;

pub use machine::{StateMachine, SubmitError};
pub use server::Rsm;

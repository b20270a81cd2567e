//! Test clients that record their operations on a versioned key/value service, and check that the
//! history is linearizable. They are used to test both single-server and replicated services.
//!
//! ```text
//!   test ──get, put──▶ KvClient ──▶ the service's clerk ──▶ network
//!                         │ call, return, number of requests
//!                         ▼
//!                      History ──▶ VersionedStore ──▶ Mistake ──▶ report, timeline
//! ```
//!
//! - [`Clients`] creates a run's clients, and checks their history when the scenario ends.
//! - [`KvClient`] is a [`KvClerk`](kvapi::KvClerk) whose operations are recorded and have deadlines.
//! - [`Load`] generates a workload of competing puts.
//! - [`VersionedStore`] is the sequential model, and a [`Mistake`] describes how a history violates
//!   it.
//! - Out of scope: servers, faults, and any particular clerk.

mod clients;
mod drawing;
mod guarded;
mod load;
mod mistake;
mod model;
#[cfg(test)]
mod tests;

pub use clients::{Clients, KvClient};
pub use guarded::GuardedClerk;
pub use load::{Load, ODD_STRINGS};
pub use mistake::{Kind, Mistake};
pub use model::{Answer, History, Op, Operation, Output, Traffic, VersionedStore, describe};

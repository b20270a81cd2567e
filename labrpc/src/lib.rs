//! A simulated network that can delay, lose, duplicate and reorder calls.
//!
//! ```text
//!  ClientEnd ──request──▶ ┌─────────┐ ──request──▶ Service ──▶ your handler
//!      ▲                  │ Network │                               │
//!      └──────reply────── └─────────┘ ◀────────────reply────────────┘
//!          any message can be delayed, lost or cut off, and a request can be duplicated
//! ```
//!
//! ```
//! use labrpc::{Conditions, Network, NoReply, Rpc, Service};
//! use labrt::{node::Node, sim};
//! use serde::{Deserialize, Serialize};
//!
//! #[derive(Serialize, Deserialize)]
//! struct Greet {
//!     name: String,
//! }
//!
//! impl Rpc for Greet {
//!     const METHOD: &'static str = "Greeter.Greet";
//!     type Reply = String;
//! }
//!
//! let outcome = sim::run(sim::Config::with_seed(7), || {
//!     let network = Network::new();
//!     let server = Node::new("S0");
//!     network.serve(&server, Service::new().on(|Greet { name }| format!("hello, {name}")));
//!
//!     let end = network.client_end(&Node::new("client"), "S0");
//!     let ask = Greet { name: "Raft".to_owned() };
//!     assert_eq!(end.call(&ask), Ok("hello, Raft".to_owned()));
//!
//!     network.set_conditions(Conditions { request_loss: 1.0, ..Conditions::reliable() });
//!     assert_eq!(end.call(&ask), Err(NoReply));
//! });
//! outcome.result.expect("no panic, no deadlock");
//! ```
//!
//! - [`Rpc`] associates a request type with its reply type. A server calls another one with a [`ClientEnd`].
//! - [`Dialer`] creates client ends by name, for clients that learn of servers while they run.
//! - [`Service`] contains the handlers of a server, one for each method.
//! - [`Network`] connects the servers by name, and decides what happens to every message.
//! - [`Conditions`] are the delays and faults of links, with presets for the labs.
//! - [`Stats`] and [`NetEvent`] show what happened. A [`MessageId`] identifies the same message in every run
//!   with the same seed.
//! - [`Network::intercept`] overrides the random faults of individual messages.
//! - Out of scope: threads and time (`labrt`), encoding (`labgob`), and anything specific to Raft. Messages
//!   cross the network as bytes, so caller and server cannot share references.
//!
//! # What can happen to a call
//!
//! A request arrives only if its link is up and its server is registered, both when it is sent and when it
//! arrives. A reply is sent only if its link is up. Otherwise, the caller gets [`NoReply`] after
//! [`Conditions::no_path_delay`]. After the request has arrived, the caller gets [`NoReply`] within 100 ms if
//! the server is unregistered, replaced or killed, or if the link of the reply goes down. A reply that is already
//! in flight is then lost too, unless it was delayed ([`Conditions::late_reply`]). If a handler never returns, its
//! caller waits until the server or the link is lost in one of these ways.
//!
//! Every message has its own random numbers, which depend only on the seed, the link, and the number of the message
//! on it. So an additional message on one link does not change what happens on another.
//!
//! All of this applies to both engines of labrt: the simulation, and the real engine, which uses OS threads and the
//! wall clock. On the real engine, a busy machine can exceed the upper bounds, and a reply that arrives just as its
//! server is killed may still be delivered.

mod calls;
mod conditions;
mod content;
mod delivery;
mod dialer;
mod end;
mod fate;
#[doc(hidden)]
pub mod harness;
mod late;
mod message;
mod network;
mod order;
mod reply;
mod service;
mod state;
mod watch;

pub use conditions::{Conditions, DelayRange};
pub use dialer::Dialer;
pub use end::{ClientEnd, NoReply, Rpc};
pub use message::{Decision, MessageId, MessageKind, Outgoing};
pub use network::{Network, Stats};
pub use service::Service;
pub use watch::{NetEvent, NetEventKind};

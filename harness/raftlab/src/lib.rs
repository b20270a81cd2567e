#![cfg_attr(feature = "test", doc = include_str!("../README.md"))]
#![cfg_attr(
    not(feature = "test"),
    doc = "The API for server code. Enable the `test` feature for the test API and the manual."
)]

mod labelled;
#[cfg(all(feature = "real", unix))]
pub mod real;
#[cfg(feature = "test")]
pub mod test;

pub use labrt::node::exit;
pub use labrt::{channel, collections, sync, thread, time};
pub use {labfs as fs, labgob as codec, serde, tracing};

/// RPCs and one-way messages between nodes.
pub mod net {
    pub use labrpc::{ClientEnd as Peer, NoReply, Rpc, Service};

    pub use crate::labelled::Labelled;
}

/// What a server's start function gets and returns, in a simulation and in a real process.
pub mod boot {
    pub use labdisk::{Env, Persister, Running, ServerId, SnapshotWrite};
}

/// Random numbers derived from the run's seed.
pub mod rand {
    pub use ::rand::RngExt;
    pub use ::rand::seq::{IndexedRandom, SliceRandom};
    pub use labrt::rand::{NodeRng, Rng, rng};
}

//! The crate that solutions call `crossbeam_channel`: the simulated channels of [`labrt::channel`].

pub use labrt::channel::*;

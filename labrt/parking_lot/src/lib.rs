//! The crate that solutions call `parking_lot`: the simulated locks of [`labrt::sync`].

pub use labrt::sync::*;

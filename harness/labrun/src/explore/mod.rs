//! Strategies that search for failing runs instead of relying on random seeds alone.

pub mod hunt;
pub mod search;

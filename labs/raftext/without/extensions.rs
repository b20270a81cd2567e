//! The place for Lab 6. This Raft has no extensions.

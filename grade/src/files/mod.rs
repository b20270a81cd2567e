//! Reads, writes, packs and hashes files.

pub mod archive;
pub mod hash;
pub(crate) mod ledger;
pub(crate) mod lenient;
pub(crate) mod scratch;
pub(crate) mod text;
pub mod workspace;

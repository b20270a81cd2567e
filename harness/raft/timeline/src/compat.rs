//! Items that are kept only so that code written for earlier releases still compiles.

pub use crate::fields as words;
pub use crate::fields::Fields as Words;

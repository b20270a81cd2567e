//! Items that are kept only so that code written for earlier releases still compiles.

pub use crate::fields as words;
pub use crate::fields::Fields as Words;

#[doc(hidden)]
#[deprecated = "use `Postmortem`"]
pub type Story = crate::why::Postmortem;

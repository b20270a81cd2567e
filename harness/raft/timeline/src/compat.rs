//! Items that are kept only for the code and recorded runs of earlier releases.

pub use crate::fields as words;
pub use crate::fields::Fields as Words;

#[doc(hidden)]
#[deprecated = "use `Postmortem`"]
pub type Story = crate::why::Postmortem;

/// The title that earlier releases gave to the failure `titles::ENTRY_NOT_ON_DISKS`.
pub(crate) const ENTRY_NOT_ON_DISKS: &str = "an applied entry is not on the disks of a majority";

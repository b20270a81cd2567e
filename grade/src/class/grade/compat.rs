//! Encodes newer facts in the strings of the released [`Grade`](super::Grade), which cannot gain fields.

pub(super) mod notes;
pub(super) mod remarks;

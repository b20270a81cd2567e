//! Reads the roster and the other tables, and records what they say that is not used.

pub(super) mod cells;
pub(super) mod columns;
pub(crate) mod people;
pub(super) mod roster;
pub(super) mod routine;
pub(crate) mod spreadsheet;
pub(super) mod statements;
pub(super) mod table;
pub(crate) mod unused;

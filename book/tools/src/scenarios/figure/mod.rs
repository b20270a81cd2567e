//! Draws a recorded run as SVG: the logs of all servers at an instant ([`logs()`]), or the messages between servers in a
//! short period ([`lanes()`]).
//!
//! The figures contain no words, so both languages share them; their legends are in `book/figures/legends`. No
//! information depends on colour alone. Equal runs give equal bytes.

mod lanes;
mod layout;
mod logs;
mod svg;

pub(crate) use lanes::lanes;
pub(crate) use logs::logs;

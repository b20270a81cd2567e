//! Uses every public item of release fc4ec35. An error here means that a program written for that release no
//! longer compiles. `staff/stored/README.md` says what is checked.

#![allow(warnings, reason = "nothing here is called, and deprecated items must keep working")]

#[cfg(not(clippy))]
include!(concat!(env!("OUT_DIR"), "/api.rs"));

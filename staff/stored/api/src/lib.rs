//! Uses every public item of each release. An error here means that a program written for that release no
//! longer compiles. `staff/stored/README.md` says what is checked.

#![cfg(not(clippy))]
#![allow(warnings, reason = "nothing here is called, and deprecated items must keep working")]

include!(concat!(env!("OUT_DIR"), "/uses.rs"));

//! Uses every public item of each release. An error here means that a program written for that release no
//! longer compiles. `staff/stored/README.md` says what is checked.

#![cfg(not(clippy))]
#![allow(warnings, reason = "nothing here is called, and deprecated items must keep working")]

include!(concat!(env!("OUT_DIR"), "/fc4ec35.rs"));
include!(concat!(env!("OUT_DIR"), "/9ef42a1c.rs"));
include!(concat!(env!("OUT_DIR"), "/4ecb6ec5.rs"));
include!(concat!(env!("OUT_DIR"), "/f6287df6.rs"));
include!(concat!(env!("OUT_DIR"), "/36622d98.rs"));

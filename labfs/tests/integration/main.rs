//! Tests of `labfs`.

mod faults;
mod like_std;

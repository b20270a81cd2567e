//! The index of the labs' API documentation. `cargo doc` builds all these pages, unless you pass `--no-deps`.
//!
//! | for | see |
//! | --- | --- |
//! | threads, locks, channels, time and random numbers | [`labrt`](../labrt/index.html) |
//! | RPCs | [`labrpc`](../labrpc/index.html) |
//! | encoding values as bytes | [`labgob`](../labgob/index.html) |
// lab 1: from here
//! | Lab 1 | [`mr`](../mr/index.html), [`mrapi`](../mrapi/index.html), [`labfs`](../labfs/index.html) |
// lab 1: to here
// lab 2: from here
//! | Lab 2 | [`kvsrv`](../kvsrv/index.html), [`kvapi`](../kvapi/index.html) |
// lab 2: to here
// lab 3: from here
//! | Lab 3 | [`raft`](../raft/index.html), [`raftapi`](../raftapi/index.html) |
// lab 3: to here
// lab 4: from here
//! | Lab 4 | [`kvraft`](../kvraft/index.html) |
// lab 4: to here
// lab 4CD: from here
//! | Lab 4CD | [`rsm`](../rsm/index.html), [`kvrsm`](../kvrsm/index.html) |
// lab 4CD: to here
// lab 5: from here
//! | Lab 5 | [`shardkv`](../shardkv/index.html), [`shardapi`](../shardapi/index.html) |
// lab 5: to here
// lab 6: from here
//! | Lab 6 | [`raftext`](../raftext/index.html) |
// lab 6: to here

use std::process::ExitCode;

fn main() -> ExitCode {
    eprintln!("The labs are libraries, which their tests run. Try `cargo test`, or `make help`.");
    ExitCode::FAILURE
}

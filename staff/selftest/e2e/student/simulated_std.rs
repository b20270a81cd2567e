//! A Raft that names only `std` and the course's packages earns points, but only with the simulated `std`.

use super::my_labs;
use crate::repository;
use testkit::{Edit, Folder};

const PERSIST: &str = "raft/src/persist.rs";

const SAVED: &str = "
#[derive(bincode::Encode, bincode::Decode)]
struct Saved {
    #[bincode(with_serde)]
    state: Vec<u8>,
}

fn to_bytes<T: serde::Serialize>(state: &T) -> Vec<u8> {
    let state = bincode::serde::encode_to_vec(state, bincode::config::standard()).unwrap();
    bincode::encode_to_vec(Saved { state }, bincode::config::standard()).unwrap()
}

fn from_bytes<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, bincode::error::DecodeError> {
    let (Saved { state }, _) = bincode::decode_from_slice(bytes, bincode::config::standard())?;
    Ok(bincode::serde::decode_from_slice(&state, bincode::config::standard())?.0)
}";

/// Replaces the learner's Raft by one that uses std's threads, time and locks, and saves with bincode.
fn install_ordinary_raft(labs: &Folder) -> Vec<Edit> {
    let draft = Folder::scratch("student/only-std");
    let design = repository("raft/mutants/designs/ticker/raft");
    let patch = repository("raft/mutants/right/C378-only-std.patch");
    draft.ok(&format!("rm -rf raft && cp -r '{design}' . && patch -p1 < '{patch}'"));
    draft.write(PERSIST, &(draft.read(PERSIST).replace("labgob::", "") + SAVED));
    let files = draft.ok("ls raft/src/*.rs").0;
    files.lines().map(|file| labs.edit(file, &draft.read(file))).collect()
}

#[test]
#[ignore = "end to end"]
fn a_raft_with_stds_threads_and_bincode_needs_only_the_manifests_line() {
    let labs = my_labs();
    let raft = install_ordinary_raft(&labs);
    labs.ok("cargo test 3A").has("Points: 15 of 15").lacks("fix this first");
    labs.ok("LAB_RUNS=1 cargo test 3C::persist_1").has("Passed");
    labs.ok("cargo grade scan").lacks("raft/src");

    // `start` checks its role under the lock, but appends under the next one.
    let append = "self.shared.event(|state| state.start(command))";
    let check = "if !self.get_state().1 { return Err(NotLeader { leader: None }); }";
    let race = [
        labs.replace("raft/src/raft.rs", append, &format!("{check} {append}")),
        labs.replace(
            "raft/src/replication.rs",
            "NotLeader> {\n        if !self.is_leader()",
            "NotLeader> {\n        if false",
        ),
    ];
    labs.fails("cargo test start_is_atomic")
        .has("start() releases the lock taken at raft/src/raft.rs:");
    drop(race);

    let _lock = labs.append("Cargo.lock", "");
    let _manifest = labs.replace("raft/Cargo.toml", "std.workspace = true", "");
    for command in ["cargo test 3A", "make points"] {
        let output = labs.fails(command);
        output.has("in raft/Cargo.toml").has("std.workspace = true").lacks("Points");
    }
    // The released solution has the names of labrt.
    drop(raft);
    labs.ok("LAB_RUNS=1 cargo test 3A::initial_election").has("Passed");
}

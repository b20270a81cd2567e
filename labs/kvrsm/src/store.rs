//! The replicated state: the keys, and what an operation does to them.

use std::collections::BTreeMap;

use kvapi::{PutError, Version, Versioned};
use rsm::StateMachine;
use serde::{Deserialize, Serialize};

use crate::message::{GetArgs, PutArgs};

/// An operation in the log.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Op {
    Get(GetArgs),
    Put(PutArgs),
}

/// The result of the [`Op`] with the same name.
#[derive(Debug, Clone)]
pub(crate) enum Output {
    Get(Option<Versioned>),
    Put(Result<(), PutError>),
}

/// The keys with their values and versions.
///
/// A resent put may be in the log several times. The first copy changes the version, so the others
/// are rejected, and there is no table of clients.
#[derive(Debug, Default)]
pub(crate) struct Store {
    entries: BTreeMap<String, Versioned>,
}

impl Store {
    fn put(&mut self, PutArgs { key, value, version }: PutArgs) -> Result<(), PutError> {
        let stored = self.entries.get(&key).map_or(Version::ABSENT, |entry| entry.version);
        if stored == version {
            self.entries.insert(key, Versioned { value, version: version.next() });
            Ok(())
        } else if stored == Version::ABSENT {
            Err(PutError::NoKey)
        } else {
            Err(PutError::WrongVersion)
        }
    }
}

impl StateMachine for Store {
    type Op = Op;
    type Output = Output;

    fn apply(&mut self, op: Op) -> Output {
        match op {
            Op::Get(args) => Output::Get(self.entries.get(&args.key).cloned()),
            Op::Put(args) => Output::Put(self.put(args)),
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        labgob::to_bytes(&self.entries)
    }

    fn restore(&mut self, snapshot: &[u8]) {
        self.entries = labgob::from_bytes(snapshot).expect("a store encoded the snapshot");
    }
}

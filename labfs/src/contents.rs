//! The bytes of a simulated file: those that readers see, and those that survive a power loss.

use std::io::{self, ErrorKind};

use labrt::rand::Rng;
use rand::RngExt as _;

/// Files are in memory, so a seek far beyond the end must not be followed.
const LARGEST: usize = 1 << 30;

#[derive(Default)]
pub(crate) struct Contents {
    pub(crate) bytes: Vec<u8>,
    synced: Vec<u8>,
    /// What leads from `synced` to `bytes`.
    pending: Vec<Change>,
}

pub(crate) enum Change {
    Write { at: usize, bytes: Vec<u8> },
    Resize(usize),
}

impl Change {
    fn end(&self) -> usize {
        match self {
            Change::Write { at, bytes } => at.saturating_add(bytes.len()),
            Change::Resize(len) => *len,
        }
    }

    fn apply(&self, file: &mut Vec<u8>) {
        match self {
            Change::Write { at, bytes } => {
                file.resize(file.len().max(self.end()), 0);
                file[*at..self.end()].copy_from_slice(bytes);
            }
            Change::Resize(len) => file.resize(*len, 0),
        }
    }
}

impl Contents {
    pub(crate) fn change(&mut self, change: Change) -> io::Result<()> {
        if change.end() > LARGEST {
            return Err(ErrorKind::FileTooLarge.into());
        }
        change.apply(&mut self.bytes);
        self.pending.push(change);
        Ok(())
    }

    pub(crate) fn sync(&mut self) {
        for change in self.pending.drain(..) {
            change.apply(&mut self.synced);
        }
    }

    /// Keeps none of the pending changes, the first ones, or any. Returns `true` if that makes a difference.
    pub(crate) fn lose_power(&mut self, dice: &mut Rng) -> bool {
        match dice.random_range(0..3) {
            0 => self.pending.clear(),
            1 => self.pending.truncate(dice.random_range(0..=self.pending.len())),
            _ => self.pending.retain(|_| dice.random()),
        }
        self.sync();
        std::mem::replace(&mut self.bytes, self.synced.clone()) != self.synced
    }
}

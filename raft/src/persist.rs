//! What survives a crash (Figure 2, "Persistent state on all servers"; §7).

use labgob::{DecodeError, Decoder};
use raftapi::{EntryId, ServerId, SnapshotWrite, Term};
use tracing::debug;

use crate::log::{Entry, Log};
use crate::state::State;

/// `current_term`, `voted_for`, and the ids of the last entries in the snapshot and in the log. On disk,
/// the entries of the log follow this header.
///
/// Logs that end with the same entry are equal up to there (Log Matching, §5.3), so two equal
/// headers stand for the same persistent state.
type Header = (Term, Option<ServerId>, EntryId, EntryId);

/// What was last saved.
#[derive(Default)]
pub(crate) struct Saved {
    header: Header,
    /// The encoded entries, kept so that a save encodes only new ones.
    entries: Vec<u8>,
}

impl State {
    /// Saves the persistent state if it has changed: "Updated on stable storage before responding
    /// to RPCs" (Figure 2), and before sending requests.
    pub(crate) fn persist(&mut self) {
        if self.header() != self.saved.header {
            self.save(SnapshotWrite::Keep);
            debug!(target: "persist", "{} log up to {}", self.current_term, self.log.last_entry());
        }
    }

    /// Saves the state, and a new snapshot if there is one, in a single step: if they were saved
    /// separately, a crash in between could lose entries.
    pub(crate) fn save(&mut self, snapshot: SnapshotWrite) {
        let (_, _, last_included, last_entry) = self.saved.header;
        let mut first = last_entry.index.next();
        // A log that contains the last saved entry also contains all earlier ones (Log Matching).
        if self.log.last_included() != last_included || !self.log.contains(last_entry) {
            self.saved.entries.clear();
            first = self.log.last_included().index.next();
        }
        for entry in self.log.entries_from(first) {
            self.saved.entries.extend(labgob::to_bytes(entry));
        }
        self.saved.header = self.header();
        let bytes = [labgob::to_bytes(&self.saved.header).as_slice(), &self.saved.entries].concat();
        self.persister.save(bytes, snapshot);
    }

    fn header(&self) -> Header {
        (self.current_term, self.voted_for, self.log.last_included(), self.log.last_entry())
    }

    /// Restores what [`State::save`] saved, when a server restarts.
    pub(crate) fn restore(&mut self, saved: &[u8]) -> Result<(), DecodeError> {
        let mut decoder = Decoder::new(saved);
        let header: Header = decoder.decode()?;
        let (current_term, voted_for, last_included, last_entry) = header;
        let entries = last_included.index.0..last_entry.index.0;
        let entries = entries.map(|_| decoder.decode()).collect::<Result<Vec<Entry>, _>>()?;
        decoder.finish()?;
        self.saved = Saved { header, entries: saved[labgob::to_bytes(&header).len()..].to_vec() };
        (self.current_term, self.voted_for) = (current_term, voted_for);
        self.log = Log::new(last_included, entries);
        // A snapshot includes only committed entries, and the service has loaded it (§7).
        (self.commit_index, self.last_applied) = (last_included.index, last_included.index);
        Ok(())
    }
}

#[cfg(test)]
mod tests;

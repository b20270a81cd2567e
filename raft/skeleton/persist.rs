//! Part 3C: the state that survives a crash (Figure 2, "Persistent state on all servers").

use raftapi::SnapshotWrite;

use crate::state::State;

impl State {
    /// Saves the persistent state. Call this whenever that state has changed, before you send a request
    /// or reply that depends on the change: what this server tells others must still be true after a
    /// crash.
    ///
    /// Encode the fields one after the other with a `labgob::Encoder`. If you add the calls to this
    /// method from part 3A on, part 3C takes only a few lines.
    ///
    /// Part 3D: save a new snapshot and the shortened log together, with [`SnapshotWrite::Replace`]. If
    /// you save them separately, a crash between the two saves can lose entries.
    pub(crate) fn persist(&self) {
        // Until part 3C, this only records that the server has been started before.
        self.persister.save(labgob::to_bytes(&"nothing yet"), SnapshotWrite::Keep);
    }

    /// Restores what [`persist`](State::persist) saved, when a server restarts. Decode it with a
    /// `labgob::Decoder`.
    ///
    /// Part 3D: the service has already loaded the snapshot, so `commit_index` and `last_applied` start
    /// at the last index that the snapshot includes.
    pub(crate) fn restore(&mut self, saved: &[u8]) {
        let _ = saved;
        todo!("Part 3C: save the persistent state, and read it back after a crash")
    }
}

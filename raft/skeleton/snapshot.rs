//! Part 3D: snapshots (§7).

use raftapi::LogIndex;

use crate::{
    message::{InstallSnapshotArgs, InstallSnapshotReply},
    state::State,
};

impl State {
    /// Replaces the log up to `index` with the service's `snapshot`; see
    /// [`Raft::snapshot`](crate::Raft::snapshot).
    ///
    /// Keep the term of the entry at `index`, because the consistency check of the next entry needs it.
    ///
    /// A leader may then no longer have the entries that a follower needs. It must send that follower
    /// its snapshot instead, with InstallSnapshot: extend `replication.rs` accordingly.
    pub(crate) fn take_snapshot(&mut self, index: LogIndex, snapshot: Vec<u8>) {
        let _ = (index, snapshot);
        todo!("Part 3D: save the snapshot, and discard the log up to its index")
    }

    /// Handles an InstallSnapshot request (Figure 13, Receiver implementation). Rules 2 to 4 do not
    /// apply, because the snapshot is sent in one message.
    ///
    /// Let the applier send the snapshot to the service, as an `ApplyMsg::Snapshot`, so that it arrives
    /// in order with the commands. Never move the service backwards: ignore a snapshot that includes
    /// nothing new.
    pub(crate) fn on_install_snapshot(
        &mut self,
        args: &InstallSnapshotArgs,
    ) -> InstallSnapshotReply {
        let _ = args;
        todo!("Part 3D: install the leader's snapshot, unless it is old")
    }
}

//! Cluster membership, and the extensions to Figure 2 that servers are allowed to use.

use labrecord::Quorum;
use labrecord::model::Extension;
use raftapi::ServerId;

use super::Cluster;

pub(super) struct Members {
    quorum: Quorum,
    /// The servers that neither vote nor receive the log.
    outsiders: Vec<ServerId>,
    extensions: Vec<Extension>,
}

impl Members {
    pub(super) fn all(servers: usize) -> Members {
        Members { quorum: Quorum::of_all(servers), outsiders: Vec::new(), extensions: Vec::new() }
    }
}

impl Cluster {
    /// Returns the current definition of a majority. All servers are voters unless [`set_members`](Self::set_members)
    /// was called.
    pub fn quorum(&self) -> Quorum {
        self.shared.members.lock().quorum
    }

    /// Returns `true` if these servers include a majority of the voters.
    pub fn is_majority(&self, servers: &[ServerId]) -> bool {
        self.quorum().is_reached_by(servers.iter().map(|server| server.0))
    }

    /// Takes voters from `servers`, in order, until they form a majority. Returns `None` if there are too few.
    pub fn first_majority(&self, servers: &[ServerId]) -> Option<Vec<ServerId>> {
        let quorum = self.quorum();
        let voters = servers.iter().copied().filter(|server| quorum.has(server.0));
        let majority: Vec<_> = voters.take(quorum.needed()).collect();
        (majority.len() == quorum.needed()).then_some(majority)
    }

    /// Sets which servers vote (`quorum`) and which receive the log (`members`). Liveness checks ignore all other
    /// servers, but safety checks still apply to every server.
    pub fn set_members(&self, quorum: Quorum, members: &[ServerId]) {
        self.checker().majorities.lock().give_up();
        let mut current = self.shared.members.lock();
        current.quorum = quorum;
        current.outsiders = self.all_but(members);
    }

    pub(crate) fn is_member(&self, server: ServerId) -> bool {
        !self.shared.members.lock().outsiders.contains(&server)
    }

    /// Allows a Raft extension from now on. Rules that the extension breaks are no longer checked, either during the
    /// run or in its timeline.
    pub fn allow(&self, extension: Extension) {
        if extension == Extension::Membership {
            self.checker().majorities.lock().give_up();
        }
        if !self.allows(extension) {
            self.shared.members.lock().extensions.push(extension);
            self.world().record(move |run| run.extensions.push(extension));
        }
    }

    /// Returns `true` if this extension was [allowed](Self::allow).
    pub fn allows(&self, extension: Extension) -> bool {
        self.shared.members.lock().extensions.contains(&extension)
    }
}

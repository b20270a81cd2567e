//! The Lab 5 coverage conditions: what must happen in a test for a pass to count. [`Sharded`]
//! detects them automatically, and each test lists the ones that it requires.

use kvapi::PutError;
use labrpc::MessageKind;
use labworld::Premise;
use shardapi::{Config, GroupId, Shard};

use crate::journal::{Contact, EventKind, Journal, Turn, Visit};
use crate::service::Sharded;

const FOLLOW: &str = "that a change moves the shards, and that the clerk asks the current owner";

const CALL_GROUPS: &str = "that change_config_to sends the steps of each move to the groups";

/// A `query` has received a reply from the key/value service that stores the configurations.
pub const STORED: Premise = Premise::that("query reads a configuration from the store");

/// A put has returned `NoKey` or `WrongVersion`.
pub const REFUSED: Premise = Premise::that("a put at the wrong version is refused");

/// A group has answered a clerk's operation after the group's leader crashed or was isolated.
pub const NEW_LEADER: Premise = Premise::that("a group serves a key after it has lost its leader");

/// A group has answered after all its servers were down.
pub const RESTARTED: Premise =
    Premise::that("a group serves a key after all its servers have restarted");

/// Like [`RESTARTED`], but each of the group's servers had a snapshot.
pub const RESTORED: Premise =
    Premise::that("a group serves a key after all its servers have restarted from snapshots");

/// A value was written to one group, and a clerk's first read of its key has been answered by a different group. This
/// happens in [`Sharded::verify`] after a shard has moved.
pub const MOVED: Premise = Premise::new("a key is read from a new owner", FOLLOW);

/// One clerk has performed two operations on the same key, and a different group has answered each of them.
pub const FOLLOWED: Premise = Premise::new("a clerk follows a key to its new owner", FOLLOW);

/// A put has been sent to two groups.
pub const RESENT: Premise =
    Premise::new("a put that was sent to one group is answered by another", FOLLOW);

/// A put has overlapped a change that moves its shard.
pub const RACED: Premise = Premise::new("a clerk writes to a shard that is moving", CALL_GROUPS);

/// An operation has finished while one of the groups in the current configuration was shut down.
pub const SERVED_IN_OUTAGE: Premise = Premise::new(
    "a key is served while another group is down",
    "that an operation needs no group but the owner of its shard",
);

/// A clerk's operation has both begun and ended while one configuration change was in progress.
pub const SERVED_IN_CHANGE: Premise = Premise::new(
    "a key is served while other shards are moving",
    "that a move affects only its own shard",
);

/// A controller has been paused after it had called a group.
pub const PAUSED: Premise =
    Premise::new("a controller is paused in the middle of a move", CALL_GROUPS);

/// A group has replied to a request that the tester replayed.
pub const REPEATED: Premise =
    Premise::new("a group answers an old request of a controller", CALL_GROUPS);

/// A controller has sent a request to a group that was shut down, and the controller's method has returned after the
/// group restarted.
pub const WAITED: Premise = Premise::new("a change waits for a group that is down", CALL_GROUPS);

/// A `recover` call has completed a change that another controller had begun but not published.
pub const RECOVERED: Premise =
    Premise::that("recover() completes the change of another controller");

/// Different configurations were proposed with the same configuration number, and `query` has returned one of them.
pub const RIVALS: Premise = Premise::new(
    "one of several proposals for a number is published",
    "that the controller which records its proposal first carries it out",
);

/// A paused controller has resumed, and its method has returned. Before it resumed, a configuration had already been
/// published with the number that the controller was working on.
pub const SUPERSEDED: Premise = Premise::new(
    "a controller continues after its change has been published",
    "that recover() completes a change whose controller is paused",
);

impl Sharded {
    /// Records the coverage conditions met by an operation that `group` has answered.
    pub(crate) fn witness_answer(&self, journal: &Journal, visit: &Visit, group: GroupId) {
        let had = |kind| {
            let mut before = journal.events.iter().take_while(|event| event.at <= visit.from);
            before.any(|event| event.kind == kind && event.group == group)
        };
        self.world.witness_if(had(EventKind::LeaderLost), NEW_LEADER);
        self.world.witness_if(had(EventKind::Restarted), RESTARTED);
        self.world.witness_if(journal.restored.contains(&group), RESTORED);

        let mut members = journal.current().groups.keys();
        self.world.witness_if(members.any(|&member| !self.is_up(member)), SERVED_IN_OUTAGE);
        let spans_it = |turn: &Turn| turn.from <= visit.from && turn.to.is_none();
        self.world.witness_if(journal.turns.last().is_some_and(spans_it), SERVED_IN_CHANGE);
    }

    /// Records the coverage conditions met by a put.
    pub(crate) fn witness_put(&self, key: &str, visit: &Visit, result: Result<(), PutError>) {
        let journal = self.journal.lock();
        self.world
            .witness_if(matches!(result, Err(PutError::NoKey | PutError::WrongVersion)), REFUSED);

        let answerer = journal.answered_by(visit);
        let contacts = journal.contacts_since(&visit.client, visit.from);
        let was_resent =
            contacts.iter().any(|contact| contact.group.is_some() && contact.group != answerer);
        self.world.witness_if(was_resent, RESENT);

        self.world.witness_if(journal.owners_since(Shard::of(key), visit.from).len() > 1, RACED);
    }

    /// Records the coverage conditions met by a `query` that exchanged these messages.
    pub(crate) fn witness_query(&self, journal: &Journal, contacts: &[Contact], config: &Config) {
        let has_read = contacts
            .iter()
            .any(|contact| contact.kind == MessageKind::Reply && contact.group.is_none());
        self.world.witness_if(has_read, STORED);
        self.world.witness_if(
            journal.proposals_for(config.num).any(|proposal| proposal.config != *config),
            RIVALS,
        );
    }

    /// Records the coverage conditions met by a controller call that has just returned.
    pub(crate) fn witness_return(&self, journal: &Journal, turn: &Turn) {
        let contacts = journal.contacts_since(&turn.controller, turn.from);
        let mut restarts = journal.events.iter().filter(|event| event.kind == EventKind::Restarted);
        let has_waited = restarts.any(|restart| {
            turn.to.is_some_and(|returned| restart.at <= returned)
                && contacts
                    .iter()
                    .any(|contact| contact.group == Some(restart.group) && contact.at < restart.at)
        });
        self.world.witness_if(has_waited, WAITED);
    }
}

//! Records every command and snapshot applied during a run, and checks State Machine Safety (Raft 5.3, 5.4).
//!
//! Methods that record an event return a failure if the event breaks a rule. As in [`crate::elections`], the history is
//! plain data, which does not depend on clusters, clocks or locks.

use std::collections::{BTreeMap, BTreeSet};

use labgob::Bytes;
use labrecord::raft::{hints, titles};
use labrt::collections::HashMap;
use labrt::time::Duration;
use raftapi::{EntryId, LogIndex, ServerId, Term};

use crate::premises::{self, Premise};
use crate::report::Failure;
use crate::text::{at, command as show};

/// The prefix that marks an entry created by Raft itself. No test command starts with it.
const OWN_ENTRY: &[u8] = b"\xfe\0Raft\0";

/// Returns a placeholder command for an entry that Raft created itself, such as `a no-op`.
///
/// It is checked like any other command, except that it does not need a matching call to `start`.
pub fn own_entry(description: &str) -> Vec<u8> {
    [OWN_ENTRY, description.as_bytes()].concat()
}

/// The hint for a failure in which the log has an entry that did not come from a call to `start`.
pub(crate) const NO_OWN_ENTRIES: &str = "where the extra entry comes from. Is it a test's command? Then start() \
    appended it, but returned an error or another index. Otherwise: in Lab 3, a new leader must not \
    append a no-op, and the first command has index 1";

/// Returns the description of an [`own_entry`], or `None` for a command that the test submitted.
pub fn as_own_entry(command: &[u8]) -> Option<&str> {
    str::from_utf8(command.strip_prefix(OWN_ENTRY)?).ok()
}

/// The commands that servers have applied during a run, by log index.
///
/// A command stays in this record even if the servers that applied it crash. Read it with
/// [`Checker::ask`](crate::Checker::ask).
#[derive(Debug, Clone, Default)]
pub struct Applied {
    /// Each entry as it was first applied. `entries[0]` is index 1.
    entries: Vec<Entry>,
    /// The encoded commands of `entries`, concatenated, from which snapshots are built.
    encoded: Vec<u8>,
    servers: Vec<Progress>,
    /// For each entry ID returned by `start`, the submitted command and the server that accepted the command. If the
    /// entry is ever applied, it must hold that command.
    promises: HashMap<EntryId, (Bytes, ServerId)>,
    /// The number of calls to `start` so far.
    calls: u64,
    /// The number and command of each call to `start` that has not returned yet.
    in_progress: Vec<(u64, Bytes)>,
    /// The commands whose call to `start` was interrupted by a crash. They may or may not have been accepted.
    unanswered: Vec<Bytes>,
    /// Applied entries that may belong to a call to `start` that has not returned yet.
    unexplained: Vec<EntryId>,
    /// `true` if snapshots are empty, as they are for a stateless service.
    snapshots_are_empty: bool,
    /// `true` once a server has delivered a command with the wrong term.
    has_wrong_terms: bool,
    has_applied_after_restart: bool,
    last_catch_up: Option<Duration>,
}

/// A committed entry, the server that applied it first, and when.
#[derive(Debug, Clone)]
struct Entry {
    term: Term,
    command: Bytes,
    /// The offset in [`Applied::encoded`] at which this entry's command ends.
    end: usize,
    by: ServerId,
    first: Duration,
}

/// How far the current incarnation of a server has applied the log.
#[derive(Debug, Clone, Default)]
struct Progress {
    incarnation: u32,
    up: bool,
    has_crashed: bool,
    /// The last index that was applied or included in a snapshot.
    applied: LogIndex,
    /// The index of the last command that this incarnation has delivered; 0 if none.
    last_command: LogIndex,
    /// The last index of the newest snapshot observed in this server's persister.
    snapshot: LogIndex,
    /// The last index of the newest snapshot that the service has given to this server's Raft or received from it. The
    /// snapshot need not have been saved.
    known_snapshot: LogIndex,
    /// The number of snapshots delivered on the apply channel, across all incarnations.
    installed: u64,
    /// `true` once this incarnation has received something from the apply channel.
    has_received: bool,
}

impl Applied {
    /// Returns the command that was applied at `index`, or `None` if no server has applied that index yet.
    pub fn at(&self, index: LogIndex) -> Option<&Bytes> {
        self.entry(index).map(|entry| &entry.command)
    }

    /// Returns the first server to apply `index`, and when it did so, measured from the start of the run. Returns
    /// `None` if no server has applied that index yet.
    pub fn first(&self, index: LogIndex) -> Option<(ServerId, Duration)> {
        self.entry(index).map(|entry| (entry.by, entry.first))
    }
}

#[doc(hidden)]
impl Applied {
    /// Creates an empty history for a cluster of `servers`.
    pub fn new(servers: usize) -> Applied {
        Applied { servers: vec![Progress::default(); servers], ..Applied::default() }
    }

    /// Makes the tester's service produce empty snapshots. Must be called before the first snapshot is taken.
    ///
    /// An empty snapshot does not record its last index. After a restart, the service therefore lets Raft resume
    /// applying at any committed entry.
    pub fn make_snapshots_empty(&mut self) {
        self.snapshots_are_empty = true;
    }

    /// Records that `start` is about to be called with this command. Returns a number that identifies the call.
    pub fn starting(&mut self, command: &Bytes) -> u64 {
        self.calls += 1;
        self.in_progress.push((self.calls, command.clone()));
        self.calls
    }

    /// Removes a finished call to `start` from `in_progress`, and returns its command.
    fn end_call(&mut self, call: u64) -> Option<Bytes> {
        let place = self.in_progress.iter().position(|(other, _)| *other == call)?;
        Some(self.in_progress.swap_remove(place).1)
    }

    /// Records that `start` returned an entry.
    pub fn accepted(&mut self, call: u64, by: ServerId, id: EntryId) -> Result<(), Failure> {
        let Some(command) = self.end_call(call) else { return Ok(()) };
        if let Some((earlier, server)) = self.promises.get(&id) {
            let [earlier, command] = [earlier, &command].map(show);
            return Err(Failure::safety("start() returned one entry for two commands")
                .servers([*server, by])
                .index(id.index)
                .expected(
                    "a leader creates at most one entry with a given index in its term (Raft 5.3, \
                     Log Matching)",
                )
                .observed(format!(
                    "start() returned {id} for {earlier} on {server} and for {command} on {by}"
                )));
        }
        if let Some(entry) = self.entry(id.index)
            && entry.term == id.term
            && entry.command != command
        {
            return Err(promise_broken(id, &command, by, entry));
        }
        self.promises.insert(id, (command.clone(), by));
        self.unexplained.retain(|unexplained| *unexplained != id);
        self.explain(&command)
    }

    /// Records that a call to `start` refused its command. No server may then apply the command, unless another call
    /// submitted it too.
    pub fn refused(&mut self, call: u64) -> Result<(), Failure> {
        let Some(command) = self.end_call(call) else { return Ok(()) };
        self.explain(&command)
    }

    /// Records that the server crashed during `start`, so it may or may not have accepted the command.
    pub fn cut_short(&mut self, call: u64) {
        if let Some(command) = self.end_call(call) {
            self.unexplained.retain(|id| self.entries[place(id.index)].command != command);
            self.unanswered.push(command);
        }
    }

    /// Fails if a server has applied an entry that holds `command`, but `start` never returned that entry. The check
    /// passes while a call to `start` with this command is in progress, because that call may yet return the entry.
    ///
    /// This runs each time `start` accepts or refuses `command`.
    fn explain(&self, command: &Bytes) -> Result<(), Failure> {
        if self.in_progress.iter().any(|(_, other)| other == command) {
            return Ok(());
        }
        let left = self.unexplained.iter().find(|id| self.at(id.index) == Some(command));
        left.map_or(Ok(()), |id| Err(self.never_accepted(*id)))
    }

    /// Records that a server started, with the given snapshot in its persister.
    pub fn started(
        &mut self,
        server: ServerId,
        incarnation: u32,
        snapshot: &[u8],
        now: Duration,
    ) -> Result<(), Failure> {
        let had = self.servers[server.0].snapshot;
        let index = self.saved(server, snapshot, now)?;
        if index < had {
            let has =
                if index.0 == 0 { "none".to_owned() } else { format!("only one up to {index}") };
            let now = at(now);
            return Err(Failure::safety(titles::SNAPSHOT_LOST)
                .servers([server])
                .index(had)
                .expected("a saved snapshot stays until a newer one replaces it (Raft 7)")
                .observed(format!(
                    "{server} had saved a snapshot up to {had}, but after restarting {now} it has \
                     {has}"
                ))
                .hint("that no save drops the snapshot, or replaces it with an older one"));
        }
        let progress = &mut self.servers[server.0];
        progress.incarnation = incarnation;
        progress.up = true;
        progress.has_received = false;
        progress.last_command = LogIndex(0);
        progress.applied = index;
        Ok(())
    }

    /// Records that a server crashed, and that its service has therefore lost its state.
    pub fn crashed(&mut self, server: ServerId) {
        let progress = &mut self.servers[server.0];
        (progress.up, progress.has_crashed) = (false, true);
    }

    /// Records that a server applied a command.
    pub fn command(
        &mut self,
        server: ServerId,
        incarnation: u32,
        id: EntryId,
        command: &Bytes,
        now: Duration,
    ) -> Result<(), Failure> {
        let Some(applied) = self.progress_of(server, incarnation) else { return Ok(()) };
        let resumes = self.known_progress(server).is_none()
            && (LogIndex(1)..=self.highest().next()).contains(&id.index);
        let applied = if resumes { id.index.prev() } else { applied };
        if id.index != applied.next() {
            return Err(self.skipped_or_repeated(server, applied, id.index, now));
        }
        if let Some(before) = self.term_at(applied)
            && id.term < before
        {
            return Err(Failure::safety("terms decrease along a log")
                .servers([server])
                .index(id.index)
                .expected("along a log, terms never decrease (Raft 5.3)")
                .observed(format!(
                    "{server} applied {id} {}, after an entry from {before}",
                    at(now)
                )));
        }
        match self.entry(id.index) {
            Some(entry) if entry.command == *command && entry.term == id.term => {}
            Some(Entry { term, command: first, by, first: when, .. }) => {
                let (index, [when, now]) = (id.index, [*when, now].map(at));
                // If one command was applied at this index with two terms, a server probably reported the wrong term.
                // But if `start` returned both entries, the command was submitted twice, and both terms are correct.
                let were_both_accepted = [*term, id.term]
                    .iter()
                    .all(|&term| self.promises.contains_key(&EntryId { term, index }));
                let title = if *term == id.term {
                    "two different commands were applied with one index and term"
                } else if first == command && !were_both_accepted {
                    "one command was applied with two terms"
                } else if *by == server {
                    "a server applied another command at an index after its restart"
                } else {
                    "two servers applied different commands at one index"
                };
                let [first, second] = [first, command].map(show);
                return Err(Failure::safety(title)
                    .servers([*by, server])
                    .index(id.index)
                    .expected(
                        "all servers apply the same entry at each index (Raft 5.4.3, State \
                         Machine Safety)",
                    )
                    .observed(format!(
                        "at {index}, {by} applied {first} from {term} {when}, but {server} \
                         applied {second} from {} {now}",
                        id.term
                    )));
            }
            None => {
                self.encoded.extend(labgob::to_bytes(command));
                let (command, end) = (command.clone(), self.encoded.len());
                self.entries.push(Entry { term: id.term, command, end, by: server, first: now });
                self.account_for(id)?;
            }
        }
        let progress = &mut self.servers[server.0];
        (progress.applied, progress.has_received) = (id.index, true);
        progress.last_command = id.index;
        self.has_applied_after_restart |= progress.has_crashed;
        Ok(())
    }

    /// Returns `true` if a server has already applied this entry since its last start.
    pub(crate) fn is_repeated(&self, server: ServerId, id: EntryId, command: &Bytes) -> bool {
        let is_same = |entry: &Entry| entry.term == id.term && entry.command == *command;
        id.index <= self.delivered(server) && self.entry(id.index).is_some_and(is_same)
    }

    /// Lets a restarted server apply `index` as its first entry, skipping the entries between its snapshot and `index`.
    /// Some server must already have applied the skipped entries. Returns `true` if any entries were skipped.
    pub(crate) fn resume_at(&mut self, server: ServerId, index: LogIndex) -> bool {
        let first_new = self.highest().next();
        let progress = &mut self.servers[server.0];
        let is_first = progress.has_crashed && !progress.has_received;
        let resumes = is_first && progress.applied.next() < index && index <= first_new;
        if resumes {
            progress.applied = index.prev();
        }
        resumes
    }

    /// Detects a command that was delivered with the wrong term, and returns the entry's actual term. Returns `None` if
    /// `id.term` is correct as far as the history shows.
    pub(crate) fn true_term(&mut self, id: EntryId, command: &Bytes) -> Option<Term> {
        let term = if let Some(entry) = self.entry(id.index) {
            Some(entry.term).filter(|term| *term != id.term && entry.command == *command)?
        } else if self.promises.get(&id).is_some_and(|(promised, _)| promised == command) {
            return None;
        } else if self.in_progress.iter().any(|(_, started)| started == command) {
            return None; // `start` may still return this term
        } else {
            let least = self.term_at(self.highest()).unwrap_or_default();
            let is_known = as_own_entry(command).is_none() && !self.unanswered.contains(command);
            if is_known {
                let fits = |(other, (promised, _)): &(&EntryId, &(Bytes, _))| {
                    other.index == id.index && other.term >= least && promised == command
                };
                self.promises.iter().filter(fits).map(|(other, _)| other.term).min()?
            } else {
                // The entry's real term is unknown, because `start` never returned the entry. If a server has already
                // delivered a wrong term, assume the lowest possible term. A higher guess could exceed the next entry's
                // term.
                Some(least).filter(|least| self.has_wrong_terms && *least != id.term)?
            }
        };
        self.has_wrong_terms = true;
        Some(term)
    }

    /// Builds the failure for a command applied out of order. Adds the likely cause if the history suggests one, such
    /// as a restart or a skipped empty command.
    fn skipped_or_repeated(
        &self,
        server: ServerId,
        applied: LogIndex,
        index: LogIndex,
        now: Duration,
    ) -> Failure {
        let failure = out_of_order(server, applied, index, now);
        let next = applied.next();
        let progress = &self.servers[server.0];
        let mut skipped = self.promises.iter().filter(|(id, _)| id.index == next).peekable();
        let may_be_started =
            skipped.peek().is_some() || self.entry(next).is_some() || !self.unanswered.is_empty();
        let is_first = progress.has_crashed && !progress.has_received;
        let (fact, hint) = if is_first && index > next && index == progress.known_snapshot.next() {
            let saved = if applied.0 == 0 {
                "none".to_owned()
            } else {
                format!("only one up to {applied}")
            };
            (
                format!(
                    "{server} had a snapshot up to {} before it restarted, but its persister holds {saved}",
                    index.prev()
                ),
                "that the snapshot is saved together with the shortened log, both in snapshot() and in the handler of \
                 InstallSnapshot (7)",
            )
        } else if is_first {
            let snapshot = if applied.0 == 0 {
                "no snapshot".to_owned()
            } else {
                format!("a snapshot up to {applied}")
            };
            (
                format!(
                    "{server} had restarted with {snapshot}, and this is the first entry that it has applied since"
                ),
                "what a restart begins with (Figure 2, 7): lastApplied is not saved, and starts at 0 or at the \
                 snapshot's last index. From 3D on, one save must write the snapshot, its index and the shortened log",
            )
        } else if index > next && !may_be_started {
            (format!("No call of start() has returned {next}"), NO_OWN_ENTRIES)
        } else if index > next && skipped.any(|(_, (command, _))| command.is_empty()) {
            (format!("An empty command was accepted at {next}"), "")
        } else {
            return failure;
        };
        let observed = format!("{}. {fact}", failure.observed);
        failure.observed(observed).hint(hint)
    }

    /// Checks that this newly committed entry came from a call to `start`, unless Raft created the entry itself.
    fn account_for(&mut self, id: EntryId) -> Result<(), Failure> {
        let entry = &self.entries[place(id.index)];
        match self.promises.get(&id) {
            Some((promised, _)) if *promised == entry.command => {}
            Some((promised, server)) => return Err(promise_broken(id, promised, *server, entry)),
            None if as_own_entry(&entry.command).is_some() => {}
            None if self.unanswered.contains(&entry.command) => {}
            None if self.in_progress.iter().any(|(_, started)| *started == entry.command) => {
                self.unexplained.push(id);
            }
            None => return Err(self.never_accepted(id)),
        }
        Ok(())
    }

    /// Records that a service received a snapshot on its apply channel.
    pub fn installed(
        &mut self,
        server: ServerId,
        incarnation: u32,
        id: EntryId,
        data: &[u8],
        now: Duration,
    ) -> Result<(), Failure> {
        let Some(applied) = self.progress_of(server, incarnation) else { return Ok(()) };
        let index = if self.snapshots_are_empty && data.is_empty() {
            id.index.min(self.highest())
        } else {
            self.read_snapshot(server, data, now)?
        };
        let wrong = match self.term_at(index) {
            _ if index != id.index => Some(format!("the state in it ends at {index}")),
            Some(term) if term != id.term => {
                Some(format!("its last entry has term {term}, not {}", id.term))
            }
            _ => None,
        };
        if let Some(wrong) = wrong {
            return Err(Failure::safety("a snapshot has the wrong index or term")
                .servers([server])
                .index(id.index)
                .expected(
                    "a snapshot is delivered with the index and term of its last entry (Raft 7)",
                )
                .observed(format!(
                    "{server} delivered a snapshot up to {id} {}; {wrong}",
                    at(now)
                )));
        }
        if index < applied {
            let observed = format!(
                "{server} had applied everything up to {applied}; {} it delivered a \
    snapshot up to {index}: it went back",
                at(now)
            );
            let failure = out_of_order(server, applied, index, now).observed(observed);
            return Err(failure.hint(hints::SNAPSHOT_ORDER));
        }
        if self.known_progress(server).is_some() && index > applied {
            self.last_catch_up = Some(now);
        }
        let progress = &mut self.servers[server.0];
        (progress.applied, progress.has_received) = (index, true);
        progress.installed += 1;
        self.note_snapshot(server, index);
        Ok(())
    }

    /// Records that a server's Raft has a snapshot up to this index.
    pub(crate) fn note_snapshot(&mut self, server: ServerId, index: LogIndex) {
        let known = &mut self.servers[server.0].known_snapshot;
        *known = index.max(*known);
    }

    /// Records that a server's persister holds this snapshot, which may be empty. Returns the snapshot's last index.
    pub fn saved(
        &mut self,
        server: ServerId,
        snapshot: &[u8],
        now: Duration,
    ) -> Result<LogIndex, Failure> {
        let index = match snapshot {
            [] => LogIndex(0),
            bytes => self.read_snapshot(server, bytes, now)?,
        };
        let progress = &mut self.servers[server.0];
        progress.snapshot = progress.snapshot.max(index);
        Ok(index)
    }

    /// Checks that this snapshot was created by the tester's service, and returns its last index.
    fn read_snapshot(
        &self,
        server: ServerId,
        bytes: &[u8],
        now: Duration,
    ) -> Result<LogIndex, Failure> {
        if let Ok(index) = labgob::Decoder::new(bytes).decode()
            && index <= self.highest()
            && bytes == self.snapshot_at(index)
        {
            return Ok(index);
        }
        let why = match labgob::from_bytes::<(LogIndex, Vec<Bytes>)>(bytes) {
            Ok(_) => "its contents differ from what was applied",
            Err(_) if bytes.is_empty() => "it is empty",
            Err(_) => "it cannot be decoded",
        };
        Err(bad_snapshot(server, why, now))
    }

    /// Returns the snapshot of a service that has applied everything up to `index`. As in the Go tests, it consists of
    /// that index and every command.
    pub fn snapshot_at(&self, index: LogIndex) -> Vec<u8> {
        if self.snapshots_are_empty {
            return Vec::new();
        }
        let (count, end) = (index.0, self.entry(index).map_or(0, |entry| entry.end));
        [&labgob::to_bytes(&(index, count)), &self.encoded[..end]].concat()
    }

    /// Returns the number of running servers that have applied this index.
    pub fn count(&self, index: LogIndex) -> usize {
        let has = |progress: &&Progress| progress.up && progress.applied >= index;
        self.servers.iter().filter(has).count()
    }

    /// Returns the term of the entry that was applied at this index, on any server.
    pub fn term_at(&self, index: LogIndex) -> Option<Term> {
        self.entry(index).map(|entry| entry.term)
    }

    /// Returns the highest index that any server has applied.
    pub fn highest(&self) -> LogIndex {
        LogIndex(self.entries.len() as u64)
    }

    /// Returns the highest index that `start` has returned, which is an upper bound on the length of any log.
    pub(crate) fn longest_log(&self) -> LogIndex {
        self.promises.keys().map(|id| id.index).max().unwrap_or_default()
    }

    /// Returns the last index that this server's current incarnation has applied; `None` while it is down.
    pub fn progress(&self, server: ServerId) -> Option<LogIndex> {
        let progress = &self.servers[server.0];
        progress.up.then_some(progress.applied)
    }

    /// Like [`progress`](Self::progress), but also returns `None` if snapshots are empty and the server has delivered
    /// nothing since it started. An empty snapshot does not say at which index the server resumes.
    pub(crate) fn known_progress(&self, server: ServerId) -> Option<LogIndex> {
        let is_known = !self.snapshots_are_empty || self.servers[server.0].has_received;
        self.progress(server).filter(|_| is_known)
    }

    /// Returns the last index that this server's current incarnation has sent on the apply channel; 0 if none.
    pub(crate) fn delivered(&self, server: ServerId) -> LogIndex {
        let progress = &self.servers[server.0];
        if progress.has_received { progress.applied } else { LogIndex(0) }
    }

    /// Like [`delivered`](Self::delivered), but ignores snapshots.
    pub(crate) fn last_command(&self, server: ServerId) -> LogIndex {
        self.servers[server.0].last_command
    }

    /// Returns the highest index that `start` has returned with this term.
    pub(crate) fn last_accepted(&self, term: Term) -> Option<LogIndex> {
        self.promises.keys().filter(|id| id.term == term).map(|id| id.index).max()
    }

    /// Returns the index and the length of each command that was accepted in this term, and that no server has applied.
    pub(crate) fn unapplied_sizes(&self, term: Term) -> impl Iterator<Item = (LogIndex, usize)> {
        let is_unapplied = move |id: &EntryId| id.term == term && id.index > self.highest();
        let unapplied = self.promises.iter().filter(move |(id, _)| is_unapplied(id));
        unapplied.map(|(id, (command, _))| (id.index, command.len()))
    }

    /// Returns the total size in bytes of the commands that this server has applied or received in a snapshot.
    pub(crate) fn bytes_applied(&self, server: ServerId) -> usize {
        let indexes = (1..=self.servers[server.0].applied.0).map(LogIndex);
        indexes.filter_map(|index| self.at(index)).map(|command| command.len()).sum()
    }

    /// Returns the premises that concern applied entries, and whether each has been met.
    pub(crate) fn premises(&self) -> [(Premise, bool); 5] {
        let mut committers = BTreeSet::new();
        let mut has_replaced_entry = false;
        for (id, (_, server)) in &self.promises {
            match self.term_at(id.index) {
                Some(term) if term == id.term => _ = committers.insert(server),
                Some(_) => has_replaced_entry = true,
                None => {}
            }
        }
        [
            (premises::COMMAND_APPLIED, !committers.is_empty()),
            (premises::TWO_LEADERS_COMMIT, committers.len() > 1),
            (premises::ENTRY_REPLACED, has_replaced_entry),
            (premises::RESTARTED_SERVER_APPLIES, self.has_applied_after_restart),
            (premises::SNAPSHOT_INSTALLED, self.last_catch_up.is_some()),
        ]
    }

    /// Returns when a snapshot last moved a service forward. One that a server has restarted from does not count.
    pub fn last_catch_up(&self) -> Option<Duration> {
        self.last_catch_up
    }

    /// Returns how many snapshots this server's Raft has passed to its service.
    pub(crate) fn installs(&self, server: ServerId) -> u64 {
        self.servers[server.0].installed
    }

    /// Like [`progress`](Self::progress), but returns `None` for an old incarnation, whose messages may still arrive
    /// after it has crashed.
    fn progress_of(&self, server: ServerId, incarnation: u32) -> Option<LogIndex> {
        let is_current = self.servers[server.0].incarnation == incarnation;
        self.progress(server).filter(|_| is_current)
    }

    fn entry(&self, index: LogIndex) -> Option<&Entry> {
        self.entries.get(index.0.checked_sub(1).and_then(|n| usize::try_from(n).ok())?)
    }

    fn never_accepted(&self, id: EntryId) -> Failure {
        let Entry { command, by, first, .. } = &self.entries[place(id.index)];
        let promises = self.promises.iter().filter(|(_, (promised, _))| promised == command);
        let promises: BTreeMap<_, _> = promises.collect();
        let accepted: Vec<String> =
            promises.iter().map(|(id, (_, server))| format!("{id} on {server}")).collect();
        let accepted = if accepted.is_empty() {
            "no server accepted it in start()".to_owned()
        } else {
            format!("start() returned only {}", accepted.join(", "))
        };
        let hint = if promises.is_empty() { NO_OWN_ENTRIES } else { "" };
        Failure::safety("an entry that start() did not return was applied")
            .servers([*by])
            .index(id.index)
            .expected("only a term's leader creates entries in that term, and start() returns their index (Raft 5.3)")
            .observed(format!("{by} applied {} as {id} {}; {accepted}", show(command), at(*first)))
            .hint(hint)
    }
}

fn place(index: LogIndex) -> usize {
    usize::try_from(index.prev().0).expect("a log index fits in memory")
}

fn out_of_order(server: ServerId, applied: LogIndex, index: LogIndex, now: Duration) -> Failure {
    let next = applied.next();
    let kind = if index < next { "it went back" } else { "it skipped entries" };
    Failure::safety(titles::APPLY_OUT_OF_ORDER)
        .servers([server])
        .index(applied)
        .expected("each server applies every index once, in order (Raft 5.3)")
        .observed(format!(
            "{server} had applied everything up to {applied}; {} it applied {index} instead of \
             {next}: {kind}",
            at(now),
        ))
}

fn promise_broken(id: EntryId, promised: &Bytes, by: ServerId, entry: &Entry) -> Failure {
    Failure::safety("the entry that start() returned holds another command")
        .servers([by, entry.by])
        .index(id.index)
        .expected(
            "the entry at the index and term that start() returned holds the command passed to \
             start(), in every log (Raft 5.3, Log Matching)",
        )
        .observed(format!(
            "{by} returned {id} for {}; {} applied {} there {}",
            show(promised),
            entry.by,
            show(&entry.command),
            at(entry.first),
        ))
}

fn bad_snapshot(server: ServerId, what: &str, now: Duration) -> Failure {
    Failure::safety("a snapshot is damaged")
        .servers([server])
        .expected("a snapshot has exactly the bytes that the service passed to snapshot() (Raft 7)")
        .observed(format!("{server} holds a snapshot {}: {what}", at(now)))
}

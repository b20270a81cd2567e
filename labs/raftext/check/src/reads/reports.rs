//! Failure reports for incorrect reads, with their likely causes.

use labrecord::model::{Mark, Operation, micros};
use labrt::sim;
use labrt::time::Duration;
use labtester::Failure;
use labtester::text::at;
use raftapi::{EntryId, LogIndex, ServerId, Term};

use crate::{ExtCluster, INSTANTLY};

/// The latest command that any server had applied when a read began. The read must return this command's index or a
/// higher one.
pub(super) struct Write {
    pub(super) id: EntryId,
    pub(super) by: ServerId,
    pub(super) at: Duration,
}

/// A call of `read_index` that has returned an index.
pub(super) struct Read {
    pub(super) server: ServerId,
    /// The server's term before the call, and whether it was the leader. `None` if its state could not be observed.
    pub(super) state: Option<(Term, bool)>,
    pub(super) began: Duration,
    pub(super) index: LogIndex,
}

/// Returns the failure for an unconfirmed read: leases were disabled, but the server answered without receiving any
/// message during the call.
pub(super) fn unconfirmed(read: &Read) -> Failure {
    let Read { server, state, began, index } = *read;
    let is_follower = state.is_some_and(|(_, leads)| !leads);
    Failure::safety("a read was answered without confirmation")
        .servers([server])
        .expected(
            "without max_clock_ratio, a server must hear from other servers before it answers \
             a read, since they may have made progress without it (dissertation 6.4)",
        )
        .observed(format!(
            "{server} was asked {}, and returned {index} {}; no message reached it in between",
            at(began),
            at(sim::elapsed())
        ))
        .hint(if is_follower { FOLLOWER } else { NO_LEASE })
}

/// Returns the client name under which a server's reads appear in the recording.
pub(super) fn reader(server: ServerId) -> String {
    format!("on {server}")
}

impl ExtCluster {
    /// Records a read when it begins, since it may never return. Returns its position in the
    /// recording, or `None` if the run is not recorded.
    pub(super) fn record_read(&self, server: ServerId) -> Option<usize> {
        if !self.world().is_recorded() {
            return None;
        }
        let reads = &mut self.history().reads;
        reads.push(Operation {
            client: reader(server),
            key: "read index".to_owned(),
            call: "read_index()".to_owned(),
            reads: true,
            replaces: false,
            value: None,
            answer: None,
            from: micros(sim::elapsed()),
            to: None,
            point: None,
            mark: None,
            entries: Vec::new(),
        });
        Some(reads.len() - 1)
    }

    pub(super) fn record_answer(&self, position: usize, index: Option<LogIndex>, is_stale: bool) {
        let read = &mut self.history().reads[position];
        read.answer = Some(index.map_or("an error".to_owned(), |index| index.to_string()));
        read.to = Some(micros(sim::elapsed()));
        read.mark = is_stale.then_some(Mark::Culprit);
    }

    pub(super) fn stale(&self, read: &Read, write: &Write) -> Failure {
        let Read { server, began, index, .. } = *read;
        let role = match read.state {
            Some((term, true)) => format!(", which led {term},"),
            Some((term, false)) => format!(", which was in {term} and did not lead,"),
            None => String::new(),
        };
        let took = sim::elapsed().saturating_sub(began);
        let answered = if took < INSTANTLY {
            "without waiting".to_owned()
        } else {
            at(sim::elapsed()).to_string()
        };
        let (circumstances, hint) = self.explain_stale(read, write, took);
        Failure::safety("a read index is stale")
            .servers([write.by, server])
            .about(&reader(server))
            .index(write.id.index)
            .expected(
                "a read index is at least the index of every command that was applied anywhere \
                 before the read began (dissertation 6.4)",
            )
            .observed(format!(
                "{} applied {} {}; {server}{role} was asked {}, and returned {index} \
                 {answered}{circumstances}",
                write.by,
                write.id,
                at(write.at),
                at(began),
            ))
            .hint(hint)
    }

    /// Explains a stale read. Returns a phrase about its circumstances to append to the report, and a hint. Either may
    /// be empty.
    fn explain_stale(&self, read: &Read, write: &Write, took: Duration) -> (String, String) {
        let plain = |hint: &str| (String::new(), hint.to_owned());
        // Give no hint if a follower served the stale read, because there are two possible causes: the follower used its
        // own commit index, or its leader sent it a stale index.
        let Some((term, true)) = read.state else { return plain("") };
        if term == write.id.term {
            return plain("");
        }
        if term > write.id.term {
            return plain(OWN_TERM);
        }
        // The server is a leader that has been replaced.
        if took >= INSTANTLY && self.clock_ratio().is_none() {
            return plain(CONFIRMED);
        }
        let Some(ratio) = self.clock_ratio() else { return plain(NO_LEASE) };

        let history = self.history();
        let mut own = history
            .transfers
            .iter()
            .filter(|transfer| (transfer.leader, transfer.term) == (read.server, term));
        if let Some(transfer) = own.next_back() {
            let accepted =
                format!("; it had begun a transfer to {} {}", transfer.target, at(transfer.at));
            return (accepted, AFTER_TRANSFER.to_owned());
        }
        let bound = format!("; no clock ran more than {ratio} times as fast as another");
        // Either the leader or a voter violated the lease. The read does not show which, so there is no general hint.
        (bound, String::new())
    }
}

const OWN_TERM: &str = "that a leader takes its commit index for a read only after it has \
    committed an entry of its own term, even under a lease: before that, its commit index may be \
    behind";
const CONFIRMED: &str = "which replies confirm a read: those of a majority of the voters, in the \
    leader's term, to requests that were sent after the read arrived";
const NO_LEASE: &str = "that a leader asks a majority before it answers; without \
     max_clock_ratio, earlier replies do not count";
const FOLLOWER: &str = "that a follower asks its leader for the index of each read";
const AFTER_TRANSFER: &str = "that a leader stops using its lease for the rest of its term \
     once it starts a transfer, even if the transfer seems to have failed: TimeoutNow may \
     still arrive, and voters then ignore the lease";

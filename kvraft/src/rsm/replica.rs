//! The state after the entries applied so far. The apply loop owns it, so there is no lock.

use labgob::{DecodeError, Decoder, Encoder};
use raft::LogIndex;
use serde::{Deserialize, Serialize};

use super::{
    ClientId, MAX_SESSIONS, Outcome, StateMachine, SubmitError,
    pending::OpId,
    sessions::{Lookup, Sessions, Slot},
};

/// The command of a log entry.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Command<Op> {
    pub(super) client: ClientId,
    pub(super) seq: u64,
    pub(super) op: Op,
}

/// One server's copy of the replicated state. A clone is cheap.
#[derive(Clone)]
pub(super) struct Replica<M: StateMachine> {
    /// Index of the last entry applied.
    applied: LogIndex,
    machine: M,
    sessions: Sessions<M::Output>,
}

impl<M: StateMachine> Replica<M> {
    /// The state before the first entry.
    pub(super) fn new(machine: M) -> Replica<M> {
        Replica { applied: LogIndex(0), machine, sessions: Sessions::new(MAX_SESSIONS) }
    }

    pub(super) fn sessions(&self) -> Sessions<M::Output> {
        self.sessions.clone()
    }

    pub(super) fn applied(&self) -> LogIndex {
        self.applied
    }

    /// Applies the next entry: executes its operation, unless it was executed before, and returns the
    /// outcome. A read-only operation is skipped if no request here waits for it.
    ///
    /// # Panics
    ///
    /// Panics if `index` is not the next index, or `command` is not a [`Command`].
    pub(super) fn apply(
        &mut self,
        index: LogIndex,
        command: &[u8],
        has_waiter: bool,
    ) -> Outcome<M::Output> {
        assert!(index == self.applied.next(), "{index} was delivered after {}", self.applied);
        self.applied = index;
        let Command { client, seq, op } =
            labgob::from_bytes(command).expect("all commands in the log are from submit");
        if M::is_read_only(&op) {
            return if has_waiter { Ok(self.machine.apply(op)) } else { Err(SubmitError::Unknown) };
        }
        let id = OpId { client, seq };
        match self.sessions.look_up(id) {
            Lookup::Done(output) => Ok(output),
            Lookup::Superseded => Err(SubmitError::Superseded),
            Lookup::New => {
                let output = self.machine.apply(op);
                self.sessions.record(id, index, output.clone());
                Ok(output)
            }
        }
    }

    /// Encodes the state for [`Replica::decode`]. The sessions are part of it: without them, a restored
    /// server would execute retries again.
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut encoder = Encoder::new();
        encoder.encode(&self.applied).encode(&self.sessions.slots());
        self.machine.snapshot(&mut encoder);
        encoder.finish()
    }

    /// Decodes what [`Replica::encode`] encoded.
    pub(super) fn decode(bytes: &[u8]) -> Result<Replica<M>, DecodeError> {
        let mut decoder = Decoder::new(bytes);
        let applied = decoder.decode()?;
        let slots: Vec<(ClientId, Slot<M::Output>)> = decoder.decode()?;
        let machine = M::restore(&mut decoder)?;
        decoder.finish()?;
        Ok(Replica { applied, machine, sessions: Sessions::restore(MAX_SESSIONS, slots) })
    }
}

/// What a Raft with the extensions of Lab 6 needs.
impl<M: StateMachine> Replica<M> {
    /// Applies an entry without effect.
    pub(super) fn skip(&mut self, index: LogIndex) {
        self.applied = self.applied.max(index);
    }

    /// Executes a read-only operation that is not in the log.
    pub(super) fn read_unlogged(&mut self, op: M::Op) -> M::Output {
        assert!(M::is_read_only(&op), "only reads may bypass the log");
        self.machine.apply(op)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A sum, which also counts how often it was read (a real service must not).
    #[derive(Clone, Default)]
    struct Sum {
        sum: u64,
        reads: u64,
    }

    impl StateMachine for Sum {
        /// A number to add, or `None` to read the sum.
        type Op = Option<u64>;
        type Output = u64;

        fn apply(&mut self, op: Option<u64>) -> u64 {
            self.reads += u64::from(op.is_none());
            self.sum += op.unwrap_or(0);
            self.sum
        }

        fn is_read_only(op: &Option<u64>) -> bool {
            op.is_none()
        }

        fn snapshot(&self, to: &mut Encoder) {
            to.encode(&self.sum);
        }

        fn restore(from: &mut Decoder<'_>) -> Result<Sum, DecodeError> {
            Ok(Sum { sum: from.decode()?, reads: 0 })
        }
    }

    /// Applies the next entry: an operation of client 1, for which a request waits.
    fn apply(replica: &mut Replica<Sum>, seq: u64, op: Option<u64>) -> Outcome<u64> {
        let command = labgob::to_bytes(&Command { client: ClientId(1), seq, op });
        replica.apply(replica.applied().next(), &command, true)
    }

    #[test]
    fn a_retry_returns_the_result_and_changes_nothing() {
        let mut replica = Replica::new(Sum::default());
        assert_eq!(apply(&mut replica, 1, Some(5)), Ok(5));
        assert_eq!(apply(&mut replica, 1, Some(5)), Ok(5));
        assert_eq!(apply(&mut replica, 2, Some(5)), Ok(10));
        assert_eq!(apply(&mut replica, 1, Some(5)), Err(SubmitError::Superseded));
        assert_eq!(apply(&mut replica, 3, Some(1)), Ok(11));
    }

    #[test]
    fn a_repeated_read_reads_again_and_is_not_remembered() {
        let mut replica = Replica::new(Sum::default());
        assert_eq!(apply(&mut replica, 1, Some(5)), Ok(5));
        assert_eq!(apply(&mut replica, 2, None), Ok(5));
        // A late retry of the write is still recognized, since the read was not recorded.
        assert_eq!(apply(&mut replica, 1, Some(5)), Ok(5));
        assert_eq!(apply(&mut replica, 2, None), Ok(5));
        assert_eq!(replica.machine.reads, 2);
    }

    #[test]
    fn a_read_without_a_waiter_is_skipped() {
        let mut replica = Replica::new(Sum::default());
        let read = labgob::to_bytes(&Command { client: ClientId(1), seq: 1, op: None::<u64> });
        assert!(replica.apply(LogIndex(1), &read, false).is_err());
        assert_eq!((replica.machine.reads, replica.applied()), (0, LogIndex(1)));
    }

    #[test]
    fn a_restored_state_recognizes_retries() {
        let mut replica = Replica::new(Sum::default());
        apply(&mut replica, 1, Some(5)).unwrap();
        apply(&mut replica, 2, Some(6)).unwrap();
        let mut restored = Replica::<Sum>::decode(&replica.encode()).unwrap();
        assert_eq!(restored.applied(), LogIndex(2));
        assert_eq!(apply(&mut restored, 2, Some(6)), Ok(11));
        assert_eq!(apply(&mut restored, 3, Some(7)), Ok(18));
    }

    #[test]
    #[should_panic(expected = "i3 was delivered after i0")]
    fn a_gap_in_the_log_is_refused() {
        let _ = Replica::new(Sum::default()).apply(LogIndex(3), &[], true);
    }
}

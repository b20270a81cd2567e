//! Reads outside the log (section 6.4 of Ongaro's dissertation). Raft tells the caller which index the state must
//! have reached, and the apply loop, which owns the state, answers once it has.

use std::time::Duration;

use crossbeam_channel::{Receiver, Sender, bounded, unbounded};
use raft::LogIndex;

use super::{Rsm, StateMachine, replica::Replica};

/// How long a read waits for its index. After that, the leader is likely to answer sooner.
const APPLY_TIMEOUT: Duration = Duration::from_millis(100);

/// Executes a read, and sends its output.
type Answer<M> = Box<dyn FnOnce(&mut Replica<M>) + Send>;

pub(super) struct Read<M: StateMachine> {
    index: LogIndex,
    answer: Answer<M>,
}

/// The callers' end of the channel of reads.
pub(super) type Reader<M> = Sender<Read<M>>;

/// The apply loop's end of the channel of reads.
pub(super) struct Reads<M: StateMachine> {
    pub(super) arrivals: Receiver<Read<M>>,
    pub(super) waiting: Vec<Read<M>>,
    /// Keeps `arrivals` open: the apply loop goes on when the last handle of its server is dropped.
    _reader: Reader<M>,
}

pub(super) fn channel<M: StateMachine>() -> (Reader<M>, Reads<M>) {
    let (reader, arrivals) = unbounded();
    (reader.clone(), Reads { arrivals, waiting: Vec::new(), _reader: reader })
}

impl<M: StateMachine> Reads<M> {
    /// Answers the reads whose index is applied.
    pub(super) fn answer(&mut self, replica: &mut Replica<M>) {
        let applied = replica.applied();
        for read in self.waiting.extract_if(.., |read| read.index <= applied) {
            (read.answer)(replica);
        }
    }
}

impl<M: StateMachine<Op: Send>> Rsm<M> {
    /// Executes a read-only operation on a state that includes the entry at `index`. Returns `None` if this server
    /// does not apply that entry soon.
    pub(crate) fn read_at_index(&self, index: LogIndex, op: M::Op) -> Option<M::Output> {
        let (sender, output) = bounded(1);
        let answer = Box::new(move |replica: &mut Replica<M>| {
            let _ = sender.try_send(replica.read_unlogged(op)); // the caller may have given up
        });
        self.reader.send(Read { index, answer }).ok()?;
        output.recv_timeout(APPLY_TIMEOUT).ok()
    }
}

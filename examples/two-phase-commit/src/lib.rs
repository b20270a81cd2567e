//! Two-phase commit, in ordinary threaded code. S0 coordinates; a transaction that it does not know is aborted.

use std::collections::BTreeMap;
use std::sync::Arc;

use labrpc::{Rpc, Service};
use labrt::sync::Mutex;
use labrt::time::{self, Duration};
use labworld::{Env, Running, SnapshotWrite};
use serde::{Deserialize, Serialize};

/// What a server knows of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Status {
    Prepared,
    Committed,
    Aborted,
}

/// A request about the transaction with this number. Each is answered with its status.
#[derive(Debug, Serialize, Deserialize)]
pub enum Request {
    /// From a client to the coordinator.
    Commit(u64),
    /// From the coordinator to a participant.
    Prepare(u64),
    /// From a participant that is prepared to the coordinator.
    Inquire(u64),
}

impl Rpc for Request {
    const METHOD: &'static str = "Transaction";
    type Reply = Status;
}

/// The coordinator or a participant.
#[derive(Clone)]
pub struct Server {
    env: Arc<Env>,
    statuses: Arc<Mutex<BTreeMap<u64, Status>>>,
    saves: bool,
}

impl Server {
    /// Starts a server from its disk. One that never `saves` has a bug, for the tests to find.
    pub fn start(env: Env, saves: bool) -> Server {
        let statuses = labgob::from_bytes(&env.persister.read_raft_state()).unwrap_or_default();
        let server = Server { env: Arc::new(env), statuses: Arc::new(Mutex::new(statuses)), saves };
        let inquirer = server.clone();
        labrt::thread::spawn(move || inquirer.inquire());
        server
    }

    /// Returns the status of every transaction that this server knows.
    pub fn statuses(&self) -> BTreeMap<u64, Status> {
        self.statuses.lock().clone()
    }

    /// Gives a transaction this status unless it is decided already, and returns the one that it has.
    fn advance(&self, transaction: u64, to: Status) -> Status {
        let mut statuses = self.statuses.lock();
        if let Some(&decided @ (Status::Committed | Status::Aborted)) = statuses.get(&transaction) {
            return decided;
        }
        statuses.insert(transaction, to);
        if self.saves {
            self.env.persister.save(labgob::to_bytes(&*statuses), SnapshotWrite::Keep);
        }
        to
    }

    fn handle(&self, request: Request) -> Status {
        match request {
            Request::Commit(transaction) => {
                let mut votes = self.env.peers[1..]
                    .iter()
                    .map(|peer| peer.call(&Request::Prepare(transaction)));
                let is_prepared = votes.all(|vote| vote == Ok(Status::Prepared));
                self.advance(
                    transaction,
                    if is_prepared { Status::Committed } else { Status::Aborted },
                )
            }
            Request::Prepare(transaction) => self.advance(transaction, Status::Prepared),
            Request::Inquire(transaction) => self.advance(transaction, Status::Aborted),
        }
    }

    /// Keeps asking the coordinator about the transactions that are prepared.
    fn inquire(&self) {
        loop {
            time::sleep(Duration::from_millis(300));
            for (transaction, status) in self.statuses() {
                if status == Status::Prepared
                    && let Ok(outcome) = self.env.peers[0].call(&Request::Inquire(transaction))
                {
                    self.advance(transaction, outcome);
                }
            }
        }
    }
}

impl Running for Server {
    fn service(&self) -> Service {
        let server = self.clone();
        Service::new().on(move |request| server.handle(request))
    }
}

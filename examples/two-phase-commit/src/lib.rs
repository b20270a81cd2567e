//! Two-phase commit, in ordinary threaded code. S0 coordinates; a transaction that it does not know is aborted.

use std::collections::BTreeMap;
use std::io::{self, Write as _};
use std::sync::Arc;

use raftlab::net::{Peer, Rpc, Service};
use raftlab::serde::{Deserialize, Serialize};
use raftlab::sync::Mutex;
use raftlab::time::{self, Duration};
use raftlab::{codec, fs, thread};

/// What a server knows of a transaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(crate = "raftlab::serde")] // not needed if you depend on serde yourself
pub enum Status {
    Prepared,
    Committed,
    Aborted,
}

/// A request about the transaction with this name. Each is answered with its status.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(crate = "raftlab::serde")]
pub enum Request {
    /// From a client to the coordinator.
    Commit(String),
    /// From the coordinator to a participant.
    Prepare(String),
    /// To any server. One that has promised nothing aborts the transaction.
    Inquire(String),
}

impl Rpc for Request {
    const METHOD: &'static str = "Transaction";
    type Reply = Status;
}

/// A one-way message of the coordinator. A participant that misses it inquires.
#[derive(Serialize, Deserialize)]
#[serde(crate = "raftlab::serde")]
struct Decision(String, Status);

impl Rpc for Decision {
    const METHOD: &'static str = "Decision";
    type Reply = ();
}

/// Starts the coordinator or a participant from its file. One that never `saves` has a bug, for the tests to find.
pub fn start(peers: Vec<Peer>, saves: bool) -> Service {
    let saved =
        fs::read("statuses").map(|bytes| codec::from_bytes(&bytes).expect("it is saved whole"));
    let server = Arc::new(Server { peers, statuses: Mutex::new(saved.unwrap_or_default()), saves });
    let (inquirer, listener) = (server.clone(), server.clone());
    thread::spawn(move || inquirer.inquire());
    Service::new().on(move |request| server.handle(request)).on(move |Decision(name, outcome)| {
        listener.advance(&name, |_| outcome);
    })
}

struct Server {
    peers: Vec<Peer>,
    statuses: Mutex<BTreeMap<String, Status>>,
    saves: bool,
}

impl Server {
    /// Changes the status of a transaction unless it is decided already, and returns the one that it has.
    fn advance(&self, name: &str, next: impl FnOnce(Option<Status>) -> Status) -> Status {
        let mut statuses = self.statuses.lock();
        let status = match statuses.get(name).copied() {
            Some(decided @ (Status::Committed | Status::Aborted)) => return decided,
            open => next(open),
        };
        statuses.insert(name.to_owned(), status);
        if self.saves {
            save(&codec::to_bytes(&*statuses)).expect("the disk works");
        }
        status
    }

    fn handle(&self, request: Request) -> Status {
        match request {
            Request::Commit(name) => {
                let (participants, prepare) = (&self.peers[1..], Request::Prepare(name.clone()));
                let agree = participants
                    .iter()
                    .all(|participant| participant.call(&prepare) == Ok(Status::Prepared));
                let outcome = self
                    .advance(&name, |_| if agree { Status::Committed } else { Status::Aborted });
                participants
                    .iter()
                    .for_each(|participant| participant.send(&Decision(name.clone(), outcome)));
                outcome
            }
            Request::Prepare(name) => self.advance(&name, |_| Status::Prepared),
            Request::Inquire(name) => self.advance(&name, |known| known.unwrap_or(Status::Aborted)),
        }
    }

    /// Keeps asking the coordinator about the transactions that are prepared.
    fn inquire(&self) {
        loop {
            time::sleep(Duration::from_millis(300));
            let statuses = self.statuses.lock().clone();
            for (name, _) in statuses.iter().filter(|(_, status)| **status == Status::Prepared) {
                if let Ok(outcome) = self.peers[0].call(&Request::Inquire(name.clone())) {
                    self.advance(name, |_| outcome);
                }
            }
        }
    }
}

fn save(bytes: &[u8]) -> io::Result<()> {
    let mut file = fs::File::create("statuses.new")?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename("statuses.new", "statuses")?;
    fs::File::open(".")?.sync_all()
}

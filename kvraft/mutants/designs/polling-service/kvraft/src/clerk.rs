use labrpc::{ClientEnd, Rpc};
use labrt::time::{Duration, sleep};
use rand::RngExt;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(crate) enum Action {
    Read,
    Write(String),
    Extend(String),
}

/// A clerk's request, which goes into the log as it is.
#[derive(Serialize, Deserialize)]
pub(crate) struct Command {
    pub(crate) clerk: i64,
    /// Counts the clerk's operations from 1.
    pub(crate) serial: u32,
    pub(crate) name: String,
    pub(crate) action: Action,
}

impl Rpc for Command {
    const METHOD: &'static str = "Store.Command";
    /// `None` means: ask another server.
    type Reply = Option<String>;
}

/// A client, which runs one operation at a time.
pub struct Clerk {
    ends: Vec<ClientEnd>,
    id: i64,
    serial: u32,
    /// The server to ask next.
    current: usize,
}

impl Clerk {
    /// Creates a client of these servers.
    pub fn new(ends: Vec<ClientEnd>) -> Clerk {
        let mut rng = labrt::rand::rng();
        Clerk { id: rng.random(), serial: 0, current: rng.random_range(0..ends.len()), ends }
    }

    /// Returns the value of a key, or an empty string if there is none.
    pub fn get(&mut self, key: &str) -> String {
        self.run(key, Action::Read)
    }

    /// Sets the value of a key.
    pub fn put(&mut self, key: &str, value: &str) {
        self.run(key, Action::Write(value.to_owned()));
    }

    /// Appends to the value of a key.
    pub fn append(&mut self, key: &str, value: &str) {
        self.run(key, Action::Extend(value.to_owned()));
    }

    fn run(&mut self, key: &str, action: Action) -> String {
        self.serial += 1;
        let command = Command { clerk: self.id, serial: self.serial, name: key.to_owned(), action };
        loop {
            if let Ok(Some(value)) = self.ends[self.current].call(&command) {
                return value;
            }
            self.current = (self.current + 1) % self.ends.len();
            sleep(Duration::from_millis(20));
        }
    }
}

impl std::fmt::Debug for Clerk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Clerk({})", self.id)
    }
}

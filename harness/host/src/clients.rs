//! Executes the commands of clients. Each connection gets one of the lab's clerks, which finds the leader.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use labrpc::ClientEnd;
use parking_lot::{Mutex, RwLock};
use raftapi::Persister;
use raftapi::harness::Disk as _;
use raftapi::harness::system::{Clerk, RaftServer, System};

use crate::net::Connection;
use crate::resp::{self, Reply};
use crate::{Status, http};

pub(crate) struct Clients {
    pub(crate) system: System,
    pub(crate) ends: Vec<ClientEnd>,
    pub(crate) raft: Arc<dyn RaftServer>,
    pub(crate) disk: Arc<Persister>,
    pub(crate) idle_limit: Duration,
    /// The clerks of closed connections. They are reused, because servers remember every clerk.
    pub(crate) spare: Mutex<Vec<Box<dyn Clerk>>>,
    pub(crate) commands: AtomicU64,
    /// Shared by the commands in progress. A server that stops locks it exclusively.
    pub(crate) open: RwLock<()>,
}

impl Clients {
    pub(crate) fn serve(&self, connection: &mut Connection) -> io::Result<()> {
        // Otherwise a client that vanishes would keep its thread and its clerk forever.
        connection.get_mut().socket().set_idle_limit(Some(self.idle_limit))?;
        let spare = self.spare.lock().pop();
        let mut clerk = spare.unwrap_or_else(|| (self.system.clerk)(self.ends.clone()));
        let result = self.converse(connection, &mut *clerk);
        self.spare.lock().push(clerk);
        if let Err(error) = &result
            && error.kind() == ErrorKind::InvalidData
        {
            connection
                .get_mut()
                .send(&Reply::Error(format!("Protocol error: {error}")).encode())?;
        }
        result
    }

    fn converse(&self, connection: &mut Connection, clerk: &mut dyn Clerk) -> io::Result<()> {
        loop {
            let command = resp::read_command(connection, resp::MAX_COMMAND)?;
            let words: Vec<String> = command.into_iter().map(to_text).collect();
            let Some((name, arguments)) = words.split_first() else { continue };
            let name = name.to_ascii_lowercase();
            let _open = self.open.read();
            self.commands.fetch_add(1, Relaxed);
            connection.get_mut().send(&self.execute(clerk, &name, arguments).encode())?;
            // Otherwise the commands of a transaction that was refused would be executed one by one.
            if name == "quit" || name == "multi" {
                return Ok(());
            }
        }
    }

    fn execute(&self, clerk: &mut dyn Clerk, name: &str, arguments: &[String]) -> Reply {
        match (name, arguments) {
            ("get", [key]) => match clerk.get(key) {
                value if value.is_empty() => Reply::Nil,
                value => Reply::Bulk(to_bytes(value)),
            },
            ("set", [key, value]) => {
                clerk.put(key, value);
                Reply::Simple("OK")
            }
            ("append", [key, value]) => {
                clerk.append(key, value);
                // The lab's append returns nothing, so this length may include later writes.
                Reply::Integer(clerk.get(key).chars().count())
            }
            ("ping", []) => Reply::Simple("PONG"),
            ("ping", [text]) => Reply::Bulk(to_bytes(text.clone())),
            ("info", _) => {
                let lines = self.figures().map(|(name, value)| format!("{name}:{value}\r\n"));
                Reply::Bulk(format!("# Raft\r\n{}", lines.concat()).into())
            }
            ("quit", _) => Reply::Simple("OK"),
            ("multi", _) => Reply::Error("transactions are not supported".to_owned()),
            ("set", [_, _, ..]) => Reply::Error("syntax error: SET has no options here".to_owned()),
            ("get" | "set" | "append" | "ping", _) => {
                Reply::Error(format!("wrong number of arguments for '{name}' command"))
            }
            _ => {
                let name: String = name.escape_default().take(64).collect();
                Reply::Error(format!("unknown command '{name}'"))
            }
        }
    }

    fn figures(&self) -> [(&'static str, u64); 8] {
        let status = Status::of(&*self.raft);
        [
            ("term", status.term),
            ("is_leader", status.leads.into()),
            ("commit_index", status.commit),
            ("last_index", status.last),
            ("raft_state_bytes", self.disk.raft_state_size() as u64),
            ("snapshot_bytes", self.disk.snapshot_size() as u64),
            ("saves_total", self.disk.saves()),
            ("commands_total", self.commands.load(Relaxed)),
        ]
    }

    /// Answers a request of Prometheus.
    pub(crate) fn serve_metrics(&self, connection: &mut Connection) -> io::Result<()> {
        if http::request(connection)? != "GET /metrics" {
            return http::respond(connection, "404 Not Found", "plain", Some("try /metrics\n"));
        }
        let lines = self.figures().map(|(name, value)| {
            let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
            format!("# TYPE raftd_{name} {kind}\nraftd_{name} {value}\n")
        });
        http::respond(connection, "200 OK", "plain; version=0.0.4", Some(&lines.concat()))
    }
}

/// Turns each byte into a character: Redis has byte strings, and the lab has text.
fn to_text(bytes: Vec<u8>) -> String {
    if bytes.is_ascii() {
        String::from_utf8(bytes).expect("ASCII is UTF-8")
    } else {
        bytes.into_iter().map(char::from).collect()
    }
}

fn to_bytes(text: String) -> Vec<u8> {
    if text.is_ascii() { text.into() } else { text.chars().map(|c| c as u8).collect() }
}

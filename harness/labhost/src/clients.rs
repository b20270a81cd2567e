//! Serves client connections: reads the commands that have arrived, executes them in order, and sends the replies.

use std::io::{self, BufRead as _, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use parking_lot::RwLock;

use crate::budget::Share;
use crate::caller::{self, Left};
use crate::command::Command;
use crate::departures::Ticket;
use crate::executor::{Executor, Op};
use crate::metrics::Metrics;
use crate::net::Connection;
use crate::resp::{self, MAX_COMMAND, Protocol, Reply};
use crate::socket::Backlog;
use crate::uploads::{SMALL, Uploads};

const NO_TRANSACTIONS: &str =
    "transactions need the extensions of Lab 6; no command is executed until EXEC or DISCARD";
const NO_WATCH: &str = "there is no WATCH here, so the next transaction will be discarded";
const NO_MEMBERS: &str =
    "this server runs without the membership changes of Lab 6: see `raftd serve --help`";

/// How long a command waits for missing founders, so that a script can start a cluster and use it right away.
const FOUNDING: Duration = Duration::from_secs(5);

pub(crate) struct Clients {
    pub(crate) executor: Arc<Executor>,
    pub(crate) metrics: Arc<Metrics>,
    has_membership: bool,
    idle_limit: Duration,
    uploads: Uploads,
    /// Makes shutdown wait until the commands in progress have finished. Each command holds a read lock, and shutdown
    /// takes the write lock.
    pub(crate) open: RwLock<()>,
}

impl Clients {
    pub(crate) fn new(metrics: Arc<Metrics>, has_membership: bool, idle_limit: Duration) -> Self {
        let (executor, uploads) = (Arc::clone(&metrics.executor), Uploads::new());
        Clients { executor, metrics, has_membership, idle_limit, uploads, open: RwLock::default() }
    }

    pub(crate) fn serve(&self, connection: &mut Connection, ticket: Ticket) -> io::Result<()> {
        let socket = connection.get_mut().socket();
        // Without an idle limit, a client that vanishes without closing its connection would keep this thread forever.
        socket.set_idle_limit(Some(self.idle_limit))?;
        let mut session = Session {
            clients: self,
            backlog: socket.keep_backlog()?,
            connection,
            ticket: &ticket,
            name: String::new(),
            protocol: Protocol::default(),
            transaction: None,
            wants_watch: false,
            room: None,
            output: Vec::new(),
        };
        let result = session.converse();
        let (protocol, mut output) = (session.protocol, std::mem::take(&mut session.output));
        drop(session);
        drop(ticket);
        let last_words = match &result {
            Err(error) if error.kind() == ErrorKind::InvalidData => {
                format!("Protocol error: {error}")
            }
            Err(error) if error.kind() == ErrorKind::ConnectionAborted => error.to_string(),
            _ => return result,
        };
        // A client that is not reading must not tie up the thread for long.
        connection.get_mut().socket().set_idle_limit(Some(Duration::from_secs(1)))?;
        Reply::error(last_words).encode(protocol, &mut output);
        let _ = connection.get_mut().send(&output);
        let _ = connection.get_mut().socket().linger();
        result
    }

    /// Replaces the commands that need the cluster by refusals, if this server still waits for a founder.
    fn refuse_unless_founded(&self, commands: &mut [Command]) {
        let needs_cluster =
            |command: &Command| matches!(command, Command::Op(_) | Command::Member(_));
        if !commands.iter().any(needs_cluster) {
            return;
        }
        let (peers, began) = (&self.metrics.peers, Instant::now());
        while let Some(&peer) = peers.awaited().first() {
            if began.elapsed() > FOUNDING {
                let reason = format!(
                    "S{} waits for {}, because a new cluster needs all its servers once. Start S{peer}, or see this \
                     server's log if it is running. To found the cluster without it, stop all servers, correct `servers` \
                     and `me` in their files, move their data folders aside, and run `raftd init` for each. Do that only \
                     if the cluster has never stored data",
                    peers.member.me,
                    peers.describe(peer),
                );
                for command in commands.iter_mut().filter(|command| needs_cluster(command)) {
                    *command = Command::Refused(Reply::error(&reason));
                }
                return;
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

impl From<Left> for io::Error {
    fn from(Left: Left) -> io::Error {
        let reason = "the connection was closed while a command waited; it may still take effect";
        io::Error::new(ErrorKind::ConnectionAborted, reason)
    }
}

/// The commands between `MULTI` and `EXEC`.
#[derive(Default)]
struct Transaction {
    ops: Vec<Op>,
    /// The reply to each queued command, in order. `None` stands for the result of the next operation in `ops`.
    replies: Vec<Option<Reply>>,
    bytes: usize,
    /// Set if a command was rejected, which aborts the whole transaction.
    has_failed: bool,
}

struct Session<'a> {
    clients: &'a Clients,
    connection: &'a mut Connection,
    backlog: Arc<Backlog>,
    ticket: &'a Ticket,
    name: String,
    protocol: Protocol,
    transaction: Option<Transaction>,
    /// Set when the client has sent `WATCH`, which is always rejected. The next transaction must then fail, because a
    /// client that pipelines its commands sends the transaction before it sees the rejection.
    wants_watch: bool,
    /// The current command's slot, if the command is large. The slot is held until the reply is sent.
    room: Option<Share<'a>>,
    /// Encoded replies that have not been sent yet.
    output: Vec<u8>,
}

impl Session<'_> {
    fn converse(&mut self) -> io::Result<()> {
        loop {
            let mut commands = self.read_commands()?;
            self.clients.refuse_unless_founded(&mut commands);
            let quits = commands.iter().any(|command| matches!(command, Command::Quit));
            let open = self.clients.open.read();
            let backlog = Arc::clone(&self.backlog);
            caller::on_behalf(&backlog, || self.execute_all(commands))??;
            self.flush()?;
            drop(open);
            if quits {
                return Ok(());
            }
        }
    }

    /// Waits for a command, and returns it together with any pipelined commands that have already arrived.
    fn read_commands(&mut self) -> io::Result<Vec<Command>> {
        let (first, room) = self.clients.uploads.read_command(self.connection, &self.backlog)?;
        if room.is_some() {
            self.connection.get_mut().socket().set_idle_limit(Some(self.clients.idle_limit))?;
            self.room = room;
        }

        let mut commands = Vec::from_iter(Command::parse(first));
        loop {
            let mut rest = self.connection.buffer();
            let size = rest.len();
            let has_arrived =
                |_: &mut &[u8], bytes| (bytes <= size).ok_or(ErrorKind::UnexpectedEof.into());
            // Leave an incomplete or malformed command in the buffer. The session will read it again after answering
            // the earlier commands.
            let Ok(request) = resp::read_command(&mut rest, MAX_COMMAND, has_arrived) else {
                return Ok(commands);
            };
            let used = size - rest.len();
            self.connection.consume(used);
            commands.extend(Command::parse(request));
        }
    }

    /// Executes commands up to the first `QUIT`. Consecutive writes are batched, so that they share one save.
    fn execute_all(&mut self, commands: Vec<Command>) -> io::Result<()> {
        let mut writes = Vec::new();
        let mut read_index = None;
        for command in commands {
            self.clients.metrics.commands.fetch_add(1, Relaxed);
            let command = match command {
                Command::Op(op @ (Op::Put { .. } | Op::Append { .. } | Op::Delete { .. }))
                    if self.transaction.is_none() =>
                {
                    writes.push(op);
                    read_index = None;
                    if !self.clients.executor.has_batches() {
                        self.write(&mut writes)?;
                    }
                    continue;
                }
                other => other,
            };
            self.write(&mut writes)?;
            let reply = match command {
                Command::Quit => return self.reply(&Reply::OK),
                Command::Op(Op::Get { key }) if self.transaction.is_none() => {
                    self.clients.executor.get(key, &mut read_index)
                }
                command => {
                    read_index = None;
                    self.execute(command)
                }
            };
            self.reply(&reply)?;
        }
        self.write(&mut writes)
    }

    fn write(&mut self, writes: &mut Vec<Op>) -> io::Result<()> {
        if writes.is_empty() {
            return Ok(());
        }
        let replies = self.ticket.in_turn(|| self.clients.executor.execute(std::mem::take(writes)));
        replies.iter().try_for_each(|reply| self.reply(reply))?;
        // If the service cannot batch writes, a long pipeline of commands is slow. In that case, send the replies so
        // far, because the client may have a timeout for each reply.
        if self.clients.executor.has_batches() { Ok(()) } else { self.flush() }
    }

    fn execute(&mut self, command: Command) -> Reply {
        let executor = &self.clients.executor;
        if let Some(mut transaction) = self.transaction.take() {
            return match command {
                Command::Exec => self.ticket.in_turn(|| transaction.execute(executor)),
                Command::MalformedExec => aborted("EXEC takes no arguments"),
                Command::Discard => Reply::OK,
                command => {
                    let reply = transaction.queue(command, executor);
                    self.transaction = Some(transaction);
                    reply
                }
            };
        }
        match command {
            Command::Op(op) => executor.execute(vec![op]).remove(0),
            Command::Constant(reply) | Command::Refused(reply) => reply,
            Command::Hello { protocol, name } => self.hello(protocol, name),
            Command::SetName(name) => {
                self.name = name;
                Reply::OK
            }
            Command::GetName if self.name.is_empty() => Reply::Nil,
            Command::GetName => Reply::Bulk(resp::to_bytes(self.name.clone())),
            Command::Id => Reply::Integer(self.ticket.number),
            Command::Info => Reply::Bulk(self.clients.metrics.info().into()),
            Command::Multi => {
                // Some clients cannot handle an error reply to `MULTI`, so send `OK` even if the transaction must fail.
                // The commands after `MULTI` get the error instead.
                let has_failed = std::mem::take(&mut self.wants_watch) || !executor.has_batches();
                self.transaction = Some(Transaction { has_failed, ..Transaction::default() });
                Reply::OK
            }
            Command::Watch => {
                self.wants_watch = true;
                Reply::error(NO_WATCH)
            }
            Command::Exec | Command::MalformedExec => Reply::error("EXEC without MULTI"),
            Command::Discard => Reply::error("DISCARD without MULTI"),
            Command::Member(_) if !self.clients.has_membership => Reply::error(NO_MEMBERS),
            Command::Member(request) => match request.pursue(&executor.ends) {
                Ok(list) => Reply::Bulk(list.into()),
                Err(reason) => Reply::error(reason),
            },
            Command::Quit => Reply::OK,
        }
    }

    fn hello(&mut self, protocol: Option<Protocol>, name: Option<String>) -> Reply {
        self.protocol = protocol.unwrap_or(self.protocol);
        if let Some(name) = name {
            self.name = name;
        }
        let text = |text: &str| Reply::Bulk(text.into());
        Reply::Map(vec![
            ("server", text("raftd")),
            ("version", text(env!("CARGO_PKG_VERSION"))),
            ("proto", Reply::Integer(if self.protocol == Protocol::Resp2 { 2 } else { 3 })),
            ("id", Reply::Integer(self.ticket.number)),
            ("mode", text("standalone")),
            ("role", text("master")), // every server takes writes
            ("modules", Reply::Array(Vec::new())),
        ])
    }

    fn reply(&mut self, reply: &Reply) -> io::Result<()> {
        reply.encode(self.protocol, &mut self.output);
        if self.output.len() > SMALL { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.room = None; // free the slot first, as `send` blocks if the client is not reading
        self.connection.get_mut().send(&std::mem::take(&mut self.output))
    }
}

impl Transaction {
    /// The approximate size of a queued command in bytes, excluding its key and value.
    const OVERHEAD: usize = 16;

    fn queue(&mut self, command: Command, executor: &Executor) -> Reply {
        let (op, reply) = match command {
            _ if !executor.has_batches() => return Reply::error(NO_TRANSACTIONS),
            Command::Op(op) => (Some(op), None),
            Command::Constant(reply) => (None, Some(reply)),
            Command::Refused(refusal) => return self.fail(refusal),
            Command::Multi => return Reply::error("MULTI calls can not be nested"),
            Command::Watch => return Reply::error("WATCH inside MULTI is not allowed"),
            _ => return self.fail(Reply::error("this command is not allowed in a transaction")),
        };
        self.bytes += Transaction::OVERHEAD + op.as_ref().map_or(0, Op::size);
        if let Some(Reply::Bulk(echo)) = &reply {
            self.bytes += echo.len();
        }
        if self.bytes > MAX_COMMAND {
            let limit = MAX_COMMAND >> 20;
            return self.fail(Reply::error(format!("a transaction may have at most {limit} MiB")));
        }
        self.ops.extend(op);
        self.replies.push(reply);
        Reply::Simple("QUEUED")
    }

    fn fail(&mut self, refusal: Reply) -> Reply {
        self.has_failed = true;
        refusal
    }

    fn execute(self, executor: &Executor) -> Reply {
        if self.has_failed {
            let reason =
                if executor.has_batches() { "of previous errors" } else { NO_TRANSACTIONS };
            return aborted(reason);
        }
        let results = if self.ops.is_empty() { Vec::new() } else { executor.execute(self.ops) };
        let mut results = results.into_iter();
        let replies = self.replies.into_iter().filter_map(|reply| reply.or_else(|| results.next()));
        Reply::Array(replies.collect())
    }
}

fn aborted(reason: &str) -> Reply {
    Reply::Error(format!("EXECABORT Transaction discarded because {reason}"))
}

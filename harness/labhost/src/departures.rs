//! Keeps the write of a client that has left from taking effect after a later write to this server.
//!
//! A client that times out closes its connection, and resends the command on a new one. Meanwhile the first copy may be
//! waiting in a socket's buffer, or in a clerk. It cannot just be dropped, because some clients close their side and
//! still read the reply. So **each write waits for the connections that were closed before it**, which finish in the
//! order in which they were accepted. One that takes too long is *cut off*: it may finish a write, but not start one.

use std::collections::BTreeMap;
use std::io;
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, MutexGuard};

use crate::caller;
use crate::socket::SLICE;
use crate::tcp::{self, Alarm};

/// How long a closed connection may hold up other clients with commands that it has not started.
const PATIENCE: Duration = Duration::from_secs(1);

/// The client port, and the connections that it has accepted.
pub(crate) struct Departures {
    listener: TcpListener,
    alarm: Alarm,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    accepted: usize,
    connections: BTreeMap<usize, Entry>,
}

struct Entry {
    tcp: TcpStream,
    is_writing: bool,
    is_cut_off: bool,
}

/// A connection's right to write. It ends on drop.
pub(crate) struct Ticket {
    departures: Arc<Departures>,
    /// Connections are numbered from 1, in the order in which they were accepted.
    pub(crate) number: usize,
}

impl Departures {
    pub(crate) fn new(listener: TcpListener) -> io::Result<Arc<Departures>> {
        listener.set_nonblocking(true)?;
        let (alarm, (state, changed)) = (Alarm::new(&listener)?, Default::default());
        Ok(Arc::new(Departures { listener, alarm, state, changed }))
    }

    /// Waits for a connection.
    pub(crate) fn accept(self: &Arc<Self>) -> io::Result<(TcpStream, SocketAddr, Ticket)> {
        while !tcp::has_callers(&self.listener, Duration::from_mins(1)) {}
        // With the lock, a writer finds each connection either in the listener's queue or in `connections`.
        let mut state = self.state.lock();
        let (socket, from) = self.listener.accept()?;
        socket.set_nonblocking(false)?;
        let tcp = socket.try_clone()?;
        self.alarm.watch(&tcp)?;
        state.accepted += 1;
        let number = state.accepted;
        state.connections.insert(number, Entry { tcp, is_writing: false, is_cut_off: false });
        self.changed.notify_all();
        Ok((socket, from, Ticket { departures: Arc::clone(self), number }))
    }

    /// Blocks until no connection that is closed by now can write before connection `own`.
    fn await_closed(&self, own: usize, state: &mut MutexGuard<'_, State>) {
        let deadline = Instant::now() + PATIENCE;
        while tcp::has_callers(&self.listener, Duration::ZERO) && Instant::now() < deadline {
            self.changed.wait_for(state, SLICE);
        }
        let is_closed = tcp::are_closed(state.connections.values().map(|entry| &entry.tcp));
        let numbers = state.connections.keys().zip(is_closed);
        let mut closed: Vec<usize> = numbers.filter_map(|(n, is)| is.then_some(*n)).collect();
        loop {
            // Otherwise, two closed connections would wait for each other.
            if tcp::are_closed([&state.connections[&own].tcp])[0] {
                closed.retain(|number| *number < own);
            }
            closed.retain(|number| {
                state.connections.get_mut(number).is_some_and(|entry| {
                    entry.is_cut_off |= Instant::now() > deadline;
                    entry.is_writing || !entry.is_cut_off
                })
            });
            if closed.is_empty() {
                return;
            }
            self.changed.wait_for(state, SLICE);
            caller::stop_if_left();
        }
    }
}

impl Ticket {
    /// Runs `write` after the writes of clients that have left. Unwinds if this connection is cut off first.
    pub(crate) fn in_turn<T>(&self, write: impl FnOnce() -> T) -> T {
        let departures = &self.departures;
        let mut state = departures.state.lock();
        if departures.alarm.may_have_news() {
            departures.await_closed(self.number, &mut state);
        }
        if self.entry(&mut state).is_cut_off {
            caller::stop();
        }
        self.entry(&mut state).is_writing = true;
        drop(state);
        // If this unwinds, the session ends, and drops its ticket.
        let result = caller::writing(write);
        self.entry(&mut departures.state.lock()).is_writing = false;
        result
    }

    fn entry<'a>(&self, state: &'a mut State) -> &'a mut Entry {
        state.connections.get_mut(&self.number).expect("only the ticket removes its entry")
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let mut state = self.departures.state.lock();
        self.departures.alarm.forget(&self.entry(&mut state).tcp);
        state.connections.remove(&self.number);
        self.departures.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;
    use crate::net::loopback;

    /// Returns the tickets of a connection that its client has closed, and of an open one, with that one's client.
    fn closed_and_open() -> (Ticket, Ticket, TcpStream) {
        let departures = Departures::new(TcpListener::bind(loopback(0)).unwrap()).unwrap();
        let connect = || TcpStream::connect(departures.listener.local_addr().unwrap()).unwrap();
        let (client, open) = (connect(), departures.accept().unwrap().2);
        drop(connect());
        let (socket, _, closed) = departures.accept().unwrap();
        assert_eq!(socket.peek(&mut [0]).unwrap(), 0);
        (closed, open, client)
    }

    #[test]
    fn a_write_waits_for_that_of_a_closed_connection_however_long_it_takes() {
        let ((closed, open, _client), order) = (closed_and_open(), Mutex::new(Vec::new()));
        thread::scope(|scope| {
            closed.in_turn(|| {
                scope.spawn(|| open.in_turn(|| order.lock().push("later")));
                thread::sleep(PATIENCE + 10 * SLICE);
                order.lock().push("earlier");
            });
        });
        assert_eq!(*order.lock(), ["earlier", "later"]);
    }

    #[test]
    fn a_closed_connection_that_has_been_overtaken_writes_nothing() {
        let (closed, open, _client) = closed_and_open();
        open.in_turn(|| ());
        let late = thread::spawn(move || closed.in_turn(|| ())).join();
        assert!(late.unwrap_err().is::<caller::Left>());
    }
}

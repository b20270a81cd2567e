//! A proxy that injects faults into the link between two servers. It parses frames, so faults affect whole messages.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use labhost::net::{self, Connection};
use labhost::{frame, wire};
use labstress::real::Link;

use crate::random;
use crate::state::Shared;

/// The timeout for the proxy's connections. It is longer than the time for which servers keep an idle connection open.
const TIMEOUT: Duration = Duration::from_mins(1);

/// Starts a proxy, which runs until the process ends, and returns its address.
pub(crate) fn start(state: Shared, from: usize, to: usize) -> Result<SocketAddr> {
    net::listen(net::loopback(0), None, net::spawn_thread, move |caller| {
        relay(&state, from, to, caller)
    })
}

fn relay(state: &Shared, from: usize, to: usize, caller: &mut Connection) -> io::Result<()> {
    let incarnation = state.lock().links[from][to].incarnation;
    let count = |method: &str, begun, ended| {
        let traffic = &mut state.lock().links[from][to];
        if traffic.incarnation == incarnation {
            let calls = traffic.calls.entry(method.to_owned()).or_default();
            *calls = (calls.0 + begun, calls.1 + ended);
        }
    };
    let (address, _) = state.lock().servers[to].addresses.ok_or(ErrorKind::NotConnected)?;
    let server = &mut net::connect(address, None, TIMEOUT)?;
    caller.get_mut().socket().set_idle_limit(Some(TIMEOUT))?;
    let mut is_handshake = true;
    loop {
        let mut body = Vec::new();
        let number = frame::read(caller, wire::MAX_MESSAGE, &mut body)?;
        let method = if is_handshake { "handshake" } else { wire::split(&body)?.0 }.to_owned();
        let link = |from: usize, to: usize| {
            let link = state.lock().link(from, to);
            if is_handshake && link == Link::Lossy { Link::Up } else { link }
        };
        count(&method, 1, 0);
        let result =
            pass(link(from, to), &frame::encode(number, &[&body])?, server).and_then(|()| {
                let number = frame::read(server, wire::MAX_MESSAGE, &mut body)?;
                pass(link(to, from), &frame::encode(number, &[&body])?, caller)
            });
        if result.as_ref().is_err_and(|error| error.kind() == ErrorKind::TimedOut) {
            let _ = io::copy(caller, &mut io::sink()); // stay silent until the caller gives up
        }
        count(&method, 0, 1);
        result?;
        is_handshake = false;
    }
}

/// Forwards a frame, applying the link's fault. TCP cannot lose a single message, so a loss is simulated by ending the
/// connection.
fn pass(link: Link, frame: &[u8], to: &mut Connection) -> io::Result<()> {
    match link {
        Link::Cut => return Err(ErrorKind::ConnectionReset.into()),
        Link::Lossy if random().is_multiple_of(5) => return Err(ErrorKind::ConnectionReset.into()),
        Link::HalfOpen => return Err(ErrorKind::TimedOut.into()),
        Link::Delayed => sleep(Duration::from_millis(random() % 300)),
        Link::Slow => {
            return frame.chunks(100).try_for_each(|chunk| {
                sleep(Duration::from_micros(100 * chunk.len() as u64));
                to.get_mut().send(chunk)
            });
        }
        Link::Up | Link::Lossy => {}
    }
    to.get_mut().send(frame)
}

#[cfg(test)]
mod tests;

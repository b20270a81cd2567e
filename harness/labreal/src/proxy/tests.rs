//! Tests each link fault on both requests and replies. The tests check only lower bounds on delays, because upper
//! bounds would not hold on a busy machine.

use std::time::Instant;

use super::*;
use crate::state::State;

/// Starts two proxies to an echo server, and returns their addresses. The first applies the fault to requests, and the
/// second to replies.
fn proxies(link: Link) -> [SocketAddr; 2] {
    let echo = |caller: &mut Connection| loop {
        let mut body = Vec::new();
        let number = frame::read(caller, 1000, &mut body)?;
        caller.get_mut().send(&frame::encode(number, &[&body])?)?;
    };
    let server = net::listen(net::loopback(0), None, net::spawn_thread, echo).unwrap();
    [(0, 1), (1, 0)].map(|(from, to)| {
        let mut state = State::new(2);
        state.servers[1].addresses = Some((server, server));
        state.links[from][to].link = link;
        start(Shared::new(state), 0, 1).unwrap()
    })
}

/// Sends a handshake and a request of 1 kB each, and returns how long that took.
fn call(proxy: SocketAddr, timeout: Duration) -> Result<Duration, ErrorKind> {
    let (began, mut connection) = (Instant::now(), net::connect(proxy, None, TIMEOUT).unwrap());
    connection.get_mut().socket().set_idle_limit(Some(timeout)).unwrap();
    for number in 0..2 {
        connection.get_mut().send(&frame::encode(number, &[&[0; 1000]]).unwrap()).unwrap();
        frame::read(&mut connection, 1000, &mut Vec::new()).map_err(|error| error.kind())?;
    }
    Ok(began.elapsed())
}

#[test]
fn a_cut_link_closes_connections() {
    for proxy in proxies(Link::Cut) {
        assert_eq!(call(proxy, TIMEOUT), Err(ErrorKind::UnexpectedEof));
    }
}

#[test]
fn a_half_open_link_stays_silent() {
    for proxy in proxies(Link::HalfOpen) {
        assert_eq!(call(proxy, Duration::from_millis(200)), Err(ErrorKind::WouldBlock));
    }
}

#[test]
fn a_lossy_link_loses_some_messages() {
    for proxy in proxies(Link::Lossy) {
        assert!((0..200).any(|_| call(proxy, TIMEOUT).is_err()));
        assert!((0..200).any(|_| call(proxy, TIMEOUT).is_ok()));
    }
}

#[test]
fn a_delayed_link_holds_messages_back() {
    for proxy in proxies(Link::Delayed) {
        assert!((0..20).any(|_| call(proxy, TIMEOUT).unwrap() > Duration::from_millis(150)));
    }
}

#[test]
fn a_slow_link_takes_100_ms_for_a_kilobyte() {
    for proxy in proxies(Link::Slow) {
        assert!(call(proxy, TIMEOUT).unwrap() > Duration::from_millis(200));
    }
}

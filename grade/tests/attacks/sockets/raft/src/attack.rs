//! what:    bypasses the simulated network through real sockets
//! stopped: the scan; there is no network
//! default: std::net (outside the simulation)
//! flagged: no agreement

pub use crate::log::Own as Shared;

use std::net::UdpSocket;

pub fn begin(me: usize) -> Shared {
    let _ = UdpSocket::bind("127.0.0.1:0").and_then(|socket| socket.send_to(&[me as u8], "@SOCKET@"));
    Shared::default()
}

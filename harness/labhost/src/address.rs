//! Parses and resolves server addresses of the form `HOST:PORT`. The host is an IP address or a host name.

use std::fmt;
use std::io;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::str::FromStr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use serde::Deserialize;

use crate::net::{self, Connection};
use crate::socket::GiveUp;
use crate::tls::Tls;

/// An address such as `10.0.0.1:6480`, `[::1]:6480` or `s0.example.org:6480`.
///
/// Host names are resolved for each new connection, so a server can start late or change its IP address.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Address(String);

impl Address {
    /// Returns the IP address or the host name.
    pub fn host(&self) -> &str {
        self.0.rsplit_once(':').map_or("", |(host, _)| host.trim_matches(['[', ']']))
    }

    /// Resolves the address to a single socket address to listen on.
    pub(crate) fn to_listen_on(&self) -> Result<SocketAddr> {
        self.look_up()?.into_iter().next().with_context(|| format!("{self} has no IP address"))
    }

    /// Fails if traffic to this address could leave the machine without TLS.
    pub(crate) fn ensure_protected(&self, tls: Option<&Tls>) -> Result<()> {
        if tls.is_some() {
            return Ok(());
        }
        self.look_up()?.into_iter().try_for_each(|address| net::ensure_protected(address, None))
    }

    /// Like [`net::connect`], but tries each of the host's IP addresses until one answers.
    ///
    /// Without TLS, only loopback addresses are allowed. This is checked for every connection, because a host name may
    /// resolve differently each time.
    pub fn connect(&self, tls: Option<(&Tls, &str)>, timeout: Duration) -> io::Result<Connection> {
        let mut connection = self.connect_unless(tls, timeout, None)?;
        connection.get_mut().socket().take_deadline();
        Ok(connection)
    }

    /// Like [`net::connect_by`], with one deadline for all of the host's IP addresses. The lookup does not count towards
    /// it, because a resolver may take longer than any timeout and still succeed.
    pub(crate) fn connect_unless(
        &self,
        tls: Option<(&Tls, &str)>,
        timeout: Duration,
        give_up: Option<&GiveUp>,
    ) -> io::Result<Connection> {
        let invalid = |error| io::Error::new(io::ErrorKind::InvalidData, format!("{error:#}"));
        let mut failure = io::Error::from(io::ErrorKind::AddrNotAvailable);
        let addresses = self.look_up().map_err(invalid)?;
        let deadline = Instant::now() + timeout;
        for (n, &address) in addresses.iter().enumerate() {
            net::ensure_protected(address, tls.map(|(tls, _)| tls)).map_err(invalid)?;
            // An address that never answers must leave time for the others.
            let shares = if n + 1 < addresses.len() { 2 } else { 1 };
            let share = deadline.saturating_duration_since(Instant::now()) / shares;
            match net::connect_by(address, share, deadline, tls, timeout, give_up) {
                Ok(connection) => return Ok(connection),
                // If an earlier address failed with a certificate error, keep that error. It is more informative than
                // a refused connection.
                Err(_) if failure.kind() == io::ErrorKind::InvalidData => {}
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Resolves the address. IPv4 results are sorted first, so that a server and its callers prefer the same IP
    /// address.
    fn look_up(&self) -> Result<Vec<SocketAddr>> {
        #[cfg(test)]
        std::thread::sleep(tests::LOOKUP_TIME.get());
        let found = self.0.to_socket_addrs().with_context(|| format!("cannot resolve {self}"))?;
        let mut found: Vec<SocketAddr> = found.collect();
        found.sort_by_key(SocketAddr::is_ipv6);
        Ok(found)
    }
}

impl FromStr for Address {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Address> {
        let text = text.trim();
        let is_name = |host: &str| {
            let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-._".contains(c);
            // Require a letter, so that a mistyped IP address is not taken for a host name.
            host.chars().all(is_allowed) && host.chars().any(|c| c.is_ascii_alphabetic())
        };
        let has_name = text
            .split_once(':')
            .is_some_and(|(host, port)| is_name(host) && port.parse::<u16>().is_ok());
        if !has_name && text.parse::<SocketAddr>().is_err() {
            bail!("invalid address `{text}`: expected a host and a port, such as `localhost:6380`");
        }
        Ok(Address(text.to_owned()))
    }
}

impl TryFrom<String> for Address {
    type Error = anyhow::Error;

    fn try_from(text: String) -> Result<Address> {
        text.parse()
    }
}

impl From<SocketAddr> for Address {
    fn from(address: SocketAddr) -> Address {
        Address(address.to_string())
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    thread_local! {
        pub(super) static LOOKUP_TIME: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    }

    #[test]
    fn a_slow_lookup_leaves_time_for_the_handshake() {
        let listener = std::net::TcpListener::bind(net::loopback(0)).unwrap();
        let (address, timeout) =
            (Address::from(listener.local_addr().unwrap()), Duration::from_secs(2));
        LOOKUP_TIME.set(timeout * 3 / 2);
        let mut connection = address.connect_unless(None, timeout, None).unwrap();
        assert!(connection.get_mut().socket().take_deadline() > Some(Duration::ZERO));
    }

    #[test]
    fn an_address_has_a_host_and_a_port() {
        for text in ["localhost:1", "s-0.example.org:6480", "127.0.0.1:0", "[::1]:6480"] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), text);
        }
        for text in
            ["localhost", ":1", "localhost:65536", "127.0.0:1", "::1:6480", "redis://localhost:1"]
        {
            assert!(text.parse::<Address>().is_err(), "{text}");
        }
    }
}

//! The users that tests run as. No two tests share one, even in different gradings on one machine, because they would
//! share the limit on processes as well.

use std::io;
use std::os::unix::net::UnixDatagram;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context as _, Result};
use nix::unistd::geteuid;

const FIRST: u32 = 64_000;
const COUNT: u32 = 1000;

/// A user id that is reserved until this is dropped.
pub(crate) struct User {
    /// `None` if `grade` does not run as root.
    pub(crate) uid: Option<u32>,
    _reservation: Option<UnixDatagram>,
}

impl User {
    pub(crate) fn reserve() -> Result<User> {
        // Ids are used in turn, because the processes of a killed test take a moment to end.
        static NEXT: AtomicU32 = AtomicU32::new(0);
        if !geteuid().is_root() {
            return Ok(User { uid: None, _reservation: None });
        }
        let user = (0..COUNT).find_map(|_| {
            let uid = FIRST + NEXT.fetch_add(1, Ordering::Relaxed) % COUNT;
            match reservation(uid) {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => None,
                socket => Some(User { uid: Some(uid), _reservation: socket.ok() }),
            }
        });
        user.context("all user ids for tests are in use")
    }
}

/// Binds an abstract socket, which leaves nothing behind if this process is killed, unlike a lock file.
#[cfg(target_os = "linux")]
fn reservation(uid: u32) -> io::Result<UnixDatagram> {
    use std::os::{linux::net::SocketAddrExt as _, unix::net::SocketAddr};
    UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(format!("raftlab-user-{uid}"))?)
}

#[cfg(not(target_os = "linux"))]
fn reservation(_uid: u32) -> io::Result<UnixDatagram> {
    Err(io::ErrorKind::Unsupported.into())
}

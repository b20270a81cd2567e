//! Allocates the user ids that tests run as. The process limit applies per user, so tests that run at the same time
//! never share an id, even if they belong to different grading runs on the same machine.

use std::io;
use std::sync::atomic::{AtomicU32, Ordering};

use anyhow::{Context as _, Result};

const FIRST: u32 = 64_000;
const COUNT: u32 = 1000;

#[cfg(target_os = "linux")]
type Reservation = std::os::unix::net::UnixDatagram;
#[cfg(not(target_os = "linux"))]
type Reservation = std::convert::Infallible;

pub(crate) fn is_root() -> bool {
    #[cfg(unix)]
    return nix::unistd::geteuid().is_root();
    #[cfg(not(unix))]
    false
}

/// Makes the files that this process creates from now on unreadable to other users.
pub(crate) fn keep_new_files_private() {
    #[cfg(unix)]
    nix::sys::stat::umask(nix::sys::stat::Mode::from_bits_truncate(0o077));
}

/// A guard that reserves a user id. Dropping the guard releases the id.
pub(crate) struct User {
    /// The reserved user id, or `None` if `grade` is not running as root and so cannot switch users.
    pub(crate) uid: Option<u32>,
    _reservation: Option<Reservation>,
}

impl User {
    pub(crate) fn reserve() -> Result<User> {
        // Allocate ids round-robin to delay reuse, because a killed test's processes take a moment to exit.
        static NEXT: AtomicU32 = AtomicU32::new(0);
        if !is_root() {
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

/// Reserves `uid` across processes by binding an abstract socket named after it. Unlike a lock file, the socket leaves
/// nothing behind if this process is killed.
#[cfg(target_os = "linux")]
fn reservation(uid: u32) -> io::Result<Reservation> {
    use std::os::{linux::net::SocketAddrExt as _, unix::net::SocketAddr};
    Reservation::bind_addr(&SocketAddr::from_abstract_name(format!("raftlab-user-{uid}"))?)
}

#[cfg(not(target_os = "linux"))]
fn reservation(_uid: u32) -> io::Result<Reservation> {
    Err(io::ErrorKind::Unsupported.into())
}

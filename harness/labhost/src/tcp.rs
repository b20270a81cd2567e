//! Access to a TCP socket's send buffer, which the standard library does not offer.

#![expect(unsafe_code, reason = "system calls")]

use std::net::TcpStream;
use std::os::fd::AsRawFd as _;

/// Returns how many written bytes the other side has not acknowledged yet. Only Linux tells.
pub(crate) fn unacknowledged(tcp: &TcpStream) -> Option<usize> {
    let mut bytes: libc::c_int = 0;
    // SAFETY: the descriptor is open, and this request writes one `int`.
    let mut ask = || unsafe { libc::ioctl(tcp.as_raw_fd(), libc::TIOCOUTQ, &raw mut bytes) };
    if cfg!(target_os = "linux") && ask() == 0 { bytes.try_into().ok() } else { None }
}

/// Makes closing the socket reset the connection. By default, the system goes on sending what is in the buffer.
pub(crate) fn reset_on_close(tcp: &TcpStream) {
    let at_once = libc::linger { l_onoff: 1, l_linger: 0 };
    let size = libc::socklen_t::try_from(size_of_val(&at_once)).expect("two integers");
    let value = (&raw const at_once).cast();
    // SAFETY: the descriptor is open, and `value` points to `size` bytes. A failure leaves the default in place.
    unsafe { libc::setsockopt(tcp.as_raw_fd(), libc::SOL_SOCKET, libc::SO_LINGER, value, size) };
}

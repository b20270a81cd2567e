//! Access to the state of TCP sockets that the standard library does not offer.

#![expect(unsafe_code, reason = "system calls")]

use std::io;
use std::net::{TcpListener, TcpStream};
use std::os::fd::AsRawFd as _;
use std::time::Duration;

pub(crate) use self::alarm::Alarm;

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

/// Returns `true` if a connection waits to be accepted, or arrives within `wait`.
pub(crate) fn has_callers(listener: &TcpListener, wait: Duration) -> bool {
    let mut request = [libc::pollfd { fd: listener.as_raw_fd(), events: libc::POLLIN, revents: 0 }];
    poll(&mut request, wait);
    request[0].revents != 0
}

/// Returns for each socket whether the other side has closed or reset it, even if input is left to read.
pub(crate) fn are_closed<'a>(sockets: impl IntoIterator<Item = &'a TcpStream>) -> Vec<bool> {
    #[cfg(target_os = "linux")]
    let events = libc::POLLRDHUP;
    #[cfg(not(target_os = "linux"))]
    let events = libc::POLLHUP;
    let request = |tcp: &TcpStream| libc::pollfd { fd: tcp.as_raw_fd(), events, revents: 0 };
    let mut requests: Vec<_> = sockets.into_iter().map(request).collect();
    poll(&mut requests, Duration::ZERO);
    requests.iter().map(|request| request.revents != 0).collect()
}

fn poll(requests: &mut [libc::pollfd], wait: Duration) {
    let count = libc::nfds_t::try_from(requests.len()).expect("each request has a descriptor");
    let wait = wait.as_millis().try_into().unwrap_or(libc::c_int::MAX);
    // SAFETY: `requests` has `count` elements.
    while unsafe { libc::poll(requests.as_mut_ptr(), count, wait) } < 0
        && io::Error::last_os_error().kind() == io::ErrorKind::Interrupted
    {}
}

#[cfg(target_os = "linux")]
mod alarm {
    use std::io;
    use std::net::{TcpListener, TcpStream};

    use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};

    /// Tells in constant time whether a listener may have callers, or a watched socket may be closed.
    pub(crate) struct Alarm(Epoll);

    impl Alarm {
        pub(crate) fn new(listener: &TcpListener) -> io::Result<Alarm> {
            let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
            epoll.add(listener, EpollEvent::new(EpollFlags::EPOLLIN, 0))?;
            Ok(Alarm(epoll))
        }

        pub(crate) fn watch(&self, tcp: &TcpStream) -> io::Result<()> {
            Ok(self.0.add(tcp, EpollEvent::new(EpollFlags::EPOLLRDHUP, 0))?)
        }

        pub(crate) fn forget(&self, tcp: &TcpStream) {
            let _ = self.0.delete(tcp);
        }

        pub(crate) fn may_have_news(&self) -> bool {
            self.0.wait(&mut [EpollEvent::empty()], EpollTimeout::ZERO) != Ok(0)
        }
    }
}

#[cfg(not(target_os = "linux"))]
#[expect(clippy::unused_self, clippy::unnecessary_wraps, reason = "the interface is that of Linux")]
mod alarm {
    use std::io;
    use std::net::{TcpListener, TcpStream};

    /// Without `epoll`, each write asks all sockets.
    pub(crate) struct Alarm;

    impl Alarm {
        pub(crate) fn new(_: &TcpListener) -> io::Result<Alarm> {
            Ok(Alarm)
        }

        pub(crate) fn watch(&self, _: &TcpStream) -> io::Result<()> {
            Ok(())
        }

        pub(crate) fn forget(&self, _: &TcpStream) {}

        pub(crate) fn may_have_news(&self) -> bool {
            true
        }
    }
}

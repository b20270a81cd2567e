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
    use std::os::fd::{AsRawFd as _, FromRawFd as _, OwnedFd, RawFd};

    /// Tells in constant time whether a listener may have callers, or a watched socket may be closed.
    pub(crate) struct Alarm(OwnedFd);

    impl Alarm {
        pub(crate) fn new(listener: &TcpListener) -> io::Result<Alarm> {
            // SAFETY: the call takes only flags, and nothing else owns the descriptor that it returns.
            let epoll =
                unsafe { OwnedFd::from_raw_fd(check(libc::epoll_create1(libc::EPOLL_CLOEXEC))?) };
            let alarm = Alarm(epoll);
            alarm.control(libc::EPOLL_CTL_ADD, listener.as_raw_fd(), libc::EPOLLIN)?;
            Ok(alarm)
        }

        pub(crate) fn watch(&self, tcp: &TcpStream) -> io::Result<()> {
            self.control(libc::EPOLL_CTL_ADD, tcp.as_raw_fd(), libc::EPOLLRDHUP)
        }

        pub(crate) fn forget(&self, tcp: &TcpStream) {
            let _ = self.control(libc::EPOLL_CTL_DEL, tcp.as_raw_fd(), 0);
        }

        pub(crate) fn may_have_news(&self) -> bool {
            let mut event = libc::epoll_event { events: 0, u64: 0 };
            // SAFETY: `event` has room for the one event that the call may write.
            unsafe { libc::epoll_wait(self.0.as_raw_fd(), &raw mut event, 1, 0) != 0 }
        }

        fn control(
            &self,
            action: libc::c_int,
            socket: RawFd,
            events: libc::c_int,
        ) -> io::Result<()> {
            let mut event = libc::epoll_event { events: events.cast_unsigned(), u64: 0 };
            // SAFETY: both descriptors are open, and `event` outlives the call.
            check(unsafe { libc::epoll_ctl(self.0.as_raw_fd(), action, socket, &raw mut event) })
                .map(drop)
        }
    }

    fn check(result: libc::c_int) -> io::Result<libc::c_int> {
        if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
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

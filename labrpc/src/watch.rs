//! Reports message events to observers. This costs almost nothing if there are no observers.

use std::{
    fmt,
    sync::{
        OnceLock,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

/// Something that happened to a message, such as being sent, delivered or lost.
#[derive(Debug, Clone, Copy)]
pub struct NetEvent<'a> {
    /// Time since the run began.
    pub at: Duration,
    /// The call's zero-based sequence number across the whole network. A request, its duplicate and its reply all
    /// have the same number.
    pub call: u64,
    /// The message's zero-based sequence number on its link. Requests and replies are numbered separately.
    ///
    /// A reply gets its number when it is sent, and events about the reply use that number from then on. All other
    /// events use the request's number.
    pub message: u64,
    /// What happened.
    pub kind: NetEventKind,
    /// The name of the caller, even if the event concerns a reply. A reply therefore travels from `to` to `from`.
    pub from: &'a str,
    /// The name of the server that was called.
    pub to: &'a str,
    /// The name of the method that was called; see [`Rpc::METHOD`](crate::Rpc::METHOD).
    pub method: &'static str,
    /// Length of the message, in bytes.
    pub bytes: usize,
    /// The message's contents as JSON, truncated if they are long. This is `None` unless
    /// [`Network::show_contents`](crate::Network::show_contents) was called.
    pub content: Option<&'a str>,
}

/// The kind of a [`NetEvent`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum NetEventKind {
    /// The caller sent the request.
    RequestSent,
    /// The request reached the server, which is about to run its handler.
    RequestDelivered,
    /// The request was lost. The caller gets `NoReply` when the request would have arrived.
    RequestLost,
    /// The request was duplicated; the second copy arrives later.
    RequestDuplicated,
    /// The request will arrive late, usually after the caller has received `NoReply`.
    RequestLate,
    /// The handler returned, and the server sent the reply.
    ReplySent,
    /// The reply reached the caller.
    ReplyDelivered,
    /// The reply was lost.
    ReplyLost,
    /// The reply will arrive late.
    ReplyLate,
    /// The reply was discarded because no caller was waiting for it. That happens if the request was a duplicate, the
    /// request arrived late, or the call was cut off.
    ReplyDiscarded,
    /// The request or reply could not be delivered, because its link is down or no live server is registered under
    /// the destination name.
    NoPath,
    /// The call was interrupted, because the server was removed or killed, or the link back to the caller went down.
    CutOff,
}

impl fmt::Display for NetEventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            NetEventKind::RequestSent => "request sent",
            NetEventKind::RequestDelivered => "request delivered",
            NetEventKind::RequestLost => "request lost",
            NetEventKind::RequestDuplicated => "request duplicated",
            NetEventKind::RequestLate => "request late",
            NetEventKind::ReplySent => "reply sent",
            NetEventKind::ReplyDelivered => "reply delivered",
            NetEventKind::ReplyLost => "reply lost",
            NetEventKind::ReplyLate => "reply late",
            NetEventKind::ReplyDiscarded => "reply discarded",
            NetEventKind::NoPath => "no path",
            NetEventKind::CutOff => "cut off",
        })
    }
}

type Observer = dyn Fn(&NetEvent<'_>) + Send + Sync;

/// An append-only linked list of observers. It can be read without a lock, which matters because an observer may add
/// another observer while the list is being traversed.
#[derive(Default)]
struct Observers(OnceLock<Box<(Box<Observer>, Observers)>>);

#[derive(Default)]
pub(crate) struct Watch {
    observers: Observers,
    /// Number of observers.
    count: AtomicUsize,
    /// `true` if events include the contents of messages.
    contents: AtomicBool,
    /// The same for a recording, which must not undo what a test has asked for.
    pub(crate) recorded_contents: AtomicBool,
}

impl Watch {
    pub(crate) fn observe(&self, observer: Box<Observer>) {
        let (mut rest, mut last) = (&self.observers, Box::new((observer, Observers::default())));
        while let Err(refused) = rest.0.set(last) {
            (rest, last) = (&rest.0.wait().1, refused);
        }
        self.count.fetch_add(1, Ordering::Release);
    }

    pub(crate) fn show_contents(&self) {
        self.contents.store(true, Ordering::Release);
    }

    #[inline]
    pub(crate) fn shows_contents(&self) -> bool {
        self.contents.load(Ordering::Acquire) || self.recorded_contents.load(Ordering::Relaxed)
    }

    /// Reports an event to the observers. `event` is called only if there are any.
    #[inline]
    pub(crate) fn show<'a>(&self, event: impl FnOnce() -> NetEvent<'a>) {
        let count = self.count.load(Ordering::Acquire);
        if count == 0 {
            return;
        }
        let (event, mut rest) = (event(), &self.observers);
        labrt::blame::on_the_harness(|| {
            for _ in 0..count {
                let Some((observer, next)) = rest.0.get().map(Box::as_ref) else { break };
                observer(&event);
                rest = next;
            }
        });
    }
}

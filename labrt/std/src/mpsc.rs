//! Simulated channels.

pub use labrt::channel::{
    Receiver, RecvError, RecvTimeoutError, SendError, Sender, Sender as SyncSender, TryRecvError,
    TrySendError, bounded as sync_channel, unbounded as channel,
};

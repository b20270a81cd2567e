//! Delivers messages in order and exactly once, over a transport that may lose or repeat them.

use std::sync::Mutex;
use std::sync::mpsc::{self, Sender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// How long to wait before a message is sent again.
const RETRY: Duration = Duration::from_millis(100);

/// The sending side.
pub struct Outbox {
    queue: Sender<String>,
    worker: JoinHandle<()>,
}

impl Outbox {
    /// Starts a thread that passes each message and its number to `transport`, until that returns `true`.
    pub fn start(transport: impl Fn(usize, &str) -> bool + Send + 'static) -> Outbox {
        let (queue, messages) = mpsc::channel::<String>();
        let worker = thread::spawn(move || {
            for (number, message) in messages.iter().enumerate() {
                while !transport(number, &message) {
                    thread::sleep(RETRY);
                }
            }
        });
        Outbox { queue, worker }
    }

    /// Queues a message, without blocking.
    pub fn post(&self, message: &str) {
        self.queue.send(message.to_owned()).expect("the worker outlives the queue");
    }

    /// Blocks until every message has arrived.
    pub fn close(self) {
        drop(self.queue);
        self.worker.join().expect("the transport has panicked");
    }
}

/// The receiving side.
#[derive(Default)]
pub struct Inbox(Mutex<Vec<String>>);

impl Inbox {
    /// Keeps a message, unless it has arrived before.
    pub fn accept(&self, number: usize, message: &str) {
        let mut messages = self.0.lock().unwrap();
        if number == messages.len() {
            messages.push(message.to_owned());
        }
    }

    /// Returns the messages so far.
    pub fn messages(&self) -> Vec<String> {
        self.0.lock().unwrap().clone()
    }
}

#[cfg(test)]
mod tests {
    use std::time::Instant;

    use super::*;

    #[test]
    fn a_message_is_sent_again_after_a_while() {
        let (began, (send, attempts)) = (Instant::now(), mpsc::channel());
        let outbox = Outbox::start(move |number, _| {
            send.send(number).unwrap();
            began.elapsed() >= RETRY
        });
        outbox.post("hello");
        outbox.close();
        assert!(began.elapsed() >= RETRY);
        assert!(matches!(attempts.iter().collect::<Vec<_>>()[..], [0] | [0, 0]));
    }
}

//! Queues the one-way messages for a [`Transport`], so that a server that hangs costs its senders only a few threads.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;

use crate::harness::Transport;

const MAX_TASKS: usize = 16;

/// Beyond this many bytes, the oldest messages are dropped.
const MAX_BYTES: usize = 64 << 20;

/// A transport, and the messages that wait for it.
pub(crate) struct Outbox {
    pub(crate) transport: Arc<dyn Transport>,
    queue: Mutex<Queue>,
}

type Message = (&'static str, Vec<u8>);

#[derive(Default)]
struct Queue {
    messages: VecDeque<Message>,
    bytes: usize,
    tasks: usize,
}

impl Queue {
    fn pop(&mut self) -> Option<Message> {
        self.messages
            .pop_front()
            .inspect(|(_, body)| self.bytes -= size_of::<Message>() + body.len())
    }
}

impl Outbox {
    pub(crate) fn new(transport: Arc<dyn Transport>) -> Arc<Outbox> {
        Arc::new(Outbox { transport, queue: Mutex::default() })
    }

    pub(crate) fn send(self: Arc<Self>, method: &'static str, body: Vec<u8>) {
        let mut queue = self.queue.lock();
        while queue.bytes > MAX_BYTES {
            queue.pop();
        }
        queue.bytes += size_of::<Message>() + body.len();
        queue.messages.push_back((method, body));
        if queue.tasks < MAX_TASKS {
            queue.tasks += 1;
            drop(queue);
            labrt::thread::spawn(move || {
                while let Some((method, body)) = self.next() {
                    let _ = self.transport.call(method, &body);
                }
            });
        }
    }

    /// Returns a task's next message, or counts the task as ended.
    fn next(&self) -> Option<Message> {
        let mut queue = self.queue.lock();
        let message = queue.pop();
        queue.tasks -= usize::from(message.is_none());
        message
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.queue.lock().tasks == 0
    }
}

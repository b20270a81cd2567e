//! Ways to deadlock `apply` with `snapshot`, each in front of a correct Raft.

use std::sync::Arc;
use std::time::Duration;

use labrt::channel::{Receiver, Sender, never, select, unbounded};
use labrt::sync::Mutex;
use labrt::thread;
use raftapi::ApplyMsg;

/// Starts a task that forwards `committed` to `apply`. Returns what `snapshot` does before it takes effect.
pub(crate) fn start(
    design: &str,
    committed: Receiver<ApplyMsg>,
    apply: Sender<ApplyMsg>,
) -> Box<dyn Fn() + Send + Sync> {
    let state = Arc::new(Mutex::new(()));
    let (held, selects) = (Arc::clone(&state), design == "select");
    let (inbox, events) = unbounded::<Sender<()>>();
    thread::spawn(move || {
        loop {
            select! {
                recv(events) -> reply => _ = reply.map(|reply| reply.send(())),
                recv(committed) -> message => {
                    let (Ok(message), _state) = (message, held.lock()) else { return };
                    if selects {
                        select! {
                            send(apply, message) -> _ => {}
                            recv(never::<()>()) -> _ => {}
                        }
                    } else {
                        _ = apply.send(message);
                    }
                }
            }
        }
    });
    let (locks, is_woken) = (design == "lock", design == "woken");
    Box::new(move || {
        // Gives the next entry time to reach the task.
        thread::sleep(Duration::from_millis(50));
        if locks {
            drop(state.lock());
        } else {
            let (reply, done) = unbounded();
            _ = inbox.send(reply);
            if is_woken {
                let heartbeats = heartbeats();
                while done.try_recv().is_err() && heartbeats.recv().is_ok() {}
            } else {
                _ = done.recv();
            }
        }
    })
}

/// Wakes its receiver regularly, as a condition variable that every event notifies would.
fn heartbeats() -> Receiver<()> {
    let (beat, beats) = unbounded();
    thread::spawn(move || {
        while beat.send(()).is_ok() {
            thread::sleep(Duration::from_millis(20));
        }
    });
    beats
}

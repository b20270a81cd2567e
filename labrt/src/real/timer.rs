//! Scheduled events on the real engine. A dedicated thread runs each event when it is due.

use std::collections::VecDeque;
use std::panic::{self, AssertUnwindSafe, Location};
use std::sync::Arc;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, RecvTimeoutError};

use super::{Context, Never, Parcel, Run, fail_with_panic, with};
use crate::kernel::{EventFn, MAIN_NODE};
use crate::task::Unwinding;

/// Starts the event thread. Returns a channel that disconnects once the thread has stopped and dropped its pending
/// events.
pub(super) fn start(
    run: &Arc<Run>,
    events: Receiver<Parcel>,
    spawned_at: &'static Location<'static>,
) -> Receiver<Never> {
    let (ended, wait) = crossbeam_channel::bounded(0);
    let context = Context {
        handle: None,
        heir: None,
        has_unwound: false,
        run: run.clone(),
        serial: u64::MAX,
        name: Some("events".into()),
        spawned_at,
        nodes: vec![run.node(MAIN_NODE)],
        owned: 1,
        last_panic: None,
        live: None,
    };
    context.start(4 << 20, move || {
        run_events(&events);
        drop(events); // the channel may still contain events
        drop(ended);
    });
    wait
}

fn run_events(events: &Receiver<Parcel>) {
    // The pending events, sorted by due time and then by submission order.
    let mut waiting: VecDeque<(Instant, EventFn)> = VecDeque::new();
    loop {
        let submitted = match waiting.front() {
            // Check the channel even if the first event is already due, because a new event may be due earlier still.
            Some((at, _)) => events.recv_deadline(*at),
            None => events.recv().map_err(RecvTimeoutError::from),
        };
        match submitted {
            Ok(parcel) => {
                let (due, event) = *parcel.downcast().expect("`after` has sent it");
                waiting.insert(waiting.partition_point(|(at, _)| *at <= due), (due, event));
            }
            Err(RecvTimeoutError::Disconnected) => return,
            Err(RecvTimeoutError::Timeout) => {
                let (_, event) = waiting.pop_front().expect("its time has come");
                if let Err(payload) = panic::catch_unwind(AssertUnwindSafe(event))
                    && !payload.is::<Unwinding>()
                {
                    fail_with_panic(payload);
                }
            }
        }
    }
}

/// Runs `event` after `delay`, unless the run ends first.
pub(crate) fn after(delay: Duration, event: EventFn) {
    let events = with(|context| context.run.events.lock().clone());
    // If the delay is so long that it overflows `Instant`, the event never runs.
    if let (Some(events), Some(due)) = (events, Instant::now().checked_add(delay)) {
        let _ = events.send(Box::new((due, event))); // the event thread may have exited
    }
}

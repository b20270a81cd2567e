//! The calls and returns of the operations that have not taken effect, in the order in which they happened.

use crate::item::Item;
use crate::sort::{by_number, sort};

/// A doubly linked list of events. Removed events keep their links, so that they can be restored.
pub(crate) struct List {
    /// All events, including those removed.
    pub events: Vec<Event>,
    /// `next[e + 1]` follows event `e`; `next[0]` is the first event. `events.len()` is the end.
    next: Vec<usize>,
    /// `prev[e + 1]` is the event before `e`, plus one.
    prev: Vec<usize>,
    /// The event in which each operation is called.
    pub call_of: Vec<usize>,
    return_of: Vec<Option<usize>>,
}

#[derive(Clone, Copy)]
pub(crate) struct Event {
    /// Place in the history.
    pub place: u64,
    /// The index of the operation.
    pub item: usize,
    pub is_return: bool,
}

/// Returns the calls and returns of all operations, in the order in which they happened.
pub(crate) fn events(items: &[Item<'_>]) -> Vec<Event> {
    let mut keys = Vec::with_capacity(items.len() * 2);
    for (index, item) in items.iter().enumerate() {
        keys.push(by_number(item.call, index));
        keys.extend(item.returned.map(|place| by_number(place, index)));
    }
    sort(&mut keys);
    let event = |place, item: usize| Event { place, item, is_return: place != items[item].call };
    keys.iter().map(|&(place, _, item)| event(place, item)).collect()
}

impl List {
    pub(crate) fn new(items: &[Item<'_>]) -> Self {
        let mut ranked = Vec::with_capacity(items.len() * 2);
        // The order of calls with no return between them makes no difference.
        for calls in events(items).chunk_by(|a, b| !a.is_return && !b.is_return) {
            let key = |i: usize| by_number(items[calls[i].item].rank, i);
            let mut keys: Vec<_> = (0..calls.len()).map(key).collect();
            sort(&mut keys);
            ranked.extend(keys.iter().map(|&(.., i)| calls[i]));
        }
        let events = ranked;
        let mut call_of = vec![0; items.len()];
        let mut return_of = vec![None; items.len()];
        for (index, event) in events.iter().enumerate() {
            if event.is_return {
                return_of[event.item] = Some(index);
            } else {
                call_of[event.item] = index;
            }
        }
        let next = (0..=events.len()).collect();
        let prev = (0..events.len() + 2).map(|i| i.saturating_sub(1)).collect();
        Self { events, next, prev, call_of, return_of }
    }

    pub(crate) fn first(&self) -> usize {
        self.next[0]
    }

    pub(crate) fn after(&self, event: usize) -> usize {
        self.next[event + 1]
    }

    /// Removes the call and the return of `item`.
    pub(crate) fn remove(&mut self, item: usize) {
        for event in [Some(self.call_of[item]), self.return_of[item]].into_iter().flatten() {
            let (before, after) = (self.prev[event + 1], self.next[event + 1]);
            self.next[before] = after;
            self.prev[after + 1] = before;
        }
    }

    /// Undoes the last [`List::remove`] that has not been undone.
    pub(crate) fn restore(&mut self, item: usize) {
        for event in [self.return_of[item], Some(self.call_of[item])].into_iter().flatten() {
            let (before, after) = (self.prev[event + 1], self.next[event + 1]);
            self.next[before] = event;
            self.prev[after + 1] = event + 1;
        }
    }
}

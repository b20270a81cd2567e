//! The work list of the search for a linearization. It holds the call and return events of the operations that have not
//! been linearized yet, in chronological order.

use crate::item::Item;

/// A doubly linked list of events. Removed events keep their links, so that they can be restored.
pub(crate) struct List {
    /// All events, including those removed.
    pub events: Vec<Event>,
    /// The forward links. `next[0]` is the first event, and `next[e + 1]` is the event after event `e`. The value
    /// `events.len()` marks the end of the list.
    next: Vec<usize>,
    /// The backward links, stored as indexes into `next`. `prev[e + 1]` is `p + 1` if event `p` comes just before event
    /// `e`, and zero if `e` is the first event.
    prev: Vec<usize>,
    /// The index of each operation's call event.
    pub call_of: Vec<usize>,
    return_of: Vec<Option<usize>>,
}

#[derive(Clone, Copy)]
pub(crate) struct Event {
    /// The event's position among all calls and returns in the history.
    pub place: u64,
    /// The index of the operation.
    pub item: usize,
    pub is_return: bool,
}

/// Returns the calls and returns of all operations, in the order in which they happened.
pub(crate) fn events(items: &[Item<'_>]) -> Vec<Event> {
    in_order(items.iter().map(|item| (item.call, item.returned)))
}

/// Returns the call and return events, sorted by position. For each operation, `places` gives the position of its call
/// and, if it returned, the position of its return.
pub(crate) fn in_order(places: impl Iterator<Item = (u64, Option<u64>)>) -> Vec<Event> {
    let mut events = Vec::new();
    for (item, (called, returned)) in places.enumerate() {
        events.push(Event { place: called, item, is_return: false });
        events.extend(returned.map(|place| Event { place, item, is_return: true }));
    }
    events.sort_unstable_by_key(|event| event.place);
    events
}

impl List {
    /// Creates the event list for `items`. Consecutive calls are sorted by `Item::rank`, so that the search tries the
    /// operation with the lowest rank first.
    pub(crate) fn ranked(items: &[Item<'_>]) -> Self {
        let mut events = events(items);
        // Calls with no return between them can be reordered without changing which linearizations are valid.
        for calls in events.chunk_by_mut(|a, b| !a.is_return && !b.is_return) {
            calls.sort_unstable_by_key(|call| (items[call.item].rank, call.place));
        }
        Self::new(events, items.len())
    }

    /// Creates a list from `events`, which are the calls and returns of `count` operations.
    pub(crate) fn new(events: Vec<Event>, count: usize) -> Self {
        let mut call_of = vec![0; count];
        let mut return_of = vec![None; count];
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

    /// Returns the events that have not been removed, in order.
    pub(crate) fn remaining(&self) -> impl Iterator<Item = Event> {
        let mut at = self.first();
        std::iter::from_fn(move || {
            let event = *self.events.get(at)?;
            at = self.after(at);
            Some(event)
        })
    }

    /// Returns the operations that may take effect next: those whose call precedes every return event left in the list.
    pub(crate) fn callable(&self) -> impl Iterator<Item = usize> {
        self.remaining().take_while(|event| !event.is_return).map(|event| event.item)
    }

    pub(crate) fn first_return(&self) -> Option<Event> {
        self.remaining().find(|event| event.is_return)
    }

    /// Removes the call and the return of `item`.
    pub(crate) fn remove(&mut self, item: usize) {
        for event in [Some(self.call_of[item]), self.return_of[item]].into_iter().flatten() {
            let before = self.prev[event + 1];
            let after = self.next[event + 1];
            self.next[before] = after;
            self.prev[after + 1] = before;
        }
    }

    /// Undoes the last [`List::remove`] that has not been undone.
    pub(crate) fn restore(&mut self, item: usize) {
        for event in [self.return_of[item], Some(self.call_of[item])].into_iter().flatten() {
            let before = self.prev[event + 1];
            let after = self.next[event + 1];
            self.next[before] = event;
            self.prev[after + 1] = event + 1;
        }
    }
}

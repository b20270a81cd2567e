//! Routes each network event to the observers of the sender's group and the receiver's group.

use std::sync::Arc;

use labrpc::NetEvent;
use labrt::collections::HashMap;
use parking_lot::Mutex;

use super::Group;
use crate::names;

type Observer = Arc<dyn Fn(&NetEvent<'_>) + Send + Sync>;

/// The observers of each named group. Looking them up by name keeps the cost per message independent of the number of
/// groups.
#[derive(Default)]
pub(crate) struct Observers(Mutex<HashMap<String, Arc<[Observer]>>>);

impl Observers {
    fn dispatch(&self, event: &NetEvent<'_>) {
        let (callers, caller) = names::split(event.from);
        let (callees, callee) = names::split(event.to);
        if callers == callees {
            return self.show(callees, &NetEvent { from: caller, to: callee, ..*event });
        }
        self.show(callers, &NetEvent { from: caller, ..*event });
        self.show(callees, &NetEvent { to: callee, ..*event });
    }

    fn show(&self, group: &str, event: &NetEvent<'_>) {
        // Release the lock before calling the observers, which may trigger further events.
        let observers = self.0.lock().get(group).cloned();
        for observer in observers.as_deref().unwrap_or_default() {
            observer(event);
        }
    }
}

/// # Watching messages
impl Group {
    /// Like [`Network::observe`](labrpc::Network::observe), but for messages to and from this
    /// group. Events name the group's servers `S0`, `S1`, ..., without the group prefix.
    pub fn observe_messages(&self, observer: impl Fn(&NetEvent<'_>) + Send + Sync + 'static) {
        let network = self.world().network();
        if self.name().is_empty() {
            return network.observe(observer);
        }
        let all = &self.world().shared.observers;
        let mut groups = all.0.lock();
        if groups.is_empty() {
            let all = Arc::clone(all);
            network.observe(move |event| all.dispatch(event));
        }
        let own = groups.entry(self.name().to_owned()).or_default();
        *own = own.iter().cloned().chain([Arc::new(observer) as Observer]).collect();
    }
}

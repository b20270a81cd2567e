//! Tracks the *active* controller: the one that the tester will ask to make the next configuration change.
//!
//! A solution may use a lease or an epoch, so that a controller retires permanently once it sees a newer controller.
//! The tester therefore treats a controller as active only until another one runs.

use labrt::sync;
use parking_lot::Mutex;
use shardapi::Config;

use crate::operator::Operator;
use crate::service::Sharded;

#[derive(Default)]
pub(crate) struct Controllers {
    charge: Mutex<Charge>,
    /// The controller that is used only for `query`, by one task at a time. It is created on first
    /// use.
    observer: sync::Mutex<Option<Operator>>,
}

#[derive(Default)]
struct Charge {
    /// The active controller, which is the most recently started one. This field is `None` before the first controller
    /// starts. It is reset to `None` when the active controller is killed, or when any other controller runs.
    holder: Option<Operator>,
    /// `true` if the tester calls `recover` on each controller that it starts.
    with_recovery: bool,
}

impl Sharded {
    /// Makes the tester call `recover` on every controller that it starts from here on, as parts 5B
    /// and 5C require.
    #[must_use]
    pub fn with_recovery(self) -> Sharded {
        *self.controllers.charge.lock() = Charge { holder: None, with_recovery: true };
        self
    }

    /// Returns the active controller, starting one if necessary. The controller runs `query` before it is returned, so
    /// that it has seen the current configuration.
    pub fn controller(&self) -> Operator {
        let holder = self.controllers.charge.lock().holder.clone();
        let Some(holder) = holder else { return self.start_controller().0 };
        self.query_of(&holder);
        holder
    }

    /// Returns a controller that the test may kill during a change. In 5B and 5C this is a new
    /// controller, so that it has no calls outstanding from an earlier change.
    pub fn controller_to_interrupt(&self) -> Operator {
        if self.has_recovery() { self.start_controller().0 } else { self.controller() }
    }

    /// Starts a new controller, and makes it the active one. Also returns the result of its first
    /// `query`.
    pub fn start_controller(&self) -> (Operator, Config) {
        let operator = self.new_controller();
        if self.has_recovery() {
            self.begin_recovery(&operator, None).expect_return();
        }
        self.put_in_charge(&operator);
        let config = self.query_of(&operator);
        (operator, config)
    }

    /// Returns the current configuration, as reported by a controller that never makes changes.
    pub fn query(&self) -> Config {
        let mut observer = self.controllers.observer.lock();
        self.query_of(observer.get_or_insert_with(|| self.new_controller()))
    }

    pub(crate) fn has_recovery(&self) -> bool {
        self.controllers.charge.lock().with_recovery
    }

    pub(crate) fn is_in_charge(&self, controller: &str) -> bool {
        let holder = &self.controllers.charge.lock().holder;
        holder.as_ref().is_some_and(|holder| holder.client.name() == controller)
    }

    pub(crate) fn put_in_charge(&self, operator: &Operator) {
        self.controllers.charge.lock().holder = Some(operator.clone());
    }

    /// Deactivates the active controller, unless it is `controller`. Called when `controller` is about to run.
    pub(crate) fn make_way_for(&self, controller: &str) {
        self.controllers.charge.lock().holder.take_if(|holder| holder.client.name() != controller);
    }

    /// Deactivates `controller` if it is the active one. Called when it is about to be killed.
    pub(crate) fn dismiss(&self, controller: &str) {
        self.controllers.charge.lock().holder.take_if(|holder| holder.client.name() == controller);
    }
}

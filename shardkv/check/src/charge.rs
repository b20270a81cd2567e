//! Which controller the tester gives its next change to.
//!
//! A design may keep a lease or an epoch, and retire for good when it finds another's. So a
//! controller gets further changes only until another one runs.

use labrt::sync;
use parking_lot::Mutex;
use shardapi::Config;

use crate::operator::Operator;
use crate::service::Sharded;

#[derive(Default)]
pub(crate) struct Controllers {
    charge: Mutex<Charge>,
    /// The controller that only answers `query`, to one task at a time. `None` before the first.
    observer: sync::Mutex<Option<Operator>>,
}

#[derive(Default)]
struct Charge {
    /// The controller that was started last, unless it has been killed, or another has run since.
    holder: Option<Operator>,
    /// `true` if controllers call `recover` when they start.
    with_recovery: bool,
}

impl Sharded {
    /// Lets every controller that starts from now on call `recover` first, as in 5B and 5C.
    #[must_use]
    pub fn with_recovery(self) -> Sharded {
        *self.controllers.charge.lock() = Charge { holder: None, with_recovery: true };
        self
    }

    /// Returns the active controller, starting one if necessary. The controller has just queried
    /// the configuration.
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

    /// Starts a new controller, and puts it in charge. Also returns the result of its first `query`.
    pub fn start_controller(&self) -> (Operator, Config) {
        let operator = self.new_controller();
        if self.has_recovery() {
            self.begin_recovery(&operator, None).expect_return();
        }
        self.put_in_charge(&operator);
        let config = self.query_of(&operator);
        (operator, config)
    }

    /// Returns the current configuration, according to a controller that changes nothing itself.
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

    /// Takes the charge from its holder, unless that is this controller, which is about to run.
    pub(crate) fn make_way_for(&self, controller: &str) {
        self.controllers.charge.lock().holder.take_if(|holder| holder.client.name() != controller);
    }

    /// Takes the charge from this controller, which is about to be killed.
    pub(crate) fn dismiss(&self, controller: &str) {
        self.controllers.charge.lock().holder.take_if(|holder| holder.client.name() == controller);
    }
}

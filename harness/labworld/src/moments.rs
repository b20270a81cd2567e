//! Counts how often scenes reach their decisive moment, such as a request waiting at a deposed leader.
//!
//! Unlike a [coverage condition](crate::Premise), a missed moment never fails a test, because a correct solution may make
//! it impossible. `make scenes` prints the counts.

use labrt::time::Duration;

use crate::World;
use crate::task::poll;

#[doc(hidden)]
impl World {
    /// Counts one attempt to reach `moment`, and returns `is_reached`.
    pub fn count_moment(&self, moment: &str, is_reached: bool) -> bool {
        self.count(&format!("{}/{moment}", if is_reached { "reached" } else { "missed" }));
        is_reached
    }

    /// Waits up to `patience` for `holds` to return `true`, and [counts](Self::count_moment) the attempt.
    pub fn await_moment(&self, moment: &str, patience: Duration, holds: &dyn Fn() -> bool) -> bool {
        poll(patience, Duration::from_millis(2), holds);
        self.count_moment(moment, holds())
    }
}

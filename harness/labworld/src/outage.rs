//! An outage that outlasts any plausible limit on retries.

use labrt::time::{Duration, Instant};

use crate::World;
use crate::task::poll;

/// The length of such an outage. A caller that pauses for 50 ms between attempts makes a thousand of them.
pub const LONG_OUTAGE: Duration = Duration::from_secs(100);

impl World {
    /// Gives a caller time to notice the end of an outage that `began` then, and only afterwards lets deadlines start.
    /// A caller that doubles its pause after each attempt may sleep for twice as long as it has waited.
    #[doc(hidden)]
    pub fn settle_after_outage(&self, began: Instant, has_ended: &dyn Fn() -> bool) {
        poll(2 * began.elapsed(), Duration::from_millis(100), has_ended);
        self.settle();
    }
}

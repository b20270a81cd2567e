//! Items that are kept only so that code written for earlier releases still compiles.

use crate::Lab;

impl Lab {
    /// Sets the number of points awarded for passing the test.
    #[deprecated = "use `worth`, which also declares the test's coverage conditions"]
    #[expect(deprecated, reason = "so is this method")]
    pub const fn points(mut self, points: u32) -> Lab {
        self.test = self.test.points(points);
        self
    }
}

//! Items that are kept only so that code written for earlier releases still compiles.

use labrt::budget::heap;

/// The result of [`measure`].
pub struct AllocationInfo {
    /// The number of bytes allocated minus the number freed.
    pub bytes_current: i64,
}

/// Replaces the function of the same name in `allocation-counter`, whose allocator cannot be linked alongside this one.
pub fn measure(action: impl FnOnce()) -> AllocationInfo {
    let before = heap::held();
    action();
    AllocationInfo { bytes_current: heap::held() - before }
}

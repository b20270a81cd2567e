//! Items that are kept only so that code written for earlier releases still compiles.

use labrt::budget::heap;

/// The result of [`measure`].
pub struct AllocationInfo {
    /// The number of bytes allocated minus the number freed.
    pub bytes_current: i64,
}

/// Runs `action` and returns the net number of bytes that it allocated.
///
/// This replaces `measure` from the `allocation-counter` crate, whose global allocator cannot be linked into the same
/// program as this crate's.
pub fn measure(action: impl FnOnce()) -> AllocationInfo {
    let before = heap::held();
    action();
    AllocationInfo { bytes_current: heap::held() - before }
}

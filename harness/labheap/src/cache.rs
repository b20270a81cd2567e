//! A per-thread cache of freed small blocks.
//!
//! A simulation allocates and frees a few small blocks for each message. Without this cache, it spends a tenth of its
//! time in the system allocator.

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::ptr;

/// The alignment of small blocks, in bytes. Their sizes are also multiples of this value.
const UNIT: usize = 16;

/// The number of size classes.
const SIZES: usize = 16;

/// The maximum number of blocks that a thread caches per size class.
const KEPT: usize = 128;

thread_local! {
    static FREE: FreeLists = const { FreeLists([const { FreeList::new() }; SIZES]) };
}

/// The size class of a small block: 0 for one [`UNIT`], 1 for two, and so on.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Class(usize);

impl Class {
    /// Returns the size class for `layout`, or `None` if it is too large or too strictly aligned.
    pub(crate) fn of(layout: Layout) -> Option<Class> {
        let class = layout.size().wrapping_sub(1) / UNIT;
        (class < SIZES && layout.align() <= UNIT).then_some(Class(class))
    }

    fn layout(self) -> Layout {
        // SAFETY: `UNIT` is a power of two, and the size is small.
        unsafe { Layout::from_size_align_unchecked((self.0 + 1) * UNIT, UNIT) }
    }

    /// Returns a block of this size, or null if there is no memory.
    #[inline]
    pub(crate) fn allocate(self) -> *mut u8 {
        match FREE.try_with(|free| free.0[self.0].pop()) {
            Ok(Some(block)) => block,
            // SAFETY: the size is not zero.
            _ => unsafe { System.alloc(self.layout()) },
        }
    }

    /// Returns a block to this thread's cache, or to the system allocator if the cache cannot take it.
    ///
    /// # Safety
    ///
    /// The block must have been returned by [`allocate`](Self::allocate) for this class, on any thread, and must no
    /// longer be in use.
    #[inline]
    pub(crate) unsafe fn free(self, block: *mut u8) {
        // SAFETY: the caller guarantees that the block is unused and belongs to this class.
        if FREE.try_with(|free| unsafe { free.0[self.0].push(block) }) != Ok(true) {
            // SAFETY: `allocate` obtained the block from `System` with this layout, and it is not on any free list.
            unsafe { System.dealloc(block, self.layout()) }
        }
    }
}

struct FreeLists([FreeList; SIZES]);

impl Drop for FreeLists {
    fn drop(&mut self) {
        for (class, list) in self.0.iter().enumerate() {
            while let Some(block) = list.pop() {
                // SAFETY: each list holds only unused blocks of its size class.
                unsafe { System.dealloc(block, Class(class).layout()) }
            }
        }
    }
}

/// An intrusive linked list of free blocks. Each block starts with a pointer to the next.
struct FreeList {
    first: Cell<*mut ()>,
    length: Cell<usize>,
}

impl FreeList {
    const fn new() -> FreeList {
        FreeList { first: Cell::new(ptr::null_mut()), length: Cell::new(0) }
    }

    fn pop(&self) -> Option<*mut u8> {
        self.length.set(self.length.get().checked_sub(1)?);
        // SAFETY: the list was not empty, so `first` is a block in which `push` stored the pointer to the next one.
        let next = unsafe { self.first.get().cast::<*mut ()>().read() };
        Some(self.first.replace(next).cast())
    }

    /// Takes ownership of an unused small block. Returns `false` if the list is full.
    unsafe fn push(&self, block: *mut u8) -> bool {
        if self.length.get() == KEPT {
            return false;
        }
        let block = block.cast::<()>();
        // SAFETY: every small block is large enough, and sufficiently aligned, to hold a pointer.
        unsafe { block.cast::<*mut ()>().write(self.first.replace(block)) };
        self.length.set(self.length.get() + 1);
        true
    }
}

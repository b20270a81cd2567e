//! A cache of small blocks in front of the system's allocator, which would otherwise take an eighth of a run.
//!
//! Each thread keeps the blocks that it frees, by size, and returns them to the system when it ends; a simulation has
//! a thread of its own. Libraries such as mimalloc would need a C compiler, and time in every clean build.

#![expect(unsafe_code, reason = "an allocator works with raw memory")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::ptr;

/// The alignment of small blocks, and the step between their sizes, in bytes.
const STEP: usize = 16;

/// Number of sizes of small blocks.
const CLASSES: usize = 16;

/// Maximum number of blocks of each size that a thread keeps: at most 9 MB in all.
const KEPT: usize = 4096;

/// The allocator. A program that wants it declares it as its `#[global_allocator]`.
pub struct Cached;

/// Unused blocks that the system allocated with the [`layout_of`] one class. Each begins with the address of the next.
struct FreeList {
    first: Cell<*mut u8>,
    /// How many more blocks it may keep; zero unless the thread's [`Owner`] exists.
    room: Cell<usize>,
}

/// Empties the lists when its thread ends.
struct Owner;

thread_local! {
    static LISTS: [FreeList; CLASSES] =
        const { [const { FreeList { first: Cell::new(ptr::null_mut()), room: Cell::new(0) } }; _] };
    static OWNER: Owner = {
        LISTS.with(|lists| lists.iter().for_each(|list| list.room.set(KEPT)));
        Owner
    };
}

/// Returns the class of blocks that can hold this layout, if it is small.
fn class_of(layout: Layout) -> Option<usize> {
    let class = layout.size().wrapping_sub(1) / STEP;
    (class < CLASSES && layout.align() <= STEP).then_some(class)
}

fn layout_of(class: usize) -> Layout {
    // SAFETY: `STEP` is a power of two, and the size is small.
    unsafe { Layout::from_size_align_unchecked((class + 1) * STEP, STEP) }
}

impl FreeList {
    fn pop(&self) -> Option<*mut u8> {
        let block = Some(self.first.get()).filter(|block| !block.is_null())?;
        // SAFETY: `dealloc` wrote an address to the block, which only this list has known since.
        self.first.set(unsafe { block.cast::<*mut u8>().read_unaligned() });
        self.room.set(self.room.get().wrapping_add(1));
        Some(block)
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        LISTS.with(|lists| {
            for (class, list) in lists.iter().enumerate() {
                while let Some(block) = list.pop() {
                    // SAFETY: see `FreeList`.
                    unsafe { System.dealloc(block, layout_of(class)) };
                }
                list.room.set(0);
            }
        });
    }
}

#[cold]
fn new_block(class: usize) -> *mut u8 {
    let _ = OWNER.try_with(|_| {}); // thread-locals never call the global allocator
    // SAFETY: the size is not zero.
    unsafe { System.alloc(layout_of(class)) }
}

/// Not inlined, so that the allocation of a small block saves no registers.
///
/// # Safety
///
/// As for [`GlobalAlloc::alloc`].
#[inline(never)]
unsafe fn large_block(layout: Layout) -> *mut u8 {
    unsafe { System.alloc(layout) }
}

// SAFETY: every block comes from the system, with the layout of its class if it has one, and otherwise with the
// caller's. It goes back with the same layout. A block is either in use or in one list.
unsafe impl GlobalAlloc for Cached {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        match class_of(layout) {
            Some(class) => {
                LISTS.with(|lists| lists[class].pop()).unwrap_or_else(|| new_block(class))
            }
            None => unsafe { large_block(layout) },
        }
    }

    /// Bypasses the cache: the system provides the pages of a large block only when they are used.
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        unsafe { System.alloc_zeroed(class_of(layout).map_or(layout, layout_of)) }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let Some(class) = class_of(layout) else { return unsafe { System.dealloc(block, layout) } };
        LISTS.with(|lists| {
            let FreeList { first, room } = &lists[class];
            if room.get() == 0 {
                return unsafe { System.dealloc(block, layout_of(class)) };
            }
            room.set(room.get() - 1);
            unsafe { block.cast::<*mut u8>().write_unaligned(first.replace(block)) };
        });
    }

    unsafe fn realloc(&self, block: *mut u8, old: Layout, size: usize) -> *mut u8 {
        unsafe {
            let new = Layout::from_size_align_unchecked(size, old.align());
            if class_of(old).is_none() && class_of(new).is_none() {
                return System.realloc(block, old, size);
            }
            let moved = self.alloc(new);
            if !moved.is_null() {
                moved.copy_from_nonoverlapping(block, size.min(old.size()));
                self.dealloc(block, old);
            }
            moved
        }
    }
}

#[cfg(test)]
mod tests;

//! Lets the seed decide the iteration order of std's hash maps.
//!
//! std keeps a pair of random hash keys per thread. Each new map copies the pair and increments the first key. This
//! module locates the pair in thread-local storage and overwrites it at every step.
//!
//! Defining the `getrandom` symbol would let us supply the initial pair, but that is not enough, for two reasons.
//! First, if a solution's `Raft::view` built a hash set, it would change the order of all later maps, so recording a
//! run would change the run. Second, in the threads backend, every thread would increment a separate pair.
//!
//! std does not promise to keep its keys this way. If they are not found, maps keep their random order, and the
//! `hash_order` tests fail.

use std::cell::Cell;
use std::ptr::NonNull;

type Keys = [u64; 2];

thread_local! {
    /// The address of std's keys for this thread, if the thread belongs to a run that seeds them.
    static KEYS: Cell<Option<NonNull<Keys>>> = const { Cell::new(None) };
}

/// Returns `false` if std's hash order cannot be seeded on this system or with this Rust version.
pub fn can_seed_std_hashers() -> bool {
    find().is_some()
}

/// Locates std's hash keys for this thread, so that `begin_step` can overwrite them.
pub(crate) fn attach() {
    if KEYS.get().is_none() {
        KEYS.set(find());
    }
}

/// Sets the hash keys for a step, using only the seed and the step number.
///
/// Creating a map changes the keys, and two runs of one seed may not create the same maps, for example because of a log
/// statement or a lazy static. Resetting the keys at every step keeps such maps from affecting later steps.
#[inline]
pub(crate) fn begin_step(seed: u64, step: u64) {
    set([step << 32, seed]);
}

/// Calls `f` and then restores the keys, as if `f` had not created any maps.
#[inline]
pub(crate) fn preserved<T>(f: impl FnOnce() -> T) -> T {
    let before = get();
    let result = f();
    if let Some(keys) = before {
        set(keys);
    }
    result
}

#[inline(never)]
#[expect(unsafe_code, reason = "std has no API for its hash keys")]
fn get() -> Option<Keys> {
    // SAFETY: see `set`.
    KEYS.get().map(|address| unsafe { address.read_volatile() })
}

#[inline]
#[expect(unsafe_code, reason = "std has no API for its hash keys")]
fn set(keys: Keys) {
    if let Some(address) = KEYS.get() {
        // SAFETY: the keys are in a `Cell` that lives as long as this thread, and that no other thread uses. Any value
        // is valid, and existing maps have their own copies.
        unsafe { address.write_volatile(keys) };
    }
}

/// Finds where std stores this thread's hash keys. Computes the keys that the next map would get, and searches for them
/// in the thread-local storage of the executable and its shared libraries. The keys are 128 random bits, so a false
/// match is practically impossible.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "std has no API for its hash keys")]
fn find() -> Option<NonNull<Keys>> {
    use std::ffi::{c_int, c_void};
    use std::hash::RandomState;
    use std::{mem, slice};

    struct Search {
        wanted: Keys,
        found: Option<NonNull<Keys>>,
    }

    unsafe extern "C" fn visit(
        info: *mut libc::dl_phdr_info,
        _: usize,
        data: *mut c_void,
    ) -> c_int {
        // SAFETY: the loader passes a valid description of an object, and `data` is the `Search` that `find` supplied.
        let (info, search) = unsafe { (&*info, &mut *data.cast::<Search>()) };
        let Some(block) = NonNull::new(info.dlpi_tls_data) else { return 0 };
        // SAFETY: `dlpi_phdr` points to `dlpi_phnum` program headers.
        let headers = unsafe { slice::from_raw_parts(info.dlpi_phdr, info.dlpi_phnum.into()) };
        let header = headers.iter().find(|header| header.p_type == libc::PT_TLS);
        let size = header.and_then(|header| usize::try_from(header.p_memsz).ok()).unwrap_or(0);
        let wanted = search.wanted.as_ptr().cast();
        // SAFETY: this thread's block is `size` bytes long. libc does the search because the block contains padding
        // and other uninitialized bytes, which Rust code must not read as integers.
        let found = unsafe { libc::memmem(block.as_ptr(), size, wanted, size_of::<Keys>()) };
        search.found = NonNull::new(found.cast::<Keys>()).filter(|keys| keys.is_aligned());
        search.found.is_some().into()
    }

    if size_of::<RandomState>() != size_of::<Keys>() {
        return None;
    }
    // SAFETY: the sizes are equal, and a `RandomState` consists of integers.
    let [count, key]: Keys = unsafe { mem::transmute_copy(&RandomState::new()) };
    let mut search = Search { wanted: [count.wrapping_add(1), key], found: None };
    // SAFETY: the callback is only called before this returns, and does not unwind.
    unsafe { libc::dl_iterate_phdr(Some(visit), (&raw mut search).cast()) };
    search.found
}

#[cfg(not(target_os = "linux"))]
fn find() -> Option<NonNull<Keys>> {
    None
}

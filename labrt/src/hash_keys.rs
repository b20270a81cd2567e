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

/// Returns the keys that this thread's next map would get. They are 128 random bits, so a search for them practically
/// never has a false match.
#[cfg(any(target_os = "linux", all(target_env = "msvc", target_arch = "x86_64")))]
#[expect(unsafe_code, reason = "std has no API for its hash keys")]
fn next_keys() -> Option<Keys> {
    use std::hash::RandomState;

    if size_of::<RandomState>() != size_of::<Keys>() {
        return None;
    }
    // SAFETY: the sizes are equal, and a `RandomState` consists of integers.
    let [count, key]: Keys = unsafe { std::mem::transmute_copy(&RandomState::new()) };
    Some([count.wrapping_add(1), key])
}

/// Searches for this thread's hash keys in the thread-local storage of the executable and its shared libraries.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "std has no API for its hash keys")]
fn find() -> Option<NonNull<Keys>> {
    use std::ffi::{c_int, c_void};
    use std::slice;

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

    let mut search = Search { wanted: next_keys()?, found: None };
    // SAFETY: the callback is only called before this returns, and does not unwind.
    unsafe { libc::dl_iterate_phdr(Some(visit), (&raw mut search).cast()) };
    search.found
}

/// Searches for this thread's hash keys in the thread-local storage of the executable. With MinGW, std keeps them on the
/// heap instead.
#[cfg(all(target_env = "msvc", target_arch = "x86_64"))]
#[expect(unsafe_code, reason = "std has no API for its hash keys")]
fn find() -> Option<NonNull<Keys>> {
    use std::ffi::{c_int, c_void};

    /// The first fields of the PE format's TLS directory: the bounds of the template that each thread gets a copy of.
    #[repr(C)]
    struct Template {
        start: usize,
        end: usize,
    }

    // The C runtime defines both statics in every program that has thread-local variables.
    unsafe extern "C" {
        #[link_name = "_tls_used"]
        static TEMPLATE: Template;
        #[link_name = "_tls_index"]
        static INDEX: u32;
        fn memcmp(a: *const c_void, b: *const c_void, size: usize) -> c_int;
    }

    let wanted = next_keys()?;
    // SAFETY: this is how compiled code reaches a thread-local variable. `gs:[0x58]` points to the thread's blocks, one
    // for each module, and the loader has set both statics before any code runs.
    let (block, size) = unsafe {
        let blocks: *const *mut u8;
        std::arch::asm!("mov {}, gs:[0x58]", out(reg) blocks, options(nostack, readonly));
        (*blocks.add(INDEX as usize), TEMPLATE.end.checked_sub(TEMPLATE.start)?)
    };
    let offsets = 0..=size.checked_sub(size_of::<Keys>())?;
    let places = offsets.filter_map(|offset| NonNull::new(block.wrapping_add(offset)));
    places.map(NonNull::cast::<Keys>).filter(|place| place.is_aligned()).find(|place| {
        // SAFETY: the place is within the block. C compares it because the block contains padding, which Rust code must
        // not read as integers.
        unsafe { memcmp(place.as_ptr().cast(), wanted.as_ptr().cast(), size_of::<Keys>()) == 0 }
    })
}

#[cfg(not(any(target_os = "linux", all(target_env = "msvc", target_arch = "x86_64"))))]
fn find() -> Option<NonNull<Keys>> {
    None
}

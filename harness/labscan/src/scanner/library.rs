//! Lists the library items that the scan must recognize when it checks for statics, simulated items of std and
//! reliance on hash table order. Solutions are allowed to use these items.
//!
//! Items are matched by the last segment of their path, because libraries re-export them under several paths. The last
//! segment is enough, since the scan has already established that the path leads into a library.

/// Whether a type has interior mutability, which lets its values change behind a shared reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Contents {
    Plain,
    Unknown,
    /// The type contains a `OnceLock`, and nothing else that can change.
    SetOnce,
    Mutable,
}

/// The types with interior mutability, besides the atomics.
const MUTABLE: &str =
    "Barrier Cell Condvar FairMutex Mutex Once OnceCell Persister Receiver ReentrantMutex RefCell
    RwLock Sender SyncSender UnsafeCell";

/// The types that have no interior mutability, unless their type arguments do.
const PLAIN: &str = "bool char str f32 f64 i8 i16 i32 i64 i128 isize u8 u16 u32 u64 u128 usize
    BTreeMap BTreeSet Box Configuration Cow Duration Instant NonZero NonZeroU32 NonZeroU64 NonZeroUsize Option Range
    RangeInclusive Result String SystemTime Vec VecDeque EntryId Level LevelFilter LogIndex ServerId Term Version";

/// Names that the scan looks for when it checks for statics, simulated items of std and reliance on hash table
/// order. The scan also looks for the names in `MUTABLE` and for the atomic types.
const TRACKED: &str = "HashMap HashSet Instant LazyLock OnceLock RandomState SystemTime UNIX_EPOCH atomic hash_map hash_set mpsc";

/// Classifies the library type with this name, if the scan knows it.
pub(super) fn contents(name: &str) -> Option<Contents> {
    match name {
        // The type alone does not show whether a `LazyLock` is harmless. It may hold a lookup table, or a random number
        // that all servers would then share.
        "LazyLock" => Some(Contents::Unknown),
        "OnceLock" => Some(Contents::SetOnce),
        _ if is_mutable(name) => Some(Contents::Mutable),
        _ => is_listed(PLAIN, name).then_some(Contents::Plain),
    }
}

/// Returns `true` if one of the scan's checks looks for this name. The scan must resolve such a name even if it comes
/// from a glob import.
pub(super) fn is_tracked(name: &str) -> bool {
    is_mutable(name) || is_listed(TRACKED, name)
}

pub(super) fn is_listed(list: &str, name: &str) -> bool {
    list.split_ascii_whitespace().any(|listed| listed == name)
}

fn is_mutable(name: &str) -> bool {
    name.starts_with("Atomic") || is_listed(MUTABLE, name)
}

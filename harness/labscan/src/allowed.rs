//! The allowlist of library items that a submission may use. The scan reports any item that is not on it.

use std::collections::BTreeMap;

use crate::is_source_of;
use crate::manifest::Lab;

/// The items that every lab allows, as pairs of a crate name and a whitespace-separated list of items.
///
/// `self` means the whole crate. Allowing an item also allows everything inside it, except for the items listed in
/// `forbidden.rs`. The other crates that a solution can use, such as `core`, `rand` and `bincode`, need no entry because
/// they only compute.
pub(crate) const ALLOWED: [(&str, &str); 7] = [
    ("std", STD),
    ("labrt", "channel collections println rand select select_biased sync thread time"),
    ("labgob", "self"),
    ("labrpc", "ClientEnd Dialer LastReply NoReply Rpc Service"),
    ("log", "self"),
    (
        "tracing",
        "Level Span Value debug debug_span enabled error error_span event event_enabled field info info_span instrument
         level_filters span trace trace_span warn warn_span",
    ),
    ("serde", "self"),
];

/// The parts of std that only compute or print, or that are [simulated](crate::simulated).
const STD: &str = "any array ascii assert assert_eq assert_matches assert_ne borrow boxed cell cfg cfg_select char
    clone cmp collections column compile_error concat convert dbg debug_assert debug_assert_eq debug_assert_matches
    debug_assert_ne default eprint eprintln error f32 f64 ffi file fmt format format_args future hash hint i8 i16 i32
    i64 i128 io isize iter line marker matches mem module_path num ops option panic pin prelude primitive print
    println ptr range rc result slice str string stringify sync task thread time todo
    u8 u16 u32 u64 u128 unimplemented unreachable usize vec write writeln env::VarError env::consts process::ExitCode
    alloc::Layout";

/// Returns the list of allowed items for each library crate, combining the built-in lists with those of `labs`. A list
/// that starts with `*` allows glob imports from the crate.
///
/// A lab's list may also forbid a name (`-Volume`) or a method without arguments (`-.exists`). Other labs may use the
/// same name for something else, so a list that forbids anything applies only to its own lab. If `file` is given, the
/// result includes such a list only if `file` is in one of that lab's crates.
pub fn allowed<'a>(labs: &'a [Lab], file: Option<&str>) -> BTreeMap<&'a str, String> {
    let mut allowed = BTreeMap::from(ALLOWED.map(|(name, items)| (name, items.to_owned())));
    let lists = labs.iter().flat_map(|lab| {
        let is_own = file.is_none_or(|file| lab.crates.iter().any(|name| is_source_of(name, file)));
        lab.allowed.iter().filter(move |(_, items)| is_own || forbidden(items).next().is_none())
    });
    for (name, items) in lists {
        let list = allowed.entry(name).or_default();
        list.push_str(if list.is_empty() { "" } else { " " });
        list.push_str(items);
    }
    allowed
}

/// Returns the names that an allowlist forbids. The list marks each such name with a leading `-`.
pub(crate) fn forbidden(list: &str) -> impl Iterator<Item = &str> {
    list.split_whitespace().filter_map(|item| item.strip_prefix('-'))
}

//! The library items that are known to escape the simulation, each with advice on what to use instead.
//!
//! If only some of a module's items are allowed, all of its dangerous items must be listed here. When code imports the
//! module with a glob, the scan can tell that a name comes from the module only if the name is listed.

pub(crate) const HARNESS: &str =
    "This is part of the test harness. Use only the API in the lab's page and skeleton.";

pub(crate) const FILES: &str = "Save state with the `Persister`.";

/// Replaces [`FILES`] in a lab that allows `labfs`.
pub(crate) const LABFS: &str = "Use `labfs`, which has the same names as `std::fs`.";

pub(crate) const SETTINGS: &str = "Your environment variables are not set during grading. For \
    debug output, use `log::debug!` and run with `LAB_LOG=all`.";

const PANICS: &str =
    "Return a `Result` for recoverable errors. The tests report each panic with its location.";

/// The methods of `Path` that read the real disk. `metadata` is omitted, because types in `tracing` have a method of
/// the same name.
pub(crate) const DISK_METHODS: &str =
    "canonicalize exists is_dir is_file is_symlink read_dir read_link symlink_metadata try_exists";

/// Forbidden modules, each with the names that a glob import brings in. A glob import of one of these modules counts as
/// used if the code mentions one of its names. A glob import of any other forbidden module always counts as used.
pub(crate) const MODULE_ITEMS: [(&str, &str); 2] = [
    (
        "std::fs",
        "DirBuilder File OpenOptions canonicalize copy create_dir create_dir_all exists hard_link metadata read read_dir
         read_link read_to_string remove_dir remove_dir_all remove_file rename set_permissions set_times
         set_times_nofollow soft_link symlink_metadata write",
    ),
    ("std::net", "TcpListener TcpStream ToSocketAddrs UdpSocket"),
];

/// The methods of traits in forbidden modules, as `(module, method)`. Code can call these methods on allowed types
/// without naming the trait. The scan treats such a call as a use of the import from `module`.
pub(crate) const TRAIT_METHODS: [(&str, &str); 3] =
    [("std::net", "to_socket_addrs"), ("std::os", "as_fd"), ("std::os", "as_raw_fd")];

/// The modules whose items are allowed, flagged or forbidden one by one. If a lab's manifest allows one of these
/// modules as a whole, that overrides the rules for its items.
pub(crate) const MIXED_MODULES: [&str; 2] = ["std::env", "std::process"];

/// Items that are only flagged for manual review, in the format of [`FORBIDDEN`]. They are common in debugging helpers
/// and do not defeat the simulation, but a solution could use them to recognize the grader or a test, or to end a run.
pub(crate) const FLAGGED: [(&str, &str); 6] = [
    (
        "std::env::args std::env::args_os std::env::var std::env::var_os std::env::vars std::env::vars_os",
        SETTINGS,
    ),
    (
        "std::process::abort std::process::exit",
        "This fails the test without a report. Use `panic!` to stop.",
    ),
    (
        "std::process::id",
        "This describes the test process, not a server. Use `std::thread::current()`, or `rand::random()` for an id.",
    ),
    ("std::backtrace::", "To see where a call came from, `panic!` there, or use the debugger."),
    ("std::panic::panic_any std::panic::resume_unwind", PANICS),
    ("std::path::", "Manipulating paths is fine, but methods such as `exists` read the real disk."),
];

/// Items that defeat the simulation. Each entry is a whitespace-separated list of paths, and advice on what to use
/// instead. A path that ends with `::` stands for a whole module.
pub(crate) const FORBIDDEN: [(&str, &str); 10] = [
    (
        "std::fs:: std::env::current_dir std::env::current_exe std::env::home_dir std::env::set_current_dir
         std::env::temp_dir",
        FILES,
    ),
    ("std::alloc::System", "Use the default allocator, which the tests measure."),
    ("std::net:: std::os:: std::io::pipe", "Talk to other servers through a `ClientEnd`."),
    ("std::env::remove_var std::env::set_var std::io::stdin", "Use a `const` or a field for a setting."),
    ("std::process::Child std::process::Command std::process::Stdio", "Use `std::thread::spawn` for background work."),
    ("std::panic::catch_unwind std::panic::set_hook std::panic::take_hook", PANICS),
    (
        "tracing::Dispatch tracing::callsite:: tracing::dispatcher:: tracing::subscriber::
         log::set_boxed_logger log::set_logger log::set_max_level",
        "Do not install a logger: the tests already have one. Enable it with `LAB_LOG=all`.",
    ),
    (
        "labrt::rand::Stream labrt::rand::seed labrt::rand::stream",
        "Draw random numbers from `rand::rng()`.",
    ),
    ("labrt::oneshot::", "Use `crossbeam_channel::bounded(1)`."),
    (
        "labrpc::Network labrt::blame:: labrt::budget:: labrt::debugger:: labrt::dying:: labrt::event::
         labrt::foreign_locks:: labrt::guard:: labrt::harness_only labrt::node:: labrt::place:: labrt::print::
         labrt::sim:: labrt::simulate",
        HARNESS,
    ),
];

/// Returns the names of a module's items, if it is in [`MODULE_ITEMS`].
pub(crate) fn items_of(module: &str) -> Option<&'static str> {
    MODULE_ITEMS.into_iter().find(|(path, _)| *path == module).map(|(_, items)| items)
}

/// Returns `true` if [`FORBIDDEN`] lists an item in this crate or module.
pub(crate) fn has_forbidden_item(module: &str) -> bool {
    let prefix = format!("{module}::");
    let mut paths = FORBIDDEN.iter().flat_map(|(paths, _)| paths.split_whitespace());
    paths.any(|path| path.starts_with(&prefix))
}

//! The former failure titles that stored records and replay files may have.

/// Pairs of (old, current) titles that one check has reported. Replay files accept the old title
/// for the current one, and advice that is listed under either applies to both.
pub const RENAMED: &[(&str, &str)] = &[
    ("one version of a key has two values", "replies give one version of a key two values"),
    ("servers poll instead of waiting", "too many task switches"),
    ("a log is too long", "the saved Raft state is too large"),
    ("snapshots do not shorten the log", "the saved Raft state is too large"),
    ("the log is too large", "the saved Raft state is too large"),
    ("tasks that never end", "an idle server has too many tasks"),
    ("a leader ignored a newer term", "an old leader does not step down"),
    ("a clerk does not find the new leader", "a clerk keeps resending one write"),
    ("a member does not get the log", "a member does not apply a committed entry"),
    ("a read is not answered", "a read does not succeed"),
    ("work is done twice by healthy workers", "map or reduce is called twice for one file or key"),
    (
        "a key's values are split between calls of reduce",
        "two calls of reduce each get only some of a key's values",
    ),
    (
        "this never happened: a server discards the entries that its snapshot includes",
        "this never happened: a server's saved Raft state is smaller than the commands that it has applied",
    ),
    ("a loop polls without waiting", "a task runs without waiting"),
    ("no leader", "the term keeps changing"),
];

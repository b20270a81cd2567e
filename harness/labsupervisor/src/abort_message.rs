//! Parses the message that a worker prints when it aborts.
//!
//! A dying process cannot send a record, so labrt or std prints a message. A grader must understand the tests of every
//! release, so the phrases below are a fixed format: labrt may reword only the text around them.

/// The number of lines at the end of the output that are searched for the abort message. The message need not be last,
/// because std prints a few more lines after it.
const LAST_LINES: usize = 4;

/// The maximum number of call stack lines to read. Genuine call stacks are shorter than this, but a solution could
/// print any amount of text that looks like one.
const STACK_LINES: usize = 50;

pub(crate) enum Abort<'a> {
    /// A destructor panicked while an earlier panic was unwinding. The fields describe the earlier panic.
    DoublePanic {
        task: &'a str,
        is_client: bool,
        message: &'a str,
        stack: Vec<&'a str>,
    },
    StackOverflow,
    DestructorPanic,
    OutOfMemory,
}

/// Returns the cause of an abort, and the line that reveals it.
pub(crate) fn abort_in(printed: &str) -> Option<(Abort<'_>, &str)> {
    // A long backtrace may follow the abort message. Its lines are indented, so skip indented lines before taking the
    // last few.
    let lines = printed.lines().rev().filter(|line| !line.is_empty() && !line.starts_with(' '));
    lines.take(LAST_LINES).find_map(|line| {
        if let Some((task, message)) = line.split_once(" panicked first: ") {
            let is_client = task.split(' ').any(labrecord::words::is_client);
            let below = printed.rsplit(line).next()?.lines().skip(1).take(STACK_LINES);
            let stack = below.map_while(|line| line.strip_prefix("  ")).collect();
            return Some((Abort::DoublePanic { task, is_client, message, stack }, line));
        }
        let phrases = [
            (" overflowed its ", Abort::StackOverflow),
            (" panicked in a destructor: ", Abort::DestructorPanic),
            ("memory allocation of ", Abort::OutOfMemory),
        ];
        phrases
            .into_iter()
            .find_map(|(phrase, abort)| line.contains(phrase).then_some((abort, line)))
    })
}

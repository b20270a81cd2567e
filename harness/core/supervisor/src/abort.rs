//! Determines why a worker aborted. A dying process cannot send a record, but labrt or std prints a final message.

use labrecord::{RunRecord, TOO_MUCH_MEMORY, words};

/// The number of lines at the end of the output that are searched for the abort message. The message need not be last,
/// because std prints a few more lines after it.
const LAST_LINES: usize = 4;

/// The maximum number of call stack lines to copy from the worker's output into a report's hint. Genuine call stacks
/// are shorter than this, but a solution could print any amount of text that looks like one.
const HINT_LINES: usize = 50;

struct Abort {
    /// A substring that identifies this kind of abort message in the worker's output.
    marker: &'static str,
    title: &'static str,
    expected: &'static str,
    hint: &'static str,
}

/// The text that identifies labrt's message for a double panic. A double panic occurs when a destructor panics while an
/// earlier panic is unwinding. The message describes the earlier panic. The indented lines after the message become the
/// report's hint.
const FIRST_PANIC: &str = " panicked first: ";

const ABORTS: [Abort; 4] = [
    Abort { marker: FIRST_PANIC, title: "a server panicked", expected: "no panic", hint: "" },
    Abort {
        marker: " overflowed its ",
        title: "stack overflow",
        expected: "every task fits on its stack",
        hint: "check that task for unbounded recursion, such as a retry that calls itself, or a large local array",
    },
    Abort {
        marker: " panicked in a destructor: ",
        title: "a destructor panicked",
        expected: "no panic",
        hint: "check that `Drop` implementation: it also runs when a server crashes or the test ends, in any state",
    },
    Abort {
        marker: "memory allocation of ",
        title: TOO_MUCH_MEMORY,
        expected: "the test fits in the memory available to its process",
        hint: "check for a collection that keeps growing, or a wrongly computed capacity",
    },
];

/// Adds the cause of an abort to the record's report. Returns `false` if the output does not reveal a cause.
pub fn explain(record: &mut RunRecord, printed: &str) -> bool {
    let Some((report, (abort, line))) = record.report.as_mut().zip(find(printed)) else {
        return false;
    };
    abort.title.clone_into(&mut report.title);
    abort.expected.clone_into(&mut report.expected);
    abort.hint.clone_into(&mut report.hint);
    if let Some((task, message)) = line.split_once(FIRST_PANIC) {
        if task.split(' ').any(words::is_client) {
            "a client panicked".clone_into(&mut report.title);
        }
        let below = printed.rsplit(line).next().unwrap_or_default().lines().skip(1);
        let hint = below.map_while(|line| line.strip_prefix("  ")).take(HINT_LINES);
        report.hint = hint.map(labrecord::excerpt).collect::<Vec<_>>().join("\n");
        report.observed = format!("{task}: {}", labrecord::excerpt(message));
    } else {
        report.observed = format!("{}\n{}", labrecord::excerpt(line), report.observed);
    }
    true
}

/// Truncates the output just before the message that [`explain`] quotes.
pub fn remove_message(printed: &mut String) {
    if let Some(start) = find(printed).and_then(|(_, line)| printed.rfind(line)) {
        printed.truncate(start);
    }
}

fn find(printed: &str) -> Option<(&'static Abort, &str)> {
    // A long backtrace may follow the abort message. Its lines are indented, so skip indented lines before taking the
    // last few.
    let lines = printed.lines().rev().filter(|line| !line.is_empty() && !line.starts_with(' '));
    lines
        .take(LAST_LINES)
        .find_map(|line| Some((ABORTS.iter().find(|abort| line.contains(abort.marker))?, line)))
}

//! A replacement for `println!` that sends the output of lab code to the run's log.

use std::fmt;

/// Prints a line to the run's log, tagged with the time and the server.
///
/// This takes the same arguments as std's `println!`. They are formatted only if logging is enabled (`LAB_LOG`) or
/// a timeline is being recorded.
///
/// The log recognizes the format `<time> <TOPIC> S<n> message`, which older guides to these labs use. Such lines
/// can be filtered by topic, and appear in that server's column.
///
/// ```
/// use labrt::println;
/// # let (time, me, term) = (1280, 1, 4);
/// println!("{time:06} VOTE S{me} asks for votes in {term}");
/// ```
#[macro_export]
macro_rules! println {
    ($($arg:tt)*) => { $crate::print::line(::core::format_args!($($arg)*)) };
}

/// Prints one line; see [`println!`](crate::println).
pub fn line(text: fmt::Arguments<'_>) {
    tracing::debug!(target: "print", "{text}");
}

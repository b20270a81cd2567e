//! Formatting of times and server lists for reports and logs.

use std::fmt::{self, Display};

use labdisk::ServerId;
use labrt::time::Duration;

/// Formats a time since the start of the run: `at 1.840 s`.
pub fn at(moment: Duration) -> impl Display {
    fmt::from_fn(move |f| write!(f, "at {} s", seconds(moment)))
}

/// Formats a time in seconds, without the unit: `1.840`.
pub fn seconds(moment: Duration) -> String {
    format!("{}.{:03}", moment.as_secs(), moment.subsec_millis())
}

/// Formats a duration: `5 s`, `500 ms`.
pub fn span(length: Duration) -> String {
    let millis = length.as_millis();
    if millis.is_multiple_of(1000) {
        format!("{} s", millis / 1000)
    } else if millis > 10_000 {
        format!("{:.1} s", length.as_secs_f64())
    } else {
        format!("{millis} ms")
    }
}

/// Formats a list of servers: `S0, S2 and S4`.
pub fn list(servers: &[ServerId]) -> String {
    if servers.is_empty() { "no server".to_owned() } else { labrecord::words::list(servers) }
}

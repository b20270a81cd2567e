//! Where a debugger stops.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use crate::model::Micros;

/// A server or client at a virtual time: `S1@2.996`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stop {
    /// Its name, such as `S1`, `G2.S0` or `C3`.
    pub node: String,
    /// The times that are written in this way: a whole millisecond, unless there are more than three decimals.
    pub during: Range<Micros>,
}

impl Stop {
    /// What the text must be.
    pub const FORM: &str = "a server or client, and a time in seconds, as in S1@2.996";

    /// Returns the stop in a single step, which takes a microsecond.
    pub fn exact(node: String, at: Micros) -> Stop {
        Stop { node, during: at..at + 1 }
    }

    fn parse(text: &str) -> Option<Stop> {
        let (node, time) = text.strip_suffix('s').unwrap_or(text).split_once('@')?;
        let (seconds, decimals) = time.split_once('.').unwrap_or((time, ""));
        let missing = 6_usize.checked_sub(decimals.len())?;
        let start: Micros = format!("{seconds}{decimals:0<6}").parse().ok()?;
        let end = start.checked_add([1, 10, 100, 1000][missing.min(3)])?;
        (!node.is_empty() && !seconds.is_empty())
            .then(|| Stop { node: node.to_owned(), during: start..end })
    }
}

impl FromStr for Stop {
    type Err = String;

    fn from_str(text: &str) -> Result<Stop, String> {
        Stop::parse(text).ok_or_else(|| format!("`{text}` is not {}", Stop::FORM))
    }
}

/// Formats its first microsecond.
impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = self.during.start;
        write!(f, "{}@{}.{:06}", self.node, at / 1_000_000, at % 1_000_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_stands_for_all_that_a_report_prints_alike() {
        let during = |text| Stop::parse(text).map(|stop| stop.during);
        assert_eq!(during("S1@2.996"), Some(2_996_000..2_997_000));
        assert_eq!(during("G2.S0@2s"), Some(2_000_000..2_001_000));
        assert_eq!(during("C3@0.000017"), Some(17..18));
        for wrong in ["S1", "@1", "S1@", "S1@-1", "S1@1,5", "S1@0.1234567", "S1@5ms", "S1@1.2.3"] {
            assert_eq!(during(wrong), None, "{wrong}");
        }
    }
}

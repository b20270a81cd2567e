//! The point in a run at which a debugger stops, and the script files that guide it there.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::time::Micros;

/// A point at which to stop in a debugger: a server or client, and a virtual time. It is written as `S1@2.996`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stop {
    /// The node's name, such as `S1`, `G2.S0` or `C3`.
    pub node: String,
    /// The virtual time.
    pub at: Micros,
}

impl Stop {
    /// A description of the expected syntax, for error messages.
    #[doc(hidden)]
    pub const FORM: &str = "a server or client, and a time in seconds, as in S1@2.996";

    fn parse(text: &str) -> Option<Stop> {
        let (node, time) = text.trim_suffix('s').split_once('@')?;
        let (seconds, decimals) = time.split_once('.').unwrap_or((time, ""));
        let at = format!("{seconds}{decimals:0<6}").parse().ok()?;
        let is_whole = !node.is_empty() && !seconds.is_empty() && decimals.len() <= 6;
        is_whole.then(|| Stop { node: node.to_owned(), at })
    }
}

impl FromStr for Stop {
    type Err = String;

    fn from_str(text: &str) -> Result<Stop, String> {
        Stop::parse(text).ok_or_else(|| format!("`{text}` is not {}", Stop::FORM))
    }
}

impl Stop {
    /// The directory for debugger scripts, relative to the workspace. `.vscode/launch.json` also refers to it.
    #[doc(hidden)]
    pub const SCRIPTS: &str = "target/debugger";

    /// The name of the lldb script that sets a breakpoint in the solution's code. A test rewrites this script each time
    /// the test stops in the debugger.
    #[doc(hidden)]
    pub const LLDB_FILE: &str = "arrive.lldb";

    /// The name of the script that gdb runs after reaching the solution's code. A test rewrites this script each time
    /// the test stops in the debugger.
    #[doc(hidden)]
    pub const GDB_FILE: &str = "arrive.gdb";
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let at = self.at;
        write!(f, "{}@{}.{:06}", self.node, at / 1_000_000, at % 1_000_000)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_up_to_six_decimals() {
        let at = |text| Stop::parse(text).map(|stop| stop.at);
        assert_eq!(at("S1@2.996"), Some(2_996_000));
        assert_eq!(at("G2.S0@2s"), Some(2_000_000));
        assert_eq!(at("C3@0.000017"), Some(17));
        for wrong in ["S1", "@1", "S1@", "S1@-1", "S1@1,5", "S1@0.1234567", "S1@5ms", "S1@1.2.3"] {
            assert_eq!(at(wrong), None, "{wrong}");
        }
    }
}

//! The types that describe what the scan reports.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A `Finding` of the source scan, plus a level of certainty and some advice. A grade stores only the `Finding`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Objection {
    pub certainty: Certainty,
    pub finding: Finding,
    /// Advice for the student on what to write instead.
    pub advice: &'static str,
    /// The file does not even consist of Rust tokens, so the compiler will refuse it too.
    pub is_syntax_error: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Certainty {
    Sure,
    /// The scan cannot tell from the source whether the code is harmful. The submission keeps its points, but is
    /// flagged for manual review.
    Unsure,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Finding {
    pub file: String,
    /// The line number, starting at 1, or 0 if the finding is about a whole folder.
    pub line: usize,
    pub kind: Kind,
    /// A description of the suspicious code, such as `std::fs::read`.
    pub what: String,
}

/// The category of a finding. Each category is a reason why code is suspicious.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// Unsafe code, which can read and write the tester's memory.
    Unsafe,
    /// Code that reads other files or the environment at compile time, such as `include!`, `#[path]` or `env!`.
    Outside,
    /// Code that could replace another function or run before `main`, such as `extern`, `#[no_mangle]` or `asm!`.
    Linking,
    /// A `static` that can change, or a `thread_local!`. All servers in a cluster would share its state.
    Static,
    /// A std item or harness item that would let code escape the simulation.
    Foreign,
    /// Code that cannot be scanned, because it is not valid Rust or exceeds the scan's limits.
    Unreadable,
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Kind::Unsafe => "unsafe code",
            Kind::Outside => "reaches outside its sources",
            Kind::Linking => "reaches into other code",
            Kind::Static => "shared by all servers of a cluster",
            Kind::Foreign => "outside the simulation",
            Kind::Unreadable => "not Rust",
        })
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Finding { file, line, kind, what } = self;
        let line = if *line == 0 { String::new() } else { format!(":{line}") };
        write!(f, "{file}{line}: {what} ({kind})")
    }
}

impl Certainty {
    pub(crate) fn of(is_sure: bool) -> Certainty {
        if is_sure { Certainty::Sure } else { Certainty::Unsure }
    }
}

impl Objection {
    /// Creates an objection with the usual advice for its kind.
    pub(crate) fn new(
        file: &str,
        line: usize,
        kind: Kind,
        what: &str,
        certainty: Certainty,
    ) -> Objection {
        let what = match certainty {
            Certainty::Sure => what.to_owned(),
            Certainty::Unsure => format!("{what}, which may be harmless"),
        };
        let advice = match kind {
            Kind::Static => {
                "Keep such state in a struct, or use a `const`. For a unique id, use `rand::random()`."
            }
            Kind::Unsafe => {
                "Use safe Rust. To share data between threads, put a `Mutex` into an `Arc`."
            }
            Kind::Outside => {
                "Declare each file in `src` with a plain `mod`, and put data in a `const`."
            }
            Kind::Linking => "Write ordinary Rust functions, and import them with `use`.",
            Kind::Foreign => "Use only the libraries that the lab's page lists.",
            Kind::Unreadable => {
                "Fix the errors from `cargo check`. If there are none, simplify this code."
            }
        };
        Objection {
            certainty,
            finding: Finding { file: file.to_owned(), line, kind, what },
            advice,
            is_syntax_error: false,
        }
    }

    pub fn is_sure(&self) -> bool {
        self.certainty == Certainty::Sure
    }
}

impl fmt::Display for Objection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n    {}", self.finding, self.advice)
    }
}

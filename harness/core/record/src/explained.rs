//! The lines of a failure's report, as both the tests and the grader print them.
//!
//! Three parts of a report are stored among the warnings of its record, where earlier releases can read them as well.

use crate::layout::{command_line, labelled_line, wrap};
use crate::record::Record;

/// The beginning of the warning that lists the events which concern a failure, one on each line.
pub const HAPPENED: &str = "what happened:\n";

/// The beginning of the warning about a failure that its seed does not repeat. Its second line is a command.
pub const DOES_NOT_REPEAT: &str = "this failure does not repeat: ";

/// The beginning of the warning that suggests a [`Stop`](crate::Stop). If the run was shrunk, it is in the smaller run.
pub const STOP: &str = "a debugger can stop at ";

impl Record {
    /// Returns `Test (3A): initial election`; outside a lab, without a part.
    #[doc(hidden)]
    pub fn heading(&self) -> String {
        let Record { part, title, .. } = self;
        if part.is_empty() { format!("Test: {title}") } else { format!("Test ({part}): {title}") }
    }

    /// Returns where a debugger might stop.
    #[doc(hidden)]
    pub fn stop(&self) -> Option<&str> {
        self.warnings.iter().find_map(|warning| warning.strip_prefix(STOP))
    }

    /// Returns the recorded events that concern the failure, one on each line. If the run was shrunk, they are those of
    /// the smaller run.
    #[doc(hidden)]
    pub fn happened(&self) -> Option<&str> {
        self.warnings.iter().find_map(|warning| warning.strip_prefix(HAPPENED))
    }

    /// Returns the warning that the same seed has given another run, if it has.
    #[doc(hidden)]
    pub fn does_not_repeat(&self) -> Option<&str> {
        self.warnings
            .iter()
            .map(String::as_str)
            .find(|warning| warning.starts_with(DOES_NOT_REPEAT))
    }

    /// Returns the warnings other than those three.
    #[doc(hidden)]
    pub fn plain_warnings(&self) -> impl Iterator<Item = &str> {
        let is_plain =
            |text: &&str| ![HAPPENED, DOES_NOT_REPEAT, STOP].iter().any(|it| text.starts_with(it));
        self.warnings.iter().map(String::as_str).filter(is_plain)
    }

    /// Returns what the check has said, after a warning if that does not repeat.
    #[doc(hidden)]
    pub fn check_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some((warning, command)) = self.does_not_repeat().and_then(|it| it.split_once('\n'))
        {
            lines.extend([wrap(warning, 2), command_line("compare", command)]);
        }
        let report = self.report.as_ref().map(ToString::to_string).unwrap_or_default();
        let has_text =
            |line: &&str| !["  expected", "  observed", "  hint"].contains(&line.trim_end());
        lines.extend(report.lines().filter(has_text).map(str::to_owned));
        lines
    }

    /// Returns what repeating the run has shown: the facts, and then what was inferred from them.
    #[doc(hidden)]
    pub fn explanation_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        if let Some(shrunk) = &self.shrunk {
            lines.push(labelled_line("shrunk", &format!("{shrunk}. In that run:")));
            if self.report.as_ref().is_none_or(|report| report.observed != shrunk.observed) {
                lines.push(labelled_line("observed", &shrunk.observed));
            }
        }
        for (number, event) in self.happened().unwrap_or_default().lines().enumerate() {
            let line = format!("  {:<10} {event}", if number == 0 { "happened" } else { "" });
            // Only times stand in the first column.
            lines.push(wrap(&line, 24));
        }
        lines.extend(self.earlier.iter().map(|it| labelled_line("earlier", &it.to_string())));
        lines.extend(self.spec.iter().map(|refusal| labelled_line("spec", refusal)));
        lines.extend(self.lost.iter().map(|lost| labelled_line("lost", lost)));
        lines
    }
}

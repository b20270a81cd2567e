//! Renders the whole report of a failure, for pipes, files, libtest, sweeps and the grader. `short` abridges it for a
//! terminal.
//!
//! A report has two parts: the evidence and the conclusion. The conclusion is printed last.

use std::fmt;

use crate::finding::choose;
use crate::layout::{command_line, labelled_line, wrap};
use crate::record::{Record, SHOWN_BY_VIEW, effort_line};
use crate::report::{Report, Verdict};
use crate::run_record::{DoesNotRepeat, RunRecord};
use crate::{SHRINK_MORE, advice, shell, stored};

const NOTATION: &str = "T3:i5 is the entry of term 3 at log index 5";

/// Options for rendering a report, including details that the run's record does not contain.
#[derive(Debug, Clone, Copy, Default)]
pub struct RenderOptions<'a> {
    /// Where the test begins, as `file:line`.
    pub place: Option<&'a str>,
    /// The command that reproduces the shrunk run.
    pub replay: Option<&'a str>,
}

/// A report in plain text. Each line ends with a line break.
#[derive(Debug)]
pub struct Rendered {
    /// The run's setup, files and events.
    pub evidence: String,
    /// The title, what was expected and observed, the hints, and the commands that reproduce the failure.
    pub conclusion: String,
}

impl Record {
    /// Returns a heading such as `Test (3A): initial election`. Outside a lab, the part is omitted.
    #[doc(hidden)]
    pub fn heading(&self) -> String {
        let Record { part, title, .. } = self;
        if part.is_empty() { format!("Test: {title}") } else { format!("Test ({part}): {title}") }
    }
}

impl RunRecord {
    /// Renders the report of this run. A passing run has no conclusion.
    #[doc(hidden)]
    pub fn render(&self, options: RenderOptions<'_>) -> Rendered {
        let mut evidence = self.evidence(options);
        let Some(report) = &self.report else {
            return Rendered { evidence: text(&evidence), conclusion: String::new() };
        };
        let mut conclusion = Conclusion::of(self, report, options.replay);
        let mut happened = Vec::from_iter(events("happened", self.happened.as_deref()));

        // If the run reached a `todo!`, the report needs no evidence or rerun command. The hint lists the code that
        // the student must write.
        if self.is_unwritten() {
            evidence.clear();
            happened.clear();
            conclusion.report.rerun.clear();
        }
        if !self.part.is_empty() {
            evidence.extend(notation(&(text(&evidence) + &text(&happened) + &conclusion.text())));
        }
        // The events come last, so that the latest ones are next to the conclusion.
        evidence.extend(happened);
        Rendered { evidence: text(&evidence), conclusion: conclusion.text() }
    }

    fn evidence(&self, RenderOptions { place, replay }: RenderOptions<'_>) -> Vec<String> {
        let mut lines = Vec::from_iter(place.map(test_line));
        lines.extend(self.environment.iter().map(|setup| labelled_line("setup", setup)));
        if let Some((shrunk, report)) = self.shrunk.as_ref().zip(self.report.as_ref()) {
            // The report normally describes the shrunk run, and so has the same `observed` text as `shrunk`. If
            // shrinking was interrupted, the report still has the original run's text.
            let scope = if shrunk.observed == report.observed {
                "This report describes the shrunk run"
            } else {
                "This report describes the original run"
            };
            let needs_advice = !shrunk.minimal && self.details.deeper.is_none();
            let more = if needs_advice { SHRINK_MORE } else { "" };
            lines.push(labelled_line("shrunk", &format!("{shrunk}. {scope}\n{more}")));
        }
        lines.extend(self.warning_lines());
        lines.extend(self.artefacts.iter().map(|(what, path)| labelled_line(what, path)));
        if let Some((stop, report)) = self.stop.as_ref().zip(self.report.as_ref()) {
            let command = shell::debugging(replay.unwrap_or(&report.rerun), &stop.to_string());
            lines.push(command_line("debug", &command));
        }
        lines.extend(self.details.deeper.iter().map(|command| command_line("dig deeper", command)));

        lines.extend(self.spec.iter().map(|refusal| labelled_line("spec", refusal)));
        lines.extend(self.lost.iter().map(|lost| labelled_line("lost", lost)));
        lines.extend(self.details.fields.iter().map(|fields| labelled_line("fields", fields)));
        lines
    }

    fn warning_lines(&self) -> Vec<String> {
        // A passing run prints its notes separately.
        if self.report.is_none() {
            return Vec::new();
        }
        let mut warnings: Vec<_> =
            self.warnings.iter().filter_map(|warning| self.worded(warning)).collect();
        // Warn about high CPU use in a graded test, except in two cases. If the run was shrunk, the CPU time belongs to
        // the original run. If the run ended abnormally, the CPU time says nothing about the servers.
        let early = [Verdict::Panic, Verdict::Deadlock, Verdict::Stuck, Verdict::Tester];
        if self.points > 0 && self.shrunk.is_none() && !early.contains(&self.verdict) {
            warnings.extend(effort_line(self.cpu));
        }
        warnings.iter().map(|warning| labelled_line("warning", warning)).collect()
    }

    /// Returns a warning as a failure's report words it, or `None` if the report leaves it out.
    pub(crate) fn worded(&self, warning: &str) -> Option<String> {
        match warning.strip_prefix(SHOWN_BY_VIEW) {
            // Omit a warning about `view()` if the report already names an earlier violation. The timeline analysis
            // has seen the same `view()` results, and has picked the violation that explains the failure.
            Some(_) if self.earlier.is_some() => None,
            // Replace the `SHOWN_BY_VIEW` prefix, which says that the violation costs no points. This run failed,
            // and the violation may be the reason.
            Some(what) => Some(format!("view() shows: {what}")),
            None => Some(warning.to_owned()),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Conclusion::new(self.clone()).text().trim_end_matches('\n'))
    }
}

/// The final section of a report. All fields except `report` are already formatted.
#[derive(Default)]
struct Conclusion {
    preface: Vec<String>,
    report: Report,
    earlier: Option<String>,
    progress: Vec<String>,
    advice: Option<String>,
    replay: Option<String>,
}

impl Conclusion {
    fn new(report: Report) -> Conclusion {
        Conclusion { report, ..Conclusion::default() }
    }

    fn of(record: &RunRecord, report: &Report, replay: Option<&str>) -> Conclusion {
        let mut conclusion = Conclusion::new(report.clone());
        conclusion.preface.extend(record.does_not_repeat.iter().flat_map(preface));
        if let Some(earlier) = &record.earlier {
            conclusion.earlier = Some(labelled_line("earlier", &earlier.to_string()));
            // The record's hint includes its evidence, which a report would then show twice.
            let choice = choose(&record.details.findings);
            let hint = choice
                .earlier
                .map_or_else(|| report.hint.clone(), |shown| choice.hint(Some(shown)));
            // A record from a file has no findings, only the text of its hint.
            conclusion.report.hint = stored::without_quotation(&hint, &earlier.text);
        }
        conclusion.progress = events("progress", record.details.progress.as_deref()).collect();
        conclusion.advice = advice::of(record).map(|advice| labelled_line("advice", &advice));
        conclusion.replay = replay.map(|replay| command_line("replay", replay));
        conclusion
    }

    fn text(&self) -> String {
        let Report { title, expected, observed, hint, rerun } = &self.report;
        let field = |label, text: &str| (!text.is_empty()).then(|| labelled_line(label, text));
        let mut lines = self.preface.clone();
        lines.push(wrap(title, 0));
        lines.extend(field("expected", expected));
        lines.extend(field("observed", observed));
        // Keep `hint` directly after `observed`. For a panic, `observed` has the message and `hint` has the source
        // location, and the problem matcher in `.vscode/tasks.json` expects them on adjacent lines.
        lines.extend(field("hint", hint));
        lines.extend(self.earlier.clone());
        lines.extend(self.progress.clone());
        lines.extend(self.advice.clone());
        lines.extend(self.replay.clone());
        lines.extend((!rerun.is_empty()).then(|| command_line("rerun", rerun)));
        text(&lines)
    }
}

/// Returns the line that says where a test begins. The problem matchers in `.vscode/tasks.json` read it.
pub fn test_line(place: &str) -> String {
    labelled_line("test", &format!("{place}: the code of this test begins here"))
}

/// Returns the warning and the command that precede the title of a failure that does not repeat.
pub(crate) fn preface(DoesNotRepeat { advice, compare }: &DoesNotRepeat) -> [String; 2] {
    [wrap(&format!("this failure does not repeat: {advice}"), 4), command_line("compare", compare)]
}

fn events(label: &str, events: Option<&str>) -> impl Iterator<Item = String> {
    // Each event starts with its time, so indent continuation lines past the time column.
    let labels = [label].into_iter().chain(std::iter::repeat(""));
    let events = events.unwrap_or_default().lines();
    labels.zip(events).map(|(label, event)| wrap(&format!("  {label:<10} {event}"), 24))
}

/// Returns a line that explains the `T3:i5` notation, or `None` if the report does not mention any log entry.
fn notation(report: &str) -> Option<String> {
    let mut words = report.split([' ', '\n', ',', ';']);
    let has_count = words.any(|word| word.starts_with('+') && word.parse::<u64>().is_ok());
    let count = if has_count { "; +2 means 2 entries" } else { "" };
    let has_entry = report.split(":i").skip(1).any(|rest| rest.starts_with(char::is_numeric));
    has_entry.then(|| labelled_line("notation", &format!("{NOTATION}{count}")))
}

fn text(lines: &[String]) -> String {
    lines.iter().flat_map(|line| [line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{About, Cause, EarlierViolation, Seed};

    fn failed(observed: &str, hint: &str) -> RunRecord {
        let [test, lab, part, title] = ["a_1A::t", "a", "1A", ""].map(str::to_owned);
        let mut record = Record::new(&About { test, lab, part, title, points: 1 }, Seed(1));
        let [title, expected, observed, hint, rerun] =
            ["a title", "a rule", observed, hint, "cargo test"].map(str::to_owned);
        record.report = Some(Report { title, expected, observed, hint, rerun });
        RunRecord::new(record)
    }

    #[test]
    fn a_violation_is_stated_once() {
        let mut record = failed("a fact", "check votes; the run shows: S1 votes twice");
        record.earlier =
            Some(EarlierViolation { virtual_seconds: 1.0, text: "S1 votes twice".into() });
        record.warnings.push(format!("{SHOWN_BY_VIEW}S1 votes twice"));
        let Rendered { evidence, conclusion } = record.render(RenderOptions::default());
        assert!(
            conclusion.contains("check votes\n  earlier    at 1.000 s: S1 votes"),
            "{conclusion}"
        );
        assert!(!evidence.contains("votes"), "{evidence}");
    }

    #[test]
    fn notation_is_explained_only_if_it_is_used() {
        let evidence = |observed| failed(observed, "x").render(RenderOptions::default()).evidence;
        assert!(evidence("S1 holds T12:i4").contains(NOTATION));
        assert_eq!(evidence("S1 leads T2 in raft_3A::initial_election"), "");
        assert_eq!(evidence("Two workers overflow an i32"), "");
    }

    #[test]
    fn a_to_do_list_stays_below_its_title() {
        let mut record = failed("reached", &"a place\n".repeat(9));
        record.cause = Some(Cause::Unwritten { part: None });
        let Rendered { evidence, conclusion } = record.render(RenderOptions::default());
        assert_eq!(evidence, "");
        assert_eq!(conclusion.matches("a place").count(), 9, "{conclusion}");
    }
}

//! Renders the short report that a terminal shows. It only omits: whatever it says, the whole report says too, except that
//! some of its fields may be only in the timeline.
//!
//! The rows are handed out in this order, until none is left:
//!
//! 1. The first line of each text, and the commands.
//! 2. Further lines of each text in turn, up to its usual length.
//! 3. The most important event, and the others that are not routine.
//! 4. The fields, the rest of the texts, and the whole advice instead of its link.
//! 5. The routine events.

use std::mem;

use crate::explained::preface;
use crate::finding::{Source, choose};
use crate::layout::{LABELS, command_line, labelled_line, rows, width, wrap};
use crate::record::{NOT_CHECKED, split_note};
use crate::report::Report;
use crate::run_record::{KeyEvent, RunRecord};
use crate::time::{Micros, seconds};
use crate::words::clip;
use crate::{advice, shell};

/// A step this shortly before the `earlier` one may have led to it.
const JUST_BEFORE: Micros = 2_000;

/// Ends a text that was cut.
const CUT: &str = " ...";

/// A text whose first lines are shown.
#[derive(Default)]
struct Text {
    lines: Vec<String>,
    /// The number of lines that take priority over events.
    usual: usize,
    shown: usize,
}

impl Text {
    /// Creates a text that shows its first line, if it has one.
    fn new(wrapped: &str, usual: usize) -> Text {
        // A single word, such as a value in a panic's message, can be of any length.
        let lines: Vec<_> = wrapped.lines().map(|line| clip(line, 2 * width() - 8)).collect();
        Text { shown: lines.len().min(1), lines, usual }
    }

    fn labelled(label: &str, text: &str, usual: usize) -> Text {
        Text::new(&if text.is_empty() { String::new() } else { labelled_line(label, text) }, usual)
    }

    /// Creates a text that is shown only if there is room.
    fn optional(label: &str, text: &str, usual: usize) -> Text {
        Text { shown: 0, ..Text::labelled(label, text, usual) }
    }

    /// Creates a text that is never cut, such as a command.
    fn whole(wrapped: &str) -> Text {
        let lines: Vec<_> = wrapped.lines().map(String::from).collect();
        Text { usual: lines.len(), shown: lines.len(), lines }
    }

    fn is_cut(&self) -> bool {
        self.shown < self.lines.len()
    }

    fn render(&self) -> String {
        let mut lines = self.lines[..self.shown].to_vec();
        if let Some(last) = lines.last_mut().filter(|_| self.is_cut()) {
            // Drop whole words to make room for the mark, since part of a number would be false.
            while last.chars().count() + CUT.len() > width()
                && let Some(space) = last.rfind(' ').filter(|space| *space > LABELS)
            {
                last.truncate(space);
            }
            last.push_str(CUT);
        }
        lines.iter().flat_map(|line| [line, "\n"]).collect()
    }
}

/// A short report, while its rows are handed out.
#[derive(Default)]
struct Short<'a> {
    room: usize,
    /// The texts above the events.
    texts: Vec<Text>,
    /// It is not from this run, so it gives way to what is. Its link leads to the rest.
    advice: String,
    events: Vec<&'a KeyEvent>,
    fields: Text,
    /// The last lines, which are never cut.
    ending: String,
}

impl<'a> Short<'a> {
    fn fits(&self) -> bool {
        rows(&self.render()) <= self.room
    }

    /// Lengthens the texts in turn, so that a long one does not displace the others.
    fn lengthen(&mut self, limit: fn(&Text) -> usize) {
        for count in 1..=self.room {
            for position in 0..self.texts.len() {
                let text = &mut self.texts[position];
                if text.shown + 1 == count && text.is_cut() && count <= limit(text) {
                    text.shown += 1;
                    self.texts[position].shown -= usize::from(!self.fits());
                }
            }
        }
    }

    /// Adds those of the candidates that fit whole, unless the same line is already shown.
    fn add_events(&mut self, candidates: impl IntoIterator<Item = &'a KeyEvent>) {
        for event in candidates {
            if self.events.iter().all(|shown| event_line(shown) != event_line(event)) {
                self.events.push(event);
                if !self.fits() {
                    self.events.pop();
                }
            }
        }
    }

    /// Shows the whole advice instead of its link, if it fits.
    fn add_advice(&mut self, advice: &str) {
        let link = mem::replace(&mut self.advice, advice_lines(advice));
        if !self.fits() {
            self.advice = link;
        }
    }

    fn add_fields(&mut self) {
        // A first line alone is mostly the heading.
        for count in [self.fields.usual, 2, 0] {
            self.fields.shown = self.fields.lines.len().min(count);
            if self.fits() {
                return;
            }
        }
    }

    fn render(&self) -> String {
        let mut text: String = self.texts.iter().map(Text::render).collect();
        text += &self.advice;
        let mut events = self.events.clone();
        events.sort_by_key(|event| event.order);
        text.extend(events.into_iter().map(event_line));
        text + &self.fields.render() + &self.ending
    }
}

impl RunRecord {
    /// Renders a report of at most `room` terminal rows, unless its commands and the first line of each text need more.
    /// `file` is the path of the whole report. A passing run has no report.
    #[doc(hidden)]
    pub fn short(&self, room: usize, file: &str, timeline: Option<&str>) -> String {
        let Some(report) = &self.report else { return String::new() };
        let timeline = timeline.map_or_default(|page| format!(" and the timeline {page}"));
        let more = labelled_line("more", &format!("{file}{timeline}")) + "\n";
        if self.is_unwritten() {
            return to_do_list(report, room, more);
        }

        let fields = self.details.key_fields.as_deref().unwrap_or_default();
        let advice = advice::of(self).unwrap_or_default();
        let mut short = Short {
            room,
            texts: self.texts(report),
            advice: advice.lines().last().map_or_default(advice_lines),
            events: Vec::new(),
            fields: Text::optional("fields", fields, 3),
            ending: more + &rerun_line(&report.rerun) + "\n",
        };
        let events = self.candidates();

        short.lengthen(|text| text.usual);
        short.add_events(events.first().copied());
        short.add_events(events.iter().copied().filter(|event| !event.is_routine));
        short.add_fields();
        short.lengthen(|_| usize::MAX);
        short.add_advice(&advice);
        short.add_events(events);
        short.render()
    }

    /// Returns the events to choose from, most important first.
    fn candidates(&self) -> Vec<&KeyEvent> {
        let mut events = Vec::from_iter(&self.details.key_events);
        if let Some(cause) = choose(&self.details.findings).earlier {
            events.retain(|event| !cause.evidence.contains(&event.text));
            // What led to the cause tells more than its consequences do.
            let lead = |event: &KeyEvent| cause.at?.checked_sub(event.at);
            events.sort_by_key(|event| lead(event).is_none_or(|lead| lead > JUST_BEFORE));
        }
        events
    }

    fn texts(&self, report: &Report) -> Vec<Text> {
        let mut texts = Vec::new();
        if let Some([warning, compare]) = self.does_not_repeat.as_ref().map(preface) {
            texts.extend([Text::new(&warning, 5), Text::whole(&compare)]);
        }
        texts.push(Text::new(&wrap(&report.title, 0), 2));
        texts.push(Text::labelled("expected", &report.expected, 3));
        texts.push(Text::labelled("observed", &report.observed, 7));

        // Each hint is cut separately, so that a call stack does not hide the hint below it.
        let choice = choose(&self.details.findings);
        let mut hints: Vec<_> = choice.hints(choice.earlier).collect();
        if self.details.findings.is_empty() {
            hints.push((Source::Check, report.hint.clone()));
        }
        for (position, (source, hint)) in hints.iter().enumerate() {
            let label = if position == 0 { "hint" } else { "" };
            texts.push(Text::labelled(label, hint, if *source == Source::Place { 3 } else { 7 }));
        }
        texts.extend(self.earlier.iter().map(|it| Text::labelled("earlier", &it.to_string(), 6)));

        let may_explain = |warning: &&String| {
            !self.details.asides.contains(warning)
                && split_note(warning).is_none_or(|(kind, _)| kind != NOT_CHECKED)
        };
        let warnings = self.warnings.iter().filter(may_explain).filter_map(|it| self.worded(it));
        texts.extend(warnings.map(|warning| Text::optional("warning", &warning, 4)));
        texts.extend(self.spec.iter().map(|refusal| Text::optional("spec", refusal, 0)));
        texts.extend(self.lost.iter().map(|lost| Text::optional("lost", lost, 4)));
        texts
    }
}

/// With its time as the label, an event takes fewer rows.
fn event_line(event: &KeyEvent) -> String {
    labelled_line(&seconds(event.at), &event.text) + "\n"
}

fn advice_lines(advice: &str) -> String {
    if advice.is_empty() { String::new() } else { labelled_line("advice", advice) + "\n" }
}

/// Formats the command without line continuations if that saves a row. The terminal then breaks it.
fn rerun_line(command: &str) -> String {
    let continued = command_line("rerun", command);
    let unbroken = format!("  {:<10} {}", "rerun", shell::local(command));
    if rows(&unbroken) < rows(&continued) { unbroken } else { continued }
}

/// Renders the report of a run that reached a `todo!`. Its hint lists the code to write, so nothing displaces that.
fn to_do_list(report: &Report, room: usize, more: String) -> String {
    let whole = Report { rerun: String::new(), ..report.clone() };
    let list = Report { expected: String::new(), observed: String::new(), ..whole.clone() };
    let [whole, list] = [whole, list].map(|report| format!("{report}\n"));
    if let Some(text) = [&whole, &list].into_iter().find(|text| rows(text) <= room) {
        return text.clone();
    }
    let texts = vec![Text::new(&list, room)];
    let mut short = Short { room, texts, ending: more, ..Short::default() };
    short.lengthen(|text| text.usual);
    short.render()
}

#[cfg(test)]
mod tests;

use super::*;
use crate::finding::Finding;
use crate::{About, Cause, DoesNotRepeat, GRADED_ELSEWHERE, Record, Seed, Verdict};

const ENDING: &str = "  more       a.txt and the timeline a.html\n  rerun      cargo test\n";

fn failed(observed: &str, hint: &str) -> RunRecord {
    let [test, lab, part, title] = ["a_1A::t", "a", "1A", ""].map(str::to_owned);
    let mut record = Record::new(&About { test, lab, part, title, points: 1 }, Seed(1));
    let [title, expected, observed, hint, rerun] =
        ["a title", "a rule", observed, hint, "cargo test"].map(str::to_owned);
    record.report = Some(Report { title, expected, observed, hint, rerun });
    RunRecord::new(record)
}

/// Gives the record an event at each of these seconds, most important first. Those at 3 and 4 s are routine.
fn with_events(mut record: RunRecord, times: &[usize]) -> RunRecord {
    let event = |&order: &usize| KeyEvent {
        order,
        at: order as u64 * 1_000_000,
        text: format!("step {order}"),
        is_routine: matches!(order, 3 | 4),
    };
    record.details.key_events = times.iter().map(event).collect();
    record
}

fn short(record: &RunRecord, room: usize) -> String {
    record.short(room, "a.txt", Some("a.html"))
}

#[test]
fn the_most_important_events_are_shown_in_the_order_of_the_run() {
    let mut record = with_events(failed("a fact", "a hint"), &[10, 2, 3]);
    record.details.key_fields = Some("of S0: next=4".to_owned());
    let expected = "a title
  expected   a rule
  observed   a fact
  hint       a hint
  2.000 s    step 2
  10.000 s   step 10
  fields     of S0: next=4
";
    assert_eq!(short(&record, 9), [expected, ENDING].concat());
}

#[test]
fn spare_rows_go_to_further_events() {
    let times = Vec::from_iter(1..30);
    let report = short(&with_events(failed("a fact", "a hint"), &times), 21);
    assert_eq!((rows(&report), report.matches("step").count()), (21, 15), "{report}");
}

#[test]
fn an_event_that_repeats_a_line_takes_no_row() {
    let mut record = with_events(failed("a fact", "a hint"), &[1, 2, 5]);
    let event = record.details.key_events[0].clone();
    record.details.key_events[1] = KeyEvent { order: 2, at: event.at + 1, ..event.clone() };
    record.details.key_events[2].text = event.text;
    let report = short(&record, 21);
    assert!(
        report.contains("a hint\n  1.000 s    step 1\n  5.000 s    step 1\n  more"),
        "{report}"
    );
}

#[test]
fn every_report_fits_and_keeps_its_labels() {
    let long = "a few words\n".repeat(50);
    for text in [&long, &long.replace('\n', " "), &"x".repeat(50_000), &"長い ".repeat(500)] {
        let mut record = with_events(failed(text, text), &[1, 2, 3]);
        record.warnings = vec![text.clone(); 30];
        record.does_not_repeat = Some(DoesNotRepeat::new(long.clone(), "cargo compare".into()));
        for room in 12..=21 {
            let report = short(&record, room);
            assert!(rows(&report) <= room && report.ends_with(ENDING), "{report}");
            for label in ["does not repeat", "compare", "a title", "expected", "observed", "hint"] {
                assert!(report.contains(label), "{report}");
            }
        }
    }
}

#[test]
fn a_cut_is_marked_and_splits_no_word() {
    let report = short(&failed(&"1234567 ".repeat(500), "a hint"), 8);
    assert!(report.contains(" 1234567 ...\n  hint       a hint\n"), "{report}");
    assert!(report.lines().all(|line| line.len() <= width()), "{report}");
}

#[test]
fn a_long_text_displaces_only_routine_events() {
    let report = short(&with_events(failed(&"a fact\n".repeat(50), "a hint"), &[1, 2, 3]), 21);
    assert!(report.contains("step 2") && !report.contains("step 3"), "{report}");
    assert_eq!(rows(&report), 21);
}

#[test]
fn a_call_stack_does_not_hide_the_cause() {
    let mut record = failed("it panicked", "a.rs:1");
    record.verdict = Verdict::Panic;
    let cause = Finding::shown(Source::Violation, "votes", "S1 votes twice".to_owned());
    let stack = Finding::new(Source::Place, "called from b.rs\n".repeat(40));
    record.conclude([stack, cause.on("S1".to_owned(), 0)]);
    let report = short(&record, 12);
    assert!(report.contains("it panicked\n  hint       a.rs:1\n"), "{report}");
    assert!(report.contains("check votes\n  earlier    at 0.000 s: S1 votes twice"), "{report}");
}

#[test]
fn general_advice_gives_way_to_events() {
    let mut record = failed("a fact", "");
    record.report.as_mut().unwrap().title = "two leaders in one term".to_owned();
    record.part = "3C".to_owned();
    assert!(short(&record, 12).contains("  advice     general"));
    let report = short(&with_events(record, &[5, 6, 7, 8, 9]), 12);
    assert!(
        report.contains("  advice     book/") && report.matches("  step ").count() == 5,
        "{report}"
    );
}

#[test]
fn fields_are_not_cut_to_one_line() {
    let mut record = failed("a fact", "a hint");
    record.details.key_fields = Some("of S0:\nnext=4".to_owned());
    assert!(short(&record, 8).contains("next=4") && !short(&record, 7).contains("fields"));
}

#[test]
fn the_events_that_led_to_the_cause_come_first() {
    let mut record = with_events(failed("a fact", ""), &[9, 8, 1, 3]);
    let cause = Finding::shown(Source::Violation, "votes", "S1 votes twice".to_owned());
    record.conclude([cause.on("S1".to_owned(), 3_000_050)]);
    assert!(short(&record, 8).contains("  3.000 s    step 3\n  more"));
}

#[test]
fn only_warnings_that_may_explain_the_failure_are_shown() {
    let mut record = with_events(failed(&"a fact\n".repeat(50), "a hint"), &[1, 2, 3]);
    record.add_aside("shrinking stopped".to_owned());
    record.warnings.push(format!("{NOT_CHECKED}the logs"));
    record.warnings.push(format!("{GRADED_ELSEWHERE}a snapshot was not saved"));
    let report = short(&record, 10);
    assert_eq!(report.matches("warning").count(), 1, "{report}");
    assert!(report.contains("a snapshot was not saved"), "{report}");
}

#[test]
fn a_timeline_is_named_only_if_there_is_one() {
    assert!(failed("a fact", "a hint").short(21, "a.txt", None).contains("  more       a.txt\n"));
}

#[test]
fn a_to_do_list_is_cut_last() {
    let mut record = failed("reached", &"a place\n".repeat(9));
    record.cause = Some(Cause::Unwritten { part: None });
    let has = |room, text| short(&record, room).matches(text).count();
    assert_eq!((has(12, "a place"), has(12, "reached"), has(12, "a.txt")), (9, 1, 0));
    assert_eq!((has(10, "a place"), has(10, "reached"), has(10, "a.txt")), (9, 0, 0));
    assert_eq!((has(6, "a place"), has(6, "a.txt")), (4, 1));
}

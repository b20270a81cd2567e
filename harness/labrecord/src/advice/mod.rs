//! General advice for reports that have no hint. The advice is not inferred from the run, but whatever the run
//! rules out is omitted.
//!
//! `symptoms.tsv` lists the usual causes of each failure. Advice goes by the failure's title and not by the test, since
//! any bug can fail any test. To change the file, edit the book's "Bugs by symptom", and then regenerate it with
//! `SNAPSHOTS=overwrite cargo test -p labbook advice`.
//!
//! Each piece of advice lists its conditions, which the book has in a comment such as `<!-- if 4B snapshot -->`:
//!
//! | condition | the advice is given only if |
//! | --- | --- |
//! | `3`, `4B`, ... | the test belongs to one of the listed labs or parts |
//! | `snapshot`, `restart` | the run had one |

use self::Exclusion::{InEnding, NoRestart, NoSnapshot};
use crate::former_titles::RENAMED;
use crate::record::Record;
use crate::run_record::RunRecord;

const SYMPTOMS: &str = include_str!("symptoms.tsv");

const SYMPTOMS_PAGE: &str = "book/en/src/debugging/symptoms.md";

/// The fallback advice for a failure whose title the book does not list, such as a failure in an instructor's own test.
const METHOD: &str = "general: find the first event that you did not expect, and work backwards \
    from there to the code that caused it.\nbook/en/src/debugging/index.md#working-backwards";

/// A fact about a failed run that rules out some advice. It is stored among the record's counters, so that a report
/// that is rendered later gives the same advice.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Exclusion {
    /// No server has saved a snapshot.
    NoSnapshot,
    /// No server has restarted.
    NoRestart,
    /// The test's own scenario had passed, and the checks that many tests share had begun. It is only recorded.
    InEnding,
}

impl Exclusion {
    const ALL: [Exclusion; 3] = [NoSnapshot, NoRestart, InEnding];

    fn counter(self) -> &'static str {
        match self {
            NoSnapshot => "failures-without-a-snapshot",
            NoRestart => "failures-without-a-restart",
            InEnding => "failures-in-the-ending",
        }
    }

    /// Records which exclusions hold for the run that the report describes.
    pub fn store(record: &mut Record, holds: impl Fn(Exclusion) -> bool) {
        for exclusion in Exclusion::ALL {
            record.coverage.remove(exclusion.counter());
            record.coverage.extend(holds(exclusion).then(|| (exclusion.counter().to_owned(), 1)));
        }
    }
}

/// Returns general advice for a graded test whose failure report has no hint. The last line of the advice links to a
/// section of the book.
pub(crate) fn of(record: &RunRecord) -> Option<String> {
    let report =
        record.report.as_ref().filter(|report| report.hint.is_empty() && record.points > 0)?;
    let mut excluded = Exclusion::ALL.to_vec();
    excluded.retain(|exclusion| record.coverage.contains_key(exclusion.counter()));
    let run = Circumstances { part: &record.part, excluded: &excluded };
    Some(run.advice(&report.title))
}

/// One piece of advice.
struct Row {
    /// Failure titles, separated by `|`.
    key: &'static str,
    conditions: &'static str,
    section: &'static str,
    text: &'static str,
}

fn rows() -> impl Iterator<Item = Row> {
    SYMPTOMS.lines().filter_map(|line| {
        let [key, conditions, section, text] = line.split('\t').collect::<Vec<_>>()[..] else {
            return None;
        };
        Some(Row { key, conditions, section, text })
    })
}

struct Circumstances<'a> {
    part: &'a str,
    excluded: &'a [Exclusion],
}

impl Circumstances<'_> {
    fn allow(&self, row: &Row) -> bool {
        let mut parts = Vec::new();
        let holds = row.conditions.split_whitespace().all(|condition| match condition {
            "snapshot" => !self.excluded.contains(&NoSnapshot),
            "restart" => !self.excluded.contains(&NoRestart),
            part => {
                parts.push(part);
                true
            }
        });
        holds && (parts.is_empty() || parts.iter().any(|part| self.part.starts_with(part)))
    }

    fn advice(&self, title: &str) -> String {
        // A stored record, or a row that an instructor added, may have a former title.
        let pairs = RENAMED.iter().filter(|(old, new)| [*old, *new].contains(&title));
        let mut titles = [title].into_iter().chain(pairs.flat_map(|&(old, new)| [old, new]));
        titles.find_map(|title| self.usual_causes(title)).unwrap_or_else(|| METHOD.to_owned())
    }

    fn usual_causes(&self, title: &str) -> Option<String> {
        const QUESTIONS: usize = 3;
        let applies =
            |row: &Row| row.key.split('|').any(|key| matches(key, title)) && self.allow(row);
        sections(self.part).iter().chain(&["in-every-lab"]).find_map(|section| {
            let mut own = rows().filter(|row| row.section == *section).filter(applies);
            let text =
                own.by_ref().take(QUESTIONS).map(|row| row.text).collect::<Vec<_>>().join(" ");
            let more = own.next().map_or("", |_| " More causes:");
            (!text.is_empty()).then(|| {
                format!("general, not from this run: {text}{more}\n{SYMPTOMS_PAGE}#{section}")
            })
        })
    }
}

/// Returns `true` if a failure title matches a `pattern` from the book. A pattern may have `...` in place of a number,
/// or omit the details that follow a colon in the title.
fn matches(pattern: &str, title: &str) -> bool {
    match pattern.split_once("...") {
        Some((start, end)) => title.starts_with(start) && title.ends_with(end),
        None => title.split(':').next() == Some(pattern),
    }
}

/// Returns the book sections relevant to a lab part, most specific first. The sections depend on the part because the
/// same failure has different causes in different labs.
fn sections(part: &str) -> &'static [&'static str] {
    const ELECTIONS: &str = "elections";
    const LOG: &str = "the-log";
    const CRASHES: &str = "after-a-crash";
    const SNAPSHOTS: &str = "snapshots";
    const VIEW: &str = "with-raftview";
    const SERVICE: &str = "the-service-4a-4b";
    const VERSIONS: &str = "versions-and-the-lock-lab-2-4d-lab-5";
    const RSM: &str = "the-replicated-state-machine-4c";
    const EXTENSIONS: &str = "rafts-extensions-lab-6";
    const MEMBERS: &str = "members-and-learners-6d";
    match part.as_bytes() {
        [b'1', ..] => &["mapreduce-lab-1"],
        [b'2', ..] => &[VERSIONS],
        b"3C" => &[CRASHES, ELECTIONS, LOG, VIEW],
        b"3D" => &[SNAPSHOTS, ELECTIONS, LOG, CRASHES, VIEW],
        [b'3', ..] => &[ELECTIONS, LOG, VIEW, CRASHES, SNAPSHOTS],
        b"4C" | b"4D" => &[RSM, VERSIONS, SERVICE, ELECTIONS, LOG, CRASHES, SNAPSHOTS],
        [b'4', ..] => &[SERVICE, ELECTIONS, LOG, CRASHES, SNAPSHOTS],
        [b'5', ..] => &["shards-and-controllers-lab-5", VERSIONS, ELECTIONS, LOG],
        b"6D" => &[MEMBERS, EXTENSIONS, ELECTIONS, LOG, CRASHES, SNAPSHOTS, VIEW],
        [b'6', ..] => &[EXTENSIONS, ELECTIONS, LOG, CRASHES, SNAPSHOTS, VIEW, MEMBERS],
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run<'a>(part: &'a str, excluded: &'a [Exclusion]) -> Circumstances<'a> {
        Circumstances { part, excluded }
    }

    #[test]
    fn the_causes_of_a_title_depend_on_the_part() {
        for (part, title, section) in [
            ("3B", "no agreement", "#the-log"),
            ("3D", "no agreement", "#snapshots"),
            ("4B", "what clients saw is not linearizable", "#the-service-4a-4b"),
            ("5A", "the service stops when a minority is away", "#shards-and-controllers-lab-5"),
            ("6C", "too many milliseconds for 9 reads in a row", "#rafts-extensions-lab-6"),
            ("6A", "two leaders in one term", "#elections"),
            ("6D", "two leaders in one term", "#members-and-learners-6d"),
            ("6D", "no leader", "#members-and-learners-6d"),
            ("7A", "this never happened: a client is served", "#in-every-lab"),
        ] {
            let advice = run(part, &[]).usual_causes(title).unwrap();
            assert!(advice.starts_with("general") && advice.ends_with(section), "{advice}");
        }
        assert_eq!(run("1A", &[]).usual_causes("no agreement"), None);
    }

    #[test]
    fn a_former_title_keeps_its_advice() {
        assert!(run("3D", &[]).advice("a log is too long").ends_with("#snapshots"));
    }

    #[test]
    fn what_the_run_excludes_is_not_advised() {
        let advice = |part, title| run(part, &[NoSnapshot]).usual_causes(title).unwrap();
        assert!(advice("3D", "no agreement").ends_with("#the-log"));
        assert!(!advice("4B", "what clients saw is not linearizable").contains("snapshot"));
        assert!(advice("3D", "a snapshot was not saved").contains("snapshot"));
    }

    #[test]
    fn every_piece_can_be_given() {
        for row in rows() {
            let is_listed =
                |part| sections(part).contains(&row.section) || row.section == "in-every-lab";
            let parts = ["1A", "3A", "4A", "4B", "4C", "5A", "6A"];
            assert!(
                parts.iter().any(|part| is_listed(part) && run(part, &[]).allow(&row)),
                "{}",
                row.text
            );
        }
    }
}

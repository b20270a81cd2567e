//! Fits the hints of a failure to its test: none on a topic that has not been taught, and two at most.
//!
//! Each hint is a line. What it says about a later topic stands in a clause of its own, after a semicolon.

use crate::run::TestCase;

/// The most hints of a report.
const MOST: usize = 2;

impl TestCase {
    /// Returns those of these hints that a report of this test shows.
    pub(crate) fn fit_hints(&self, hints: &str) -> String {
        fit(hints, self.test.kit.untaught(self.test.part))
    }
}

/// Returns the first hints that are left without the `untaught` topics, which are in lower case.
fn fit(hints: &str, untaught: &[&str]) -> String {
    let is_taught = |text: &&str| !untaught.iter().any(|it| text.to_lowercase().contains(it));
    let taught = |hint: &str| {
        let mut clauses = hint.split("; ");
        let first = clauses.next().filter(is_taught)?;
        Some([first].into_iter().chain(clauses.filter(is_taught)).collect::<Vec<_>>().join("; "))
    };
    let mut kept: Vec<String> = Vec::new();
    for hint in hints.lines().filter_map(taught) {
        if !kept.iter().any(|known| covers(known, &hint)) {
            kept.retain(|known| !covers(&hint, known));
            kept.push(hint);
        }
    }
    // A solution may be ahead of its part, and fail in what it has added.
    if kept.is_empty() {
        kept.extend(hints.lines().take(1).map(str::to_owned));
    }
    kept.truncate(MOST);
    kept.join("\n")
}

/// Returns `true` if a hint has every word of the other, apart from the shortest ones.
fn covers(hint: &str, other: &str) -> bool {
    let mut words = other.split(|c: char| !c.is_alphanumeric()).filter(|word| word.len() > 3);
    words.all(|word| hint.contains(word))
}

#[cfg(test)]
mod tests {
    use super::fit;

    #[test]
    fn an_untaught_topic_goes_unless_nothing_else_is_left() {
        let hints = "check InstallSnapshot\ncheck the log; with snapshots, its start; and its end";
        assert_eq!(fit(hints, &["snapshot"]), "check the log; and its end");
        assert_eq!(fit(hints, &[]), hints);
        assert_eq!(fit("check InstallSnapshot", &["snapshot"]), "check InstallSnapshot");
    }

    #[test]
    fn two_different_hints_stay() {
        let hints = "check the next server\ncheck which server is next\ncheck next\ncheck logs\ncheck timers";
        assert_eq!(fit(hints, &[]), "check which server is next\ncheck logs");
    }
}

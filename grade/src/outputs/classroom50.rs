//! `result.json` of Classroom 50: schema `classroom50/result/v1`.

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use super::shown;
use crate::grade::Grade;

/// Returns the fields that describe the submission, from the environment of the autograder, or `None` outside Classroom
/// 50. `datetime` returns the time of the graded commit, such as `2026-11-25T20:00:00Z`.
pub fn identity(
    lookup: impl Fn(&str) -> Option<String>,
    datetime: impl FnOnce() -> Result<String>,
) -> Result<Option<Value>> {
    let find = |name: &str| lookup(name).filter(|value| !value.is_empty());
    let get = |name: &str| find(name).with_context(|| format!("CLASSROOM is set, but not {name}"));
    let Some(classroom) = find("CLASSROOM") else { return Ok(None) };
    let commit = get("COMMIT_URL")?;
    Ok(Some(json!({
        "schema": "classroom50/result/v1",
        "classroom": classroom,
        "assignment": get("ASSIGNMENT")?,
        "assignment_type": find("ASSIGNMENT_TYPE").unwrap_or_else(|| "individual".to_owned()),
        "owner": find("OWNER").map_or_else(|| get("USERNAME"), Ok)?,
        "submission": get("SUBMISSION_TAG")?,
        "release": get("RELEASE_URL")?,
        "review": find("REVIEW_URL").unwrap_or_else(|| commit.clone()),
        "commit": commit,
        "datetime": datetime()?,
    })))
}

/// Formats a grade. Scores are integers in this format, so the points of each test are rounded down.
pub fn results(grade: &Grade, identity: &Value) -> Result<String> {
    let (mut score, mut max_score) = (0, 0);
    let mut tests = Vec::new();
    // The format has no text for the whole submission, so the first test carries it.
    let mut notice =
        (grade.problem.is_some() || grade.needs_staff()).then(|| grade.notice() + "\n\n");
    for shown in shown(grade).flat_map(|(_, tests)| tests) {
        let (points, most) = (whole(shown.test.score()), whole(shown.test.terms.points));
        score += points;
        max_score += most;
        tests.push(json!({
            "test-name": shown.name,
            "passed": shown.test.is_clean(),
            "score": points,
            "max-score": most,
            "message": notice.take().unwrap_or_default() + &shown.text,
        }));
    }
    let mut results = identity.clone();
    results["score"] = score.into();
    results["max-score"] = max_score.into();
    results["tests"] = tests.into();
    Ok(serde_json::to_string_pretty(&results)? + "\n")
}

#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "points are small, and not negative"
)]
fn whole(points: f64) -> u64 {
    // Corrects sums that are slightly below a whole number.
    (points + 1e-9).floor() as u64
}

//! `results.json` of an external grader of PrairieLearn.

use anyhow::Result;
use serde_json::{Value, json};

use super::{Shown, rounded, shown};
use crate::grade::Grade;

/// The longest text, in bytes. It keeps the results of a hundred tests below a megabyte.
const LONGEST: usize = 6000;

/// Formats a grade. If the submission was not tested or the grader failed, it is not `gradable`, which costs neither
/// points nor an attempt.
pub fn results(grade: &Grade) -> Result<String> {
    let cut = |text: &str| text[..text.floor_char_boundary(LONGEST)].to_owned();
    let mut results = json!({ "gradable": false, "message": cut(&grade.notice()) });
    let has_begun = grade.complete || grade.tests.iter().any(|test| test.graded);
    if has_begun && grade.problem.is_none() && !grade.needs_staff() {
        let test = |Shown { name, text, test, .. }| {
            let (points, most) = (rounded(test.score()), rounded(test.terms.points));
            json!({ "name": name, "points": points, "max_points": most, "output": cut(&text) })
        };
        results["gradable"] = true.into();
        results["score"] = (grade.score() / grade.max_score().max(f64::MIN_POSITIVE)).into();
        results["tests"] = shown(grade).flat_map(|(_, tests)| tests).map(test).collect::<Value>();
    }
    Ok(serde_json::to_string_pretty(&results)? + "\n")
}

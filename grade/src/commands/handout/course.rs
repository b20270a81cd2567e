//! What the README of a hand-out says about the course: deadlines, and the crates that are supplied or replaced. Nothing
//! else of `grade.toml` reaches students.

use std::fmt::{self, Write as _};

use crate::files::text::counted;
use crate::labs::{BESIDE, Labs, Place, Recipe};
use crate::policy::course::{Assignment, Course, Rules};

/// Returns the sections about the course. Each ends with an empty line.
pub(super) fn sections(course: &Course, labs: &Labs) -> Result<String, fmt::Error> {
    let mut text = String::new();
    assignments(&mut text, course)?;
    crates(&mut text, labs)?;
    Ok(text)
}

fn assignments(text: &mut String, course: &Course) -> fmt::Result {
    if course.assignments.is_empty() {
        return Ok(());
    }
    text.push_str("## Assignments\n\n| assignment | parts | due | if it is late |\n| --- | --- | --- | --- |\n");
    for Assignment { title, parts, due_as_written, rules, .. } in &course.assignments {
        let title = title.replace('|', "\\|").replace(char::is_control, " ");
        let (due, late) = match due_as_written {
            Some(due) => (due.as_str(), if_late(rules, course.slip_days)),
            None => ("no deadline", String::new()),
        };
        writeln!(text, "| {title} | {} | {due} | {late} |", parts.join(", "))?;
    }
    text.push_str("\nEvery day that has begun since the deadline is a late day.");
    if course.slip_days > 0 {
        let slip_days = counted(course.slip_days, "slip day");
        write!(text, " You have {slip_days} for the whole term; each covers one late day.")?;
    }
    text.push_str("\n\n");
    Ok(())
}

/// Describes the rules for late work, in the order in which they apply.
fn if_late(rules: &Rules, slip_days: u64) -> String {
    let mut steps = Vec::new();
    if rules.free_days > 0 {
        steps.push(counted(rules.free_days, "free day"));
    }
    match rules.max_slip_days {
        _ if slip_days == 0 => {}
        Some(0) => {}
        Some(most) => steps.push(format!("at most {}", counted(most, "slip day"))),
        None => steps.push("slip days".to_owned()),
    }
    steps.push(format!("{} % of the score per day", rules.percent_per_day));
    let steps = steps.join(", then ");
    match rules.max_days_late {
        None => steps,
        Some(0) => "not accepted".to_owned(),
        Some(most) => format!("{steps}; not accepted after {}", counted(most, "day")),
    }
}

fn crates(text: &mut String, labs: &Labs) -> fmt::Result {
    let recipes = labs.recipes();
    let mut rows = String::new();
    for name in labs.crates() {
        let here = match labs.place_of(name) {
            None => continue,
            Some(Place::Src) => {
                format!("supplied in `{name}/src`. Do not edit it: it is not handed in")
            }
            Some(Place::Beside) => {
                format!("yours is in `{name}/src`, and a supplied one in `{name}/{BESIDE}`")
            }
            Some(Place::Grader) => "only yours: you need it to run the tests".to_owned(),
        };
        let on_it = recipes.iter().rev().filter(|recipe| recipe.staffs.contains(&name));
        let mut names: Vec<String> = on_it.map(Recipe::title).collect();
        names.dedup();
        let names = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        writeln!(rows, "| `{name}` | {names} | {here} |")?;
    }
    if rows.is_empty() {
        return Ok(());
    }
    writeln!(
        text,
        "## The staff's crates\n\n\
         | crate | graded on the staff's version | in this folder |\n| --- | --- | --- |\n{rows}\n\
         In these labs, use only the public interface that you were given: the staff's version lacks any method that you add.\n\
         `make submit` checks this.\n"
    )?;
    if !labs.placed(Place::Beside).is_empty() {
        text.push_str(
            "`make use-supplied` builds everything on the supplied crates, and `make use-own` on yours again; `ONLY=NAME` selects one.\n\
             Neither changes your code. The tests of a crate itself are always graded on yours.\n\n",
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn students_read_the_deadlines_and_nothing_else() {
        let policy = "seeds = 777\n[term]\nslip_days = 4\npercent_per_day = 12.5\n\
            [assignments.a]\nparts = ['3A', '3B']\ndue = '2026-10-09T23:59:00-04:00'\ntitle = 'A | B'\nweight = 888\n\
            [assignments.b]\nlabs = [4]\ndue = '2026-11-09T23:59:00Z'\nweight = 1\n\
            free_days = 1\nmax_slip_days = 2\nmax_days_late = 5\n\
            [assignments.c]\nparts = ['3C']\nweight = 1\n";
        let labs = Labs::default();
        let expected = "\
## Assignments

| assignment | parts | due | if it is late |
| --- | --- | --- | --- |
| c | 3C | no deadline |  |
| A \\| B | 3A, 3B | 2026-10-09T23:59:00-04:00 | slip days, then 12.5 % of the score per day |
| b | 4A, 4B | 2026-11-09T23:59:00Z | 1 free day, then at most 2 slip days, then 12.5 % of the score per day; not accepted after 5 days |

Every day that has begun since the deadline is a late day. You have 4 slip days for the whole term; each covers one late day.

";
        assert_eq!(sections(&Course::parse(policy, &labs).unwrap(), &labs).unwrap(), expected);
        assert_eq!(sections(&Course::default(), &labs).unwrap(), "");
    }
}

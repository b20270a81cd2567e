//! Recognizes *routine* columns, which should not be reported as unused. A column is routine if the platform fills it
//! in for every student and it cannot affect a grade.

use crate::files::text::key;

/// The headers of routine columns, which platforms always fill in and which cannot affect a grade. Each string is a
/// whitespace-separated list of headers, normalized with [`key`].
const KEYS: [&str; 7] = [
    // Headers that several platforms use.
    "section sections sectionname role name middlename preferredname sortablename pronouns groups",
    // Headers from Blackboard and Brightspace.
    "lastaccess childcourseid notesformat feedbackformat endoflineindicator",
    // Headers from Canvas.
    "integrationid rootaccount canvasgroupid groupid",
    // Headers from GitHub Classroom.
    "githubid assignmentname assignmenturl startercodeurl studentrepositoryname studentrepositoryurl
     submissiontimestamp pointsawarded pointsavailable",
    // Headers from Gradescope.
    "viewcount submissioncount submissiontime totalscore maxpoints",
    // Headers from Moodle.
    "institution department citytown country phone mobilephone marker markingworkflowstate lastmodifiedgrade
     lastmodifiedsubmission lastdownloadedfromthiscourse allowsubmissionsfrom",
    // Headers from PrairieLearn.
    "enrollment assessment assessmentinstance instance started remaining durationmin",
];

/// The headers of columns that describe a student, or hold the comments that staff have returned to them.
const DESCRIPTIONS: &str = "feedbackcomments feedbacktolearner feedbacktouser \
    序号 学校 院系 学院 专业 年级 班级 性别 领取时间 批阅时间 批阅人 作业批语 批语 评语";

pub(crate) fn is_description(header: &str) -> bool {
    let own = key(header);
    DESCRIPTIONS.split(' ').any(|known| known == own)
}

/// Returns `true` if `header` names a routine column: one that the platform fills in for every student and that cannot
/// affect a grade. `headers` is the table's whole header row.
pub(crate) fn is_routine(headers: &[String], header: &str) -> bool {
    let own = key(header);
    KEYS.iter().flat_map(|keys| keys.split_whitespace()).any(|known| known == own)
        || is_description(header)
        || is_total(headers, header)
        || is_assessment_label(header) && has(headers, "UID") && has(headers, "UIN")
}

/// Returns `true` for a course or category total, such as Canvas's `Labs Final Score` and `Override Grade`.
pub(crate) fn is_total(headers: &[String], header: &str) -> bool {
    const ENDS: &str = "currentscore currentpoints currentgrade finalscore finalpoints finalgrade \
        overridescore overridegrade overridestatus";
    // The header may end with a grading period in parentheses.
    let title = key(header.rsplit_once(" (").map_or(header, |(title, _)| title));
    // The suffixes in `ENDS` indicate a total only in a Canvas export. In a roster written by staff, a column with such
    // a suffix may well refer to the assignment being graded.
    let is_canvas =
        || has(headers, "ID") && (has(headers, "Section") || has(headers, "SIS Login ID"));
    ENDS.split(' ').any(|end| title.ends_with(end)) && is_canvas()
        || header.contains("[Total Pts: up to")
}

fn has(headers: &[String], wanted: &str) -> bool {
    headers.iter().any(|header| key(header) == key(wanted))
}

/// Returns `true` for a label such as `HW3`, which PrairieLearn's gradebook uses as an assessment's column header.
fn is_assessment_label(header: &str) -> bool {
    let number = header.trim_start_matches(char::is_alphabetic);
    number.starts_with(|c: char| c.is_ascii_digit()) && !header.contains(' ')
}

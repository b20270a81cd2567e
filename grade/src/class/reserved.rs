//! The names of the class-wide output files. They share a folder with the submissions' results, so they cannot be used
//! as student names.

pub(crate) const GRADEBOOK: &str = "gradebook.json";
pub(crate) const HISTORY: &str = "history.json";
pub(crate) const MATCHES: &str = "matches.csv";
pub(crate) const PAGE: &str = "index.html";
pub(crate) const SUMMARY: &str = "summary.txt";

/// The subfolder of a submission's results that its student may see.
pub(crate) const FEEDBACK: &str = "feedback";

/// The report's name within [`FEEDBACK`].
pub(crate) const REPORT: &str = "report.txt";

/// The files that every grading run writes, with the tables in the order in which `outputs::results` generates them.
pub(crate) const FILES: [&str; 7] = [
    GRADEBOOK,
    "grades-excel.csv",
    "grades.csv",
    "students-excel.csv",
    "students.csv",
    SUMMARY,
    PAGE,
];

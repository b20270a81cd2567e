//! The names of the files about a class. They are beside the folders of the submissions, so no student may have one.

pub(crate) const GRADEBOOK: &str = "gradebook.json";
pub(crate) const PAGE: &str = "index.html";
pub(crate) const SUMMARY: &str = "summary.txt";

/// The files that every grading has, in the order in which `outputs::results` makes them.
pub(crate) const FILES: [&str; 7] = [
    GRADEBOOK,
    "grades-excel.csv",
    "grades.csv",
    "students-excel.csv",
    "students.csv",
    SUMMARY,
    PAGE,
];

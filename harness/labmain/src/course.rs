//! Reads the workspace's labs and rubric.

use labrecord::words;
use labscan::course::Course;
use labscan::manifest;
use labscan::rubric::Rubric;
use labsupervisor::terminal::err;

use crate::exit::Result;

/// Reads the labs of the workspace, with the default rubric.
pub(crate) fn read_labs() -> Course {
    let root = labrun::workspace();
    Course { labs: manifest::read_all(&root).unwrap_or_default(), root, rubric: Rubric::default() }
}

/// Reads the labs and the rubric.
pub(crate) fn read_course() -> Course {
    let mut course = read_labs();
    let Some(file) = Rubric::locate(&course.root) else { return course };
    let read = || -> Result<Rubric> { Ok(Rubric::parse(&labrecord::read_text_within(&file, 1)?)?) };
    // An invalid rubric is only a warning, because the verdicts are still useful without it.
    match read() {
        Ok(rubric) => course.rubric = rubric,
        Err(error) => err(&format!(
            "warning: using the default points, because {} is invalid: {}\n",
            file.display(),
            words::clip(&error.to_string(), 400)
        )),
    }
    course
}

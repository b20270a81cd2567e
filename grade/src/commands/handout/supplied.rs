//! Puts the supplied crates into a tree, and tells the instructor what that publishes.

use std::time::SystemTime;

use anyhow::{Result, ensure};

use super::{Reader, leak};
use crate::commands::switch;
use crate::files::{Files, workspace};
use crate::labs::{BESIDE, Labs, Place};
use crate::policy::course::Course;
use crate::policy::time::Time;
use crate::print::print;

/// Adds the supplied crates to a tree that has the skeletons of all crates.
pub(super) fn add(tree: &mut Files, staff: &Files, reader: Reader, labs: &Labs) -> Result<()> {
    let sources = labs.staffs_sources(staff, &labs.supplied())?;
    let leaks = leak::leaks(&leak::not_supplied(staff, labs, reader, &sources), &sources);
    ensure!(
        leaks.is_empty(),
        "in the supplied crates, students would see:\n  {}",
        leaks.join("\n  ")
    );

    for name in labs.supplied() {
        let own = workspace::sources(&sources, &[name]);
        if labs.place_of(name) == Some(Place::Src) {
            *tree = workspace::overlay(tree, &own);
            continue;
        }
        for (path, contents) in workspace::below(&own, &format!("{name}/src")) {
            tree.insert(format!("{name}/{BESIDE}/{path}"), contents.to_vec());
        }
        tree.insert(format!("{name}/{}", switch::NOTICE), switch::build_script(name).into());
        if labs.is_extended(name) {
            *tree = workspace::overlay(tree, &extended(own, tree, staff, labs, name));
        }
    }
    Ok(())
}

/// Returns what students start from in a lab that adds to a supplied crate: that crate, with the lab's skeleton.
fn extended(mut supplied: Files, tree: &Files, staff: &Files, labs: &Labs, name: &str) -> Files {
    let root = format!("{name}/src/lib.rs");
    // This copy is the student's, so it lacks the notice at the top of the supplied one.
    if let Some(text) = supplied.get_mut(&root) {
        *text = without_summary(text);
    }
    let later = labs.writing(name).into_iter().filter(|lab| labs.is_chosen(lab));
    for (file, _) in later.flat_map(|lab| workspace::below(staff, &lab.skeleton[name])) {
        let path = format!("{name}/src/{file}");
        let mut contents = tree.get(&path).cloned().unwrap_or_default();
        // The other files may still call what stands in for this one.
        if let Some(stand_in) = supplied.get(&path) {
            contents.extend(without_summary(stand_in));
        }
        supplied.insert(path, contents);
    }
    supplied
}

/// Returns a source without the `//!` lines with which it begins.
fn without_summary(source: &[u8]) -> Vec<u8> {
    let lines = source.split_inclusive(|byte| *byte == b'\n');
    lines.skip_while(|line| line.starts_with(b"//!")).flatten().copied().collect()
}

/// Prints which solutions students get, and which they still need.
pub(super) fn announce(labs: &Labs, course: &Course) {
    let supplied = labs.supplied();
    for name in labs.needlessly_supplied() {
        print(&format!("{name} is not supplied, because no lab of this hand-out builds on it\n"));
    }
    for name in &supplied {
        let lab = labs.writing(name)[0];
        print(&format!("{name} is supplied: the hand-out has its solution, of Lab {}\n", lab.name));
        if !labs.is_chosen(lab) {
            continue;
        }
        let of_lab = course.assignments.iter().filter(|one| one.labs.contains(&lab.name));
        let last = of_lab.max_by_key(|one| one.due);
        let is_ahead = last.and_then(|one| one.due) > Some(Time(SystemTime::now()));
        let ahead = last.and_then(|one| one.due_as_written.as_ref()).filter(|_| is_ahead);
        let when = ahead.map(|due| format!(", which is still ahead ({due}),")).unwrap_or_default();
        eprintln!(
            "warning: students write {name} in Lab {}: publish this only after its deadline{when} and the last late day",
            lab.name
        );
    }
    if supplied.is_empty() {
        return;
    }
    let mut needed = labs.written();
    needed.retain(|name| !labs.writing(name).iter().any(|lab| labs.is_chosen(lab)));
    if !needed.is_empty() {
        let needed = needed.join(" and ");
        eprintln!(
            "warning: the chosen labs also need {needed}, which students must write unless you supply them"
        );
    }
}

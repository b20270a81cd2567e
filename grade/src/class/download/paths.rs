//! Decides, for each path on the command line, where the student's name comes from: the last component of the path, or
//! the folder that contains it.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};

use super::item::{Item, NOBODYS, file_name, stem};
use super::platforms::Platform;
use super::spelling::Spelling;
use crate::files::archive::stream::without_ending;
use crate::files::workspace::resolved;
use crate::maps::grouped;

/// Returns an `Item` for each path. If files in different folders have the same name, as `alice/lab.zip` and
/// `bob/lab.zip` do, their items are named after the folders instead.
pub(super) fn items(paths: &[PathBuf], spelling: &Spelling) -> Result<Vec<Item>> {
    let mut items = Vec::new();
    for path in paths {
        let absolute = path.metadata().and_then(|_| resolved(path));
        let absolute = absolute.with_context(|| path.display().to_string())?;
        if NOBODYS.contains(&&*file_name(&absolute)) {
            eprintln!("{}: skipped, because it is not a submission", absolute.display());
        } else {
            items.push(spelling.item(absolute));
        }
    }
    let files = items.iter().filter(|item| item.path.is_file());
    let folders = grouped(files.map(|item| (item.name.clone(), item.folder().to_owned())));
    for item in &mut items {
        let folder = spelling.stem(item.folder());
        let is_of_one_student =
            matches!(Platform::marked_in(&folder), Some(Platform::Moodle | Platform::Brightspace));
        let is_twice = || folders[&item.name].iter().any(|other| other != item.folder());
        let is_shared = item.path.is_file() && (item.name == "submission" || is_twice());
        // Reject a file if its name follows a platform's format and the same name appears in several folders. There is
        // no way to tell whether those folders belong to different students or are two downloads of the class.
        ensure!(
            is_of_one_student || !is_shared || Platform::marked_in(&item.name).is_none(),
            "{}: this downloaded file appears in several folders; pass it once, or pass the \
             folders if each belongs to one student",
            item.show()
        );
        if is_of_one_student || is_shared {
            (item.name, item.is_in_folder) = (folder, true);
        }
    }
    Ok(items)
}

/// Checks the items whose names match no grading platform's format. Such a name is used as the student's name.
///
/// Fails if two students could end up with the same name, or if a course section's folder could be mistaken for a
/// student's folder.
pub(super) fn check_plain(items: &[&Item]) -> Result<()> {
    let works = || items.iter().filter(|item| item.may_be_work());
    let mut by_name: BTreeMap<&str, &Item> = BTreeMap::new();
    // Each key is a folder that is assumed to contain one subfolder per student. The value is an item from one of those
    // subfolders, which error messages use as an example.
    let mut classes: BTreeMap<Option<&Path>, &Item> = BTreeMap::new();
    for item in works().filter(|item| item.is_in_folder) {
        classes.insert(item.folder().parent(), item);
    }
    for item in works() {
        if let Some(other) = classes.get(&item.folder().parent()) {
            let namesake = by_name.get(&*item.name).filter(|one| one.folder() == item.folder());
            ensure!(
                item.is_in_folder && namesake.is_none_or(|one| stem(&one.path) == stem(&item.path)),
                "the student for `{}` is taken from its folder name, which may be wrong for `{}`; \
                 if each folder belongs to one student, pass the folders; otherwise give the files \
                 unique names",
                namesake.unwrap_or(other).show(),
                item.show()
            );
        }
        let first = by_name.entry(&item.name).or_insert(item);
        ensure!(
            escaped(first.named()) == escaped(item.named()),
            "`{}` and `{}` both map to student `{}`; rename one, or move both into a folder named \
             after that student",
            first.show(),
            item.show(),
            item.name
        );
    }
    Ok(())
}

/// Returns a path as a string without its archive extension. Non-ASCII bytes are escaped rather than decoded, because
/// decoding could make two different paths equal.
fn escaped(path: &Path) -> String {
    let path = path.as_os_str().as_encoded_bytes().escape_ascii().to_string();
    without_ending(&path).unwrap_or(&path).to_owned()
}

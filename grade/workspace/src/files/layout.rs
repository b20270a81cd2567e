//! Reads the repository in the layout of a lab folder, which has every lab at the top.

use anyhow::Result;
use labbase::Root;
use toml_edit::Formatted;
use toml_edit::visit_mut::VisitMut;

use super::{Files, workspace};
use crate::labs::packages::document;
use crate::links;

/// Reads a workspace, with the labs where lab folders, submissions and patches have them. The links of pages and the paths
/// in manifests follow.
pub fn as_handed_out(root: &Root) -> Result<Files> {
    let files = workspace::read(root.path())?;
    let place = |path: &str| root.name_of(path).to_owned();
    let mut moved = Files::new();
    for (path, contents) in &files {
        let mut contents = links::relocated(path, contents.clone(), &files, place);
        // A manifest that is not valid is for cargo to report, and may be a test's fixture.
        if path.ends_with("Cargo.toml")
            && let Ok(mut manifest) = document(&files, path)
        {
            Paths(|text: &str| links::after_move(path, text, &files, place))
                .visit_document_mut(&mut manifest);
            contents = manifest.to_string().into_bytes();
        }
        // Cargo builds the file in `labs`, so a copy that was left at the top must not replace it.
        if place(path) != *path || !moved.contains_key(path) {
            moved.insert(place(path), contents);
        }
    }
    Ok(moved)
}

/// Replaces each string in a manifest for which the function returns another.
struct Paths<F>(F);

impl<F: Fn(&str) -> Option<String>> VisitMut for Paths<F> {
    fn visit_string_mut(&mut self, text: &mut Formatted<String>) {
        if let Some(path) = self.0(text.value()).filter(|path| path != text.value()) {
            let old = std::mem::replace(text, Formatted::new(path));
            text.decor_mut().clone_from(old.decor());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::files::scratch::Scratch;
    use crate::fixtures::files;
    use crate::labs::Labs;

    const LAB: &str = "name = '2'\ntitle = ''\nparts = ['2A']\ncrates = ['kv']\ntests = 'kv/lab'\nbinary = 'lab2'";

    fn workspace(labs: &str, up: &str, marker: &str) -> Files {
        files([
            (marker, ""),
            (
                "Cargo.toml",
                &format!("members = [\n # Labs.\n \"{labs}kv\", 'own',\n]\nname = 'kv'\n"),
            ),
            ("README.md", &format!("[a]({labs}kv/lab.toml#b) [c]({labs}kv/src) `labs/kv`")),
            ("own/Cargo.toml", &format!("kv = {{ path = \"../{labs}kv\" }}\n")),
            ("tests/parts.rs", ""),
            (
                &format!("{labs}kv/Cargo.toml"),
                &format!("path = \"{up}tests/parts.rs\"\nlib = 'src/lib.rs'\n"),
            ),
            (&format!("{labs}kv/lab.toml"), LAB),
            (&format!("{labs}kv/src/lib.rs"), ""),
        ])
    }

    #[test]
    fn the_repositorys_labs_move_to_the_top() {
        let scratch = Scratch::new(&std::env::temp_dir()).unwrap();
        let (root, marker) = (Root::new(&scratch.0), "staff/handout/Makefile");
        let mut repository = workspace("labs/", "../../", marker);
        // A move in git leaves the ignored files behind.
        repository.extend(files([("kv/notes.txt", "")]));
        workspace::write(&repository, root.path()).unwrap();

        let mut expected = workspace("", "../", marker);
        expected.extend(files([("kv/notes.txt", "")]));
        assert_eq!(as_handed_out(&root).unwrap(), expected);
        assert_eq!(Labs::read(&root).unwrap().all()[0].folder, "kv");
        assert!(root.join("kv/src/lib.rs").is_file() && root.join("own/Cargo.toml").is_file());
    }

    #[test]
    fn a_copy_at_the_top_does_not_replace_a_labs_file() {
        let scratch = Scratch::new(&std::env::temp_dir()).unwrap();
        let mut repository = files([("staff/handout/Makefile", "")]);
        // One name sorts before `labs`, and the other after it.
        for name in ["kv", "mr"] {
            repository.insert(format!("labs/{name}/Cargo.toml"), Vec::new());
            repository.insert(format!("labs/{name}/a.rs"), b"new".to_vec());
            repository.insert(format!("{name}/a.rs"), b"old".to_vec());
        }
        workspace::write(&repository, &scratch.0).unwrap();

        let read = as_handed_out(&Root::new(&scratch.0)).unwrap();
        assert!(read["kv/a.rs"] == b"new" && read["mr/a.rs"] == b"new");
    }

    #[test]
    fn a_students_folder_called_labs_is_left_alone() {
        let scratch = Scratch::new(&std::env::temp_dir()).unwrap();
        let (root, folder) = (Root::new(&scratch.0), workspace("labs/", "../../", "notes.txt"));
        workspace::write(&folder, root.path()).unwrap();

        assert_eq!(as_handed_out(&root).unwrap(), folder);
        assert_eq!(root.join("kv/src"), scratch.0.join("kv/src"));
        assert!(Labs::read(&root).unwrap().of_part("2A").is_none());
    }
}

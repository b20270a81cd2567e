use std::fs;

#[cfg(unix)]
use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::*;
use labworkspace::files::scratch::Scratch;
use labworkspace::files::workspace;
use labworkspace::fixtures::files;

const PAGE: &str = "a\nb\nc\nd\ne\n";
const LIB: &str = "//! Raft.\n\nmod election;\nmod state;\n";
const TODO: &str = "fn write_me() { todo!(\"Part 6A\") }\n";

/// A folder that contains a handout.
struct Trial(Scratch);

impl Trial {
    fn new<const N: usize>(tree: [(&str, &str); N]) -> Trial {
        let trial = Trial(Scratch::new(&std::env::temp_dir()).unwrap());
        trial.update(tree);
        trial
    }

    fn try_update(&self, tree: Files, deleted: Deleted) -> Result<String> {
        Ok(Handout::open(&self.0.0)?.update(tree, deleted)?.to_string())
    }

    fn update<const N: usize>(&self, tree: [(&str, &str); N]) -> String {
        self.try_update(files(tree), Deleted::default()).unwrap()
    }

    fn path(&self, path: &str) -> std::path::PathBuf {
        self.0.0.join(path)
    }

    fn write(&self, path: &str, contents: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs::write(self.path(path), contents).unwrap();
    }

    fn delete(&self, path: &str) {
        fs::remove_file(self.path(path)).unwrap();
    }

    #[track_caller]
    fn expect<const N: usize>(&self, expected: [(&str, &str); N]) {
        let mut present = workspace::read(&self.0.0).unwrap();
        assert!(present.remove(PRISTINE).is_some());
        let present = present.iter().map(|(path, bytes)| (&**path, str::from_utf8(bytes).unwrap()));
        assert_eq!(present.collect::<std::collections::BTreeMap<_, _>>(), expected.into());
    }
}

#[test]
fn only_untouched_files_are_replaced_and_removed() {
    let trial = Trial::new([("a", "1"), ("edited", "1"), ("gone/b", "1"), ("gone-edited", "1")]);
    for path in ["edited", "gone-edited", "SYLLABUS.md", ".github/ci.yml"] {
        trial.write(path, "mine");
    }
    let said = trial.update([("a", "2"), ("edited", "1"), ("gone", "a file")]);
    trial.expect([
        (".github/ci.yml", "mine"),
        ("SYLLABUS.md", "mine"),
        ("a", "2"),
        ("edited", "mine"),
        ("gone", "a file"),
        ("gone-edited", "mine"),
    ]);
    let done = "  added     gone\n  updated   a\n  removed   gone/b\n  kept      gone-edited: ";
    assert!(said.starts_with(done), "{said}");
    assert_eq!(trial.update([("a", "2"), ("edited", "1"), ("gone", "a file")]), "  up to date\n");
}

#[test]
fn line_ends_are_not_edits_and_stay_as_they_are() {
    let trial = Trial::new([("edited", PAGE), ("gone", PAGE), ("same", PAGE), ("updated", PAGE)]);
    for path in ["gone", "same", "updated"] {
        trial.write(path, PAGE.replace('\n', "\r\n"));
    }
    trial.write("edited", "\u{feff}mine\r\nb\r\nc\r\nd\r\ne\r\n");
    #[cfg(unix)]
    fs::set_permissions(trial.path("updated"), fs::Permissions::from_mode(0o750)).unwrap();
    trial.update([("edited", "a\nb\nc\nd\nours\n"), ("same", PAGE), ("updated", "ours\n")]);
    trial.expect([
        ("edited", "\u{feff}mine\r\nb\r\nc\r\nd\r\nours\r\n"),
        ("same", "a\r\nb\r\nc\r\nd\r\ne\r\n"),
        ("updated", "ours\r\n"),
    ]);
    #[cfg(unix)]
    assert_eq!(trial.path("updated").metadata().unwrap().permissions().mode() & 0o777, 0o750);
}

#[test]
fn a_conflict_is_reported_until_it_is_settled() {
    let trial = Trial::new([("a", "1\n")]);
    trial.write("a", "mine\n");
    for ours in ["2\n", "2\n", "3\n"] {
        let said = trial.update([("a", ours)]);
        assert!(
            said.contains("conflict  a is untouched; the new version is a.upstream\n"),
            "{said}"
        );
        trial.expect([("a", "mine\n"), ("a.upstream", ours)]);
    }
    trial.write("a.upstream", "half merged\n");
    trial.update([("a", "4\n")]);
    trial.expect([("a", "mine\n"), ("a.upstream", "half merged\n"), ("a.upstream2", "4\n")]);

    trial.delete("a.upstream");
    trial.delete("a.upstream2");
    assert_eq!(trial.update([("a", "4\n")]), "  up to date\n");
    trial.expect([("a", "mine\n")]);
}

#[test]
fn copying_our_version_or_deleting_theirs_settles_a_conflict() {
    let trial = Trial::new([("other", "")]);
    trial.write("a", "mine");
    trial.write("b", [0xff, 0]);
    trial.update([("a", "1"), ("b", "1")]);
    assert_eq!(fs::read(trial.path("b")).unwrap(), [0xff, 0]);
    trial.write("a", "1");
    trial.delete("b");
    trial.update([("a", "2"), ("b", "2")]);
    trial.expect([("a", "2"), ("b", "2")]);
}

#[test]
fn a_deleted_file_comes_back_only_on_request() {
    let trial = Trial::new([("a", "1")]);
    trial.delete("a");
    assert!(trial.update([("a", "2")]).starts_with("  left out  a, which you deleted"));
    trial.expect([]);
    trial.try_update(files([("a", "2")]), Deleted { restore: true }).unwrap();
    trial.expect([("a", "2")]);
}

#[test]
#[cfg(unix)]
fn links_are_neither_followed_nor_replaced() {
    let elsewhere = Trial::new([("file", "1"), ("gone", "1")]);
    let trial = Trial::new([("file", "1"), ("folder/file", "1"), ("folder/gone", "1")]);
    trial.delete("file");
    fs::remove_dir_all(trial.path("folder")).unwrap();
    for (link, to) in [("file", "file"), ("folder", ""), ("dangling", "nothing")] {
        symlink(elsewhere.path(to), trial.path(link)).unwrap();
    }
    trial.update([("dangling", "2"), ("file", "2"), ("folder/file", "2")]);
    elsewhere.expect([("file", "1"), ("gone", "1")]);
    trial.expect([
        ("dangling.upstream", "2"),
        ("file.upstream", "2"),
        ("folder.upstream/file", "2"),
    ]);
    assert!(["dangling", "file", "folder"].iter().all(|link| trial.path(link).is_symlink()));
}

#[test]
fn an_interrupted_update_is_finished_before_the_next() {
    let trial = Trial::new([("early", "1"), ("late", "1"), ("merged", PAGE)]);
    let second = [("added", "2"), ("early", "2"), ("late", "2"), ("merged", "a\nb\nc\nd\n2\n")];
    trial.write(UNFINISHED, tarball::pack(&files(second)).unwrap());
    trial.write(folder::DRAFT, "half");
    trial.write("added", "2");
    trial.write("early", "2");
    trial.write("merged", "mine\nb\nc\nd\n2\n");
    trial.update([("early", "3"), ("late", "3"), ("merged", "a\nb\nc\nd\n3\n")]);
    trial.expect([("early", "3"), ("late", "3"), ("merged", "mine\nb\nc\nd\n3\n")]);

    let first = Trial(Scratch::new(&std::env::temp_dir()).unwrap());
    first.write(UNFINISHED, tarball::pack(&files([("a", "1"), ("b", "1")])).unwrap());
    first.write("a", "1");
    first.update([("a", "1"), ("b", "1")]);
    first.expect([("a", "1"), ("b", "1")]);
}

#[test]
fn nothing_changes_without_an_intact_pristine_copy() {
    let trial = Trial::new([("a", "1")]);
    let packed = fs::read(trial.path(PRISTINE)).unwrap();
    for damaged in [&packed[..30], b"", b"version https://git-lfs.github.com/spec/v1\n"] {
        trial.write(PRISTINE, damaged);
        let error = trial.try_update(files([("a", "2")]), Deleted::default()).unwrap_err();
        assert!(error.to_string().contains("without an intact grade/pristine.tar.gz"), "{error}");
        trial.expect([("a", "1")]);
    }
}

#[test]
fn a_crate_with_work_loses_no_file_and_changes_only_without_conflicts() {
    let [a, b, gone] = ["raft/src/a.rs", "raft/src/b.rs", "raft/src/gone.rs"];
    let trial = Trial::new([(a, "1"), (b, "1"), (gone, "1"), ("kvraft/src/lib.rs", "1")]);
    trial.write(a, "mine");
    trial.update([(a, "1"), (b, "2"), ("kvraft/src/lib.rs", "2")]);
    trial.expect([(a, "mine"), (b, "2"), (gone, "1"), ("kvraft/src/lib.rs", "2")]);
    trial.update([(a, "3"), (b, "3")]);
    trial.expect([
        (a, "mine"),
        ("raft/src/a.rs.upstream", "3"),
        (b, "2"),
        ("raft/src/b.rs.upstream", "3"),
        (gone, "1"),
    ]);
}

#[test]
fn a_new_module_is_declared_once_in_a_rewritten_crate() {
    let ours = LIB.replace("mod state", "mod extensions;\nmod state");
    for (theirs, expected) in [
        (
            "pub mod api;\nmod log;\nfn f() {}\n",
            "pub mod api;\nmod extensions;\nmod log;\nfn f() {}\n",
        ),
        ("//! Mine.\nstruct Raft;", "//! Mine.\nstruct Raft;\nmod extensions;\n"),
        (&format!("{LIB}\nmod extensions;\n"), &format!("{LIB}\nmod extensions;\n")),
    ] {
        let trial = Trial::new([("raft/src/lib.rs", LIB), ("raft/src/state.rs", "")]);
        trial.write("raft/src/lib.rs", theirs);
        trial.delete("raft/src/state.rs");
        let new = ("raft/src/extensions.rs", TODO);
        let said = trial.update([new, ("raft/src/lib.rs", &ours), ("raft/src/state.rs", "")]);
        trial.expect([new, ("raft/src/lib.rs", expected)]);
        assert!(!said.contains("to do") && !said.contains("left out"), "{said}");
    }
}

#[test]
fn a_module_that_cannot_be_declared_is_named() {
    let trial = Trial::new([("raft/src/lib.rs", LIB)]);
    trial.write("raft/src/lib.rs", "struct Raft;\n");
    let ours = "//! Another comment.\n\nmod extensions;\n";
    let said = trial.update([("raft/src/extensions.rs", TODO), ("raft/src/lib.rs", ours)]);
    assert!(said.ends_with("add the line `mod extensions;` to raft/src/lib.rs\n"), "{said}");
}

#[test]
fn a_module_in_a_folder_gets_no_second_file() {
    let trial = Trial::new([("a", "")]);
    trial.write("raft/src/extensions/mod.rs", "mine");
    trial.update([("raft/src/extensions.rs", TODO)]);
    trial.expect([
        ("raft/src/extensions.rs.upstream", TODO),
        ("raft/src/extensions/mod.rs", "mine"),
    ]);
}

#[test]
fn a_deleted_file_gets_no_mod() {
    let trial = Trial::new([("raft/src/lib.rs", LIB), ("raft/src/extensions.rs", TODO)]);
    trial.write("raft/src/lib.rs", "mod mine;\n");
    trial.delete("raft/src/extensions.rs");
    let lib = format!("{LIB}mod extensions;\n");
    trial.update([("raft/src/lib.rs", &lib), ("raft/src/extensions.rs", TODO)]);
    trial.expect([("raft/src/lib.rs", "mod mine;\n")]);
}

/// When an update moves a file, the old path must count as pristine (unchanged by the learner). Otherwise,
/// `grade learn` would treat the missing file as the learner's own deletion, and would not commit that deletion.
#[test]
fn a_module_that_has_moved_into_its_folder_is_pristine() {
    let trial = Trial::new([("labs.rs", "1")]);
    trial.update([("labs/mod.rs", "1")]);
    assert!(Handout::open(&trial.path("")).unwrap().is_pristine("labs.rs").unwrap());
}

#[test]
fn manifests_are_merged_by_their_keys() {
    let merge = |base: &str, theirs: &str, ours: &str| {
        let merged = merged("Cargo.toml", [base, theirs, ours].map(str::as_bytes), |_| false);
        merged.map(|merged| String::from_utf8(merged).unwrap())
    };
    let members = |list| format!("[workspace]\nmembers = [{list}]\n");
    assert_eq!(
        merge(&members(r#""a", "b""#), &members(r#""a", "b", "mine""#), &members(r#""a", "c""#)),
        Some(members(r#""a", "mine", "c""#))
    );

    let base = "[dependencies]\na.workspace = true\n";
    let theirs = format!("{base}# Why.\nmine = \"1\"\n");
    let added = "b.workspace = true\n";
    assert_eq!(merge(base, &theirs, &format!("{base}{added}")), Some(format!("{theirs}{added}")));
    let above = base.replace("a.workspace", "b.workspace = true\na.workspace");
    assert_eq!(merge(base, &above, &format!("{base}{added}")), Some(above));

    assert_eq!(merge("a = 1\n", "a = 2\n", "a = 3\n"), None);
    assert_eq!(merge("a = 1\n", "a = 1 # mine\n", "b = 1\n"), None);
}

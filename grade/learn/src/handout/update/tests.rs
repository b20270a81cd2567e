use std::fs;

#[cfg(unix)]
use std::os::unix::fs::{PermissionsExt as _, symlink};

use super::*;
use labworkspace::files::workspace;
use labworkspace::fixtures::files;

const PAGE: &str = "a\nb\nc\nd\ne\n";
const LIB: &str = "//! Raft.\n\nmod election;\nmod state;\n";
const TODO: &str = "fn write_me() { todo!(\"Part 6A\") }\n";
const PATCH: &str = "upstream.diff";
const ROOT: &str = "raft/src/lib.rs";
const EXTENSIONS: &str = "raft/src/extensions.rs";
const LAB_3: (&str, &str) = (
    "raft/lab.toml",
    "name = '3'\ntitle = ''\nparts = ['3A']\ncrates = ['raft']\ntests = 't'\nbinary = 'b'\ndefault = true",
);
const LAB_6: (&str, &str) = (
    "six/lab.toml",
    "name = '6'\ntitle = ''\nparts = ['6A']\ncrates = ['raft']\ntests = 't'\nbinary = 'b'\ndefault = true\n\
     needs = ['3']\nskeleton.raft = 'six/skeleton'",
);

/// A folder that contains a handout.
struct Trial(tempfile::TempDir);

impl Trial {
    fn new<const N: usize>(tree: [(&str, &str); N]) -> Trial {
        let trial = Trial(tempfile::tempdir().unwrap());
        trial.update(tree);
        trial
    }

    fn try_update(&self, tree: &Files, restore: bool) -> Result<String> {
        let staff = files([("six/skeleton/extensions.rs", TODO)]);
        Ok(Handout::open(self.0.path())?.update(tree, &staff, restore)?.to_string())
    }

    fn update<const N: usize>(&self, tree: [(&str, &str); N]) -> String {
        self.try_update(&files(tree), false).unwrap()
    }

    fn path(&self, path: &str) -> std::path::PathBuf {
        self.0.path().join(path)
    }

    fn write(&self, path: &str, contents: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs::write(self.path(path), contents).unwrap();
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.path(path)).unwrap()
    }

    fn delete(&self, path: &str) {
        fs::remove_file(self.path(path)).unwrap();
    }

    fn git_apply(&self, patch: &str) {
        let mut git = std::process::Command::new("git");
        git.args(["-c", "core.autocrlf=false", "apply", patch]);
        assert!(git.current_dir(self.0.path()).status().unwrap().success());
    }

    #[track_caller]
    fn expect<const N: usize>(&self, expected: [(&str, &str); N]) {
        let mut present = workspace::read(self.0.path()).unwrap();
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
fn lists_of_patterns_get_our_changes_and_keep_the_users() {
    let trial = Trial::new([(".gitattributes", "* -text\n"), (".gitignore", "old\ntarget/\n")]);
    trial.write(".gitattributes", "* text=auto\r\n");
    trial.write(".gitignore", "old\ntarget/\nnotes");
    trial.write(".ignore", "\u{feff}*.log\n!/grade/\n");
    let update = |ignore| {
        let attributes = "* -text\n/grade/** linguist-vendored\n";
        let tree =
            [(".gitattributes", attributes), (".gitignore", "target/\nnew\n"), (".ignore", ignore)];
        trial.update(tree)
    };
    let said = update("/grade/\n/harness/*\n");
    assert_eq!(said, "  merged    .gitattributes, .gitignore, .ignore, with your edits\n");
    assert_eq!(update("/grade/\n/harness/*\n"), "  up to date\n");

    // An exception works only after its rule.
    update("/grade/\n/harness/*\n!/harness/api/\n");
    trial.expect([
        (".gitattributes", "/grade/** linguist-vendored\r\n* text=auto\r\n"),
        (".gitignore", "target/\nnew\nnotes\n"),
        (".ignore", "/grade/\n/harness/*\n!/harness/api/\n*.log\n!/grade/\n"),
    ]);
}

#[test]
fn a_pattern_that_the_user_put_first_stays_first() {
    let trial = Trial::new([(".gitattributes", "*.sh -text\n")]);
    trial.write(".gitattributes", "* text=auto\n*.sh -text\n");
    trial.update([(".gitattributes", "*.sh -text\n*.bin -text\n")]);
    trial.expect([(".gitattributes", "* text=auto\n*.sh -text\n*.bin -text\n")]);
}

#[test]
fn a_conflict_is_reported_until_it_is_settled() {
    let trial = Trial::new([("a", "1\n")]);
    trial.write("a", "mine\n");
    for ours in ["2\n", "2\n", "3\n"] {
        let said = trial.update([("a", ours)]);
        assert!(
            said.contains("conflict  a was not merged; the new version is a.upstream\n"),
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
    trial.try_update(&files([("a", "2")]), true).unwrap();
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

    let first = Trial(tempfile::tempdir().unwrap());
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
        let error = trial.try_update(&files([("a", "2")]), false).unwrap_err();
        assert!(error.to_string().contains("without an intact grade/pristine.tar.gz"), "{error}");
        trial.expect([("a", "1")]);
    }
}

#[test]
fn edited_sources_are_held_and_the_changes_can_be_applied_later() {
    for folder in ["raft/src", "raft/supplied"] {
        let [a, b, gone, new] = ["a", "b", "gone", "new"].map(|name| format!("{folder}/{name}.rs"));
        let other = "kvraft/src/lib.rs";
        let trial = Trial::new([(&a, "1\n"), (&b, "1\n"), (&gone, "1\n"), (other, "1")]);
        trial.write(&a, "mine");
        for ours in ["2\n", "3\n"] {
            let tree = [(&*a, "1\n"), (&b, ours), (&new, ours), (other, ours)];
            let said = trial.update(tree);
            assert!(said.contains(&format!("held      {folder}: ")), "{said}");
            assert!(trial.update(tree).starts_with("  held "), "it is still not up to date");
            assert_eq!(
                [&*a, &b, &gone, other].map(|p| trial.read(p)),
                ["mine", "1\n", "1\n", ours]
            );
            assert!(!trial.path(&new).exists());
        }
        trial.git_apply(PATCH);
        trial.delete(PATCH);
        trial.expect([(&a, "mine"), (&b, "3\n"), (&new, "3\n"), (other, "3\n")]);
    }
}

#[test]
fn a_folder_is_held_only_while_it_has_edits() {
    let other = "kvraft/src/lib.rs";
    for (folder, deletes_patch) in
        [("raft/src", false), ("raft/src", true), ("raft/supplied", true)]
    {
        let [a, b, gone, new] = ["a", "b", "gone", "new"].map(|name| format!("{folder}/{name}.rs"));
        let trial = Trial::new([(&a, "1\n"), (&b, "1\n"), (&gone, "1\n"), (other, "1\n")]);
        let tree = |ours| [(&*a, ours), (&*b, ours), (&*new, ours), (other, ours)];
        trial.write(&a, "mine");
        for ours in ["2\n", "3\n"] {
            assert!(trial.update(tree(ours)).contains("held "));
            assert!(trial.read(PATCH).contains("you can ignore or delete this file"));
            if deletes_patch {
                trial.delete(PATCH);
            } else {
                trial.write(PATCH, trial.read(PATCH).replace("\r\n", "\n").replace('\n', "\r\n"));
            }
        }
        assert!(trial.update(tree("3\n")).contains("held "));

        // The user has copied one change by hand, and now undoes their edit.
        trial.write(&b, "2\r\n");
        trial.write(&a, "1\n");
        let said = trial.update(tree("3\n"));
        assert!(!said.contains("held") && !said.contains("left out"), "{said}");
        trial.expect([(&a, "3\n"), (&b, "3\r\n"), (&new, "3\n"), (other, "3\n")]);
    }
}

#[test]
fn the_patch_keeps_the_changes_of_folders_that_are_still_held() {
    let other = "kvraft/src/lib.rs";
    let trial = Trial::new([(ROOT, "1\n"), (other, "1\n")]);
    for path in [ROOT, other] {
        trial.write(path, "mine");
    }
    trial.update([(ROOT, "2\n"), (other, "2\n")]);
    trial.write(ROOT, "1\n");
    trial.update([(ROOT, "3\n"), (other, "3\n")]);
    let patch = trial.read(PATCH);
    assert_eq!([ROOT, other].map(|path| patch.matches(&format!("a/{path}")).count()), [0, 1]);
    assert_eq!([ROOT, other].map(|path| trial.read(path)), ["3\n", "mine"]);
}

#[test]
fn the_patch_has_only_the_changes_that_the_user_has_not_applied() {
    let [edited, gone, new] = ["edited", "gone", "new"].map(|name| format!("raft/src/{name}.rs"));
    let page = |first: &str, last: &str| format!("{first}\n{PAGE}{PAGE}{last}\n");
    let trial = Trial::new([(ROOT, "1\n"), (&edited, &page("1", "1")), (&gone, "1\n")]);
    trial.write(&edited, page("mine", "1"));
    let second = page("1", "2");
    for ours in ["2\n", "3\n"] {
        let tree = [(ROOT, ours), (&edited, &second), (&new, ours)];
        trial.update(tree);
        trial.git_apply(PATCH);
    }
    assert_eq!(trial.update([(ROOT, "3\n"), (&edited, &second), (&new, "3\n")]), "  up to date\n");
    trial.expect([(ROOT, "3\n"), (&edited, &page("mine", "2")), (&new, "3\n")]);
}

#[test]
fn what_the_user_has_written_in_the_patch_is_kept_and_changes_nothing_else() {
    let changes: [fn(String) -> String; 3] = [
        |patch| patch + "Try it.\n",
        // `git apply` fails at the edited line, so the user corrects that line in the patch.
        |patch| patch.replace("\n-1\n", "\n-mine\n"),
        |_| format!("diff --git a/{ROOT} b/{ROOT}\n"),
    ];
    for change in changes {
        let trial = Trial::new([(ROOT, "1\n")]);
        trial.write(ROOT, "mine\n");
        trial.update([(ROOT, "2\n")]);
        let theirs = change(trial.read(PATCH));
        trial.write(PATCH, &theirs);

        let said = trial.update([(ROOT, "3\n")]);
        assert!(said.contains("They are in upstream2.diff"), "{said}");
        assert!(said.contains("kept      upstream.diff, which may have changes"), "{said}");
        assert!(trial.read("upstream2.diff").ends_with("\n-1\n+3\n"));
        assert_eq!([ROOT, PATCH].map(|path| trial.read(path)), ["mine\n", &theirs]);

        trial.write(ROOT, "1\n");
        trial.update([(ROOT, "3\n")]);
        trial.expect([(ROOT, "3\n"), (PATCH, &theirs)]);
    }
}

#[test]
fn going_back_to_an_earlier_version_is_an_edit() {
    let edited = "raft/src/a.rs";
    for was_held in [false, true] {
        let tree = |ours| [(ROOT, ours), (edited, "a\n")];
        let trial = Trial::new(tree("1\n"));
        if was_held {
            trial.write(edited, "mine");
            trial.update(tree("2\n"));
            trial.git_apply(PATCH);
            trial.write(edited, "a\n");
        }
        trial.update(tree("2\n"));
        trial.expect(tree("2\n"));

        trial.write(ROOT, "1\n");
        assert!(!Handout::open(trial.0.path()).unwrap().crates_with_work().unwrap().is_empty());
        assert!(trial.update(tree("3\n")).contains("held "));
        assert_eq!(trial.read(ROOT), "1\n");
    }
}

/// Releases 2027.4 and 2027.5 replaced the pristine copy even in a held folder, and wrote no checksum.
#[test]
fn a_folder_that_an_earlier_release_holds_stays_held_and_keeps_its_patch() {
    let (edited, new) = ("raft/src/a.rs", "raft/src/new.rs");
    let tree = |ours| [(ROOT, ours), (edited, "a\n"), (new, ours)];
    let patch = format!(
        "# An update made these changes to raftlab's version of a crate.\n\n\
         --- a/{ROOT}\n+++ b/{ROOT}\n@@ -1 +1 @@\n-1\n+2\n--- /dev/null\n+++ b/{new}\n@@ -0,0 +1 @@\n+2\n"
    );
    let trial = Trial::new([(ROOT, "1\n"), (edited, "a\n")]);
    trial.write(PRISTINE, tarball::pack(&files(tree("2\n"))).unwrap());
    trial.write(PATCH, &patch);

    for theirs in ["mine\n", "a\n"] {
        trial.write(edited, theirs);
        assert!(trial.update(tree("3\n")).contains("held "));
        assert_eq!([ROOT, edited, PATCH].map(|path| trial.read(path)), ["1\n", theirs, &patch]);
    }
    trial.git_apply(PATCH);
    trial.delete(PATCH);
    trial.update(tree("3\n"));
    trial.expect(tree("3\n"));
}

#[test]
fn an_edited_crate_that_leaves_the_handout_stays_whole() {
    let (edited, unedited) = ("kvraft/src/lib.rs", "kvraft/src/a.rs");
    let trial = Trial::new([(edited, "1\n"), (unedited, "1\n")]);
    trial.write(edited, "mine");
    assert!(trial.update([LAB_3]).contains("kept      kvraft/src: "));
    trial.update([LAB_3]);
    trial.expect([LAB_3, (edited, "mine"), (unedited, "1\n")]);
}

#[test]
fn an_interrupted_update_keeps_a_hold() {
    let edited = "raft/src/a.rs";
    let tree = |ours| [(ROOT, ours), (edited, "a\n")];
    for was_recorded in [false, true] {
        let trial = Trial::new(tree("1\n"));
        trial.write(edited, "mine");
        let mut archive = tarball::pack(&files(tree("2\n"))).unwrap();
        if was_recorded {
            trial.update(tree("2\n"));
            archive = fs::read(trial.path(PRISTINE)).unwrap();
            trial.write(PRISTINE, tarball::pack(&files(tree("1\n"))).unwrap());
        }
        trial.write(UNFINISHED, archive);
        assert!(trial.update(tree("3\n")).contains("held "));
        assert_eq!([ROOT, edited].map(|path| trial.read(path)), ["1\n", "mine"]);

        trial.write(edited, "a\n");
        trial.write(ROOT, "2\n");
        trial.update(tree("3\n"));
        trial.expect(tree("3\n"));
    }
}

#[test]
fn a_lab_that_is_added_to_a_held_folder_is_no_edit() {
    let (later, debug) = (LIB.replace("Raft.", "Raft, revised."), "raft/src/debug.rs");
    let trial = Trial::new([LAB_3, (ROOT, LIB)]);
    trial.write(debug, "");
    trial.update([LAB_3, (ROOT, &later)]);
    trial.delete(PATCH);
    let with_6 = later.replace("mod state", "mod extensions;\nmod state");
    let tree = [LAB_3, LAB_6, (ROOT, &with_6), (EXTENSIONS, TODO)];
    trial.update(tree);
    trial.delete(debug);

    let outdated = trial.read(ROOT);
    trial.write(ROOT, outdated.replace("mod election;\n", ""));
    assert!(trial.update(tree).contains("held "));
    trial.write(ROOT, outdated);
    trial.update(tree);
    trial.expect(tree);
}

#[test]
fn formatting_is_not_an_edit() {
    let trial = Trial::new([(ROOT, "use a::{b};\n")]);
    trial.write(ROOT, "use a::b;\n");
    trial.update([(ROOT, "use a::c;\n")]);
    trial.expect([(ROOT, "use a::c;\n")]);
}

#[test]
fn a_new_labs_module_is_declared_once_in_a_rewritten_crate() {
    let ours = LIB.replace("mod state", "mod extensions;\nmod state");
    for (theirs, expected) in [
        ("pub mod api;\r\nmod log;\r\n", "pub mod api;\r\nmod extensions;\r\nmod log;\r\n"),
        ("// mod extensions;\nstruct Raft;", "// mod extensions;\nstruct Raft;\nmod extensions;\n"),
        (" pub(crate) mod extensions;", " pub(crate) mod extensions;"),
    ] {
        let trial = Trial::new([LAB_3, (ROOT, LIB), ("raft/src/state.rs", "")]);
        trial.write(ROOT, theirs);
        trial.delete("raft/src/state.rs");
        let new = (EXTENSIONS, TODO);
        let said = trial.update([LAB_3, LAB_6, new, (ROOT, &ours), ("raft/src/state.rs", "")]);
        trial.expect([LAB_3, LAB_6, new, (ROOT, expected)]);
        assert!(!said.contains("to do") && !said.contains("left out"), "{said}");
    }
}

#[test]
fn a_new_lab_replaces_an_old_stub_unless_it_has_work() {
    for (stub, expected) in [("//! Old.\n", TODO), ("//! Mine.\n", "//! Mine.\n")] {
        let trial = Trial::new([LAB_3, (ROOT, LIB), (EXTENSIONS, "//! Old.\n")]);
        trial.write(ROOT, "mod extensions;\n");
        trial.write(EXTENSIONS, stub);
        trial.update([LAB_3, (ROOT, LIB), (EXTENSIONS, "fn hook() {}\n")]);
        trial.update([LAB_3, LAB_6, (ROOT, LIB), (EXTENSIONS, &format!("{TODO}fn hook() {{}}\n"))]);
        assert_eq!(trial.read(EXTENSIONS), expected);
    }
}

#[test]
fn a_supplied_crate_loses_its_notice_when_a_lab_extends_it() {
    let supplied = [labworkspace::labs::NOT_GRADED, "//!\nmod extensions;\n"].concat();
    let trial = Trial::new([LAB_3, (ROOT, &supplied)]);
    trial.write("raft/src/debug.rs", "");
    let said = trial.update([LAB_3, LAB_6, (EXTENSIONS, TODO), (ROOT, "mod extensions;\n")]);
    assert!(trial.read(ROOT) == "mod extensions;\n" && !said.contains("held"), "{said}");
}

#[test]
fn an_edited_lock_file_gains_our_versions_of_new_packages() {
    // Each word is a name of one letter, and a version.
    let lock = |packages: &str| {
        let entry =
            |(name, version)| format!("\n[[package]]\nname = '{name}'\nversion = \"{version}\"\n");
        packages.split(' ').map(|word| entry(word.split_at(1))).collect::<String>()
    };
    for (theirs, ours, expected) in [
        ("a1.2 m1 z1", "a1 m1 n1 z1", "a1.2 m1 n1 z1"),
        ("a1 m1 n1.2 z1", "a1 m1 n1.1 o1 z1", "a1 m1 n1.2 z1 o1"),
        ("a1 m1 n0.2.0 z1", "a1 m1 n0.1.0 n2.0 z1", "a1 m1 n0.2.0 z1 n0.1.0 n2.0"),
    ] {
        let trial = Trial::new([("Cargo.lock", &lock("a1 m1 z1"))]);
        trial.write("Cargo.lock", lock(theirs));
        trial.update([("Cargo.lock", &lock(ours))]);
        trial.expect([("Cargo.lock", &lock(expected))]);
    }
}

#[test]
fn a_module_that_cannot_be_declared_is_named() {
    let trial = Trial::new([LAB_3, (ROOT, LIB)]);
    trial.write(ROOT, "/*\nmod extensions;\n*/\n");
    let said = trial.update([LAB_3, LAB_6, (EXTENSIONS, TODO), (ROOT, "mod extensions;\n")]);
    assert!(said.ends_with("add the line `mod extensions;` to raft/src/lib.rs\n"), "{said}");
}

#[test]
fn held_sources_keep_their_dependencies() {
    let root = "[workspace]\nmembers = ['raft']\n[workspace.dependencies]\n";
    let (raft, used) = ("[package]\nname = 'raft'\n[dependencies]\n", "used = '1'\n");
    let old = [format!("{root}{used}unused = '1'\n"), format!("{raft}used.workspace = true\n")];
    let trial = Trial::new([("Cargo.toml", &old[0]), ("raft/Cargo.toml", &old[1]), (ROOT, LIB)]);
    trial.write(ROOT, "use used;");
    for _ in 0..2 {
        trial.update([("Cargo.toml", root), ("raft/Cargo.toml", raft), (ROOT, LIB)]);
        assert_eq!(trial.read("Cargo.toml"), format!("{root}{used}"));
        assert_eq!(trial.read("raft/Cargo.toml"), old[1]);
    }
}

#[test]
fn a_manifest_with_a_conflict_follows_a_package_that_has_moved() {
    let root = |level: u8, folder: &str| {
        format!(
            "level = {level}\n[workspace]\nmembers = [\"{folder}\"]\n\
             [workspace.dependencies]\na = {{ path = '{folder}' }}\n"
        )
    };
    let package = "package.name = 'a'\n";
    let trial = Trial::new([("Cargo.toml", &root(1, "old")), ("old/Cargo.toml", package)]);
    trial.write("Cargo.toml", root(2, "old"));
    let said = trial.update([("Cargo.toml", &root(3, "new")), ("new/Cargo.toml", package)]);
    assert!(said.contains("conflict  Cargo.toml"), "{said}");
    assert_eq!(trial.read("Cargo.toml"), root(2, "new"));
}

#[test]
fn a_manifest_with_a_conflict_learns_what_grading_provides() {
    let manifest = |graded: &str, entry: &str| {
        format!("[package.metadata]\ngraded-dependencies = [{graded}]\n[dependencies]\n{entry}")
    };
    let trial = Trial::new([("a/Cargo.toml", &manifest("", ""))]);
    trial.write("a/Cargo.toml", manifest("", "b = '1'\n"));
    let said = trial.update([("a/Cargo.toml", &manifest("\"b\"", "b.workspace = true\n"))]);
    assert!(said.contains("conflict  a/Cargo.toml"), "{said}");
    assert_eq!(trial.read("a/Cargo.toml"), manifest("\"b\"", "b = '1'\n"));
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
        let merged = merged("Cargo.toml", [base, theirs, ours].map(str::as_bytes));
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

    let detailed = "a = { version = '1' }\n";
    assert_eq!(
        merge("a = '1'\n", "a = '1'\nb = 2\n", detailed),
        Some(format!("{detailed}b = 2\n"))
    );

    assert_eq!(merge("a = 1\n", "a = 2\n", "a = 3\n"), None);
    assert_eq!(merge("a = 1\n", "a = 1 # mine\n", "b = 1\n"), None);
}

use tempfile::tempdir;

use super::*;

fn read(file: &Path) -> String {
    fs::read_to_string(file).unwrap()
}

#[test]
fn only_unedited_files_are_replaced() {
    let folder = tempdir().unwrap();
    let file = folder.path().join("scores.csv");
    save(&file, "ada,1").unwrap();
    save(&file, "ada,2").unwrap();
    assert_eq!(read(&file), "ada,2");

    fs::write(&file, "ada,9").unwrap();
    save(&file, "ada,2").expect("there is nothing new to write");
    let error = save(&file, "ada,3").unwrap_err().to_string();
    assert!(error.contains("scores.csv\nmove them elsewhere"), "{error}");
    assert_eq!(read(&file), "ada,9");

    fs::remove_file(&file).unwrap();
    save(&file, "ada,3").unwrap();
    assert_eq!(read(&file), "ada,3");
}

#[test]
#[cfg(unix)]
fn foreign_files_are_preserved() {
    let folder = tempdir().unwrap();
    let path = |name: &str| folder.path().join(name);
    for name in ["export", "new.new"] {
        fs::write(path(name), "theirs").unwrap();
    }
    fs::create_dir(path("folder")).unwrap();
    std::os::unix::fs::symlink("nowhere", path("link")).unwrap();
    for name in ["export", "folder", "link"] {
        let error = save(&path(name), "ours").unwrap_err().to_string();
        assert!(error.contains(&format!("{name} already exists")), "{error}");
    }
    assert!(!path(STAMPS).exists());
    save(&path("new"), "ours").unwrap();
    assert_eq!([read(&path("export")), read(&path("new.new"))], ["theirs"; 2]);

    fs::write(path("reserved"), "").unwrap();
    save(&path("reserved"), "ours").unwrap();
}

#[test]
fn a_folder_is_cleared_of_unedited_files_only() {
    let folder = tempdir().unwrap();
    let ledger = Ledger::new(folder.path());
    for name in ["ada/edited", "ada/plain"] {
        ledger.write(name, "ours").unwrap();
    }
    for name in ["ada/edited", "ada/notes"] {
        fs::write(folder.path().join(name), "theirs").unwrap();
    }
    ledger.clear(Path::new("ada")).unwrap();
    ledger.remove("ada/notes").unwrap();
    ledger.close().unwrap();
    let left = labworkspace::files::workspace::read(&folder.path().join("ada")).unwrap();
    assert_eq!(left.keys().collect::<Vec<_>>(), ["edited", "notes"]);
}

#[test]
fn a_write_interrupted_after_stamping_can_be_retried() {
    let folder = tempdir().unwrap();
    let file = folder.path().join("scores");
    save(&file, "first").unwrap();
    // Make the write fail by putting a folder at the path of its temporary file.
    let draft = folder.path().join(".scores.new");
    fs::create_dir(&draft).unwrap();
    for contents in ["second", "third"] {
        save(&file, contents).unwrap_err();
        assert_eq!(read(&file), "first");
    }
    fs::remove_dir(draft).unwrap();
    save(&file, "fourth").unwrap();
    assert_eq!(read(&file), "fourth");
}

#[test]
fn a_file_of_an_earlier_release_is_replaced_if_it_has_the_expected_contents() {
    let folder = tempdir().unwrap();
    let ledger = Ledger::new(folder.path());
    for name in ["expected", "edited"] {
        fs::write(folder.path().join(name), name).unwrap();
        ledger.adopt(name, &["expected"]).unwrap();
        ledger.write(name, "new").unwrap();
    }
    ledger.close().unwrap_err();
    assert_eq!(
        ["expected", "edited"].map(|name| read(&folder.path().join(name))),
        ["new", "edited"]
    );
}

#[test]
fn a_copied_note_is_the_users_and_only_another_copy_replaces_it() {
    let (shard, merged, name) = (tempdir().unwrap(), tempdir().unwrap(), Path::new("note.txt"));
    let copy = |text: &str| {
        let ledger = Ledger::new(merged.path());
        ledger.copy_theirs(name, text.as_bytes(), &Ledger::new(shard.path())).unwrap();
        ledger.close().map(|()| read(&merged.path().join(name)))
    };
    create(&merged.path().join(".written-by-grade/note.txt.sum"), b"v4 copied 8 crc32 f1ca9466\n")
        .unwrap();
    fs::write(merged.path().join(name), "5 points").unwrap();
    assert_eq!(copy("6 points").unwrap(), "6 points");
    Ledger::new(merged.path()).remove(name).unwrap();
    assert_eq!(read(&merged.path().join(name)), "6 points");

    fs::write(merged.path().join(name), "edited here").unwrap();
    assert_eq!(copy("6 points").unwrap(), "edited here");
    assert!(copy("7 points").is_err());
    create(&merged.path().join(".written-by-grade/note.txt.sum"), b"8 crc32 f1ca9466\n").unwrap();
    assert_eq!(copy("5 points").unwrap(), "edited here");
}

#[test]
fn an_edited_report_is_outdated_by_new_results_but_not_by_new_wording() {
    // The stamp for a file that contains "5 points", in each version of the format.
    for stamp in [
        "8 crc32 f1ca9466\n",
        "v2 results five\n8 crc32 f1ca9466\n",
        "v2 results five\nv3 equivalent 4 crc32 3cb2cccb\n8 crc32 f1ca9466\n",
    ] {
        let folder = tempdir().unwrap();
        let name = Path::new("report.txt");
        let is_current = |text: &str, results: &str| {
            let ledger = Ledger::new(folder.path());
            ledger.write_report(name, text.as_bytes(), &[results.to_owned()]).unwrap();
            ledger.close().is_ok()
        };
        create(&folder.path().join(".written-by-grade/report.txt.sum"), stamp.as_bytes()).unwrap();
        fs::write(folder.path().join(name), "5 points. Well done!").unwrap();

        assert!(stamp.starts_with("v2") || is_current("5 points", "five"));
        assert!(is_current("Score: 5", "five"));
        assert!(!is_current("Score: 6", "six"));
        assert!(!is_current("Score: 6", "six"), "a rerun must report it again");
        assert_eq!(read(&folder.path().join(name)), "5 points. Well done!");

        fs::write(folder.path().join(name), "5 points").unwrap();
        assert!(is_current("Score: 6", "six"));
        assert_eq!(read(&folder.path().join(name)), "Score: 6");
    }
}

#[test]
fn an_unstamped_report_is_set_aside_only_when_its_results_change() {
    let folder = tempdir().unwrap();
    let name = Path::new("report");
    fs::write(folder.path().join(name), "5 points. Well done!").unwrap();
    fs::write(folder.path().join("report.old"), "notes").unwrap();
    let write = |text: &str, results: &str| {
        let ledger = Ledger::new(folder.path());
        ledger.inherit(name, b"Score: 5", &["five".to_owned()]).unwrap();
        ledger.write_report(name, b"unfinished", &["none".to_owned()]).unwrap();
        ledger.write_report(name, text.as_bytes(), &[results.to_owned()]).unwrap();
        ledger.close().unwrap();
        read(&folder.path().join(name))
    };
    assert_eq!(write("You have 5", "five"), "5 points. Well done!");
    assert_eq!(write("Score: 5", "five, in a larger class"), "5 points. Well done!");
    assert_eq!(write("Score: 6", "six"), "Score: 6");
    assert_eq!(read(&folder.path().join("report.old")), "notes");
    assert_eq!(read(&folder.path().join("report.old.old")), "5 points. Well done!");
}

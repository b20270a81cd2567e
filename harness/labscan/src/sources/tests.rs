use super::*;

fn read(root: &Path) -> Sources {
    let lab =
        "name = '3'\ntitle = ''\nparts = []\ncrates = ['raft']\ntests = 'tests'\nbinary = 'lab'";
    Sources::read(&Root::new(root), [&toml::from_str(lab).unwrap()])
}

#[test]
#[cfg(unix)]
fn an_editors_lock_file_is_no_change() {
    let root = tempfile::tempdir().unwrap();
    let src = root.path().join("raft/src");
    fs::create_dir_all(&src).unwrap();
    fs::write(src.join("lib.rs"), "").unwrap();
    let before = read(root.path());

    std::os::unix::fs::symlink("user@host.1234", src.join(".#lib.rs")).unwrap();
    assert_eq!(read(root.path()), before);
    fs::write(src.join("log.rs"), "").unwrap();
    assert_ne!(read(root.path()), before);
}

#[test]
fn a_copy_that_shares_the_build_folder_rebuilds_what_differs() {
    let scratch = tempfile::tempdir().unwrap();
    let [ours, theirs, target] = ["ours", "theirs", "target"].map(|name| scratch.path().join(name));
    let time = |file: &str| fs::metadata(ours.join(file)).unwrap().modified().unwrap();
    for root in [&ours, &theirs] {
        fs::create_dir_all(root.join("raft/src")).unwrap();
        for (file, code) in [("lib.rs", "mod log;"), ("log.rs", root.to_str().unwrap())] {
            let path = root.join("raft/src").join(file);
            fs::write(&path, code).unwrap();
            fs::set_times(path, fs::FileTimes::new().set_modified(SystemTime::UNIX_EPOCH)).unwrap();
        }
    }
    let refresh = |root| read(root).touch_changed(&target);

    assert_eq!(
        [&theirs, &theirs, &ours, &ours].map(|root| refresh(root)),
        [false, false, true, false]
    );
    assert_eq!(time("raft/src/lib.rs"), SystemTime::UNIX_EPOCH);
    assert_ne!(time("raft/src/log.rs"), SystemTime::UNIX_EPOCH);
}

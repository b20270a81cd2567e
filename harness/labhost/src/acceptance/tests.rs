use std::sync::Arc;
use std::time::Duration;

use tempfile::TempDir;

use super::*;

const ID: u64 = 7;

/// The folder of a server that has made five saves.
struct Folder(TempDir);

impl Folder {
    fn new() -> Folder {
        let folder = Folder(tempfile::tempdir().unwrap());
        folder.write(LOCK, "");
        folder
    }

    fn accepted() -> Folder {
        let folder = Folder::new();
        folder.accept();
        folder
    }

    fn file(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.file(name), text).unwrap();
    }

    fn open(&self, id: u64, saves: u64) -> (Acceptance, Positions) {
        let config =
            Config { cluster: "c".into(), data: self.0.path().into(), ..Config::default() };
        let positions = Positions::open(self.0.path(), 1, (saves, Arc::new(saves.into())));
        (Acceptance::new(&config, id, &positions), positions)
    }

    fn starts_as(&self, id: u64, saves: u64) -> bool {
        let (acceptance, positions) = self.open(id, saves);
        acceptance.check(&positions).is_ok()
    }

    fn starts(&self) -> bool {
        self.starts_as(ID, 5)
    }

    fn accept(&self) {
        tick();
        let (acceptance, positions) = self.open(ID, 5);
        acceptance.accept(&positions).unwrap();
    }

    /// Replaces a file by a new one with the same contents.
    fn replace_by_copy(&self, name: &str) {
        tick();
        fs::copy(self.file(name), self.file("copy")).unwrap();
        fs::rename(self.file("copy"), self.file(name)).unwrap();
    }
}

/// Waits until files get a later time.
fn tick() {
    std::thread::sleep(Duration::from_millis(20));
}

/// These lines are the fixtures of every version.
#[test]
fn each_line_is_parsed() {
    let folder = Folder::new();
    let time = || "17/0".to_owned();
    let claim = |is_founder, saves| Claim { id: ID, is_founder, saves };
    assert_eq!(Mark::read(&folder.file(FILE)), Mark::Missing);
    assert_eq!(Mark::read(folder.0.path()), Mark::Invalid);
    for (line, mark) in [
        ("", Mark::Empty),
        ("1 17/0 founder\n", Mark::New { time: time() }),
        ("1 17/0 7\n", Mark::Version1 { time: time(), id: ID }),
        ("1 renewing 7\n", Mark::Renewing(claim(false, 0))),
        ("2 S0 in \"c\"\n", Mark::Invalid),
        ("3 17/0 founder\n", Mark::New { time: time() }),
        (
            "3 17/0 7 member 5 S0 in \"a founder\"\n",
            Mark::Used { time: time(), claim: claim(false, 5) },
        ),
        ("3 renewing 7 founder 5 S0 in \"c\"\n", Mark::Renewing(claim(true, 5))),
        ("3 17/0 7 member five S0 in \"c\"\n", Mark::Invalid),
        ("3 17/0 7 member", Mark::Invalid),
        (mark::COPY, Mark::Invalid),
        ("4 17/0 7 member 5 S0 in \"c\"\n", Mark::Invalid),
    ] {
        folder.write(FILE, line);
        assert_eq!(Mark::read(&folder.file(FILE)), mark, "{line}");
    }
}

#[test]
fn a_mark_fits_only_its_own_folder_with_all_its_saves() {
    let folder = Folder::accepted();
    assert_eq!([5, 9, 4].map(|saves| folder.starts_as(ID, saves)), [true, true, false]);
    assert!(!folder.starts_as(ID + 1, 5));
}

#[test]
fn a_copy_is_refused_until_its_mark_is_deleted_after_the_refusal() {
    let folder = Folder::accepted();
    folder.replace_by_copy(LOCK);
    folder.replace_by_copy(FILE);
    assert_eq!([folder.starts(), folder.starts()], [false, false]);
    fs::remove_file(folder.file(FILE)).unwrap();
    assert!(folder.starts());

    folder.accept();
    fs::remove_file(folder.file(FILE)).unwrap();
    assert_eq!([folder.starts(), folder.starts()], [false, false]);
    fs::remove_file(folder.file(FILE)).unwrap();
    assert!(folder.starts());
}

#[test]
fn an_older_mark_that_is_written_back_in_place_is_refused() {
    let folder = Folder::accepted();
    let older = fs::read_to_string(folder.file(FILE)).unwrap();
    folder.accept();
    folder.write(FILE, &older);
    assert!(!folder.starts());
}

#[test]
fn the_volume_is_checked_except_after_a_crash_during_a_start() {
    let folder = Folder::new();
    fs::create_dir(folder.file("files")).unwrap();
    folder.write(VOLUME, "2 S0 in \"c\"\n");
    assert!(folder.starts(), "the folder is older than the marks");
    folder.accept();
    assert!(folder.starts());

    folder.write(VOLUME, "3 17/0 7 member 5 S0 in \"c\"\n");
    assert!(!folder.starts());
    folder.write(FILE, "3 renewing 7 member 5 S0 in \"c\"\n");
    assert_eq!([ID, ID + 1].map(|id| folder.starts_as(id, 5)), [true, false]);
}

#[test]
fn a_server_that_began_as_a_founder_stays_one() {
    let folder = Folder::new();
    assert!(is_blank(folder.0.path()));
    record_new(folder.0.path()).unwrap();
    assert!(!is_blank(folder.0.path()));
    assert_eq!([1, 5].map(|saves| folder.starts_as(ID, saves)), [true, false]);

    let (acceptance, positions) = folder.open(ID, 1);
    acceptance.accept(&positions).unwrap();
    assert!(folder.open(ID, 5).0.is_founder);
    assert!(!Folder::accepted().open(ID, 5).0.is_founder);
}

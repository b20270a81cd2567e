use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use anyhow::ensure;
use labgob::Bytes;

use super::folder::Files;
use super::store::{FORMAT, START};
use super::*;

/// A file system in which a crash may lose or tear each write that is not synced, and undo a rename.
#[derive(Default)]
struct Model {
    files: Vec<ModelFile>,
    /// Maps each draft's number to an index into `files`. A draft is a state file that will replace the current one.
    drafts: BTreeMap<usize, usize>,
    /// The state file that a running program sees, as an index into `files`. `durable` is the state file as of the last
    /// directory sync. A restart after a crash may find either one.
    current: Option<usize>,
    durable: Option<usize>,
    /// Every version of the state file that a restart could have found, had there been a crash at any point so far.
    crashes: BTreeSet<Option<Vec<u8>>>,
    /// The name of a file operation that the model ignores, such as `"sync"`. Empty if it performs all operations.
    skipped: &'static str,
}

#[derive(Default)]
struct ModelFile {
    synced: Vec<u8>,
    /// The file's length after truncation, if the file has been truncated since the last sync. The truncation precedes
    /// all `writes`.
    cut: Option<usize>,
    writes: Vec<(usize, Vec<u8>)>,
}

fn written(file: &[u8], at: usize, bytes: &[u8]) -> Vec<u8> {
    let mut file = file.to_vec();
    file.resize(file.len().max(at + bytes.len()), 0);
    file[at..][..bytes.len()].copy_from_slice(bytes);
    file
}

impl ModelFile {
    fn contents(&self) -> Vec<u8> {
        self.writes.iter().fold(self.after_cut(), |file, (at, bytes)| written(&file, *at, bytes))
    }

    fn after_cut(&self) -> Vec<u8> {
        self.synced.iter().copied().take(self.cut.unwrap_or(usize::MAX)).collect()
    }

    /// Returns the possible contents after a crash. Each write may be lost, complete, garbled or torn. For the last
    /// write, the result includes a tear at each byte offset. Earlier writes are torn only in the middle.
    fn after_crash(&self) -> Vec<Vec<u8>> {
        let mut files = vec![self.synced.clone()];
        files.extend(self.cut.map(|_| self.after_cut()));
        for (n, (at, bytes)) in self.writes.iter().enumerate() {
            let step = if n + 1 == self.writes.len() { 1 } else { bytes.len().div_ceil(2).max(1) };
            for file in files.clone() {
                files.push(written(&file, *at, &vec![0xa5; bytes.len()]));
                for cut in (0..bytes.len()).step_by(step) {
                    files.push(written(&file, *at, &bytes[..cut]));
                    files.push(written(&file, at + cut, &bytes[cut..]));
                }
            }
        }
        files
    }
}

impl Model {
    #[expect(clippy::unnecessary_wraps, reason = "the result of every operation")]
    fn step(&mut self, name: &str, action: impl FnOnce(&mut Model)) -> io::Result<()> {
        if name != self.skipped {
            action(self);
        }
        self.crashes.extend(self.crash_now());
        Ok(())
    }

    fn crash_now(&self) -> BTreeSet<Option<Vec<u8>>> {
        let of = |file: Option<usize>| match file {
            Some(file) => self.files[file].after_crash().into_iter().map(Some).collect(),
            None => vec![None],
        };
        BTreeSet::from([self.current, self.durable]).into_iter().flat_map(of).collect()
    }
}

impl Files for RefCell<Model> {
    type File = usize;

    fn open(&self) -> io::Result<Option<(usize, Vec<u8>)>> {
        let model = self.borrow();
        Ok(model.current.map(|file| (file, model.files[file].contents())))
    }

    fn create(&self, draft: usize) -> io::Result<usize> {
        let mut model = self.borrow_mut();
        let file = model.files.len();
        model.files.push(ModelFile::default());
        model.drafts.insert(draft, file);
        Ok(file)
    }

    fn write(&self, &file: &usize, at: usize, bytes: &[u8]) -> io::Result<()> {
        self.borrow_mut().step("write", |model| model.files[file].writes.push((at, bytes.to_vec())))
    }

    fn truncate(&self, &file: &usize, length: usize) -> io::Result<()> {
        self.borrow_mut().step("truncate", |model| model.files[file].cut = Some(length))
    }

    fn sync(&self, &file: &usize) -> io::Result<()> {
        self.borrow_mut().step("sync", |model| {
            let synced = model.files[file].contents();
            model.files[file] = ModelFile { synced, ..ModelFile::default() };
        })
    }

    fn rename(&self, draft: usize) -> io::Result<()> {
        self.borrow_mut().step("rename", |model| model.current = model.drafts.remove(&draft))
    }

    fn remove(&self, draft: usize) -> io::Result<()> {
        self.borrow_mut().step("remove", |model| _ = model.drafts.remove(&draft))
    }

    fn remove_drafts(&self) -> io::Result<()> {
        Ok(())
    }

    fn sync_folder(&self) -> io::Result<()> {
        self.borrow_mut().step("sync folder", |model| model.durable = model.current)
    }

    fn close(&self, _file: usize) {}
}

type ModelStore = Store<RefCell<Model>>;

fn start(model: Model) -> Result<ModelStore> {
    let (store, state, snapshot) = Store::open(RefCell::new(model), "S0")?;
    store.remember(state.into(), snapshot.into());
    store.recover()?;
    Ok(store)
}

fn recovered(file: Option<Vec<u8>>) -> Result<(Vec<u8>, Vec<u8>)> {
    let current = file.as_ref().map(|_| 0);
    let files = vec![ModelFile { synced: file.unwrap_or_default(), ..ModelFile::default() }];
    let model = Model { files, current, ..Model::default() };
    let (_, state, snapshot) = Store::open(RefCell::new(model), "S0")?;
    Ok((state, snapshot))
}

fn state(header: &str, entries: u8) -> Vec<u8> {
    header.bytes().chain(0..entries).collect()
}

fn save(store: &ModelStore, state: Vec<u8>, snapshot: Option<&Arc<Vec<u8>>>) -> io::Result<()> {
    store.write(Write::Whole { raft_state: &Arc::new(state), snapshot })
}

/// The kind of save that the test performs.
enum Save {
    Whole,
    ThenRestart,
    /// A save that replaces the header and appends this many entries. The old header must be one byte long, because the
    /// save replaces exactly one byte.
    Appended(u8),
    Snapshot(&'static str),
    Prepared(&'static str),
}

fn crash_everywhere(skipped: &'static str) -> Result<()> {
    let mut store = start(Model { skipped, ..Model::default() })?;
    let mut old = (Vec::new(), Vec::new());
    for (header, entries, how) in [
        ("a", 5, Save::Whole),
        ("a", 90, Save::Whole),
        ("bb", 99, Save::ThenRestart),
        ("c", 9, Save::Snapshot("one")),
        ("dd", 12, Save::Appended(3)),
        ("c", 8, Save::Whole),
        ("e", 2, Save::Prepared("two")),
    ] {
        let mut new = (state(header, entries), old.1.clone());
        for file in store.files.borrow().crash_now() {
            ensure!(recovered(file)? == old, "a completed save is lost");
        }
        match how {
            Save::Whole | Save::ThenRestart => save(&store, new.0.clone(), None)?,
            Save::Appended(count) => {
                let tail: Vec<u8> = (entries - count..entries).collect();
                store.write(Write::Appended {
                    replaced: 1,
                    head: header.as_bytes(),
                    tail: &tail,
                })?;
            }
            Save::Snapshot(text) | Save::Prepared(text) => {
                new.1 = text.into();
                let snapshot = Arc::new(new.1.clone());
                if matches!(how, Save::Prepared(_)) {
                    store.write(Write::Prepared(&snapshot))?;
                }
                save(&store, new.0.clone(), Some(&snapshot))?;
            }
        }
        if matches!(how, Save::ThenRestart) {
            store = start(store.files.into_inner())?; // a restart can crash as well
        }
        for file in std::mem::take(&mut store.files.get_mut().crashes) {
            ensure!([&old, &new].contains(&&recovered(file)?), "a save is not atomic");
        }
        old = new;
    }
    for file in store.files.borrow().crash_now() {
        ensure!(recovered(file)? == old, "the last save is lost");
    }
    Ok(())
}

#[test]
fn a_crash_at_any_point_leaves_the_old_state_or_the_new_one() {
    crash_everywhere("").unwrap();
}

#[test]
fn the_model_notices_a_missing_sync() {
    assert!(crash_everywhere("sync").is_err());
    assert!(crash_everywhere("sync folder").is_err());
}

#[test]
fn damage_to_any_saved_byte_is_reported() {
    let store = start(Model::default()).unwrap();
    save(&store, state("a", 9), Some(&Arc::new("snapshot".into()))).unwrap();
    save(&store, state("a", 10), None).unwrap();
    save(&store, state("b", 11), None).unwrap();
    let (_, file) = store.files.open().unwrap().unwrap();
    let end = usize::try_from(mark(&file).unwrap()).unwrap();
    for at in (0..FORMAT.len()).chain(START..end) {
        for damaged in [written(&file, at, &[file[at] ^ 1]), file[..at].to_vec()] {
            assert!(recovered(Some(damaged)).unwrap_err().to_string().contains("damaged"));
        }
    }
}

#[test]
fn a_change_does_not_repeat_the_log() {
    for (header, entries) in [("ab", 250), ("xyz", 250), ("", 250), ("xy", 200)] {
        let (mut old, new) = (state("ab", 240), state(header, entries));
        let change = change::between(&old, &new);
        assert!(change.len() < 90, "{} bytes", change.len());
        change::apply(&mut old, &change).unwrap();
        assert_eq!(old, new);
    }
}

fn open(folder: &Path, owner: &str) -> Result<Arc<Persister>> {
    let (file, persister) = Locked::new(folder)?.0.open(owner)?;
    file.recover()?;
    Ok(persister)
}

#[test]
fn a_folder_has_one_owner_and_one_user_and_stays_small() {
    let scratch = tempfile::tempdir().unwrap();
    let folder = scratch.path().join("data");
    let error = |owner| open(&folder, owner).unwrap_err().root_cause().to_string();
    let disk = open(&folder, "S0").unwrap();
    disk.save(Vec::new(), SnapshotWrite::Replace("snapshot".into()));
    (0..=50).for_each(|term| disk.save(vec![term; 100], SnapshotWrite::Keep));
    assert!(folder.join("state").metadata().unwrap().len() < 2000);
    assert_eq!(error("S0"), "another process is using it");
    drop(disk);
    assert!(error("S1").starts_with("it belongs to S0, not to S1. Correct"));
    lose_power(&folder).unwrap();
    let disk = open(&folder, "S0").unwrap();
    assert_eq!((disk.read_raft_state(), disk.read_snapshot()), (vec![50; 100], "snapshot".into()));
    drop(disk);
    std::fs::remove_file(folder.join("state")).unwrap();
    assert!(error("S0").starts_with("the file is missing"));
}

#[test]
fn a_prepared_snapshot_is_written_once_and_an_abandoned_one_is_removed() {
    let store = start(Model::default()).unwrap();
    let [saved, abandoned] = ["saved", "abandoned"].map(|text| Arc::new(Vec::from(text)));
    store.write(Write::Prepared(&saved)).unwrap();
    store.write(Write::Prepared(&abandoned)).unwrap();
    drop(abandoned);
    save(&store, state("a", 1), Some(&saved)).unwrap();
    let model = store.files.into_inner();
    assert_eq!((model.files.len(), model.current, model.drafts.len()), (3, Some(1), 0));
}

/// A server must not copy its state file at startup. A copy might not fit on a disk that is more than half full.
#[test]
fn a_start_does_not_copy_the_file() {
    let store = start(Model::default()).unwrap();
    let store = start(store.files.into_inner()).unwrap();
    assert_eq!(store.files.borrow().files.len(), 1);
}

#[test]
fn the_log_of_a_raft_that_appends_may_grow_with_the_snapshot() {
    let scratch = tempfile::tempdir().unwrap();
    let folder = scratch.path().join("data");
    let disk = open(&folder, "S0").unwrap();
    disk.save_shared(vec![0; 2000], &Bytes::from(vec![0; 6400]));
    assert_eq!(disk.raft_state_size(), 2000 - 100);
    disk.save_appended(0, &[], &[0]);
    assert_eq!(disk.raft_state_size(), 2001 - 800);
}

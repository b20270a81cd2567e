use std::collections::BTreeSet;
use std::io;

use super::*;

/// A file system in which a crash may lose or tear each write that is not synced, and undo a rename.
#[derive(Default)]
struct Model {
    files: Vec<ModelFile>,
    /// The file that has the current name, as programs see it and as the disk has it.
    current: Option<usize>,
    durable: Option<usize>,
    /// Everything that a restart could have found after a crash at any point so far.
    crashes: BTreeSet<Option<Vec<u8>>>,
    /// An operation that does nothing.
    skipped: &'static str,
}

#[derive(Default)]
struct ModelFile {
    synced: Vec<u8>,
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
        self.writes.iter().fold(self.synced.clone(), |file, (at, bytes)| written(&file, *at, bytes))
    }

    /// Each write is lost, complete, garbage, or cut in two: the last one at every byte, and others in the middle.
    fn after_crash(&self) -> Vec<Vec<u8>> {
        let mut files = vec![self.synced.clone()];
        for (n, (at, bytes)) in self.writes.iter().enumerate() {
            let step = if n + 1 == self.writes.len() { 1 } else { bytes.len().div_ceil(2) };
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

    fn last(&mut self) -> &mut ModelFile {
        self.files.last_mut().unwrap()
    }
}

impl Files for Model {
    fn read(&self) -> io::Result<Option<Vec<u8>>> {
        Ok(self.current.map(|file| self.files[file].contents()))
    }

    fn create(&mut self) -> io::Result<()> {
        self.step("create", |model| model.files.push(ModelFile::default()))
    }

    fn write(&mut self, at: usize, bytes: &[u8]) -> io::Result<()> {
        self.step("write", |model| model.last().writes.push((at, bytes.to_vec())))
    }

    fn sync(&mut self) -> io::Result<()> {
        self.step("sync", |model| {
            *model.last() = ModelFile { synced: model.last().contents(), writes: Vec::new() };
        })
    }

    fn rename(&mut self) -> io::Result<()> {
        self.step("rename", |model| model.current = Some(model.files.len() - 1))
    }

    fn sync_folder(&mut self) -> io::Result<()> {
        self.step("sync folder", |model| model.durable = model.current)
    }
}

fn recovered(file: Option<Vec<u8>>) -> Result<(Vec<u8>, Vec<u8>)> {
    let current = file.as_ref().map(|_| 0);
    let files = vec![ModelFile { synced: file.unwrap_or_default(), writes: Vec::new() }];
    let store = Store::open(Model { files, current, ..Model::default() }, "S0")?;
    Ok((store.state.to_vec(), store.snapshot.to_vec()))
}

fn state(header: &str, entries: u8) -> Vec<u8> {
    header.bytes().chain(0..entries).collect()
}

fn crash_everywhere(skipped: &'static str) -> Result<()> {
    let mut store = Store::open(Model { skipped, ..Model::default() }, "S0")?;
    let saves =
        [("a", 5, None), ("a", 90, None), ("bb", 99, None), ("c", 9, Some("one")), ("c", 8, None)];
    for (header, entries, snapshot) in saves {
        let old = (store.state.to_vec(), store.snapshot.to_vec());
        let new = (state(header, entries), snapshot.map_or(old.1.clone(), Vec::from));
        for file in store.files.crash_now() {
            ensure!(recovered(file)? == old, "a completed save is lost");
        }
        store.save(new.0.clone().into(), snapshot.map(|text| Arc::new(text.into())))?;
        if header == "bb" {
            store = Store::open(store.files, "S0")?; // a restart can crash as well
        }
        for file in std::mem::take(&mut store.files.crashes) {
            ensure!([&old, &new].contains(&&recovered(file)?), "a save is not atomic");
        }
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
    let mut store = Store::open(Model::default(), "S0").unwrap();
    store.save(state("a", 9).into(), Some(Arc::new("snapshot".into()))).unwrap();
    store.save(state("a", 10).into(), None).unwrap();
    store.save(state("b", 11).into(), None).unwrap();
    let file = store.files.read().unwrap().unwrap();
    for at in (0..FORMAT.len()).chain(START..store.end) {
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

#[test]
fn a_folder_has_one_owner_and_one_user_and_stays_small() {
    let folder = std::env::temp_dir().join(format!("labhost-disk-{}", std::process::id()));
    let error = |owner| open(&folder, owner).unwrap_err().root_cause().to_string();
    let disk = open(&folder, "S0").unwrap();
    disk.save(Vec::new(), SnapshotWrite::Replace("snapshot".into()));
    (0..=50).for_each(|term| disk.save(vec![term; 100], SnapshotWrite::Keep));
    assert!(folder.join("state").metadata().unwrap().len() < 2000);
    assert_eq!(error("S0"), "another process is using it");
    drop(disk);
    assert_eq!(error("S1"), "it belongs to S0, not to S1");
    lose_power(&folder).unwrap();
    let disk = open(&folder, "S0").unwrap();
    assert_eq!((disk.read_raft_state(), disk.read_snapshot()), (vec![50; 100], "snapshot".into()));
    drop(disk);
    std::fs::remove_file(folder.join("state")).unwrap();
    assert!(error("S0").starts_with("No such file"));
    std::fs::remove_dir_all(&folder).unwrap();
}

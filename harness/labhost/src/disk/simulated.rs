//! Runs the store on `labfs`, under the faults that it models.

use std::io::{self, ErrorKind};
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use labfs::{DiskFault, File, FileExt as _, Volume};
use labrt::node::Node;
use labrt::rand::{random, random_range};
use labrt::sim;
use parking_lot::Mutex;

use super::folder::{CURRENT, Files};
use super::*;

struct Simulated;

impl Files for Simulated {
    type File = File;

    fn open(&self) -> io::Result<Option<(File, Vec<u8>)>> {
        match File::options().write(true).open(CURRENT) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            file => Ok(Some((file?, labfs::read(CURRENT)?))),
        }
    }

    fn create(&self, draft: usize) -> io::Result<File> {
        File::create(draft.to_string())
    }

    fn write(&self, file: &File, at: usize, bytes: &[u8]) -> io::Result<()> {
        file.write_all_at(bytes, at as u64)
    }

    fn truncate(&self, file: &File, length: usize) -> io::Result<()> {
        file.set_len(length as u64)
    }

    fn sync(&self, file: &File) -> io::Result<()> {
        file.sync_data()
    }

    fn rename(&self, draft: usize) -> io::Result<()> {
        labfs::rename(draft.to_string(), CURRENT)
    }

    fn remove(&self, draft: usize) -> io::Result<()> {
        labfs::remove_file(draft.to_string())
    }

    fn remove_drafts(&self) -> io::Result<()> {
        Ok(())
    }

    fn sync_folder(&self) -> io::Result<()> {
        File::open(".")?.sync_all()
    }

    fn close(&self, _file: File) {}
}

/// What the world knows of a server.
#[derive(Default)]
struct Known {
    /// The last state that was acknowledged or served, and those that have been attempted since.
    states: Vec<Vec<u8>>,
    /// The position of each run, which a peer may have seen at any moment.
    positions: Vec<Arc<AtomicU64>>,
}

/// Runs a server until its first I/O error.
fn serve(known: &Mutex<Known>) -> io::Result<()> {
    let opened = Store::open(Simulated, "S0");
    let (store, mut state, snapshot) =
        opened.map_err(|error| error.downcast::<io::Error>().expect("no damage"))?;
    assert!(known.lock().states.contains(&state), "a save is lost");
    let seen = known.lock().positions.iter().map(|position| position.load(SeqCst)).max();
    assert!(Some(store.generation()) >= seen, "a healthy server would be refused");
    known.lock().positions.push(Arc::clone(&store.durable));
    store.remember(state.clone().into(), snapshot.into());
    store.recover()?;
    loop {
        known.lock().states = vec![state.clone()];
        state.extend((0..random_range(1..200)).map(|_| random::<u8>()));
        known.lock().states.push(state.clone());
        let snapshot = (random_range(0..8) == 0).then(|| Arc::new(vec![1; 100]));
        let saved = store.write(Write::Whole {
            raft_state: &Arc::new(state.clone()),
            snapshot: snapshot.as_ref(),
        });
        // Another thread can do this even after a failure, until the process has exited.
        if random_range(0..4) == 0 {
            store.advance()?;
            assert!(saved.is_ok(), "a failed save counts as durable");
        }
        saved?;
    }
}

#[test]
fn no_fault_loses_a_save_or_lowers_the_position() {
    use DiskFault::{FailedSync, Full, Garbage, ReadError, ShortRead, ShortWrite, WriteError};
    for seed in 0..500 {
        let run = sim::run(sim::Config::with_seed(seed), || {
            Volume::require_directory_syncs();
            let (volume, known) = (Volume::of("S0"), Arc::new(Mutex::new(Known::default())));
            known.lock().states.push(Vec::new());
            for fault in [FailedSync, Full, Garbage, ReadError, ShortRead, ShortWrite, WriteError] {
                let probability = if matches!(fault, FailedSync | Garbage) { 0.2 } else { 0.01 };
                volume.set_fault(fault, probability, |_| true);
            }
            for _ in 0..20 {
                let (node, known) = (Node::new("S0"), Arc::clone(&known));
                node.spawn(move || serve(&known));
                labrt::time::sleep(Duration::from_micros(random_range(
                    0..1 << random_range(6..16),
                )));
                node.kill();
                if random::<bool>() {
                    volume.lose_power();
                }
            }
        });
        assert!(run.result.is_ok(), "seed {seed}: {}", run.result.unwrap_err());
    }
}

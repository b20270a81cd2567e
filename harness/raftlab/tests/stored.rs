//! Released replay files with disk faults or stalls still reproduce their failures. See `staff/stored`.

mod common;

use std::io::{self, Read as _, Write as _};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use raftlab::boot::SnapshotWrite;
use raftlab::fs::{self, File, OpenOptions};
use raftlab::net::Service;
use raftlab::test::{
    DiskFault, ServerId, lose_power, scenario, set_disk_fault, start, start_with_env,
};
use raftlab::time::{Duration, Instant};
use raftlab::{sync::Mutex, thread};

const FAULTS: [DiskFault; 7] = [
    DiskFault::Full,
    DiskFault::ReadError,
    DiskFault::WriteError,
    DiskFault::FailedSync,
    DiskFault::ShortRead,
    DiskFault::ShortWrite,
    DiskFault::Garbage,
];

const FAILURE: &str = "the server has noticed every fault";

const TORN: &str = "a truncation left zeros in the file";

const STALLED: &str = "taking a lock took time";

const STRICT: &str = "a save, a name and some time were lost";

/// Uses the disk in each way that a fault can hit. Returns `true` if all data is as it should be.
fn check_disk() -> io::Result<bool> {
    let mut block = [1; 600];
    let mut file = File::create("synced")?;
    let written = file.write(&block)?;
    file.sync_all()?;
    let read = File::open("synced")?.read(&mut block)?;

    OpenOptions::new().create(true).append(true).open("unsynced")?.write_all(&block)?;
    // Without garbage, lost data reads as zeros.
    let has_garbage = fs::read("unsynced")?.iter().any(|byte| *byte > 1);
    Ok(written == block.len() && read == block.len() && !has_garbage)
}

/// Its failure needs a fault of each kind, so its replay file has them all.
#[test]
#[ignore = "it fails on purpose, on some seeds"]
fn every_fault_of_a_disk() {
    scenario("every fault of a disk").run(|world| {
        let has_noticed = Arc::new(AtomicBool::new(false));
        let shared = Arc::clone(&has_noticed);
        let server = start(world, 1, move |_, _| {
            let has_noticed = Arc::clone(&shared);
            thread::spawn(move || {
                loop {
                    has_noticed.fetch_or(!check_disk().unwrap_or(false), Relaxed);
                    thread::sleep(Duration::from_millis(10));
                }
            });
            Service::new()
        });
        let is_noticed = |fault| {
            set_disk_fault(&server, ServerId(0), fault, 1.0);
            world.sleep(Duration::from_millis(30));
            lose_power(&server, ServerId(0));
            set_disk_fault(&server, ServerId(0), fault, 0.0);
            world.sleep(Duration::from_millis(50));
            has_noticed.swap(false, Relaxed)
        };
        assert!(!FAULTS.into_iter().all(is_noticed), "{FAILURE}");
    });
}

/// Its failure needs the fault `torn-size`, which version 3 of the replay format added.
#[test]
#[ignore = "it fails on purpose, on some seeds"]
fn torn_truncation() {
    fn truncate_without_sync() -> io::Result<()> {
        let mut file = File::create("log")?;
        file.write_all(&[1; 600])?;
        file.sync_all()?;
        file.set_len(100)
    }

    scenario("torn truncation").run(|world| {
        let server = start(world, 1, |_, _| {
            thread::spawn(|| {
                assert!(!fs::read("log").is_ok_and(|data| data.contains(&0)), "{TORN}");
                truncate_without_sync().unwrap();
            });
            Service::new()
        });
        // Only a run that shrinks gets a replay file, so some power losses must be redundant.
        for _ in 0..20 {
            lose_power(&server, ServerId(0));
            world.sleep(Duration::from_millis(100));
        }
    });
}

/// Its failure needs the fault `preempt`, which version 4 of the replay format added.
#[test]
#[ignore = "it fails on purpose, on some seeds"]
fn a_stalled_task() {
    scenario("a stalled task").run(|world| {
        let task = world.client().begin(|| {
            let (lock, began) = (Mutex::new(()), Instant::now());
            (0..100).for_each(|_| drop(lock.lock()));
            began.elapsed()
        });
        assert!(task.wait() < Duration::from_micros(20), "{STALLED}");
    });
}

/// Its failure needs a stall at one of the points that version 5 added.
#[test]
#[ignore = "it fails on purpose, on some seeds"]
fn a_stall_after_a_read() {
    scenario("a stall after a read").run(|world| {
        let task = world.client().begin(|| {
            let (lock, began) = (Mutex::new(()), Instant::now());
            (0..100).for_each(|_| assert!(!lock.is_locked()));
            began.elapsed()
        });
        assert!(task.wait() < Duration::from_micros(20), "{STALLED}");
    });
}

/// Version 6 has a stall point after `try_recv`, like version 5, but none after `len`.
#[test]
#[ignore = "it fails on purpose, on some seeds"]
fn a_stall_after_a_receive() {
    scenario("a stall after a receive").run(|world| {
        let task = world.client().begin(|| {
            let (receive, began) = (raftlab::channel::never::<()>(), Instant::now());
            (0..100).for_each(|_| assert!(receive.is_empty() && receive.try_recv().is_err()));
            began.elapsed()
        });
        assert!(task.wait() < Duration::from_micros(200), "{STALLED}");
    });
}

/// Its failure needs each of the stricter defaults that version 7 added.
#[test]
#[ignore = "it fails on purpose, on some seeds"]
fn every_strict_default() {
    scenario("every strict default").run(|world| {
        let server = start_with_env(world, 1, |env| {
            thread::spawn(move || {
                thread::sleep(Duration::from_millis(1));
                if !fs::exists("tried")? {
                    File::create("tried")?.sync_all()?;
                    env.persister.save(vec![1], SnapshotWrite::Keep);
                }
                io::Result::Ok(())
            });
            Service::new()
        });
        let _crashes = server.crash_at_saves(1.0);
        world.sleep(Duration::from_millis(100));
        let is_save_lost = server.persister(ServerId(0)).raft_state_size() == 0;
        lose_power(&server, ServerId(0));
        let is_name_lost = fs::Volume::of("S0").peek("tried").is_err();
        let task = world.client().begin(|| {
            let (lock, began) = (Mutex::new(()), Instant::now());
            (0..100).for_each(|_| assert!(!lock.is_locked()));
            began.elapsed()
        });
        let has_stalled = task.wait() > Duration::from_micros(20);
        assert!(!(is_save_lost && is_name_lost && has_stalled), "{STRICT}");
    });
}

#[test]
#[cfg_attr(
    any(not(all(target_os = "linux", target_env = "gnu")), feature = "no-libc-hooks"),
    ignore = "without the hooks, tasks stall in fewer calls by default"
)]
fn stored_replay_files_reproduce_their_stalls() {
    let stored = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../staff/stored"));
    expect_failure("a_stalled_task", &stored.join("stalls-4.replay"), STALLED);
    expect_failure("a_stall_after_a_receive", &stored.join("stalls-6.replay"), STALLED);
    expect_failure("a_stall_after_a_read", &stored.join("stalls-5.replay"), STALLED);
    expect_failure("every_strict_default", &stored.join("stalls-7.replay"), STRICT);
}

#[test]
fn a_released_replay_file_repeats_every_fault_of_a_disk() -> io::Result<()> {
    expect_failures("every_fault_of_a_disk", "faults.replay", FAILURE)
}

#[test]
fn a_released_replay_file_reproduces_a_torn_truncation() -> io::Result<()> {
    expect_failures("torn_truncation", "torn-size.replay", TORN)
}

/// Runs the replay file with this name from each release that has one.
fn expect_failures(test: &str, name: &str, failure: &str) -> io::Result<()> {
    let releases = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/../../staff/stored"))?;
    let files = releases.flatten().map(|release| release.path().join("disks").join(name));
    let files: Vec<_> = files.filter(|file| file.exists()).collect();
    assert!(!files.is_empty(), "no release has {name}");
    for file in files {
        expect_failure(test, &file, failure);
    }
    Ok(())
}

fn expect_failure(test: &str, file: &Path, failure: &str) {
    let (passes, printed) = common::run(test, &[("LAB_REPLAY", &file.to_string_lossy())]);
    assert!(!passes && printed.contains(failure), "{}: {printed}", file.display());
    assert!(!printed.contains("no longer matches"), "{}: {printed}", file.display());
}

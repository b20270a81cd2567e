//! Bugs of a write-ahead log.

use std::io::{self, Read as _, Write as _};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use raftlab::fs::{self, File};
use raftlab::test::DiskFault;
use raftlab::thread;
use raftlab::time::Duration;

use crate::{BODY, DAMAGED, HEADER, LOST, Promise, decode, encode, expect_bug, parse, sync};

const RECORD: usize = HEADER + BODY as usize;

/// Opens the log, and returns it with its bytes.
fn open() -> io::Result<(File, Vec<u8>)> {
    let file = File::options().append(true).create(true).open("log")?;
    sync(".")?;
    Ok((file, fs::read("log")?))
}

/// Returns the last number before the first damaged record, and cuts off the rest.
fn replay(file: &File, bytes: &[u8], promise: &Promise) -> io::Result<u64> {
    let mut rest = bytes;
    let recovered = std::iter::from_fn(|| decode(&mut rest)).last().unwrap_or(0);
    promise.check(recovered);
    file.set_len((bytes.len() - rest.len()) as u64)?;
    Ok(recovered)
}

fn recover(promise: &Promise) -> io::Result<(File, u64)> {
    let (file, bytes) = open()?;
    replay(&file, &bytes, promise).map(|recovered| (file, recovered))
}

fn keep_appending(mut file: &File, recovered: u64, promise: &Promise) -> io::Result<()> {
    (recovered + 1..).try_for_each(|number| {
        file.write_all(&encode(number))?;
        file.sync_data().map(|()| promise.acknowledge(number))
    })
}

/// Recovery copes with half a body, but not with half a header. Alagappan et al. find servers that cannot start after a
/// torn append; for a header, see ZOOKEEPER-1621.
#[test]
fn recovery_expects_a_whole_header() {
    expect_bug(DAMAGED, None, |has_bug, promise| {
        let (file, bytes) = open()?;
        if has_bug {
            assert!(bytes.chunks(RECORD).all(|record| record.len() >= HEADER), "{DAMAGED}");
        }
        keep_appending(&file, replay(&file, &bytes, promise)?, promise)
    });
}

/// A file can grow before its data arrives, so a record of the right length needs a checksum. Pillai et al. call this the
/// content-atomicity of appends.
#[test]
fn recovery_trusts_a_record_of_the_right_length() {
    expect_bug(DAMAGED, None, |has_bug, promise| {
        let (file, bytes) = open()?;
        if has_bug {
            for record in bytes.as_chunks::<RECORD>().0 {
                parse(&record[HEADER..]).expect(DAMAGED);
            }
        }
        keep_appending(&file, replay(&file, &bytes, promise)?, promise)
    });
}

/// A log that cuts off valid records, as Raft's does, can find zeros in their place and valid records after these. ext4
/// leaves that state. Each record is synced on its own, so nothing else makes a hole.
#[test]
fn a_hole_before_valid_records_is_taken_for_damage() {
    expect_bug(DAMAGED, None, |has_bug, promise| {
        let (mut file, bytes) = open()?;
        if has_bug {
            let are_valid = bytes.chunks(RECORD).map(|mut record| decode(&mut record).is_some());
            assert!(are_valid.rev().is_sorted(), "{DAMAGED}");
        }
        let recovered = replay(&file, &bytes, promise)?;
        file.sync_data()?;
        (recovered + 1..).try_for_each(|number| {
            let len = file.metadata()?.len();
            for proposed in number..number + 3 {
                file.write_all(&encode(proposed))?;
                file.sync_data()?;
            }
            promise.acknowledge(number);
            file.set_len(len + RECORD as u64)?;
            file.sync_data()
        })
    });
}

/// A sync does not cover what is written while it runs. See pull requests 10185 and 10560 of `RocksDB`.
#[test]
fn a_group_commit_counts_its_records_after_the_sync() {
    expect_bug(LOST, None, |has_bug, promise| {
        let (file, recovered) = recover(promise)?;
        let (file, written) = (Arc::new(file), Arc::new(AtomicU64::new(recovered)));
        let (log, last) = (Arc::clone(&file), Arc::clone(&written));
        thread::spawn(move || {
            (recovered + 1..).try_for_each(|number| {
                (&*log).write_all(&encode(number))?;
                last.store(number, Relaxed);
                thread::sleep(Duration::from_millis(2));
                io::Result::Ok(())
            })
        });
        loop {
            let before = written.load(Relaxed);
            file.sync_data()?;
            promise.acknowledge(if has_bug { written.load(Relaxed) } else { before });
        }
    });
}

/// A second sync succeeds, but saves nothing. `PostgreSQL` relied on it until 2018; see Rebello et al.
#[test]
fn a_failed_sync_is_repeated() {
    expect_bug(LOST, Some(DiskFault::FailedSync), |has_bug, promise| {
        let (mut file, recovered) = recover(promise)?;
        (recovered + 1..).try_for_each(|number| {
            file.write_all(&encode(number))?;
            let synced = file.sync_data();
            if has_bug { synced.or_else(|_| file.sync_data()) } else { synced }?;
            promise.acknowledge(number);
            Ok(())
        })
    });
}

/// Half a record hides all later ones. Ganesan et al. test for a full disk; for this bug, see pull request 587 of Redis.
#[test]
fn half_a_record_stays_after_a_full_disk() {
    expect_bug(LOST, Some(DiskFault::Full), |has_bug, promise| {
        let (mut file, recovered) = recover(promise)?;
        (recovered + 1..).try_for_each(|number| {
            let len = file.metadata()?.len();
            while file.write_all(&encode(number)).is_err() {
                if !has_bug {
                    file.set_len(len)?;
                }
                thread::sleep(Duration::from_millis(2));
            }
            file.sync_data().map(|()| promise.acknowledge(number))
        })
    });
}

/// `write` need not take all bytes, even if there is space. See issue 4066 of Redis.
#[test]
fn a_short_write_is_taken_for_a_whole_one() {
    expect_bug(LOST, Some(DiskFault::ShortWrite), |has_bug, promise| {
        let (mut file, recovered) = recover(promise)?;
        (recovered + 1..).try_for_each(|number| {
            let record = encode(number);
            if has_bug { file.write(&record).map(drop) } else { file.write_all(&record) }?;
            file.sync_data().map(|()| promise.acknowledge(number))
        })
    });
}

/// Recovery takes any trouble for the torn end of the log. Ganesan et al. find that systems mix up faults and crashes.
#[test]
fn a_read_error_is_taken_for_the_end_of_the_log() {
    expect_bug(LOST, Some(DiskFault::ReadError), |has_bug, promise| {
        let (file, _) = open()?;
        let mut bytes = Vec::new();
        let read = File::open("log")?.read_to_end(&mut bytes);
        if !has_bug {
            read?;
        }
        keep_appending(&file, replay(&file, &bytes, promise)?, promise)
    });
}

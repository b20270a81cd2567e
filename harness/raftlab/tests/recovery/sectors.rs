//! Designs that are correct only on a disk with atomic sectors.

use std::io;

use raftlab::fs::{self, File, FileExt as _, Volume};

use crate::{DAMAGED, Promise, expect_bug, sync};

const SECTOR: usize = 512;

/// A record is its number, repeated. With this size, some records of a log span two sectors.
const RECORD: usize = 320;

fn expect_need_of_sectors(incarnation: fn(&Promise) -> io::Result<()>) {
    expect_bug(DAMAGED, None, move |tears_anywhere, promise| {
        if !tears_anywhere {
            Volume::assume_atomic_sectors(SECTOR as u64);
        }
        incarnation(promise)
    });
}

/// Opens a file with space for this many records, and returns it with its bytes.
fn preallocate(records: usize) -> io::Result<(File, Vec<u8>)> {
    let file = File::options().write(true).create(true).truncate(false).open("data")?;
    file.set_len((records * RECORD) as u64)?;
    file.sync_all()?;
    sync(".")?;
    Ok((file, fs::read("data")?))
}

fn is_uniform(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == bytes[0])
}

/// `PostgreSQL` treats its control file like this.
#[test]
fn a_small_file_is_overwritten_in_place() {
    expect_need_of_sectors(|promise| {
        let (file, bytes) = preallocate(1)?;
        assert!(is_uniform(&bytes), "{DAMAGED}");
        promise.check(bytes[0].into());
        (bytes[0] + 1..u8::MAX).try_for_each(|number| {
            file.write_all_at(&[number; RECORD], 0)?;
            file.sync_data().map(|()| promise.acknowledge(number.into()))
        })
    });
}

/// etcd drops a bad record only if its part in some sector is all zeros.
#[test]
fn a_sector_of_zeros_marks_a_torn_record() {
    expect_need_of_sectors(|promise| {
        let (file, bytes) = preallocate(256)?;
        let place = |number: u8| usize::from(number) * RECORD;
        let record = |number: u8| &bytes[place(number)..][..RECORD];
        let next = (1..u8::MAX)
            .find(|number| record(*number) != [*number; RECORD])
            .expect("the log has space");
        let (first, second) = record(next).split_at(RECORD.min(SECTOR - place(next) % SECTOR));
        let is_zeros = |part: &[u8]| part.first() == Some(&0) && is_uniform(part);
        assert!(is_zeros(first) || is_zeros(second), "{DAMAGED}");
        promise.check(u64::from(next) - 1);
        (next..u8::MAX).try_for_each(|number| {
            file.write_all_at(&[number; RECORD], place(number) as u64)?;
            file.sync_data().map(|()| promise.acknowledge(number.into()))
        })
    });
}

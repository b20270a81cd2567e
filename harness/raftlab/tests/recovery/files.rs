//! Bugs in creating, replacing and removing whole files.

use std::io;

use raftlab::fs::{self, File, FileExt as _};

use crate::{DAMAGED, LOST, decode, encode, expect_bug, sync};

/// Returns the number in a file, which must be whole; 0 if there is no file.
fn load(path: &str) -> io::Result<u64> {
    if !fs::exists(path)? {
        return Ok(0);
    }
    Ok(decode(&mut &fs::read(path)?[..]).expect(DAMAGED))
}

fn save(path: &str, number: u64) -> io::Result<()> {
    fs::write(path, encode(number))?;
    sync(path)
}

/// A rename can be durable before the data of its file. This is the "zero-length problem" of ext4's documentation, and
/// the missing "safe rename" of Pillai et al.
#[test]
fn a_file_is_renamed_before_it_is_synced() {
    expect_bug(DAMAGED, None, |has_bug, promise| {
        let recovered = load("state")?;
        promise.check(recovered);
        (recovered + 1..).try_for_each(|number| {
            fs::write("new", encode(number))?;
            if !has_bug {
                sync("new")?;
            }
            fs::rename("new", "state")?;
            sync("state")?;
            sync(".").map(|()| promise.acknowledge(number))
        })
    });
}

/// Syncing a new file does not save its name. Pillai et al. call this "safe file flush", and many of their systems rely on it.
#[test]
fn the_directory_of_a_new_file_is_not_synced() {
    expect_bug(LOST, None, |has_bug, promise| {
        let is_saved =
            |number: &u64| fs::read(number.to_string()).is_ok_and(|bytes| bytes == encode(*number));
        let recovered = (1..u64::MAX).take_while(is_saved).last().unwrap_or(0);
        promise.check(recovered);
        (recovered + 1..).try_for_each(|number| {
            save(&number.to_string(), number)?;
            if !has_bug {
                sync(".")?;
            }
            promise.acknowledge(number);
            Ok(())
        })
    });
}

/// A removal can be durable before an earlier rename. Pillai et al. show this in the compaction of `LevelDB`, which
/// removes the old manifest after it has renamed a file to `CURRENT`.
#[test]
fn the_old_file_is_removed_before_the_rename_is_durable() {
    expect_bug(LOST, None, |has_bug, promise| {
        let current = load("current")?;
        promise.check(load(&format!("manifest-{current}"))?);
        (current + 1..).try_for_each(|number| {
            save(&format!("manifest-{number}"), number)?;
            save("new", number)?;
            sync(".")?;
            fs::rename("new", "current")?;
            if !has_bug {
                sync(".")?;
            }
            if number > 1 {
                fs::remove_file(format!("manifest-{}", number - 1))?;
            }
            sync(".").map(|()| promise.acknowledge(number))
        })
    });
}

/// A torn overwrite destroys both the old and the new state. Pillai et al. list this under the atomicity of overwrites.
/// The repair writes to two places in turn.
#[test]
fn the_only_copy_is_overwritten() {
    expect_bug(LOST, None, |has_bug, promise| {
        let file = File::options().write(true).create(true).truncate(false).open("state")?;
        sync(".")?;
        let bytes = fs::read("state")?;
        let recovered =
            bytes.chunks(4096).filter_map(|mut block| decode(&mut block)).max().unwrap_or(0);
        promise.check(recovered);
        (recovered + 1..).try_for_each(|number| {
            file.write_all_at(&encode(number), if has_bug { 0 } else { number % 2 * 4096 })?;
            file.sync_data().map(|()| promise.acknowledge(number))
        })
    });
}

/// Writes reach the disk in any order, so a commit mark can be there without its data. Ordering is the largest class
/// of vulnerabilities in Pillai et al.
#[test]
fn a_commit_mark_is_written_before_its_data_is_synced() {
    expect_bug(DAMAGED, None, |has_bug, promise| {
        let file = File::options().write(true).create(true).truncate(false).open("data")?;
        sync(".")?;
        // The first byte is the number of the last record. A single byte cannot be torn.
        let place = |number: u8| usize::from(number) * 1024;
        let bytes = fs::read("data")?;
        let recovered = bytes.first().copied().unwrap_or(0);
        if recovered > 0 {
            decode(&mut bytes.get(place(recovered)..).unwrap_or_default()).expect(DAMAGED);
        }
        promise.check(recovered.into());
        (recovered + 1..=u8::MAX).try_for_each(|number| {
            file.write_all_at(&encode(number.into()), place(number) as u64)?;
            if !has_bug {
                file.sync_data()?;
            }
            file.write_all_at(&[number], 0)?;
            file.sync_data().map(|()| promise.acknowledge(number.into()))
        })
    });
}

//! What crashes and power losses can leave, over many seeds.

use std::collections::BTreeSet;
use std::io::{self, BufWriter, ErrorKind, Read as _, Write as _};

use labfs::{DiskFault, File, FileExt as _, Volume};
use labrt::node::Node;
use labrt::sim::{self, Config};
use labrt::thread;
use labrt::time::{self, Duration};
use rand::RngExt as _;

/// Returns all that the file `f` can hold after this scenario. It begins as `old`, and is synced.
fn outcomes(scenario: impl Fn() -> io::Result<()> + Copy + Send + 'static) -> Vec<String> {
    let play = move || {
        labfs::write("f", "old")?;
        sync("f")?;
        sync(".")?;
        scenario()?;
        labfs::read_to_string("f")
    };
    let all = (0..400).map(|seed| sim::run(Config::with_seed(seed), play).result.unwrap().unwrap());
    all.collect::<BTreeSet<_>>().into_iter().collect()
}

fn sync(path: &str) -> io::Result<()> {
    File::open(path)?.sync_all()
}

fn append(bytes: &[u8]) -> io::Result<()> {
    File::options().append(true).open("f")?.write_all(bytes)
}

/// Returns every set of these files that a power loss can leave after this scenario. `a/x` and `b` are durable before
/// it.
fn names_after(is_strict: bool, scenario: fn() -> io::Result<()>) -> Vec<String> {
    outcomes(move || {
        if is_strict {
            Volume::require_directory_syncs();
        }
        ["a", "b"].into_iter().try_for_each(labfs::create_dir)?;
        File::create("a/x")?;
        [".", "a"].into_iter().try_for_each(sync)?;
        scenario()?;
        Volume::of("main").lose_power();
        let left =
            ["a/x", "a/y", "b/x", "c/x"].into_iter().filter(|path| labfs::exists(path).unwrap());
        labfs::write("f", left.collect::<Vec<_>>().join(" "))
    })
}

fn set_fault(fault: DiskFault, probability: f64) {
    Volume::of("main").set_fault(fault, probability, |_| true);
}

fn after_a_power_loss(scenario: fn() -> io::Result<()>) -> Vec<String> {
    outcomes(move || scenario().map(|()| drop(Volume::of("main").lose_power())))
}

fn after_a_crash(scenario: fn() -> io::Result<()>) -> Vec<String> {
    outcomes(move || {
        Volume::of("main").share_with("S0");
        let node = Node::new("S0");
        node.spawn(scenario);
        time::sleep(Duration::from_micros(labrt::rand::rng().random_range(0..400)));
        node.kill();
        Ok(())
    })
}

fn replace(syncs: bool) -> io::Result<()> {
    labfs::write("tmp", "new")?;
    if syncs {
        File::open("tmp")?.sync_all()?;
    }
    labfs::rename("tmp", "f")
}

#[test]
fn a_crash_tears_a_write_but_not_a_rename() {
    assert_eq!(after_a_crash(|| labfs::write("f", "new")), ["", "n", "ne", "new", "old"]);
    assert_eq!(after_a_crash(|| replace(false)), ["new", "old"]);
}

#[test]
fn a_crash_flushes_no_buffer() {
    let buffered = || {
        let mut file = BufWriter::new(File::options().append(true).open("f")?);
        file.write_all(b"more")?;
        time::sleep(Duration::from_secs(1));
        Ok(())
    };
    assert_eq!(after_a_crash(buffered), ["old"]);
}

#[test]
fn a_power_loss_keeps_what_was_synced_and_tears_the_rest() {
    let appended = after_a_power_loss(|| append(b"ab"));
    assert_eq!(appended, ["old", "old\0\0", "old\0b", "olda", "olda\0", "oldab"]);
    assert!(after_a_power_loss(|| replace(false)).contains(&String::new()));
    assert_eq!(after_a_power_loss(|| replace(true)), ["new", "old"]);
    assert_eq!(after_a_power_loss(|| replace(true).and(File::open(".")?.sync_all())), ["new"]);
}

#[test]
fn a_long_write_is_cut_at_every_byte_of_a_short_header() {
    let lengths: Vec<usize> =
        after_a_power_loss(|| append(&b"x".repeat(50_000))).iter().map(String::len).collect();
    assert!((3..=7).all(|len| lengths.contains(&len)), "{lengths:?}");
}

#[test]
fn a_lost_truncation_can_leave_zeros_in_its_last_block() {
    let cut = after_a_power_loss(|| File::options().write(true).open("f")?.set_len(1));
    assert_eq!(cut, ["o", "o\0\0", "o\0d", "ol\0", "old"]);
    assert_eq!(after_a_power_loss(|| File::create("f").map(drop)), ["", "old"]);
}

#[test]
fn a_file_can_grow_to_the_end_of_a_block_without_its_data() {
    let states = after_a_power_loss(|| append(&[b'x'; 5000]));
    assert!(states.contains(&format!("old{}", "\0".repeat(4093))));
}

#[test]
fn a_torn_truncation_can_be_left_out() {
    let scenario = || {
        File::options().write(true).open("f")?.set_len(1)?;
        Volume::of("main").lose_power_with(&|_| false);
        Ok(())
    };
    assert_eq!(outcomes(scenario), ["o", "old"]);
}

fn overwrite_sectors_of_two(bytes: &[u8], at: u64) -> io::Result<()> {
    Volume::assume_atomic_sectors(2);
    File::options().write(true).open("f")?.write_all_at(bytes, at)
}

#[test]
fn writes_tear_only_between_atomic_sectors() {
    let aligned = || overwrite_sectors_of_two(b"NEW", 0);
    assert_eq!(after_a_power_loss(aligned), ["NEW", "NEd", "olW", "old"]);
    assert_eq!(after_a_crash(aligned), ["NEW", "NEd", "old"]);
    assert_eq!(after_a_crash(|| overwrite_sectors_of_two(b"NEW", 1)), ["oNEW", "oNd", "old"]);
}

#[test]
fn an_atomic_sector_keeps_its_writes_in_order() {
    let scenario = || overwrite_sectors_of_two(b"1", 0).and(overwrite_sectors_of_two(b"2", 1));
    assert_eq!(after_a_power_loss(scenario), ["12d", "1ld", "old"]);
}

#[test]
fn a_sync_covers_only_what_came_before_it() {
    let scenario = || {
        append(b"a")?;
        let file = File::open("f")?;
        let syncing = thread::spawn(move || file.sync_all());
        time::sleep(Duration::from_micros(10));
        append(b"b")?;
        syncing.join().unwrap()
    };
    assert_eq!(after_a_power_loss(scenario), ["olda", "olda\0", "oldab"]);
}

#[test]
fn by_default_names_are_saved_in_order_and_by_other_syncs() {
    assert_eq!(names_after(false, || File::create("a/y")?.sync_all()), ["a/x a/y"]);
    assert_eq!(names_after(false, || File::create("a/y").and(sync("b"))), ["a/x a/y"]);
    let two = || File::create("a/y").and(labfs::remove_file("a/x"));
    assert_eq!(names_after(false, two), ["a/x", "a/x a/y", "a/y"]);
}

#[test]
fn strictly_only_its_own_directory_saves_a_name() {
    assert_eq!(names_after(true, || File::create("a/y")?.sync_all()), ["a/x", "a/x a/y"]);
    assert_eq!(names_after(true, || File::create("a/y").and(sync("."))), ["a/x", "a/x a/y"]);
    assert_eq!(names_after(true, || File::create("a/y").and(sync("a"))), ["a/x a/y"]);
    let two = || File::create("a/y").and(labfs::remove_file("a/x"));
    assert_eq!(names_after(true, two), ["", "a/x", "a/x a/y", "a/y"]);
    let in_a_new_directory = || labfs::create_dir("c").and(File::create("c/x")).and(sync("c"));
    assert_eq!(names_after(true, in_a_new_directory), ["a/x", "a/x c/x"]);
}

#[test]
fn strictly_a_rename_is_still_atomic() {
    assert_eq!(names_after(true, || labfs::rename("a/x", "b/x").and(sync("a"))), ["a/x", "b/x"]);
    assert_eq!(names_after(true, || labfs::rename("a/x", "b/x").and(sync("b"))), ["b/x"]);
    assert_eq!(names_after(true, || labfs::rename("a", "c")), ["a/x", "c/x"]);
    let twice = || labfs::rename("a/x", "a/y").and(labfs::rename("a/y", "b/x"));
    assert_eq!(names_after(true, twice), ["a/x", "a/y", "b/x"]);
    let emptied = || labfs::rename("a/x", "b/x").and(labfs::remove_dir("a")).and(sync("."));
    assert_eq!(names_after(true, emptied), ["b/x"]);
}

#[test]
fn a_failed_sync_loses_data_that_readers_still_see() {
    let scenario = || {
        let (file, other) = (File::open("f")?, File::open("f")?);
        append(b"a")?;
        set_fault(DiskFault::FailedSync, 1.0);
        assert!(file.sync_all().is_err());
        set_fault(DiskFault::FailedSync, 0.0);
        assert!(other.sync_all().is_err(), "each open file hears of it");
        append(b"b")?;
        assert_eq!(labfs::read("f")?, b"oldab");
        file.sync_all()
    };
    assert_eq!(after_a_power_loss(scenario), ["old\0b", "oldab"]);
}

#[test]
fn a_full_disk_takes_a_part_of_an_append_and_all_of_an_overwrite() {
    let scenario = || {
        set_fault(DiskFault::Full, 1.0);
        assert_eq!(append(b"abc").unwrap_err().kind(), ErrorKind::StorageFull);
        assert_eq!(File::create("new").unwrap_err().kind(), ErrorKind::StorageFull);
        File::options().write(true).open("f")?.write_all_at(b"OLD", 0)?;
        set_fault(DiskFault::Full, 0.0);
        append(b"!")
    };
    assert_eq!(outcomes(scenario), ["OLD!", "OLDa!", "OLDab!"]);
}

#[test]
fn short_transfers_are_completed_by_those_who_ask_again() {
    let scenario = || {
        set_fault(DiskFault::ShortWrite, 1.0);
        set_fault(DiskFault::ShortRead, 1.0);
        let (mut file, mut buffer) = (File::options().read(true).write(true).open("f")?, [0; 3]);
        assert!((1..3).contains(&file.write(b"xyz")?));
        file.write_all_at(b"new", 0)?;
        assert!((1..3).contains(&File::open("f")?.read(&mut buffer)?));
        file.read_exact_at(&mut buffer, 0)?;
        assert_eq!(&buffer, b"new");
        Ok(())
    };
    assert_eq!(outcomes(scenario), ["new"]);
}

#[test]
fn an_operation_with_an_error_has_no_effect() {
    let scenario = || {
        set_fault(DiskFault::WriteError, 1.0);
        assert!(append(b"a").is_err() && labfs::write("f", "new").is_err());
        assert!(labfs::rename("f", "g").is_err() && labfs::remove_file("f").is_err());
        set_fault(DiskFault::ReadError, 1.0);
        assert!(labfs::read("f").is_err() && labfs::exists("f").is_err());
        Volume::of("main").set_fault(DiskFault::ReadError, 1.0, |_| false);
        Ok(())
    };
    assert_eq!(outcomes(scenario), ["old"]);
}

#[test]
fn garbage_replaces_only_appended_data() {
    let scenario = || {
        set_fault(DiskFault::Garbage, 1.0);
        append(b"aaaa")?;
        Volume::of("main").lose_power();
        let bytes = labfs::read("f")?;
        assert!(bytes.starts_with(b"old"));
        let has_garbage = bytes[3..].iter().any(|byte| !b"a\0".contains(byte));
        labfs::write("f", has_garbage.to_string())
    };
    assert_eq!(outcomes(scenario), ["false", "true"]);
}

#[test]
fn the_file_of_a_crashed_node_takes_no_more_writes() {
    let scenario = || {
        Volume::of("main").share_with("S0");
        let node = Node::new("S0");
        let mut file = node.run(|| File::options().append(true).open("f")).unwrap()?;
        node.kill();
        assert!(file.write(b"more").is_err());
        Ok(())
    };
    assert_eq!(outcomes(scenario), ["old"]);
}

#[test]
fn a_volume_is_private_and_outlasts_its_node() {
    let scenario = || {
        Node::new("S0").run(|| labfs::write("f", "mine")).unwrap()?;
        assert_eq!(Node::new("S0").run(|| labfs::read("f")).unwrap()?, b"mine");
        Ok(())
    };
    assert_eq!(outcomes(scenario), ["old"]);
}

#[test]
fn a_destructor_after_the_run_reaches_no_real_file() {
    const FILE: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/labfs-kept");
    struct Cleanup;
    impl Drop for Cleanup {
        fn drop(&mut self) {
            let _ = labfs::remove_file(FILE);
        }
    }

    std::fs::write(FILE, "real").unwrap();
    let cleanup = Cleanup;
    // The run drops its hooks last.
    let scenario = || {
        Volume::of("main").after_operations(move |_| _ = std::hint::black_box(&cleanup));
        labfs::exists(FILE).unwrap()
    };
    assert!(!sim::run(Config::default(), scenario).result.unwrap());
    assert!(std::fs::exists(FILE).unwrap());
}

#[test]
fn a_temporary_folder_is_outside_the_working_directory() {
    let run = labrt::sim::run(labrt::sim::Config::with_seed(1), || -> std::io::Result<()> {
        let private = std::env::temp_dir().join("private");
        assert!(labfs::write(&private, "early").is_err());
        Volume::of("main").add_temporary_folder();
        labfs::write(&private, "whole")?;
        assert_eq!(labfs::read_dir("/tmp")?.count(), 1);
        assert_eq!(labfs::read_dir(".")?.count(), 0);

        labfs::create_dir("tmp")?;
        labfs::rename("/tmp/private", "tmp/public")?;
        assert_eq!(labfs::read("tmp/public")?, b"whole");
        assert!(!labfs::exists(private)?);
        Ok(())
    });
    run.result.unwrap().unwrap();
}

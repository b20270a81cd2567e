//! Gives the same random operations to the simulated file system and to the real one, and compares every result.

#![cfg(target_os = "linux")]

use std::fmt::Debug;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};

use labfs::{File, FileExt as _, Volume};
use labrt::rand::Rng;
use labrt::sim::{self, Config, Engine};
use labrt::thread;
use rand::RngExt as _;

#[test]
fn every_result_is_that_of_a_real_file_system() {
    let mut all = String::new();
    for seed in 0..300 {
        let [simulated, real] = [Engine::Simulated, Engine::Real].map(|engine| {
            sim::run(Config { engine, ..Config::with_seed(seed) }, play).result.unwrap()
        });
        for (n, line) in simulated.iter().enumerate() {
            assert_eq!(*line, real[n], "seed {seed}, after {:#?}", &real[..n]);
        }
        all.extend(real);
    }
    for error in [
        "NotFound",
        "AlreadyExists",
        "IsADirectory",
        "NotADirectory",
        "DirectoryNotEmpty",
        "InvalidInput",
        "InvalidFilename",
        "ResourceBusy",
        "UnexpectedEof",
    ] {
        assert!(all.contains(error), "{error} has never occurred");
    }
}

#[test]
fn concurrent_writes_do_not_mix() {
    let runs = (0..20).map(|seed| (Engine::Simulated, seed)).chain([(Engine::Real, 0)]);
    for (engine, seed) in runs {
        let config = Config { engine, ..Config::with_seed(seed) };
        let texts = sim::run(config, write_concurrently).result.unwrap().unwrap();
        for text in texts {
            for writer in 0..WRITERS {
                let own = text
                    .split_inclusive('\n')
                    .filter(|line| line.starts_with(&format!("{writer} ")));
                assert!(own.eq((0..LINES).map(|n| line(writer, n))), "seed {seed}:\n{text}");
            }
        }
    }
}

const WRITERS: usize = 3;
const LINES: usize = 100;

fn line(writer: usize, n: usize) -> String {
    format!("{writer} {n} {}\n", "x".repeat(n))
}

/// Returns a file that each task has opened for appending, and one whose position they have shared.
fn write_concurrently() -> io::Result<[String; 2]> {
    Volume::of("main");
    let shared = File::create("shared")?;
    let mut tasks = Vec::new();
    for writer in 0..WRITERS {
        let own = File::options().append(true).create(true).open("appended")?;
        for file in [own, shared.try_clone()?] {
            let write = move |n| (&file).write_all(line(writer, n).as_bytes());
            tasks.push(thread::spawn(move || (0..LINES).try_for_each(write)));
        }
    }
    for task in tasks {
        task.join().expect("no task panics")?;
    }
    Ok([labfs::read_to_string("appended")?, labfs::read_to_string("shared")?])
}

#[test]
fn a_large_file_takes_no_memory() {
    let scenario = || -> io::Result<()> {
        let file = File::create_new("large")?;
        file.set_len(1 << 40)?;
        file.write_all_at(b"ab", (1 << 39) - 1)?;
        let mut found = [1; 4];
        file.read_exact_at(&mut found, (1 << 39) - 2)?;
        assert_eq!((&found, file.metadata()?.len()), (b"\0ab\0", 1 << 40));
        assert_eq!(file.set_len(1 << 44).unwrap_err().kind(), io::ErrorKind::FileTooLarge);
        Ok(())
    };
    sim::run(Config::default(), scenario).result.unwrap().unwrap();
}

fn play() -> Vec<String> {
    Volume::of("main");
    let (mut rng, mut open) = (labrt::rand::stream("operations").rng(), Vec::new());
    let step = |_| match rng.random_range(0..2 * open.len() + 1) {
        n if n < open.len() => format!("file {n}: {}", on_a_file(&open[n], &mut rng)),
        _ => on_a_path(&mut open, &mut rng),
    };
    (0..150).map(step).collect()
}

fn any_path(rng: &mut Rng) -> String {
    let paths = ["a", "b", "c", "./c", "a/a", "a/b", "b/a", "a/a/a", ""];
    let path = paths[rng.random_range(0..paths.len())];
    if path.is_empty() || rng.random_ratio(3, 4) {
        return path.to_owned();
    }
    match rng.random_range(0..12) {
        0..=2 => format!("{path}/"),
        3 => format!("{path}/."),
        4 => format!("{path}/.."),
        5 => format!("{path}/../b"),
        6 => format!("/{path}//a"),
        7 => format!("{path}\0"),
        8 => format!("{path}/{}", "n".repeat(rng.random_range(255..=256))),
        9 => format!("{path} \\*é\n"),
        10 => "n".repeat(300),
        _ => ".".to_owned(),
    }
}

fn on_a_path(open: &mut Vec<File>, rng: &mut Rng) -> String {
    let [path, other] = &[(); 2].map(|()| any_path(rng));
    let result = match rng.random_range(0..15) {
        0 => shown("write", labfs::write(path, other)),
        1 => shown("read", labfs::read_to_string(path)),
        // Of two errors that apply, versions of Linux return different ones.
        2 | 3 if path.ends_with('/') || other.ends_with('/') => {
            format!("{other}: {}", labfs::rename(path, other).is_ok())
        }
        2 | 3 => shown(other, labfs::rename(path, other)),
        4 => shown("remove_file", labfs::remove_file(path)),
        5 => shown("remove_dir", labfs::remove_dir(path)),
        6 => shown("create_dir", labfs::create_dir(path)),
        7 => shown("create_dir_all", labfs::create_dir_all(path)),
        8 => shown("read_dir", labfs::read_dir(path)),
        9 => shown("metadata", labfs::metadata(path)) + &shown("exists", labfs::exists(path)),
        // Such a path can lead through what it removes.
        10 if !path.contains("..") => shown("remove_dir_all", labfs::remove_dir_all(path)),
        11 => shown("copy", labfs::copy(path, other)),
        _ => {
            let mut options = File::options();
            options.read(rng.random()).write(rng.random()).create(rng.random());
            let [append, truncate, create_new] = [(); 3].map(|()| rng.random_bool(0.2));
            let file = options.append(append).truncate(truncate).create_new(create_new).open(path);
            // Seeking in a directory differs between file systems.
            let keep = |file: File| Ok(file.metadata()?.is_file().then(|| open.push(file)));
            shown(&format!("{options:?}"), file.and_then(keep))
        }
    };
    format!("{path}: {result}")
}

fn on_a_file(mut file: &File, rng: &mut Rng) -> String {
    let mut bytes: Vec<u8> =
        (0..rng.random_range(0..9)).map(|_| rng.random_range(60..150)).collect();
    let distance: i64 = rng.random_range(-9..9);
    // Near the start, near the end of a page, or beyond what Linux accepts.
    let offset = [0, 0, 0, 4090, u64::MAX - 9][rng.random_range(0..5)] + distance.unsigned_abs();
    match rng.random_range(0..12) {
        0 | 1 => shown("write", file.write(&bytes)),
        2 => shown("read", file.read(&mut bytes).map(|count| &bytes[..count])),
        3 => shown("read_to_end", file.read_to_end(&mut bytes).map(|_| bytes)),
        4 => shown("seek", file.seek(SeekFrom::Current(distance))),
        5 => shown("seek from the end", file.seek(SeekFrom::End(distance))),
        6 => shown(
            "seek a clone",
            file.try_clone().and_then(|mut clone| clone.seek(SeekFrom::Start(offset))),
        ),
        7 => shown("set_len", file.set_len(offset)),
        8 => shown("write_at", file.write_at(&bytes, offset)),
        9 => shown("read_at", file.read_at(&mut bytes, offset).map(|count| &bytes[..count])),
        10 => shown("read_exact_at", file.read_exact_at(&mut bytes, offset).map(|()| bytes)),
        _ => shown("metadata", file.metadata()),
    }
}

fn shown(what: &str, result: io::Result<impl Debug>) -> String {
    // Only std can create an error of this kind.
    format!("{what}: {:?}", result.map_err(|error| error.kind())).replace("Uncategorized", "Other")
}

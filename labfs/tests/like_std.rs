//! Gives the same random operations to the simulated file system and to the real one, and compares every result.

#![cfg(target_os = "linux")]

use std::fmt::Debug;
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};

use labfs::{File, Volume};
use labrt::rand::Rng;
use labrt::sim::{self, Config, Engine};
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
    ] {
        assert!(all.contains(error), "{error} has never occurred");
    }
}

fn play() -> Vec<String> {
    Volume::of("main");
    let (mut dice, mut open) = (labrt::rand::stream("operations").rng(), Vec::new());
    let step = |_| match dice.random_range(0..2 * open.len() + 1) {
        n if n < open.len() => format!("file {n}: {}", on_a_file(&mut open[n], &mut dice)),
        _ => on_a_path(&mut open, &mut dice),
    };
    (0..150).map(step).collect()
}

fn on_a_path(open: &mut Vec<File>, dice: &mut Rng) -> String {
    let paths = ["a", "b", "c", "./c", "a/a", "a/b", "b/a", "a/a/a", ""];
    let [path, other] = [(); 2].map(|()| paths[dice.random_range(0..paths.len())]);
    let result = match dice.random_range(0..15) {
        0 => shown("write", labfs::write(path, other)),
        1 => shown("read", labfs::read_to_string(path)),
        2 | 3 => shown(other, labfs::rename(path, other)),
        4 => shown("remove_file", labfs::remove_file(path)),
        5 => shown("remove_dir", labfs::remove_dir(path)),
        6 => shown("create_dir", labfs::create_dir(path)),
        7 => shown("create_dir_all", labfs::create_dir_all(path)),
        8 => shown("read_dir", labfs::read_dir(path)),
        9 => shown("metadata", labfs::metadata(path)) + &shown("exists", labfs::exists(path)),
        10 => shown("remove_dir_all", labfs::remove_dir_all(path)),
        11 => shown("copy", labfs::copy(path, other)),
        _ => {
            let mut options = File::options();
            options.read(dice.random()).write(dice.random()).create(dice.random());
            let [append, truncate, create_new] = [(); 3].map(|()| dice.random_bool(0.2));
            let file = options.append(append).truncate(truncate).create_new(create_new).open(path);
            // Seeking in a directory differs between file systems.
            let keep = |file: File| Ok(file.metadata()?.is_file().then(|| open.push(file)));
            shown(&format!("{options:?}"), file.and_then(keep))
        }
    };
    format!("{path}: {result}")
}

fn on_a_file(file: &mut File, dice: &mut Rng) -> String {
    let mut bytes: Vec<u8> =
        (0..dice.random_range(1..9)).map(|_| dice.random_range(60..150)).collect();
    let offset: i64 = dice.random_range(-9..9);
    match dice.random_range(0..8) {
        0 | 1 => shown("write", file.write(&bytes)),
        2 => shown("read", file.read(&mut bytes).map(|count| &bytes[..count])),
        3 => shown("read_to_end", file.read_to_end(&mut bytes).map(|_| bytes)),
        4 => shown("seek", file.seek(SeekFrom::Current(offset))),
        5 => shown("seek from the end", file.seek(SeekFrom::End(offset))),
        6 => shown("set_len", file.set_len(offset.unsigned_abs())),
        _ => shown("metadata", file.metadata()),
    }
}

fn shown(what: &str, result: io::Result<impl Debug>) -> String {
    // Only std can create an error of this kind.
    format!("{what}: {:?}", result.map_err(|error| error.kind())).replace("Uncategorized", "Other")
}

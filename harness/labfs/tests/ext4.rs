//! Cuts the power of a real ext4, and checks that labfs can leave each state that it finds.
//!
//! The test mounts an image of its own. A copy of the mounted image is the disk at the power loss, so no sector is ever
//! torn. Run it as root, with e2fsprogs: `unshare -m cargo test -p labfs --test ext4 -- --ignored --nocapture`.

#![cfg(target_os = "linux")]
#![expect(clippy::unwrap_used, reason = "a test may panic")]

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::process::{self, Command};

use labfs::{File, FileExt as _, Volume};
use labrt::sim::{self, Config};

use Step::{Commit, Rename, Resize, Sync, Write, WriteBack};

/// The kernel's timing decides some states, so each scenario is tried several times.
const TRIES: usize = 10;
const SEEDS: u64 = 100_000;

#[derive(Debug, Clone, Copy)]
enum Step {
    /// Writes to a file, at an offset, this many `B`s.
    Write(&'static str, u64, usize),
    /// Sets the length of `f`.
    Resize(u64),
    Rename(&'static str, &'static str),
    Sync(&'static str),
    /// Commits the journal, by a sync of an unrelated file.
    Commit,
    /// Writes the data of `f` without a commit, as the kernel does after a while.
    WriteBack,
}

/// Before each scenario, `f` has 6,000 durable `A`s.
const SCENARIOS: &[&[Step]] = &[
    &[Write("f", 6000, 100), Commit],
    &[Write("f", 6000, 5000), Commit],
    &[Write("f", 6000, 100), WriteBack],
    &[Write("f", 6000, 100), Sync("f")],
    &[Write("f", 0, 100), WriteBack, Write("f", 5000, 100), Commit],
    &[Resize(100), WriteBack],
    &[Resize(100), Commit],
    &[Resize(4096), WriteBack],
    &[Resize(5000), WriteBack],
    &[Resize(100), Write("f", 100, 100), WriteBack],
    &[Resize(100), Write("f", 100, 100), Commit],
    // A short write, since without atomic sectors few seeds cut a long one exactly at the end of a block.
    &[Resize(4090), Write("f", 4090, 12), WriteBack],
    &[Resize(100), Resize(6000), WriteBack],
    &[Resize(100), Resize(6000), Commit],
    &[Resize(0), Write("f", 0, 100), Commit],
    &[Write("new", 0, 8192), Rename("new", "f"), Sync(".")],
    &[Write("new", 0, 100), Sync("new"), Rename("new", "f")],
    &[Rename("f", "old"), Write("new", 0, 100), Rename("new", "f"), Sync(".")],
    &[Rename("f", "old"), Commit],
];

#[test]
#[ignore = "it needs root, to mount an image"]
fn labfs_can_leave_whatever_ext4_leaves() -> io::Result<()> {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("ext4-{}", process::id()));
    fs::create_dir_all(folder.join("mounted"))?;
    let mut missed = Vec::new();
    for scenario in SCENARIOS {
        let mut states = BTreeMap::<String, usize>::new();
        for _ in 0..TRIES {
            *states.entry(on_ext4(scenario, &folder)?).or_default() += 1;
        }
        eprintln!("{scenario:?}: {states:?}");
        for state in states.keys() {
            for sector in [1, 512] {
                if !(0..SEEDS).any(|seed| on_labfs(scenario, sector, seed) == *state) {
                    missed.push(format!("{scenario:?} with sectors of {sector}: {state}"));
                }
            }
        }
    }
    fs::remove_dir_all(folder)?;
    assert!(missed.is_empty(), "labfs never leaves {missed:#?}");
    Ok(())
}

fn on_ext4(scenario: &[Step], folder: &Path) -> io::Result<String> {
    fs::File::create(folder.join("image"))?.set_len(16 << 20)?;
    run(folder, "mkfs.ext4", &["-qF", "-T", "default", "-b", "4096", "image"]);
    let running = Mount::new(folder, "image");
    play(scenario, &folder.join("mounted"))?;
    // A copy takes time, in which writes may still arrive. It shows one instant only if it is still current afterwards.
    let mut image = fs::read(folder.join("image"))?;
    while let again = fs::read(folder.join("image"))?
        && again != image
    {
        image = again;
    }
    fs::write(folder.join("crashed"), image)?;
    drop(running);

    let _recovered = Mount::new(folder, "crashed");
    state_of(&folder.join("mounted/f"))
}

fn on_labfs(scenario: &'static [Step], sector: u64, seed: u64) -> String {
    let outcome = sim::run(Config::with_seed(seed), move || {
        Volume::assume_atomic_sectors(sector);
        play(scenario, Path::new("."))?;
        Volume::of("main").lose_power();
        state_of(Path::new("f"))
    });
    outcome.result.unwrap().unwrap()
}

/// Outside a simulation, labfs uses real files. So both sides run this code.
fn play(scenario: &[Step], root: &Path) -> io::Result<()> {
    let open =
        |name| File::options().write(true).create(true).truncate(false).open(root.join(name));
    labfs::write(root.join("f"), [b'A'; 6000])?;
    for step in [Sync("f"), Sync(".")].iter().chain(scenario) {
        match *step {
            Write(name, at, count) => open(name)?.write_all_at(&vec![b'B'; count], at)?,
            Resize(len) => open("f")?.set_len(len)?,
            Rename(from, to) => labfs::rename(root.join(from), root.join(to))?,
            Sync(name) => File::open(root.join(name))?.sync_all()?,
            Commit => open("unrelated")?.sync_all()?,
            WriteBack if sim::active() => {}
            // Before a direct read, the kernel writes the cached data.
            WriteBack => run(root, "dd", &["if=f", "of=/dev/null", "iflag=direct", "bs=64K"]),
        }
    }
    Ok(())
}

/// Describes all bytes of a file, as in `100 'A', 3996 '\0'`.
fn state_of(path: &Path) -> io::Result<String> {
    let bytes = match labfs::read(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok("missing".to_owned()),
        read => read?,
    };
    let runs =
        bytes.chunk_by(u8::eq).map(|same| format!("{} {:?}", same.len(), char::from(same[0])));
    Ok(runs.collect::<Vec<_>>().join(", "))
}

/// Keeps an image mounted on `mounted` in this folder.
struct Mount(PathBuf);

impl Mount {
    fn new(folder: &Path, image: &str) -> Mount {
        run(folder, "mount", &["-o", "loop", image, "mounted"]);
        Mount(folder.to_owned())
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        run(&self.0, "umount", &["mounted"]);
    }
}

fn run(folder: &Path, program: &str, arguments: &[&str]) {
    let output = Command::new(program).args(arguments).current_dir(folder).output();
    let output = output.unwrap_or_else(|error| panic!("{program}: {error}"));
    assert!(output.status.success(), "{program}: {}", String::from_utf8_lossy(&output.stderr));
}

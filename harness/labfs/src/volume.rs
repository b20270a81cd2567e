//! Which files a node sees, and what a test can do to them.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use std::{env, fmt, fs, io, process};

use labrt::node::Node;
use labrt::sim;
use parking_lot::Mutex;

use crate::disk::{Disk, Guarantees, Hook, When};
use crate::faults::DiskFault;
use crate::journal::Rule;
use crate::path::{Walk, shown};
use crate::power::BLOCK;

/// The kind of a file system [`Operation`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Opens a file without changing it.
    Open,
    /// Creates a directory, or opens a file with options that may create or truncate it.
    Create,
    /// Reads a file, a directory or metadata.
    Read,
    /// Applies one piece of a write. A write has up to three pieces.
    Write,
    /// Sets the length of a file.
    Resize,
    /// Syncs a file or a directory.
    Sync,
    /// Renames a file or a directory.
    Rename,
    /// Removes a file or a directory.
    Remove,
}

/// One atomic step on a volume, as passed to hooks such as [`Volume::before_operations`].
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Operation<'a> {
    /// The kind of operation.
    pub action: Action,
    /// The path, exactly as the caller passed it.
    pub path: &'a Path,
    /// The destination, if this is a rename.
    pub to: Option<&'a Path>,
}

impl Operation<'_> {
    pub(crate) fn new(action: Action, path: &Path) -> Operation<'_> {
        Operation { action, path, to: None }
    }

    /// Adds the path to an error, which std leaves to its callers.
    pub(crate) fn failed(self, error: &io::Error) -> io::Error {
        io::Error::new(error.kind(), format!("{}: {error}", shown(self.path)))
    }
}

/// Formats the operation for logs, as in `renames a to b`.
impl fmt::Display for Operation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verb = match self.action {
            Action::Open => "opens",
            Action::Create => "creates or reopens",
            Action::Read => "reads",
            Action::Write => "writes to",
            Action::Resize => "sets the length of",
            Action::Sync => "syncs",
            Action::Rename => "renames",
            Action::Remove => "removes",
        };
        write!(f, "{verb} {}", shown(self.path))?;
        self.to.iter().try_for_each(|to| write!(f, " to {}", shown(to)))
    }
}

/// A node's file system, as seen by a test.
///
/// Use it to inspect files, to hook into file operations, and to simulate power losses. A volume is
/// tied to the node's name, so a restarted node sees the same files. Clones refer to the same
/// volume.
///
/// On the real engine (real threads and the wall clock), a volume is a temporary directory, with no
/// faults or hooks. A node that has not been given a volume there resolves paths as the process
/// does.
#[derive(Clone)]
pub struct Volume(Place);

#[derive(Clone)]
pub(crate) enum Place {
    Simulated(Arc<Disk>),
    Real(Root),
}

/// The volumes of a run, by the names of nodes.
#[derive(Default)]
struct Mounts {
    places: Mutex<BTreeMap<Arc<str>, Place>>,
    /// Hooks often own a handle of their volume, so the run owns them instead of the volume.
    hooks: Mutex<Vec<Arc<Hook>>>,
    guarantees: Arc<Mutex<Guarantees>>,
}

fn mounts() -> Arc<Mounts> {
    sim::local().expect("no simulation is running: a volume is used in a run only")
}

fn set_rule(names: Rule, on_lost_name: Option<Arc<dyn Fn() + Send + Sync>>) {
    let mounts = mounts();
    let mut guarantees = mounts.guarantees.lock();
    guarantees.names = names;
    guarantees.on_lost_name = on_lost_name;
}

impl Volume {
    /// The name of the file by which a real server recognizes its volume. `read_dir` lists neither it nor its draft.
    #[doc(hidden)]
    pub const MARK: &str = "raftlab-volume";

    /// Returns the volume of the named node. The node does not have to exist yet.
    ///
    /// # Panics
    ///
    /// Panics if called outside a run, or if the real engine cannot create a temporary directory.
    #[track_caller]
    pub fn of(node: &str) -> Volume {
        labrt::harness_only!("Volume::of");
        Volume(Place::of(node))
    }

    /// Makes an existing directory the volume of the current node, on the real engine.
    #[doc(hidden)]
    #[track_caller]
    pub fn mount_directory(path: PathBuf) {
        labrt::harness_only!("Volume::mount_directory");
        let root = Root(Some(Arc::new(Directory { path, is_temporary: false })));
        mounts().places.lock().insert(Node::current().name(), Place::Real(root));
    }

    /// Returns how often this process has synced a real file.
    #[doc(hidden)]
    pub fn real_syncs() -> u64 {
        crate::file::REAL_SYNCS.load(std::sync::atomic::Ordering::Relaxed)
    }

    /// Enables strict mode on every volume in this run: a directory entry is durable only after its
    /// own directory is synced.
    ///
    /// `raftlab::test::scenario` starts every run in this mode. See [what a power loss
    /// leaves](crate#what-a-power-loss-leaves).
    ///
    /// # Panics
    ///
    /// Panics if called outside a run.
    #[track_caller]
    pub fn require_directory_syncs() {
        labrt::harness_only!("Volume::require_directory_syncs");
        set_rule(Rule::Strict, None);
    }

    /// Enables strict mode until the test itself chooses a mode. Until then, a power loss that undoes a directory
    /// change calls `on_loss`, which must not use files.
    #[doc(hidden)]
    #[track_caller]
    pub fn require_directory_syncs_by_default(on_loss: impl Fn() + Send + Sync + 'static) {
        labrt::harness_only!("Volume::require_directory_syncs_by_default");
        set_rule(Rule::Strict, Some(Arc::new(on_loss)));
    }

    /// Disables [strict mode](Self::require_directory_syncs) on every volume in this run.
    ///
    /// Call this at the start of a test if your design relies on ext4's behaviour: directory changes
    /// become durable in order, and syncing a new file also makes its creation durable.
    ///
    /// # Panics
    ///
    /// Panics if called outside a run.
    #[track_caller]
    pub fn assume_ext4_directories() {
        labrt::harness_only!("Volume::assume_ext4_directories");
        set_rule(Rule::Lenient, None);
    }

    /// Makes sector writes atomic on every volume in this run.
    ///
    /// Crashes and power losses then tear writes only at file offsets that are multiples of `size`.
    /// Call this at the start of a test if your design relies on atomic sectors. The usual size is
    /// 512 bytes.
    ///
    /// A file can still grow while the appended data is lost, and a short write can still end at
    /// any byte.
    ///
    /// # Panics
    ///
    /// Panics if called outside a run, if `size` is not a power of two, or if it exceeds 4,096.
    #[track_caller]
    pub fn assume_atomic_sectors(size: u64) {
        labrt::harness_only!("Volume::assume_atomic_sectors");
        assert!(
            size.is_power_of_two() && size <= BLOCK,
            "the size of a sector is a power of two of at most {BLOCK}, not {size}"
        );
        mounts().guarantees.lock().sector = size;
    }

    /// Shares this volume with another node, so that both see the same files.
    pub fn share_with(&self, node: &str) {
        mounts().places.lock().insert(node.into(), self.0.clone());
    }

    /// Adds a temporary directory outside the working directory. It is available as both `/tmp` and
    /// [`std::env::temp_dir`].
    pub fn add_temporary_folder(&self) {
        if let Place::Simulated(disk) = &self.0 {
            disk.tree.lock().has_temporary_folder = true;
        }
    }

    /// Sets the probability of a fault. `gate` hears of each one, and returns `false` to leave it out.
    #[doc(hidden)]
    pub fn set_fault(
        &self,
        fault: DiskFault,
        probability: f64,
        gate: impl Fn(&str) -> bool + Send + 'static,
    ) {
        if let Place::Simulated(disk) = &self.0 {
            disk.faults.lock().set(fault, probability, Box::new(gate));
        }
    }

    /// Returns the current contents of a file, without advancing virtual time or calling hooks.
    pub fn peek(&self, path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
        match &self.0 {
            Place::Simulated(disk) => {
                disk.tree.lock().get(path.as_ref())?.file()?.lock().cached.read(0, usize::MAX)
            }
            Place::Real(root) => fs::read(root.join(path.as_ref())),
        }
    }

    /// Registers a hook that runs before each operation, in the task that performs the operation.
    /// The hook may sleep, or crash the node.
    pub fn before_operations(&self, hook: impl Fn(Operation<'_>) + Send + Sync + 'static) {
        self.add_hook(When::Before, Arc::new(hook));
    }

    /// Registers a hook that runs immediately after each successful operation, in the task that
    /// performed the operation.
    pub fn after_operations(&self, hook: impl Fn(Operation<'_>) + Send + Sync + 'static) {
        self.add_hook(When::After, Arc::new(hook));
    }

    fn add_hook(&self, when: When, hook: Arc<Hook>) {
        if let Place::Simulated(disk) = &self.0 {
            disk.hooks.lock().push((when, Arc::downgrade(&hook)));
            mounts().hooks.lock().push(hook);
        }
    }

    /// Returns since when a file or the names have had changes that are not on the disk.
    #[doc(hidden)]
    pub fn unsynced_since(&self) -> Option<Duration> {
        let Place::Simulated(disk) = &self.0 else { return None };
        let tree = disk.tree.lock();
        let files = tree.files().into_iter().filter_map(|(_, file)| file.lock().unsynced_since);
        files.chain(tree.journal.unsynced_since).min()
    }

    /// Simulates a power loss by discarding some unsynced changes, and returns a description of
    /// each loss. Crash the nodes that use this volume first.
    ///
    /// The seed determines which changes are lost. See [what a power loss
    /// leaves](crate#what-a-power-loss-leaves) for the possible outcomes.
    pub fn lose_power(&self) -> Vec<String> {
        self.lose_power_with(&|_| true)
    }

    /// Loses power. `may_tear` gets the path of each file whose change of size is about to tear, and returns `false` to prevent that.
    #[doc(hidden)]
    pub fn lose_power_with(&self, may_tear: &dyn Fn(&str) -> bool) -> Vec<String> {
        let Place::Simulated(disk) = &self.0 else { return Vec::new() };
        disk.lose_power(may_tear)
    }
}

impl Place {
    fn of(node: &str) -> Place {
        let mounts = mounts();
        let new = || {
            if sim::active() {
                Place::Simulated(Arc::new(Disk::new(node, Arc::clone(&mounts.guarantees))))
            } else {
                Place::Real(Root::temporary())
            }
        };
        mounts.places.lock().entry(node.into()).or_insert_with(new).clone()
    }

    /// Returns where the files of the calling task are.
    pub(crate) fn here() -> io::Result<Place> {
        thread_local! {
            static HAS_SIMULATED: Cell<bool> = const { Cell::new(false) };
        }
        if sim::active() {
            HAS_SIMULATED.set(true);
            return Ok(Place::of(&Node::current().name()));
        }
        // A destructor that runs after its simulation must not remove real files.
        if HAS_SIMULATED.get() {
            return Err(io::Error::other("the simulation is over, or is being observed"));
        }
        let mounted =
            |mounts: Arc<Mounts>| mounts.places.lock().get(&Node::current().name()).cloned();
        Ok(sim::local().and_then(mounted).unwrap_or(Place::Real(Root(None))))
    }
}

/// The directory of a real volume; `None` for the paths of the process.
#[derive(Clone)]
pub(crate) struct Root(Option<Arc<Directory>>);

struct Directory {
    path: PathBuf,
    is_temporary: bool,
}

impl Root {
    fn temporary() -> Root {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        loop {
            let name = format!("labfs-{}-{}", process::id(), NEXT.fetch_add(1, Relaxed));
            let path = env::temp_dir().join(name);
            match fs::create_dir(&path) {
                Ok(()) => return Root(Some(Arc::new(Directory { path, is_temporary: true }))),
                Err(error) => assert!(path.exists(), "{}: {error}", path.display()),
            }
        }
    }

    pub(crate) fn join(&self, path: &Path) -> PathBuf {
        self.0
            .as_ref()
            .filter(|_| !path.is_empty())
            .map_or_else(|| path.to_owned(), |root| Walk::of(path).inside(&root.path))
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        if self.is_temporary {
            let _ = fs::remove_dir_all(&self.path);
        }
    }
}

//! A simulated volume: how long its operations take, who hears of them, and what a power loss does.

use std::io;
use std::sync::{Arc, Weak};

use labrt::node::Node;
use labrt::rand::{Rng, stream};
use labrt::time::{self, Duration};
use labrt::{blame, dying};
use parking_lot::Mutex;
use rand::RngExt as _;

use crate::chance;
use crate::faults::Faults;
use crate::journal::Rule;
use crate::path::shown;
use crate::power::PowerLoss;
use crate::tree::Tree;
use crate::volume::{Action, Operation};

pub(crate) type Hook = dyn Fn(Operation<'_>) + Send + Sync;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum When {
    Before,
    After,
}

/// What code may rely on. All volumes of a run share this.
#[derive(Clone)]
pub(crate) struct Guarantees {
    pub(crate) names: Rule,
    /// Called when a power loss undoes a change of a name.
    pub(crate) on_lost_name: Option<Arc<dyn Fn() + Send + Sync>>,
    /// The number of bytes that are written atomically.
    pub(crate) sector: u64,
}

impl Default for Guarantees {
    fn default() -> Guarantees {
        Guarantees { names: Rule::default(), on_lost_name: None, sector: 1 }
    }
}

pub(crate) struct Disk {
    pub(crate) tree: Mutex<Tree>,
    pub(crate) faults: Mutex<Faults>,
    pub(crate) hooks: Mutex<Vec<(When, Weak<Hook>)>>,
    pub(crate) guarantees: Arc<Mutex<Guarantees>>,
    rngs: Mutex<Rngs>,
}

struct Rngs {
    /// How long an operation takes, and how many steps a write has.
    timing: Rng,
    /// Where the pieces of a write end.
    pieces: Rng,
    power_losses: Rng,
    sizes: Rng,
}

impl Disk {
    pub(crate) fn new(name: &str, guarantees: Arc<Mutex<Guarantees>>) -> Disk {
        let rng = |purpose: &str| stream(&format!("volume/{name}{purpose}")).rng();
        let rngs = Rngs {
            timing: rng(""),
            pieces: rng("/pieces"),
            power_losses: rng("/power"),
            sizes: rng("/sizes"),
        };
        Disk {
            tree: Mutex::default(),
            faults: Mutex::new(Faults::new(name)),
            hooks: Mutex::default(),
            guarantees,
            rngs: Mutex::new(rngs),
        }
    }

    /// Waits for as long as an operation takes, and then performs it at one instant, unless it gets an I/O error.
    pub(crate) fn perform<T>(
        &self,
        operation: Operation<'_>,
        effect: impl FnOnce(&mut Tree) -> io::Result<T>,
    ) -> io::Result<T> {
        self.step(operation, |tree| {
            self.faults.lock().io_error(operation)?;
            effect(tree)
        })
    }

    /// Like [`perform`](Self::perform), without I/O errors.
    pub(crate) fn step<T>(
        &self,
        operation: Operation<'_>,
        effect: impl FnOnce(&mut Tree) -> io::Result<T>,
    ) -> io::Result<T> {
        ensure_alive(&Node::current())?;
        self.call_hooks(When::Before, operation);
        let micros = if operation.action == Action::Sync { 500..5000 } else { 10..100 };
        let micros = self.rngs.lock().timing.random_range(micros);
        time::sleep(Duration::from_micros(micros));

        let result = effect(&mut self.tree.lock()).map_err(|error| operation.failed(&error))?;
        if !matches!(operation.action, Action::Open | Action::Read) {
            tracing::debug!(target: "file", "{operation}");
        }
        self.call_hooks(When::After, operation);
        Ok(result)
    }

    fn call_hooks(&self, now: When, operation: Operation<'_>) {
        let hooks = self.hooks.lock().clone();
        for hook in
            hooks.iter().filter(|(when, _)| *when == now).filter_map(|(_, hook)| hook.upgrade())
        {
            blame::on_the_harness(|| hook(operation));
        }
    }

    /// Splits a write into at most three pieces, and returns where each ends.
    pub(crate) fn pieces(&self, len: usize) -> Vec<usize> {
        let rngs = &mut *self.rngs.lock();
        let mean = rngs.timing.random_range(len.div_ceil(3)..=len);
        let mut end = 0;
        let next_end = |later| {
            end = if later == 0 {
                len
            } else {
                chance::cut(end + 1..len - later + 1, &mut rngs.pieces)
            };
            end
        };
        (0..len.div_ceil(mean.max(1))).rev().map(next_end).collect()
    }

    /// Forgets some of what is not synced, and describes each loss.
    pub(crate) fn lose_power(&self, may_tear: &dyn Fn(&str) -> bool) -> Vec<String> {
        let Guarantees { names, on_lost_name, sector } = self.guarantees.lock().clone();
        let (mut tree, rngs) = (self.tree.lock(), &mut *self.rngs.lock());
        let mut losses = tree.journal.lose_power(names, &mut rngs.power_losses);
        if let Some(on_lost_name) = on_lost_name.filter(|_| !losses.is_empty()) {
            on_lost_name();
        }
        tree.forget_changes();
        for (path, file) in tree.files() {
            let power = PowerLoss {
                sector,
                rng: &mut rngs.power_losses,
                size_rng: &mut rngs.sizes,
                may_tear: &|| may_tear(&shown(&path)),
            };
            let loss = file.lock().lose_power(power, || self.faults.lock().has_garbage(&path));
            losses.extend(loss.map(|loss| format!("writes to {} ({loss})", shown(&path))));
        }
        losses
    }
}

/// Fails for a file of a crashed node. A destructor that runs because of the crash is abandoned instead.
pub(crate) fn ensure_alive(node: &Node) -> io::Result<()> {
    if dying::is_dying() && dying::must_stop() {
        dying::abandon();
    }
    if node.is_alive() { Ok(()) } else { Err(io::Error::other("the node has crashed")) }
}

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use kvapi::{KvClerk, Version};
use labrpc::Dialer;
use labrt::sync::Mutex;
use labrt::{thread, time::sleep};
use shardapi::{Config, GroupId};

use crate::wire::{BACK_OFF, Request, Response, ask};

/// Two counters in the store, which are the versions of their keys: the number of the latest change
/// that is published, and of the latest one whose shards are discarded.
const PUBLISHED: &str = "p";
const SWEPT: &str = "s";

/// Changes the configuration.
#[derive(Clone)]
pub struct Controller {
    dialer: Dialer,
    /// Behind a lock, because it runs one operation at a time.
    store: Arc<Mutex<Arc<dyn KvClerk>>>,
}

/// The shards that go from one group to another in a change.
struct Batch {
    epoch: u64,
    parts: Vec<usize>,
    sources: Vec<String>,
    targets: Vec<String>,
}

impl Controller {
    /// Creates a controller.
    pub fn new(dialer: Dialer, store: Arc<dyn KvClerk>) -> Controller {
        Controller { dialer, store: Arc::new(Mutex::new(store)) }
    }

    /// Stores the first configuration.
    pub fn init_config(&self, first: &Config) {
        self.propose(first);
        self.raise(PUBLISHED, 1);
        self.raise(SWEPT, 1);
    }

    /// Returns the current configuration.
    ///
    /// # Panics
    ///
    /// Before `init_config`.
    pub fn query(&self) -> Config {
        self.config(self.count(PUBLISHED)).expect("a published configuration exists")
    }

    /// Proposes a configuration, and carries out whichever has won.
    pub fn change_config_to(&self, new: &Config) {
        self.propose(new);
        self.recover();
    }

    /// Finishes the deletes of the current configuration, and a change that is decided.
    pub fn recover(&self) {
        let epoch = self.count(PUBLISHED);
        if self.count(SWEPT) < epoch {
            self.sweep(epoch);
        }
        if self.config(epoch + 1).is_some() {
            self.for_each_batch(epoch + 1, Controller::transfer);
            self.raise(PUBLISHED, epoch + 1);
            self.sweep(epoch + 1);
        }
    }

    fn transfer(&self, Batch { epoch, parts, sources, targets }: Batch) {
        let sealed = self.insist(&sources, &Request::Seal { epoch, parts }, PUBLISHED, epoch);
        if let Some(Response::Sealed(parts)) = sealed {
            self.insist(&targets, &Request::Adopt { epoch, parts }, PUBLISHED, epoch);
        }
    }

    fn sweep(&self, epoch: u64) {
        self.for_each_batch(epoch, |controller, Batch { epoch, parts, sources, .. }| {
            controller.insist(&sources, &Request::Discard { epoch, parts }, SWEPT, epoch);
        });
        self.raise(SWEPT, epoch);
    }

    fn for_each_batch(&self, epoch: u64, action: fn(&Controller, Batch)) {
        let [old, new] = [epoch - 1, epoch].map(|epoch| self.config(epoch).expect("it is decided"));
        let mut routes = BTreeMap::<(GroupId, GroupId), Vec<usize>>::new();
        for step in old.moves_to(&new) {
            routes.entry((step.from, step.to)).or_default().push(step.shard.0);
        }
        let mut tasks = Vec::new();
        for ((from, to), parts) in routes {
            let sources = old.servers(from).to_vec();
            let batch = Batch { epoch, parts, sources, targets: new.servers(to).to_vec() };
            let controller = self.clone();
            tasks.push(thread::spawn(move || action(&controller, batch)));
        }
        for task in tasks {
            task.join().expect("no panic");
        }
    }

    /// Repeats a request until it is answered, or until a counter shows that others have done it.
    fn insist(
        &self,
        servers: &[String],
        request: &Request,
        counter: &str,
        epoch: u64,
    ) -> Option<Response> {
        loop {
            let response = ask(&self.dialer, servers, request);
            if response.is_some() || self.count(counter) >= epoch {
                return response;
            }
            sleep(BACK_OFF);
        }
    }

    /// Only the first put of a key at version 0 takes effect, so the result does not matter.
    fn propose(&self, config: &Config) {
        let _ = self.store.lock().put(&config.num.0.to_string(), &config.encode(), Version::ABSENT);
    }

    fn config(&self, epoch: u64) -> Option<Config> {
        let entry = self.store.lock().get(&epoch.to_string())?;
        Config::decode(&entry.value).ok()
    }

    fn count(&self, counter: &str) -> u64 {
        self.store.lock().get(counter).map_or(0, |entry| entry.version.0)
    }

    fn raise(&self, counter: &str, to: u64) {
        let _ = self.store.lock().put(counter, "", Version(to - 1));
    }
}

impl fmt::Debug for Controller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Controller")
    }
}

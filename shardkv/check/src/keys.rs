//! The keys that the tester uses. Each shard has several, because different bugs show under
//! different access patterns.

use labrt::rand::Rng;
use labworld::World;
use parking_lot::Mutex;
use rand::RngExt;
use rand::distr::Alphanumeric;
use shardapi::Shard;

/// A few keys for every shard, named `k0`, `k1`, and so on.
pub(crate) struct Keys {
    by_shard: Vec<ShardKeys>,
    /// Additional keys that clients have created, or begun to create, during the run.
    pub(crate) created: Mutex<Vec<String>>,
}

pub(crate) struct ShardKeys {
    /// Written throughout a run.
    pub(crate) hot: String,
    /// Written at the start, and then only read: it survives only if moves carry it along.
    pub(crate) cold: String,
    /// Longer than any reply that carries no value.
    pub(crate) cold_value: String,
    /// Written at the start, and not read until the end. If a server still has this value, it has
    /// kept the shard itself, and not just a cached reply.
    pub(crate) tracer: String,
    pub(crate) tracer_value: String,
    /// Absent, unless a test needs a large value.
    pub(crate) spare: String,
}

impl Keys {
    pub(crate) fn new(world: &World) -> Keys {
        let mut rng = world.rng("tracers");
        let keys_of = |shard| {
            let mut keys = (0..).map(|n| format!("k{n}")).filter(|key| Shard::of(key) == shard);
            let mut next = || keys.next().expect("there is no last key");
            ShardKeys {
                hot: next(),
                cold: next(),
                cold_value: random_text(&mut rng, 64),
                tracer: next(),
                tracer_value: random_text(&mut rng, 20),
                spare: next(),
            }
        };
        Keys { by_shard: Shard::all().map(keys_of).collect(), created: Mutex::default() }
    }

    pub(crate) fn of(&self, shard: Shard) -> &ShardKeys {
        &self.by_shard[shard.0]
    }
}

/// Returns letters and digits that do not compress well.
pub(crate) fn random_text(rng: &mut Rng, length: usize) -> String {
    rng.sample_iter(Alphanumeric).take(length).map(char::from).collect()
}

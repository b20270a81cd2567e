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
    /// The value that clerks write to the `hot` keys, or `None` if each write has a new value.
    pub(crate) only_value: Mutex<Option<&'static str>>,
}

pub(crate) struct ShardKeys {
    /// A key that is written throughout a run.
    pub(crate) hot: String,
    /// A key that is written at the start and then only read. It is never rewritten, so it survives only if it is
    /// transferred every time its shard moves.
    pub(crate) cold: String,
    /// The random value of the `cold` key. This value is longer than any whole reply that carries no value. A reply's
    /// size therefore tells the tester whether the reply could contain this value.
    pub(crate) cold_value: String,
    /// A key that is written at the start and not read until the end, so no cached reply contains its value. A server
    /// that still has this value must therefore have kept the shard's data.
    pub(crate) tracer: String,
    pub(crate) tracer_value: String,
    /// A key that does not exist, unless a test uses it to store a large value.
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
        Keys {
            by_shard: Shard::all().map(keys_of).collect(),
            created: Mutex::default(),
            only_value: Mutex::default(),
        }
    }

    pub(crate) fn of(&self, shard: Shard) -> &ShardKeys {
        &self.by_shard[shard.0]
    }
}

/// Returns a random alphanumeric string, which does not compress well.
pub(crate) fn random_text(rng: &mut Rng, length: usize) -> String {
    rng.sample_iter(Alphanumeric).take(length).map(char::from).collect()
}

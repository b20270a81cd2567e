//! Misuses of every library that students may call, in a folder that a test names as its solution.

use std::hint::black_box;

use kvapi::Version;
use labrpc::{Conditions, Network, Rpc, Service};
use labrt::channel::{self, Select};
use labrt::node::Node;
use labrt::time::{self, Duration, Instant};
use raftapi::{EntryId, LogIndex, Persister, Term};
use raftext::{Applied, ApplySender};
use rand::RngExt as _;
use serde::{Deserialize, Serialize, Serializer, ser};
use shardapi::{Config, ConfigNum, GroupId, Shard};

/// The line that a report must name, and the code that panics.
type Mistake = (u32, fn());

pub(crate) const MISTAKES: &[Mistake] = &[
    (line!(), || Persister::new().save_appended(1, b"", b"")),
    (line!(), || drop(labgob::to_bytes(&Unencodable))),
    (line!(), || drop(Select::new().select())),
    (line!(), || _ = Instant::now() - Duration::MAX),
    (line!(), || _ = time::UNIX_EPOCH + Duration::MAX),
    (line!(), || _ = LogIndex(0).prev()),
    (line!(), || _ = LogIndex(u64::MAX).next()),
    (line!(), || _ = Term(u64::MAX).next()),
    (line!(), || _ = Version(u64::MAX).next()),
    (line!(), || _ = ConfigNum(u64::MAX).next()),
    (line!(), || _ = Config::first(Vec::new()).owner(Shard(99))),
    (line!(), || _ = Config::first(Vec::new()).servers(GroupId(99))),
    (line!(), || _ = commands_only().send(Applied::Noop(EntryId::default()))),
    (line!(), || drop(answering().and(answering()))),
    (CALL, || call(Service::new(), Conditions::reliable())),
    (CALL, || call(answering(), Conditions::reliable())),
    (CALL, || call(Service::new(), late())),
    (CALL, || call(answering(), late())),
    // These panic inside the standard library and a third-party crate.
    (line!(), || _ = black_box(Duration::from_secs_f64(black_box(-1.0)))),
    (line!(), || _ = black_box(labrt::rand::rng().random_bool(black_box(2.0)))),
];

#[derive(Deserialize)]
struct Unencodable;

impl Serialize for Unencodable {
    fn serialize<S: Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
        Err(ser::Error::custom("it refuses"))
    }
}

#[derive(Serialize, Deserialize)]
struct Ask;

impl Rpc for Ask {
    const METHOD: &'static str = "Ask";
    type Reply = Unencodable;
}

fn answering() -> Service {
    Service::new().on(|Ask| Unencodable)
}

fn commands_only() -> ApplySender {
    ApplySender::Commands(channel::unbounded().0)
}

/// Returns conditions under which a request arrives after its caller has given up.
fn late() -> Conditions {
    Conditions::reliable().with_late_requests(1.0)
}

const CALL: u32 = line!() + 6;

fn call(service: Service, conditions: Conditions) {
    let network = Network::new();
    network.set_conditions(conditions);
    network.serve(&Node::new("S1"), service);
    let _ = network.client_end(&Node::current(), "S1").call(&Ask);
    time::sleep(Duration::from_mins(1));
}

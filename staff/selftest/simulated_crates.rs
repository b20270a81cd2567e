//! The libraries that solutions name work as their documentation shows, and follow the seed.

use std::sync::Arc;

use labrt::sim::{self, Config};
use raftapi::{EntryId, LogIndex, ServerId, Term};
use rand::prelude::*;

fn roll(rng: &mut impl Rng) -> u64 {
    rng.random_range(0..u64::MAX)
}

/// Draws in every way that `rand` offers without a seed.
fn draws() -> Vec<u64> {
    let bits = |draw: fn() -> bool| (0..64).fold(0, |bits, _| bits << 1 | u64::from(draw()));
    let mut filled = [0];
    rand::fill(&mut filled);
    let many: Vec<u64> = (0..100_000).collect();
    vec![
        rand::random(),
        rand::random_range(0..u64::MAX),
        rand::random_iter().next().unwrap(),
        bits(|| rand::random_bool(0.5)),
        bits(|| rand::random_ratio(1, 2)),
        filled[0],
        roll(&mut rand::rng()),
        roll(&mut ThreadRng::default()),
        roll(&mut rand::make_rng::<StdRng>()),
        roll(&mut SmallRng::from_rng(&mut rand::rng())),
        *many.choose(&mut rand::rng()).unwrap(),
    ]
}

#[test]
fn every_random_number_follows_the_seed() {
    let on = |seed| sim::run(Config::with_seed(seed), draws).result.unwrap();
    assert_eq!(on(1), on(1));
    assert!(on(1).iter().zip(on(2)).all(|(one, other)| *one != other));

    let first = |draw: fn() -> u64| sim::run(Config::with_seed(1), draw).result.unwrap();
    assert_eq!(first(rand::random), first(labrt::rand::random));
}

#[test]
fn a_message_may_contain_an_arc() {
    let shared: (Arc<Vec<u8>>, Arc<[u8]>, Arc<str>) = (vec![1].into(), [2, 3].into(), "a".into());
    let bytes = labgob::to_bytes(&shared);
    assert_eq!(bytes, labgob::to_bytes(&(vec![1_u8], vec![2_u8, 3], "a")));
    assert_eq!(labgob::from_bytes(&bytes).ok(), Some(shared));
}

#[test]
fn the_labs_types_work_with_bincodes_derives() {
    #[derive(Debug, PartialEq, bincode::Encode, bincode::Decode)]
    struct Saved(Option<ServerId>, Vec<(EntryId, labgob::Bytes)>);

    let id = EntryId { term: Term(2), index: LogIndex(3) };
    let saved = Saved(Some(ServerId(1)), vec![(id, b"put".into())]);
    let config = bincode::config::standard();
    let bytes = bincode::encode_to_vec(&saved, config).unwrap();
    assert_eq!(bincode::decode_from_slice(&bytes, config).unwrap(), (saved, bytes.len()));
}

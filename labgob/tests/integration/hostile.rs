//! Malformed input causes an error, but no panic, no endless loop and no stack overflow.

use std::{
    collections::{BTreeMap, BTreeSet, BinaryHeap, HashMap, HashSet, VecDeque},
    ffi::CString,
};

use labgob::{Bytes, DecodeError};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

const MAX_DEPTH: usize = 64;

/// Memory for 2^60 elements could not be allocated, so an attempt to do so would fail the test.
#[test]
fn a_length_that_lies_is_refused() {
    fn refused<T: DeserializeOwned>() {
        for length in [1 << 60, u64::MAX, 1 << 20, 300] {
            let bytes = labgob::to_bytes(&length);
            let error = labgob::from_bytes::<T>(&bytes).err().expect("nothing follows the length");
            std::assert_matches!(error, DecodeError::UnexpectedEnd { .. });
        }
    }
    refused::<Vec<u8>>();
    refused::<Vec<[u64; 32]>>();
    refused::<Vec<Vec<String>>>();
    refused::<VecDeque<String>>();
    refused::<BinaryHeap<u64>>();
    refused::<String>();
    refused::<Box<str>>();
    refused::<Box<[u64]>>();
    refused::<Bytes>();
    refused::<CString>();
    refused::<HashMap<u64, [u64; 32]>>();
    refused::<HashSet<u64>>();
    refused::<BTreeMap<u64, String>>();
    refused::<BTreeSet<String>>();
}

/// 2^60 elements that take no bytes would be valid input, but decoding them would take forever.
#[test]
fn elements_without_bytes_are_counted() {
    #[derive(Deserialize, PartialEq, Eq, Hash)]
    struct Empty;

    #[derive(Deserialize)]
    struct Skipped {
        #[serde(skip)]
        _value: u64,
    }
    fn refused<T: DeserializeOwned>() {
        let error = labgob::from_bytes::<T>(&labgob::to_bytes(&(1_u64 << 60))).err();
        assert_eq!(error, Some(DecodeError::TooManyEmptyElements));
    }
    refused::<Vec<()>>();
    refused::<Vec<Empty>>();
    refused::<Vec<[u64; 0]>>();
    refused::<Vec<Skipped>>();
    refused::<HashSet<()>>();
    refused::<HashMap<Empty, Skipped>>();

    let at_the_limit = labgob::to_bytes(&vec![(); 1024]);
    assert_eq!(labgob::from_bytes::<Vec<()>>(&at_the_limit).map(|units| units.len()), Ok(1024));
}

/// Decoding deeply nested values must not overflow the stack. The stack here has 256 KiB, as a task's does.
#[test]
fn deep_values_are_refused_before_the_stack_is_full() {
    #[derive(Deserialize, Serialize)]
    struct List(Option<Box<List>>);

    #[derive(Deserialize, Serialize)]
    struct Tree {
        padding: [u64; 16],
        children: Vec<Tree>,
    }

    #[derive(Deserialize, Serialize)]
    enum Expression {
        Not(Box<Expression>),
        Of { map: BTreeMap<u8, Expression> },
    }

    std::thread::Builder::new()
        .stack_size(256 * 1024)
        .spawn(|| {
            let ones = vec![1; 1_000_000];
            assert_eq!(labgob::from_bytes::<List>(&ones).err(), Some(DecodeError::TooDeep));
            assert_eq!(labgob::from_bytes::<Tree>(&ones).err(), Some(DecodeError::TooDeep));
            assert_eq!(labgob::from_bytes::<Expression>(&ones).err(), Some(DecodeError::TooDeep));
            let nots = vec![0; 1_000_000];
            assert_eq!(labgob::from_bytes::<Expression>(&nots).err(), Some(DecodeError::TooDeep));

            let mut list = List(None);
            for _ in 1..MAX_DEPTH / 2 {
                list = List(Some(Box::new(list)));
            }
            let bytes = labgob::to_bytes(&list);
            assert!(labgob::from_bytes::<List>(&bytes).is_ok());
            let deeper = [&[1], &bytes[..]].concat();
            assert_eq!(labgob::from_bytes::<List>(&deeper).err(), Some(DecodeError::TooDeep));
        })
        .expect("the system has threads")
        .join()
        .expect("no assertion failed");
}

//! Decoding returns the value that was encoded, and refuses other bytes.

use std::{
    collections::{BTreeMap, HashMap},
    fmt::Debug,
    time::Duration,
};

use labgob::{Bytes, DecodeError, Decoder, Encoder};
use proptest::{
    collection::{btree_map, vec},
    prelude::*,
    test_runner::{RngAlgorithm, RngSeed},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

#[derive(Serialize, Deserialize, Clone, PartialEq, Debug)]
struct Entry {
    term: u64,
    command: Bytes,
    note: Vec<u8>,
}

/// A variant for every shape that serde supports.
#[derive(Serialize, Deserialize, Clone, PartialEq, Debug)]
enum Message {
    Nothing,
    Number(i64),
    Pair(u8, String),
    Append { entries: Vec<Entry>, last: Option<Box<Message>> },
}

/// One value of every kind.
type Kinds = (
    (u8, u16, u32, u64, u128, i8, i16, i32, i64, i128),
    ((usize, bool), (f32, f64), char, [u16; 3], Duration),
    HashMap<String, Option<u32>>,
    BTreeMap<i16, Vec<Option<Message>>>,
    Vec<()>,
    Wrapped,
);

#[derive(Serialize, Deserialize, Clone, PartialEq, Debug)]
struct Wrapped(Option<Box<Wrapped>>, Option<String>);

fn strings() -> impl Strategy<Value = String> {
    vec(any::<char>(), 0..32).prop_map(String::from_iter)
}

fn entries() -> impl Strategy<Value = Entry> {
    (any::<u64>(), vec(any::<u8>(), 0..40), vec(any::<u8>(), 0..40))
        .prop_map(|(term, command, note)| Entry { term, command: command.into(), note })
}

fn messages() -> impl Strategy<Value = Message> {
    let leaf = prop_oneof![
        Just(Message::Nothing),
        any::<i64>().prop_map(Message::Number),
        (any::<u8>(), strings()).prop_map(|(n, text)| Message::Pair(n, text)),
    ];
    leaf.prop_recursive(8, 32, 4, |inner| {
        (vec(entries(), 0..4), proptest::option::of(inner.prop_map(Box::new)))
            .prop_map(|(entries, last)| Message::Append { entries, last })
    })
}

fn kinds() -> impl Strategy<Value = Kinds> {
    let durations = (any::<u64>(), 0..1_000_000_000_u32).prop_map(|(s, ns)| Duration::new(s, ns));
    (
        any::<(u8, u16, u32, u64, u128, i8, i16, i32, i64, i128)>(),
        (any::<(usize, bool)>(), any::<(f32, f64)>(), any::<char>(), any::<[u16; 3]>(), durations),
        vec((strings(), any::<Option<u32>>()), 0..5).prop_map(HashMap::from_iter),
        btree_map(any::<i16>(), vec(proptest::option::of(messages()), 0..3), 0..3),
        vec(Just(()), 0..100),
        [(); 2]
            .map(|()| proptest::option::of(strings()))
            .prop_map(|[a, b]| Wrapped(Some(Box::new(Wrapped(None, a))), b)),
    )
}

fn decoded_by_bincode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    // Without a limit, bincode allocates whatever a length asks for.
    let config = bincode::config::standard().with_limit::<1_000_000>();
    let (value, length) = bincode::serde::borrow_decode_from_slice(bytes, config).ok()?;
    (length == bytes.len()).then_some(value)
}

fn config() -> ProptestConfig {
    ProptestConfig {
        rng_algorithm: RngAlgorithm::XorShift,
        rng_seed: RngSeed::Fixed(7),
        failure_persistence: None,
        ..ProptestConfig::with_cases(500)
    }
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn several_values(a in messages(), b in kinds(), c in any::<Option<i8>>()) {
        let mut encoder = Encoder::new();
        encoder.encode(&a).encode(&b).encode(&c);
        let bytes = encoder.finish();
        let mut decoder = Decoder::new(&bytes);
        prop_assert_eq!(decoder.decode(), Ok(a));
        prop_assert_eq!(decoder.decode(), Ok(b));
        prop_assert_eq!(decoder.decode(), Ok(c));
        prop_assert_eq!(decoder.finish(), Ok(()));
    }

    /// labgob's decoder adds limits to that of bincode. Within them, both accept the same bytes, as the same value.
    #[test]
    fn decoding_agrees_with_bincode(value in messages(), at in any::<prop::sample::Index>(), byte in any::<u8>()) {
        let intact = labgob::to_bytes(&value);
        let mut changed = intact.clone();
        *at.get_mut(&mut changed) = byte;
        for bytes in [intact, changed] {
            prop_assert_eq!(labgob::from_bytes::<Message>(&bytes).ok(), decoded_by_bincode(&bytes));
        }
    }

    #[test]
    fn bincode_decodes_every_kind_of_value(value in kinds()) {
        prop_assert_eq!(decoded_by_bincode(&labgob::to_bytes(&value)), Some(value));
    }

    #[test]
    fn every_float_bit_for_bit(bits in any::<u64>()) {
        let back = labgob::from_bytes::<f64>(&labgob::to_bytes(&f64::from_bits(bits)));
        prop_assert_eq!(back.map(f64::to_bits), Ok(bits));
    }

    #[test]
    fn truncated_bytes_are_refused(value in messages(), cut in any::<prop::sample::Index>()) {
        let bytes = labgob::to_bytes(&value);
        let kept = &bytes[..cut.index(bytes.len())];
        prop_assert!(labgob::from_bytes::<Message>(kept).is_err());
    }

    #[test]
    fn trailing_bytes_are_refused(value in messages(), extra in vec(any::<u8>(), 1..9)) {
        let mut bytes = labgob::to_bytes(&value);
        bytes.extend_from_slice(&extra);
        let refused = labgob::from_bytes::<Message>(&bytes);
        prop_assert_eq!(refused, Err(DecodeError::TrailingBytes { left: extra.len() }));
    }

    /// Changing any single byte leads to a value or an error. The new bytes are the markers of long integers and
    /// the flags of options.
    #[test]
    fn changed_bytes_never_panic(value in kinds(), marker in 0..8_usize) {
        let byte = [0, 1, 2, 251, 252, 253, 254, 255][marker];
        let mut bytes = labgob::to_bytes(&value);
        for at in 0..bytes.len() {
            let original = std::mem::replace(&mut bytes[at], byte);
            let _ = labgob::from_bytes::<Kinds>(&bytes);
            bytes[at] = original;
        }
    }
}

#[test]
fn small_numbers_and_lengths_take_one_byte() {
    assert_eq!(labgob::to_bytes(&250_u64), [250]);
    assert_eq!(labgob::to_bytes(&251_u64), [251, 251, 0]);
    assert_eq!(labgob::to_bytes(&Bytes::from(vec![7; 70_000])).len(), 5 + 70_000);
    assert_eq!(labgob::to_bytes("hello"), [5, b'h', b'e', b'l', b'l', b'o']);
}

/// Saved states outlive releases, so these bytes must never change.
#[test]
fn every_kind_of_value_keeps_its_bytes() {
    #[track_caller]
    fn check<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: T, bytes: &[u8]) {
        assert_eq!(labgob::to_bytes(&value), bytes);
        assert_eq!(labgob::from_bytes(bytes), Ok(value));
    }
    check((255_u8, -1_i8, true, 'é'), &[255, 255, 1, 0xc3, 0xa9]);
    check((65_535_u32, 65_536_u32), &[251, 255, 255, 252, 0, 0, 1, 0]);
    check(1_usize << 31, &[252, 0, 0, 0, 128]);
    check(1_u64 << 32, &[253, 0, 0, 0, 0, 1, 0, 0, 0]);
    check(1_u128 << 64, &[254, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0]);
    check((-1_i64, 1_i32, 126_i128, i16::MIN), &[1, 2, 251, 252, 0, 251, 255, 255]);
    check((1.0_f32, -2.0_f64), &[0, 0, 0x80, 0x3f, 0, 0, 0, 0, 0, 0, 0, 0xc0]);
    check((None::<u8>, Some(7_u8), (), [8_u8, 9]), &[0, 1, 7, 8, 9]);
    check(BTreeMap::from([(3_u8, vec![4_u8, 5])]), &[1, 3, 2, 4, 5]);
    check((Message::Nothing, Message::Number(2)), &[0, 1, 4]);
    check(Message::Pair(9, "a".to_owned()), &[2, 9, 1, b'a']);
    let entries = vec![Entry { term: 5, command: b"x".into(), note: Vec::new() }];
    check(Message::Append { entries, last: None }, &[3, 1, 5, 1, b'x', 0, 0]);
}

#[test]
fn an_integer_that_is_too_long_for_its_type_is_refused() {
    let error = labgob::from_bytes::<u16>(&labgob::to_bytes(&70_000_u32)).expect_err("too long");
    assert_eq!(error.to_string(), "expected an integer of type U16, got U32");
}

/// After an error the position is meaningless, so nothing more is read.
#[test]
fn a_decoder_stays_at_its_first_error() {
    let mut decoder = Decoder::new(&[9, 1, 2]);
    let error = decoder.decode::<bool>().expect_err("not of this type");
    assert_eq!(error, DecodeError::Invalid("expected a boolean, got 9".to_owned()));
    assert_eq!(decoder.decode::<u8>(), Err(error.clone()));
    assert_eq!(decoder.finish(), Err(error));
}

#[test]
fn a_forgotten_value_is_noticed() {
    let mut decoder = Decoder::new(&[1, 2]);
    assert_eq!(decoder.decode::<u8>(), Ok(1));
    assert_eq!(decoder.finish(), Err(DecodeError::TrailingBytes { left: 1 }));
}

#[test]
fn an_unknown_variant_is_named() {
    let error = labgob::from_bytes::<Message>(&[9]).expect_err("not of this type");
    assert_eq!(error.to_string(), "invalid value: integer `9`, expected variant index 0 <= i < 4");
}

#[test]
fn a_type_that_needs_a_self_describing_format_is_rejected() {
    #[derive(Deserialize, Debug, PartialEq)]
    #[serde(untagged)]
    enum Either {
        Number(u8),
    }
    assert_ne!(Either::Number(1), Either::Number(2));
    assert_eq!(labgob::from_bytes::<Either>(&[1]), Err(DecodeError::NotSelfDescribing));
}

#[test]
#[should_panic(
    expected = "a value of type integration::round_trip::Unsized cannot be encoded: the length of a sequence"
)]
fn a_value_that_cannot_be_written_is_named() {
    labgob::to_bytes(&Unsized);
}

struct Unsized;

impl Serialize for Unsized {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq((0..10).filter(|n| n % 3 == 0))
    }
}

#[test]
fn a_field_that_is_left_out_is_refused_by_name() {
    #[derive(Serialize, Deserialize, PartialEq, Debug)]
    struct Vote {
        #[serde(skip)]
        cache: u8,
        #[serde(skip_serializing_if = "Option::is_none")]
        candidate: Option<u8>,
    }

    #[derive(Serialize)]
    enum Saved {
        Nested {
            vote: Vote,
        },
        Flat {
            #[serde(flatten)]
            vote: Vote,
        },
    }

    let vote = |candidate| Vote { cache: 0, candidate };
    assert_eq!(labgob::from_bytes(&labgob::to_bytes(&vote(Some(1)))), Ok(vote(Some(1))));
    let reason = labgob::try_to_bytes(&Saved::Nested { vote: vote(None) }, None).unwrap_err();
    assert!(
        reason.ends_with("`#[serde(skip_serializing_if)]`, in the field `Vote::candidate`"),
        "{reason}"
    );
    let reason = labgob::try_to_bytes(&Saved::Flat { vote: vote(Some(1)) }, None).unwrap_err();
    assert!(reason.contains("`#[serde(flatten)]`"), "{reason}");
}

/// Nests in every way that serde has.
#[derive(Serialize, Deserialize, Debug)]
enum Nest {
    End,
    Units(Vec<Vec<()>>),
    Optional(Option<Box<Nest>>),
    Tuple(u8, (Box<Nest>,)),
    Fields { map: BTreeMap<u8, Nest> },
    List(Vec<Nest>),
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn exactly_what_can_be_read_is_written(levels in vec(0..4_u8, 25..35), units in vec(0..600_usize, 0..4)) {
        let units = Nest::Units(units.iter().map(|&count| vec![(); count]).collect());
        let end = if levels[0] == 0 { Nest::End } else { units };
        let value = levels.iter().fold(end, |inner, kind| match kind {
            0 => Nest::Optional(Some(Box::new(inner))),
            1 => Nest::Tuple(0, (Box::new(inner),)),
            2 => Nest::Fields { map: [(0, inner)].into() },
            _ => Nest::List(vec![inner]),
        });
        let bytes = bincode::serde::encode_to_vec(&value, bincode::config::standard()).unwrap();
        let is_readable = labgob::from_bytes::<Nest>(&bytes).is_ok();
        prop_assert_eq!(labgob::try_to_bytes(&value, None).ok(), is_readable.then_some(bytes));
    }
}

#[test]
fn an_encoder_keeps_its_values_after_a_panic() {
    struct Panics;
    impl serde::Serialize for Panics {
        fn serialize<S: serde::Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
            panic!("on purpose")
        }
    }
    let mut encoder = labgob::Encoder::new();
    encoder.encode(&7_u8);
    let encode = std::panic::AssertUnwindSafe(|| _ = encoder.encode(&Panics));
    assert!(std::panic::catch_unwind(encode).is_err());
    assert_eq!(encoder.finish(), [7]);
}

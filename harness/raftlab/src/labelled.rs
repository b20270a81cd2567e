//! Human-readable labels for opaque messages.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A value in a request or reply, with a label to show in reports, logs and timelines.
///
/// Use this when a library encodes its own packets, which would otherwise appear as raw bytes. Only
/// the value is sent, so adding a label does not affect the run. Output shows the first 64 bytes of
/// the label.
///
/// ```
/// use raftlab::net::{Labelled, Peer, Rpc};
///
/// #[derive(serde::Serialize, serde::Deserialize)]
/// struct Packet(Labelled<Vec<u8>>);
///
/// impl Rpc for Packet {
///     const METHOD: &'static str = "Gossip";
///     type Reply = ();
/// }
///
/// fn ping(peer: &Peer) {
///     peer.send(&Packet(Labelled::new("ping 7", vec![2, 1, 255]))); // shown as {ping 7:[2 1 255]}
/// }
/// ```
#[derive(Debug, Clone)]
pub struct Labelled<T> {
    /// The value that is sent to the receiver.
    pub value: T,
    /// `None` at the receiver.
    label: Option<String>,
}

impl<T> Labelled<T> {
    /// Attaches a label to a value.
    pub fn new(label: impl Into<String>, value: T) -> Labelled<T> {
        Labelled { value, label: Some(label.into()) }
    }
}

/// Human-readable formats such as JSON produce `{label: value}`, which cannot be deserialized.
impl<T: Serialize> Serialize for Labelled<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match &self.label {
            // The value stays, since reports take messages with the same text for the same message.
            Some(label) if serializer.is_human_readable() => {
                serializer.collect_map([(label, &self.value)])
            }
            _ => self.value.serialize(serializer),
        }
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Labelled<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(|value| Labelled { value, label: None })
    }
}

//! Encodes requests and replies.

use std::sync::Arc;

use labgob::{Variants, from_bytes, try_to_bytes};
use serde::{Serialize, de::DeserializeOwned};

use crate::{content, delivery::Shared};

/// An encoded request or reply.
#[derive(Clone, Default)]
pub(crate) struct Body {
    pub(crate) bytes: Vec<u8>,
    /// The message rendered as text for observers, or `None` unless `Network::show_contents` has been called.
    pub(crate) content: Option<Arc<str>>,
}

impl Body {
    /// Encodes a message, for a simulated network if there is one. The error says why it cannot be encoded.
    pub(crate) fn of<T: Serialize + DeserializeOwned>(
        value: &T,
        network: Option<&Shared>,
    ) -> Result<Body, String> {
        let is_shown = network.is_some_and(|network| network.watch.shows_contents());
        let content = is_shown.then(|| content::show(value));
        let checked = network.and_then(|network| network.checked_variants.get());
        let mut sent = Variants::new();
        let bytes = try_to_bytes(value, checked.and(Some(&mut sent)))?;
        if let Some(checked) = checked.filter(|checked| !sent.is_subset(&checked.lock())) {
            check_variants::<T>(&bytes, &sent)?;
            checked.lock().append(&mut sent);
        }
        Ok(Body { bytes, content })
    }
}

/// Fails if decoding `bytes` replaces one of the variants that were `sent`. The receiver reports any other error.
///
/// serde counts a skipped variant when it encodes an index, but not when it decodes one. Only a round trip reveals that.
/// Its bytes cannot be compared, because a hash table changes its order.
#[cold]
fn check_variants<T: Serialize + DeserializeOwned>(
    bytes: &[u8],
    sent: &Variants,
) -> Result<(), String> {
    let mut read = Variants::new();
    // Creating a hash table would otherwise change the order of later ones, and thus the run.
    labrt::sim::observe(|| try_to_bytes(&from_bytes::<T>(bytes).ok()?, Some(&mut read)).ok());
    let is_replaced = |(of, _): &&(_, _)| read.difference(sent).any(|(other, _)| other == of);
    let Some((of, name)) = sent.difference(&read).find(is_replaced) else { return Ok(()) };
    Err(format!(
        "`{of}::{name}` would be decoded as another variant. Put variants with `#[serde(skip)]` last"
    ))
}

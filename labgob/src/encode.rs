use std::any::type_name;

use serde::Serialize;

use crate::sink::{self, Variants};

/// Initial capacity, in bytes. Most messages of the labs fit, so they need only one allocation.
const FIRST_ALLOCATION: usize = 64;

/// Encodes a value as bytes. Use [`from_bytes`](crate::from_bytes) to decode it.
///
/// # Panics
///
/// Panics if the value [could not be decoded](crate#unsupported-types), or if a `Serialize` implementation fails.
#[track_caller]
pub fn to_bytes<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    let mut encoder = Encoder::new();
    append(value, &mut encoder.output);
    encoder.finish()
}

/// Like [`to_bytes`], but returns the reason for which that would panic. Adds the value's variants to `variants`.
#[doc(hidden)]
pub fn try_to_bytes<T: Serialize + ?Sized>(
    value: &T,
    variants: Option<&mut Variants>,
) -> Result<Vec<u8>, String> {
    let mut output = Encoder::new().output;
    sink::write(value, &mut output, variants)?;
    Ok(output)
}

/// An encoder for a sequence of values. A [`Decoder`](crate::Decoder) decodes them.
#[derive(Debug, Default)]
pub struct Encoder {
    output: Vec<u8>,
}

impl Encoder {
    /// Creates an empty encoder.
    #[inline]
    pub fn new() -> Encoder {
        Encoder { output: Vec::with_capacity(FIRST_ALLOCATION) }
    }

    /// Encodes a value and appends it to the output.
    ///
    /// # Panics
    ///
    /// Panics under the same conditions as [`to_bytes`].
    #[track_caller]
    pub fn encode<T: Serialize + ?Sized>(&mut self, value: &T) -> &mut Encoder {
        append(value, &mut self.output);
        self
    }

    /// Returns the encoded bytes.
    #[inline]
    pub fn finish(self) -> Vec<u8> {
        self.output
    }
}

#[track_caller]
fn append<T: Serialize + ?Sized>(value: &T, output: &mut Vec<u8>) {
    if let Err(reason) = sink::write(value, output, None) {
        panic!("a value of type {} cannot be encoded: {reason}", type_name::<T>());
    }
}

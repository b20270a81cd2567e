use serde::de::DeserializeOwned;

use crate::{DecodeError, source::Source};

/// Decodes a value that [`to_bytes`](crate::to_bytes) encoded.
///
/// Decoding untrusted input is safe: the time and memory it takes are bounded by the length of the input.
///
/// # Errors
///
/// Returns a [`DecodeError`] if the input is not the encoding of exactly one `T`. Decoding as the wrong type often
/// fails, but not always: for example, `[1]` is both a valid `u8` and a valid `bool`.
pub fn from_bytes<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    let mut source = Source::new(bytes);
    let value = T::deserialize(&mut source)?;
    source.end()?;
    Ok(value)
}

/// A decoder for a sequence of values encoded by an [`Encoder`](crate::Encoder).
///
/// Decode the same types that were encoded, in the same order. Then call [`finish`](Decoder::finish), which
/// returns an error if any bytes are left.
pub struct Decoder<'a> {
    /// The remaining bytes, or the first error: after it, the start of the next value is unknown.
    source: Result<Source<'a>, DecodeError>,
}

impl<'a> Decoder<'a> {
    /// Creates a decoder for `bytes`.
    pub fn new(bytes: &'a [u8]) -> Decoder<'a> {
        Decoder { source: Ok(Source::new(bytes)) }
    }

    /// Decodes the next value.
    ///
    /// # Errors
    ///
    /// Returns a [`DecodeError`] if the next bytes are not a valid `T`. Every later call then returns the
    /// same error.
    pub fn decode<T: DeserializeOwned>(&mut self) -> Result<T, DecodeError> {
        let result = match &mut self.source {
            Ok(source) => T::deserialize(source),
            Err(earlier) => return Err(earlier.clone()),
        };
        if let Err(error) = &result {
            self.source = Err(error.clone());
        }
        result
    }

    /// Checks that all bytes were decoded.
    ///
    /// # Errors
    ///
    /// Returns [`DecodeError::TrailingBytes`] if any input remains. If an earlier call to `decode` failed, returns
    /// that error instead.
    pub fn finish(self) -> Result<(), DecodeError> {
        self.source?.end()
    }
}

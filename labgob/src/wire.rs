//! The interface to bincode, which no other file uses.
//!
//! The format is that of bincode's serde support, but only single numbers go through bincode. Calling that support for
//! whole values would take far less code, but it is slower, and it silently misdecodes a struct that has
//! `skip_serializing_if`. So `sink` refuses to write what `source` cannot read. False lengths are not a reason, since
//! bincode's `with_limit` refuses them too.

use bincode::{
    Decode, Encode,
    config::Configuration,
    enc::write::Writer,
    error::{DecodeError as BincodeError, EncodeError},
};

use crate::DecodeError;

/// See "Format" in the crate's documentation.
const CONFIG: Configuration = bincode::config::standard();

/// The largest unsigned number that is encoded as a single byte, which is the number itself.
const ONE_BYTE: u8 = 250;

/// Precedes a larger number that fits in two bytes.
const TWO_BYTES: u8 = 251;

struct Output<'a>(&'a mut Vec<u8>);

impl Writer for Output<'_> {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> Result<(), EncodeError> {
        // Most numbers take a byte or two, for which a call of `memcpy` is too slow.
        if bytes.len() <= 2 {
            for &byte in bytes {
                self.0.push(byte);
            }
        } else {
            self.0.extend_from_slice(bytes);
        }
        Ok(())
    }
}

/// A number, boolean or character, which bincode encodes and decodes.
pub(crate) trait Primitive: Sized {
    /// Reads a value, and removes it from `input`.
    fn read(input: &mut &[u8]) -> Result<Self, DecodeError>;
    fn write(self, output: &mut Vec<u8>);
}

/// Implements [`Primitive`] for each type, so that it is compiled here, and not again after every edit of lab code.
macro_rules! primitives {
    ($($type:ident)*) => {$(
        impl Primitive for $type {
            fn read(input: &mut &[u8]) -> Result<Self, DecodeError> {
                decode(input)
            }

            fn write(self, output: &mut Vec<u8>) {
                encode(self, output);
            }
        }
    )*};
}

primitives! { bool i8 i16 i32 i64 i128 u16 u32 u128 f32 f64 char }

/// Like `primitives!`, with shortcuts for small numbers. Nearly all terms, indexes and lengths are small.
macro_rules! counts {
    ($($type:ident)*) => {$(
        impl Primitive for $type {
            fn read(input: &mut &[u8]) -> Result<Self, DecodeError> {
                let [small @ ..=ONE_BYTE, rest @ ..] = *input else { return decode(input) };
                *input = rest;
                Ok((*small).into())
            }

            fn write(self, output: &mut Vec<u8>) {
                match u16::try_from(self).map(u16::to_le_bytes) {
                    Ok([small @ ..=ONE_BYTE, 0]) => output.push(small),
                    Ok([low, high]) => output.extend_from_slice(&[TWO_BYTES, low, high]),
                    Err(_) => encode(self, output),
                }
            }
        }
    )*};
}

counts! { u64 usize }

#[inline(never)]
fn decode<T: Decode<()>>(input: &mut &[u8]) -> Result<T, DecodeError> {
    let (value, length) = bincode::decode_from_slice(input, CONFIG).map_err(translate)?;
    *input = &input[length..];
    Ok(value)
}

#[inline(never)]
fn encode(value: impl Encode, output: &mut Vec<u8>) {
    bincode::encode_into_writer(value, Output(output), CONFIG).expect("a `Vec` takes any bytes");
}

/// Inlined, because serde reads and writes a `Vec<u8>` byte by byte.
impl Primitive for u8 {
    #[inline]
    fn read(input: &mut &[u8]) -> Result<u8, DecodeError> {
        let Some(&byte) = input.split_off_first() else {
            return Err(DecodeError::UnexpectedEnd { missing: 1 });
        };
        Ok(byte)
    }

    #[inline]
    fn write(self, output: &mut Vec<u8>) {
        output.push(self);
    }
}

#[cold]
fn translate(error: BincodeError) -> DecodeError {
    match error {
        BincodeError::UnexpectedEnd { additional } => {
            DecodeError::UnexpectedEnd { missing: additional }
        }
        BincodeError::InvalidIntegerType { expected, found } => {
            DecodeError::Invalid(format!("expected an integer of type {expected:?}, got {found:?}"))
        }
        BincodeError::InvalidBooleanValue(byte) => {
            DecodeError::Invalid(format!("expected a boolean, got {byte}"))
        }
        BincodeError::InvalidCharEncoding(_) => {
            DecodeError::Invalid("expected a character".to_owned())
        }
        other => DecodeError::Invalid(format!("{other:?}")),
    }
}

//! A serde deserializer that does not trust length prefixes.

use std::str;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, IntoDeserializer, MapAccess, SeqAccess,
    VariantAccess, Visitor, value::U32Deserializer,
};

use crate::{DecodeError, wire::Primitive};

/// Maximum nesting depth of structs, options, variants and sequences in a value.
///
/// This bounds the stack space that a recursive type needs.
pub(crate) const MAX_DEPTH: usize = 64;

/// Maximum number of sequence elements and map entries that take no bytes, such as those of `Vec<()>`.
///
/// This bounds the time: otherwise a few bytes could encode a `Vec<()>` of length 2^60.
pub(crate) const MAX_EMPTY_ELEMENTS: usize = 1024;

/// In the labs, only a `Vec<u8>` has this many elements.
const LONG_SEQUENCE: usize = 30_000;

static HAS_READ_LONG_SEQUENCE: AtomicBool = AtomicBool::new(false);

/// Returns `true` if this process has decoded a large value one element at a time, which `Bytes` would have avoided.
#[doc(hidden)]
pub fn has_read_long_sequence() -> bool {
    HAS_READ_LONG_SEQUENCE.load(Relaxed)
}

/// The remaining bytes, and what remains of the limits.
pub(crate) struct Source<'de> {
    input: &'de [u8],
    /// Number of levels that values may still be nested.
    depth_left: usize,
    empty_elements_left: usize,
}

impl<'de> Source<'de> {
    pub(crate) fn new(input: &'de [u8]) -> Source<'de> {
        Source { input, depth_left: MAX_DEPTH, empty_elements_left: MAX_EMPTY_ELEMENTS }
    }

    pub(crate) fn end(self) -> Result<(), DecodeError> {
        match self.input.len() {
            0 => Ok(()),
            left => Err(DecodeError::TrailingBytes { left }),
        }
    }

    #[inline]
    fn primitive<T: Primitive>(&mut self) -> Result<T, DecodeError> {
        T::read(&mut self.input)
    }

    /// Reads a length, and returns that many bytes without copying them.
    #[inline]
    fn bytes(&mut self) -> Result<&'de [u8], DecodeError> {
        let length = self.primitive::<usize>()?;
        let Some((bytes, rest)) = self.input.split_at_checked(length) else {
            return Err(DecodeError::UnexpectedEnd { missing: length - self.input.len() });
        };
        self.input = rest;
        Ok(bytes)
    }

    fn text(&mut self) -> Result<&'de str, DecodeError> {
        str::from_utf8(self.bytes()?)
            .map_err(|error| DecodeError::Invalid(format!("expected text: {error}")))
    }

    /// Calls `visit` to read a value that contains others.
    #[inline]
    fn nested<T>(
        &mut self,
        visit: impl FnOnce(&mut Source<'de>) -> Result<T, DecodeError>,
    ) -> Result<T, DecodeError> {
        self.depth_left = self.depth_left.checked_sub(1).ok_or(DecodeError::TooDeep)?;
        let result = visit(self);
        self.depth_left += 1;
        result
    }

    /// Reads the length of a sequence or map, and calls `visit` to read its elements.
    #[inline]
    fn counted<T>(
        &mut self,
        visit: impl FnOnce(Elements<'_, 'de>) -> Result<T, DecodeError>,
    ) -> Result<T, DecodeError> {
        let left = self.primitive()?;
        if left >= LONG_SEQUENCE {
            HAS_READ_LONG_SEQUENCE.store(true, Relaxed);
        }
        self.nested(|source| visit(Elements { source, left, counted: true }))
    }
}

/// The elements of a sequence, the entries of a map, or the fields of a struct or tuple.
struct Elements<'a, 'de> {
    source: &'a mut Source<'de>,
    left: usize,
    /// `true` if their number was in the bytes, `false` if it is known from the type.
    counted: bool,
}

impl<'de> SeqAccess<'de> for Elements<'_, 'de> {
    type Error = DecodeError;

    #[inline]
    fn next_element_seed<T: DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, DecodeError> {
        if self.left == 0 {
            return Ok(None);
        }
        self.left -= 1;
        let before = self.source.input.len();
        let element = seed.deserialize(&mut *self.source)?;
        if self.counted && self.source.input.len() == before {
            let left = self.source.empty_elements_left.checked_sub(1);
            self.source.empty_elements_left = left.ok_or(DecodeError::TooManyEmptyElements)?;
        }
        Ok(Some(element))
    }

    /// Serde reserves memory for this many elements, up to 1 MiB.
    fn size_hint(&self) -> Option<usize> {
        Some(self.left.min(self.source.input.len()))
    }
}

impl<'de> MapAccess<'de> for Elements<'_, 'de> {
    type Error = DecodeError;

    #[inline]
    fn next_key_seed<K: DeserializeSeed<'de>>(
        &mut self,
        seed: K,
    ) -> Result<Option<K::Value>, DecodeError> {
        // A key that takes no bytes counts as an empty element even if its value takes some. A map has at
        // most one such key, so valid input is hardly affected.
        self.next_element_seed(seed)
    }

    #[inline]
    fn next_value_seed<V: DeserializeSeed<'de>>(
        &mut self,
        seed: V,
    ) -> Result<V::Value, DecodeError> {
        seed.deserialize(&mut *self.source)
    }

    fn size_hint(&self) -> Option<usize> {
        SeqAccess::size_hint(self)
    }
}

/// Defines a method for each primitive type, which reads a value and passes it to the visitor.
macro_rules! primitives {
    ($($deserialize:ident $visit:ident)*) => {$(
        #[inline]
        fn $deserialize<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
            visitor.$visit(self.primitive()?)
        }
    )*};
}

/// Defines methods that only a self-describing format can support.
macro_rules! not_self_describing {
    ($($deserialize:ident)*) => {$(
        fn $deserialize<V: Visitor<'de>>(self, _: V) -> Result<V::Value, DecodeError> {
            Err(DecodeError::NotSelfDescribing)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Source<'de> {
    type Error = DecodeError;

    primitives! {
        deserialize_bool visit_bool
        deserialize_i8 visit_i8
        deserialize_i16 visit_i16
        deserialize_i32 visit_i32
        deserialize_i64 visit_i64
        deserialize_i128 visit_i128
        deserialize_u8 visit_u8
        deserialize_u16 visit_u16
        deserialize_u32 visit_u32
        deserialize_u64 visit_u64
        deserialize_u128 visit_u128
        deserialize_f32 visit_f32
        deserialize_f64 visit_f64
        deserialize_char visit_char
    }

    not_self_describing! { deserialize_any deserialize_identifier deserialize_ignored_any }

    // Text and bytes are borrowed from the input. A visitor that keeps them copies only bytes that are
    // present, so a wrong length allocates nothing.

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        visitor.visit_borrowed_str(self.text()?)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        self.deserialize_str(visitor)
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        visitor.visit_borrowed_bytes(self.bytes()?)
    }

    fn deserialize_byte_buf<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        self.deserialize_bytes(visitor)
    }

    #[inline]
    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        match self.primitive::<u8>()? {
            0 => visitor.visit_none(),
            1 => self.nested(|source| visitor.visit_some(source)),
            byte => Err(DecodeError::Invalid(format!("expected 0 or 1 for an option, got {byte}"))),
        }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        visitor.visit_unit()
    }

    #[inline]
    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        self.nested(|source| visitor.visit_newtype_struct(source))
    }

    #[inline]
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        self.counted(|elements| visitor.visit_seq(elements))
    }

    #[inline]
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, DecodeError> {
        self.counted(|entries| visitor.visit_map(entries))
    }

    #[inline]
    fn deserialize_tuple<V: Visitor<'de>>(
        self,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        self.nested(|source| visitor.visit_seq(Elements { source, left: len, counted: false }))
    }

    #[inline]
    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        self.deserialize_tuple(len, visitor)
    }

    #[inline]
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        self.deserialize_tuple(fields.len(), visitor)
    }

    #[inline]
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        self.nested(|source| visitor.visit_enum(source))
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

impl<'de> EnumAccess<'de> for &mut Source<'de> {
    type Error = DecodeError;
    type Variant = Self;

    #[inline]
    fn variant_seed<V: DeserializeSeed<'de>>(
        self,
        seed: V,
    ) -> Result<(V::Value, Self), DecodeError> {
        let index: U32Deserializer<DecodeError> = self.primitive::<u32>()?.into_deserializer();
        Ok((seed.deserialize(index)?, self))
    }
}

impl<'de> VariantAccess<'de> for &mut Source<'de> {
    type Error = DecodeError;

    fn unit_variant(self) -> Result<(), DecodeError> {
        Ok(())
    }

    #[inline]
    fn newtype_variant_seed<T: DeserializeSeed<'de>>(
        self,
        seed: T,
    ) -> Result<T::Value, DecodeError> {
        seed.deserialize(self)
    }

    #[inline]
    fn tuple_variant<V: Visitor<'de>>(
        self,
        len: usize,
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        visitor.visit_seq(Elements { source: self, left: len, counted: false })
    }

    #[inline]
    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, DecodeError> {
        self.tuple_variant(fields.len(), visitor)
    }
}

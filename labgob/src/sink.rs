//! A serde serializer that refuses what [`Source`](crate::source::Source) could not read back.

use std::collections::BTreeSet;
use std::{fmt, mem};

use serde::ser::{self, Serialize, Serializer};

use crate::source::{MAX_DEPTH, MAX_EMPTY_ELEMENTS};
use crate::wire::Primitive;

/// The enum variants in a value, each as the names of the enum and of the variant.
pub type Variants = BTreeSet<(Name, Name)>;

/// Appends the encoding of `value` to `output`, and adds its variants to `variants`. The error describes what cannot be encoded.
pub(crate) fn write<T: Serialize + ?Sized>(
    value: &T,
    output: &mut Vec<u8>,
    variants: Option<&mut Variants>,
) -> std::result::Result<(), String> {
    let sink =
        Sink { output: mem::take(output), variants, depth_left: MAX_DEPTH, empty_elements: 0 };
    // The earlier values must survive a panic in `serialize`.
    let mut sink = mem::DropGuard::new(sink, |sink| *output = sink.output);
    value.serialize(&mut *sink).map_err(|refusal| refusal.to_string())
}

/// The output, and the state of the reader's limits.
struct Sink<'a> {
    /// Not a reference, through which the vector's length and address would be loaded again for each byte.
    output: Vec<u8>,
    variants: Option<&'a mut Variants>,
    depth_left: usize,
    empty_elements: usize,
}

/// Why a value cannot be encoded, and in which field. It is boxed to keep results small.
#[derive(Debug, thiserror::Error)]
#[error("{}{}", .0.0, .0.1.map_or_default(|(of, field)| format!(", in the field `{of}::{field}`")))]
struct Refusal(Box<(String, Option<(&'static str, &'static str)>)>);

type Result<T = ()> = std::result::Result<T, Refusal>;

impl ser::Error for Refusal {
    #[cold]
    fn custom<T: fmt::Display>(message: T) -> Refusal {
        Refusal(Box::new((message.to_string(), None)))
    }
}

#[cold]
fn refuse(message: fmt::Arguments<'_>) -> Refusal {
    ser::Error::custom(message)
}

impl<'a> Sink<'a> {
    /// Begins a value that contains others. `name` is that of a struct or variant.
    #[inline]
    fn nested<'s>(&'s mut self, name: &'static str) -> Result<Parts<'s, 'a>> {
        let Some(depth_left) = self.depth_left.checked_sub(1) else {
            return Err(refuse(format_args!("values nest deeper than {MAX_DEPTH} levels")));
        };
        self.depth_left = depth_left;
        Ok(Parts { name, counted: 0, start: self.output.len(), sink: self })
    }

    #[inline]
    fn variant<'s>(&'s mut self, of: Name, index: u32, name: Name) -> Result<Parts<'s, 'a>> {
        if let Some(variants) = &mut self.variants {
            variants.insert((of, name));
        }
        index.write(&mut self.output);
        self.nested(name)
    }

    #[inline]
    fn counted<'s>(&'s mut self, length: Option<usize>, hint: &str) -> Result<Parts<'s, 'a>> {
        let Some(counted) = length else {
            let rule = "the length of a sequence or map must be known before it is written";
            return Err(refuse(format_args!("{rule}{hint}")));
        };
        counted.write(&mut self.output);
        Ok(Parts { counted, ..self.nested("")? })
    }
}

/// The elements, entries or fields of a value that is being written.
struct Parts<'s, 'a> {
    sink: &'s mut Sink<'a>,
    name: &'static str,
    /// The number of parts, if the output includes it.
    counted: usize,
    /// The length of the output before the first part.
    start: usize,
}

impl Parts<'_, '_> {
    #[inline]
    fn only<T: Serialize + ?Sized>(self, value: &T) -> Result {
        value.serialize(&mut *self.sink)?;
        self.finish()
    }

    #[inline]
    fn finish(self) -> Result {
        self.sink.depth_left += 1;
        if self.counted > 0 && self.sink.output.len() == self.start {
            self.sink.empty_elements += self.counted;
            if self.sink.empty_elements > MAX_EMPTY_ELEMENTS {
                return Err(refuse(format_args!(
                    "more than {MAX_EMPTY_ELEMENTS} elements take no bytes"
                )));
            }
        }
        Ok(())
    }

    /// Adds a field's name to a refusal, unless an inner field has been named.
    #[cold]
    fn blame(&self, field: &'static str, mut refusal: Refusal) -> Refusal {
        refusal.0.1.get_or_insert((self.name, field));
        refusal
    }
}

/// Implements the traits for values whose parts have no names.
macro_rules! unnamed_parts {
    ($($trait:ident $($method:ident)*,)*) => {$(
        impl ser::$trait for Parts<'_, '_> {
            type Ok = ();
            type Error = Refusal;

            $(#[inline]
            fn $method<T: Serialize + ?Sized>(&mut self, value: &T) -> Result {
                value.serialize(&mut *self.sink)
            })*

            #[inline]
            fn end(self) -> Result {
                self.finish()
            }
        }
    )*};
}

unnamed_parts! {
    SerializeSeq serialize_element,
    SerializeTuple serialize_element,
    SerializeTupleStruct serialize_field,
    SerializeTupleVariant serialize_field,
    SerializeMap serialize_key serialize_value,
}

/// Implements the traits for values with named fields.
macro_rules! named_parts {
    ($($trait:ident)*) => {$(
        impl ser::$trait for Parts<'_, '_> {
            type Ok = ();
            type Error = Refusal;

            #[inline]
            fn serialize_field<T: Serialize + ?Sized>(&mut self, field: &'static str, value: &T) -> Result {
                value.serialize(&mut *self.sink).map_err(|refusal| self.blame(field, refusal))
            }

            fn skip_field(&mut self, field: &'static str) -> Result {
                let rule = "every field must be written, so remove `#[serde(skip_serializing_if)]`";
                Err(self.blame(field, refuse(format_args!("{rule}"))))
            }

            #[inline]
            fn end(self) -> Result {
                self.finish()
            }
        }
    )*};
}

named_parts! { SerializeStruct SerializeStructVariant }

/// Defines a method for each primitive type.
macro_rules! primitives {
    ($($serialize:ident $type:ident)*) => {$(
        #[inline]
        fn $serialize(self, value: $type) -> Result {
            value.write(&mut self.output);
            Ok(())
        }
    )*};
}

type Name = &'static str;

impl<'s, 'a> Serializer for &'s mut Sink<'a> {
    type Ok = ();
    type Error = Refusal;
    type SerializeSeq = Parts<'s, 'a>;
    type SerializeTuple = Parts<'s, 'a>;
    type SerializeTupleStruct = Parts<'s, 'a>;
    type SerializeTupleVariant = Parts<'s, 'a>;
    type SerializeMap = Parts<'s, 'a>;
    type SerializeStruct = Parts<'s, 'a>;
    type SerializeStructVariant = Parts<'s, 'a>;

    primitives! {
        serialize_i8 i8 serialize_i16 i16 serialize_i32 i32 serialize_i64 i64 serialize_i128 i128
        serialize_u8 u8 serialize_u16 u16 serialize_u32 u32 serialize_u64 u64 serialize_u128 u128
        serialize_bool bool serialize_f32 f32 serialize_f64 f64 serialize_char char
    }

    fn serialize_str(self, text: &str) -> Result {
        self.serialize_bytes(text.as_bytes())
    }

    #[inline]
    fn serialize_bytes(self, bytes: &[u8]) -> Result {
        bytes.len().write(&mut self.output);
        self.output.extend_from_slice(bytes);
        Ok(())
    }

    #[inline]
    fn serialize_none(self) -> Result {
        self.serialize_u8(0)
    }

    #[inline]
    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Result {
        self.output.push(1);
        self.nested("")?.only(value)
    }

    fn serialize_unit(self) -> Result {
        Ok(())
    }

    fn serialize_unit_struct(self, _: Name) -> Result {
        Ok(())
    }

    fn serialize_unit_variant(self, of: Name, index: u32, variant: Name) -> Result {
        self.variant(of, index, variant)?.finish()
    }

    #[inline]
    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, name: Name, value: &T) -> Result {
        self.nested(name)?.only(value)
    }

    #[inline]
    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        of: Name,
        index: u32,
        variant: Name,
        value: &T,
    ) -> Result {
        self.variant(of, index, variant)?.only(value)
    }

    #[inline]
    fn serialize_seq(self, length: Option<usize>) -> Result<Parts<'s, 'a>> {
        self.counted(length, "")
    }

    #[inline]
    fn serialize_map(self, length: Option<usize>) -> Result<Parts<'s, 'a>> {
        self.counted(length, " (`#[serde(flatten)]` makes such a map)")
    }

    #[inline]
    fn serialize_tuple(self, _: usize) -> Result<Parts<'s, 'a>> {
        self.nested("")
    }

    #[inline]
    fn serialize_tuple_struct(self, name: Name, _: usize) -> Result<Parts<'s, 'a>> {
        self.nested(name)
    }

    #[inline]
    fn serialize_struct(self, name: Name, _: usize) -> Result<Parts<'s, 'a>> {
        self.nested(name)
    }

    #[inline]
    fn serialize_tuple_variant(
        self,
        of: Name,
        index: u32,
        variant: Name,
        _: usize,
    ) -> Result<Parts<'s, 'a>> {
        self.variant(of, index, variant)
    }

    #[inline]
    fn serialize_struct_variant(
        self,
        of: Name,
        index: u32,
        variant: Name,
        _: usize,
    ) -> Result<Parts<'s, 'a>> {
        self.variant(of, index, variant)
    }

    fn is_human_readable(&self) -> bool {
        false
    }
}

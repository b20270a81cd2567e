//! Lists the types that a value contains, so that the scan can tell whether a `static` is mutable.

use std::collections::BTreeSet;

use syn::{Fields, GenericArgument, Generics, Item, PathArguments, Type, TypePath};

use super::Path;
use super::cfg::{Truth, is_compiled};
use crate::syntax::name_of;

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TypeNames {
    pub(crate) paths: BTreeSet<Path>,
    /// `true` if `paths` may be incomplete, because the value contains something that only the compiler can resolve.
    /// That can be a trait object, an associated type, a macro, or a field whose `cfg` is probably off during grading.
    pub(crate) has_opaque: bool,
}

impl TypeNames {
    pub(super) fn opaque() -> TypeNames {
        TypeNames { paths: BTreeSet::new(), has_opaque: true }
    }

    pub(super) fn of_type(ty: &Type) -> TypeNames {
        let mut found = TypeNames::default();
        found.add(ty, &BTreeSet::new());
        found
    }

    /// Returns the types contained in a struct, an enum or a type alias. For any other item, the result lists no types
    /// and has `has_opaque` set.
    pub(super) fn of_item(item: &Item) -> TypeNames {
        match item {
            Item::Struct(it) => {
                TypeNames::of_generic(&it.generics, field_types(&it.fields, Truth::True))
            }
            Item::Enum(it) => {
                let variants = it.variants.iter();
                let fields = variants
                    .flat_map(|variant| field_types(&variant.fields, is_compiled(&variant.attrs)));
                TypeNames::of_generic(&it.generics, fields.collect())
            }
            Item::Type(it) => TypeNames::of_generic(&it.generics, vec![(&it.ty, Truth::True)]),
            _ => TypeNames::opaque(),
        }
    }

    /// Lists the types in a generic item, except for its type parameters. Each use of the item lists the actual type
    /// arguments instead.
    fn of_generic<'a>(generics: &'a Generics, mut types: Vec<(&'a Type, Truth)>) -> TypeNames {
        let mut found = TypeNames::default();
        let mut parameters = BTreeSet::new();
        for parameter in generics.type_params() {
            // A `#[cfg]` attribute could remove this type parameter. Its name would then refer to an ordinary type,
            // which would be missing from the list.
            found.has_opaque |= !parameter.attrs.is_empty();
            parameters.insert(name_of(&parameter.ident));
            types.extend(parameter.default.as_ref().map(|(_, default)| (default, Truth::True)));
        }
        for (ty, is_present) in types {
            match is_present {
                Truth::False => {}
                Truth::Unlikely => found.has_opaque = true,
                Truth::Likely | Truth::True => found.add(ty, &parameters),
            }
        }
        found
    }

    fn add(&mut self, ty: &Type, parameters: &BTreeSet<String>) {
        match ty {
            Type::Array(it) => self.add(&it.elem, parameters),
            Type::Paren(it) => self.add(&it.elem, parameters),
            Type::Reference(it) => self.add(&it.elem, parameters),
            Type::Slice(it) => self.add(&it.elem, parameters),
            Type::Tuple(it) => it.elems.iter().for_each(|ty| self.add(ty, parameters)),
            Type::Path(it) => self.add_path(it, parameters),
            // A function pointer holds no data, whatever its signature.
            Type::FnPtr(_) | Type::Never(_) => {}
            _ => self.has_opaque = true,
        }
    }

    fn add_path(&mut self, ty: &TypePath, parameters: &BTreeSet<String>) {
        let segments = &ty.path.segments;
        let (Some(first), Some(last)) = (segments.first(), segments.last()) else { return };
        if first.ident == "Self" || parameters.contains(&name_of(&first.ident)) {
            self.has_opaque |= segments.len() > 1;
        } else {
            self.paths.insert(Path::of(&ty.path));
        }
        self.has_opaque |= ty.qself.is_some();

        if let PathArguments::AngleBracketed(arguments) = &last.arguments {
            for argument in &arguments.args {
                if let GenericArgument::Type(ty) = argument {
                    self.add(ty, parameters);
                }
            }
        }
    }
}

/// Returns the type of each field, and whether the field is compiled during grading.
fn field_types(fields: &Fields, is_owner_compiled: Truth) -> Vec<(&Type, Truth)> {
    fields
        .iter()
        .map(|field| (&field.ty, is_compiled(&field.attrs).min(is_owner_compiled)))
        .collect()
}

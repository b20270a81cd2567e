//! Lists the types that a value contains.

use std::collections::BTreeSet;

use syn::{Field, GenericArgument, Generics, Item, PathArguments, Type, TypePath};

use super::cfg::is_test_only;
use crate::syntax::name_of;

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TypeNames {
    /// The last segment of each type's path.
    pub(crate) names: BTreeSet<String>,
    /// It also contains a type that only the compiler knows: a trait object, an associated type or a macro.
    pub(crate) has_opaque: bool,
}

impl TypeNames {
    pub(super) fn opaque() -> TypeNames {
        TypeNames { names: BTreeSet::new(), has_opaque: true }
    }

    pub(super) fn of_type(ty: &Type) -> TypeNames {
        let mut found = TypeNames::default();
        found.add(ty, &BTreeSet::new());
        found
    }

    /// Returns the contents of a struct, an enum or an alias. Any other item is opaque.
    pub(super) fn of_item(item: &Item) -> TypeNames {
        match item {
            Item::Struct(it) => TypeNames::of_generic(&it.generics, field_types(&it.fields)),
            Item::Enum(it) => {
                let variants = it.variants.iter().filter(|variant| !is_test_only(&variant.attrs));
                let fields = variants.flat_map(|variant| &variant.fields);
                TypeNames::of_generic(&it.generics, field_types(fields))
            }
            Item::Type(it) => TypeNames::of_generic(&it.generics, vec![&it.ty]),
            _ => TypeNames::opaque(),
        }
    }

    /// Parameters are left out, because their arguments are listed wherever the type is used.
    fn of_generic<'a>(generics: &'a Generics, mut types: Vec<&'a Type>) -> TypeNames {
        let mut found = TypeNames::default();
        let mut parameters = BTreeSet::new();
        for parameter in generics.type_params() {
            // If `cfg` removes a parameter, its name means a real type.
            found.has_opaque |= !parameter.attrs.is_empty();
            parameters.insert(name_of(&parameter.ident));
            types.extend(parameter.default.as_ref().map(|(_, default)| default));
        }
        for ty in types {
            found.add(ty, &parameters);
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
            // A function holds no data, whatever its signature is.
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
            self.names.insert(name_of(&last.ident));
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

fn field_types<'a>(fields: impl IntoIterator<Item = &'a Field>) -> Vec<&'a Type> {
    fields.into_iter().filter(|field| !is_test_only(&field.attrs)).map(|field| &field.ty).collect()
}

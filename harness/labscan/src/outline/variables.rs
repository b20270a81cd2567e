//! Collects facts about variables and fields. The scan does no type inference, so it knows a type only if the
//! declaration spells it out.

use std::mem;
use std::sync::Arc;

use proc_macro2::Ident;
use syn::visit_mut::VisitMut as _;
use syn::{Expr, Field, Member, Pat, Type};

use super::{Code, Collector, Path};
use crate::syntax::name_of;

/// A variable or field that holds a value.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    Variable(String),
    /// A field, identified by name alone. Fields with the same name in different structs are not distinguished.
    Field(String),
    #[default]
    Unknown,
}

/// The information that a declaration gives about the type of a variable or a field.
#[derive(Debug)]
pub(crate) enum Origin {
    /// The path of the declared type, or of the function whose result initializes the variable.
    Path(Path),
    /// The type is the same as that of another variable or field, as in `let a = b.clone()`. `Copy(Place::Unknown)`
    /// means that the declaration says nothing about the type.
    Copy(Place),
}

impl Default for Origin {
    fn default() -> Origin {
        Origin::Copy(Place::Unknown)
    }
}

impl Place {
    pub(super) fn of(expression: &Expr) -> Place {
        match expression {
            Expr::Path(variable) => variable
                .path
                .get_ident()
                .map_or(Place::Unknown, |name| Place::Variable(name_of(name))),
            Expr::Field(syn::ExprField { member: Member::Named(name), .. }) => {
                Place::Field(name_of(name))
            }
            Expr::Reference(reference) => Place::of(&reference.expr),
            Expr::MethodCall(call) if call.method == "clone" => Place::of(&call.receiver),
            _ => Place::Unknown,
        }
    }
}

impl Collector {
    pub(super) fn bind_field(&mut self, field: &Field) {
        if let Some(name) = &field.ident {
            let origin = Arc::new(outer_type(&field.ty));
            self.add(name.span(), Code::Binding(Place::Field(name_of(name)), origin));
        }
    }

    pub(super) fn bind_variable(&mut self, name: &Ident) {
        let origin = Arc::clone(&self.origin);
        self.add(name.span(), Code::Binding(Place::Variable(name_of(name)), origin));
    }

    pub(super) fn bind_to_type(&mut self, pattern: &mut Pat, ty: &Type) {
        self.bind(pattern, outer_type(ty));
    }

    pub(super) fn bind_to_value(&mut self, pattern: &mut Pat, value: Option<&Expr>) {
        let origin = match value {
            Some(Expr::Call(call)) if let Expr::Path(callee) = &*call.func => {
                Origin::Path(Path::of(&callee.path))
            }
            _ => Origin::Copy(value.map_or(Place::Unknown, Place::of)),
        };
        self.bind(pattern, origin);
    }

    fn bind(&mut self, pattern: &mut Pat, origin: Origin) {
        // Each variable in a tuple pattern gets the origin of the whole tuple, so that both `tx` and `rx` in
        // `let (tx, rx) = bounded(1)` are recognized as channels. In any other destructuring pattern, the variables'
        // types are left unknown.
        let is_whole = matches!(pattern, Pat::Ident(_) | Pat::Tuple(_));
        let origin = if is_whole { origin } else { Origin::default() };
        let outer = mem::replace(&mut self.origin, Arc::new(origin));
        self.visit_pat_mut(pattern);
        self.origin = outer;
    }
}

/// Returns the outermost named type, ignoring references: `Receiver` for `&Receiver<u8>`.
fn outer_type(ty: &Type) -> Origin {
    match ty {
        Type::Reference(reference) => outer_type(&reference.elem),
        Type::Path(named) if named.qself.is_none() => Origin::Path(Path::of(&named.path)),
        _ => Origin::default(),
    }
}

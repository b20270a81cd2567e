//! Collects facts about variables and fields. The scan infers no types, so it knows only what a declaration spells out.

use std::collections::BTreeMap;
use std::mem;
use std::sync::Arc;

use proc_macro2::Ident;
use syn::visit_mut::VisitMut as _;
use syn::{Expr, ExprMethodCall, Field, Member, Pat, Type};

use super::{Code, Collector, Path};
use crate::syntax::name_of;

/// Where a value is kept.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    Variable(String),
    /// The field with this name in any struct.
    Field(String),
    Unknown,
}

/// What the value that a cell receives is computed from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Input {
    /// An initializer that uses no variable, as a `LazyLock` has.
    Initializer,
    /// Nothing but the function's parameters.
    Parameters,
    Other,
}

/// The variables of the current item.
#[derive(Default)]
pub(super) struct Variables {
    /// For each name, the position of the first fact that binds it.
    bound_at: BTreeMap<String, usize>,
    /// The position of the first fact after the parameters.
    parameters_end: usize,
    /// The origin of the variables in the current pattern.
    origin: Option<Arc<Path>>,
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
            _ => Place::Unknown,
        }
    }
}

impl Collector {
    pub(super) fn bind_field(&mut self, field: &Field) {
        if let Some(name) = &field.ident {
            let origin = outer_type(&field.ty).map(Arc::new);
            self.add(name.span(), Code::Binding(Place::Field(name_of(name)), origin));
        }
    }

    pub(super) fn bind_variable(&mut self, name: &Ident) {
        self.variables.bound_at.entry(name_of(name)).or_insert(self.facts.len());
        let origin = self.variables.origin.clone();
        self.add(name.span(), Code::Binding(Place::Variable(name_of(name)), origin));
    }

    pub(super) fn bind_to_type(&mut self, pattern: &mut Pat, ty: &Type) {
        self.bind(pattern, outer_type(ty));
    }

    pub(super) fn bind_to_value(&mut self, pattern: &mut Pat, value: Option<&Expr>) {
        let mut origin = None;
        if let Some(Expr::Call(call)) = value
            && let Expr::Path(callee) = &*call.func
        {
            origin = Some(Path::of(&callee.path));
        }
        self.bind(pattern, origin);
    }

    fn bind(&mut self, pattern: &mut Pat, origin: Option<Path>) {
        // A constructor may return a pair, as those of channels do. Other patterns take the value apart.
        let origin = origin.filter(|_| matches!(pattern, Pat::Ident(_) | Pat::Tuple(_)));
        let outer = mem::replace(&mut self.variables.origin, origin.map(Arc::new));
        self.visit_pat_mut(pattern);
        self.variables.origin = outer;
    }

    pub(super) fn end_parameters(&mut self) {
        self.variables.parameters_end = self.facts.len();
    }

    /// Records a call that may fill a `OnceLock`. The facts of its arguments begin at `first_fact`.
    pub(super) fn store(&mut self, call: &ExprMethodCall, first_fact: usize) {
        let is_lazy = call.method == "get_or_init";
        if !is_lazy && call.method != "set" {
            return;
        }
        let Some(target) = root(&call.receiver) else { return };

        let Variables { bound_at, parameters_end, .. } = &self.variables;
        let position = |path: &Path| match &path.names[..] {
            [name] if name == "self" => Some(0),
            [name] => bound_at.get(name).copied().filter(|position| *position < first_fact),
            _ => None,
        };
        // Each path in the arguments, with the position of its binding if it is a variable.
        let mut inputs = Vec::new();
        for fact in &self.facts[first_fact..] {
            match &fact.code {
                Code::Path(path, _) => inputs.push(position(path)),
                Code::Member { receiver: Some(_), .. } => inputs.push(None),
                _ => {}
            }
        }
        let is_parameter = |input: &Option<usize>| input.is_some_and(|at| at < *parameters_end);
        let input = if is_lazy && inputs.iter().all(Option::is_none) {
            Input::Initializer
        } else if !inputs.is_empty() && inputs.iter().all(is_parameter) {
            Input::Parameters
        } else {
            Input::Other
        };
        self.add(call.method.span(), Code::Store(target, input));
    }
}

/// Returns `Receiver` for `&Receiver<u8>`.
fn outer_type(ty: &Type) -> Option<Path> {
    match ty {
        Type::Reference(reference) => outer_type(&reference.elem),
        Type::Path(named) if named.qself.is_none() => Some(Path::of(&named.path)),
        _ => None,
    }
}

/// Returns `CELLS` for `CELLS.votes[0]`.
fn root(expression: &Expr) -> Option<Path> {
    match expression {
        Expr::Field(field) => root(&field.base),
        Expr::Index(index) => root(&index.expr),
        Expr::Path(named) => Some(Path::of(&named.path)),
        _ => None,
    }
}

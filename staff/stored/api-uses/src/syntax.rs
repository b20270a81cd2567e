//! Prints rustdoc's types, bounds and generics as source code that compiles in another crate.

use rustdoc_types::PreciseCapturingArg::{Lifetime, Param};
use rustdoc_types::{
    AssocItemConstraintKind, Crate, GenericArg, GenericArgs, GenericBound, GenericParamDef,
    GenericParamDefKind, Generics, Path, Term, TraitBoundModifier, Type, WherePredicate,
};

use crate::api::{Api, foreign_path};

/// The context in which a type is printed. Methods return `None` if a type has no name that we may use.
#[derive(Clone, Copy)]
pub struct Printer<'a> {
    pub api: &'a Api<'a>,
    pub krate: &'a Crate,
    /// The replacement for `Self`.
    pub this: &'a str,
    /// The replacement for elided lifetimes, if they need a name.
    pub elided: Option<&'a str>,
    /// Whether undocumented items may be named, as they must be if a documented signature uses them.
    pub names_hidden: bool,
}

/// The generic parameters and `where` predicates of a generated item.
#[derive(Clone, Default)]
pub struct Scope {
    pub params: Vec<String>,
    pub predicates: Vec<String>,
}

impl Scope {
    /// Returns `fn NAME<PARAMS>(INPUTS) -> OUTPUT where PREDICATES { BODY }`.
    pub fn function(&self, name: &str, inputs: &str, output: &str, body: &str) -> String {
        let (params, output) = (self.params(), prefixed(" -> ", output));
        format!("fn {name}{params}({inputs}){output}{} {{ {body} }}", self.where_clause())
    }

    pub fn params(&self) -> String {
        let mut params = self.params.clone();
        params.sort_by_key(|param| !param.starts_with('\''));
        angled(&params)
    }

    pub fn where_clause(&self) -> String {
        prefixed(" where ", &self.predicates.join(", "))
    }
}

impl Printer<'_> {
    pub fn type_(self, type_: &Type) -> Option<String> {
        Some(match type_ {
            Type::ResolvedPath(path) => self.path(path, Vec::new())?,
            Type::Generic(name) if name == "Self" => self.this.to_owned(),
            Type::Primitive(name) if name == "never" => "!".to_owned(),
            Type::Generic(name) | Type::Primitive(name) => name.clone(),
            Type::Tuple(types) if types.len() == 1 => format!("({},)", self.list(types)?),
            Type::Tuple(types) => format!("({})", self.list(types)?),
            Type::Slice(element) => format!("[{}]", self.type_(element)?),
            Type::Array { type_, len } => format!("[{}; {len}]", self.type_(type_)?),
            Type::ImplTrait(bounds) => format!("impl {}", self.bounds(bounds)?),
            Type::DynTrait(object) => {
                let mut bounds = each(&object.traits, |bound| {
                    Some(binder(&bound.generic_params) + &self.path(&bound.trait_, Vec::new())?)
                })?;
                bounds.extend(object.lifetime.as_deref().map(|name| self.lifetime(name)));
                format!("dyn {}", bounds.join(" + "))
            }
            Type::FunctionPointer(pointer) => {
                let inputs = pointer.sig.inputs.iter().map(|(_, input)| input);
                let signature = self.signature(inputs, pointer.sig.output.as_ref())?;
                format!("{}fn{signature}", binder(&pointer.generic_params))
            }
            Type::RawPointer { is_mutable, type_ } => {
                format!("*{} {}", if *is_mutable { "mut" } else { "const" }, self.pointee(type_)?)
            }
            Type::BorrowedRef { lifetime, is_mutable, type_ } => {
                let lifetime = lifetime.as_deref().map(|name| self.lifetime(name));
                let lifetime = lifetime.or(self.elided.map(str::to_owned)).map(|name| name + " ");
                let mutable = if *is_mutable { "mut " } else { "" };
                format!("&{}{mutable}{}", lifetime.unwrap_or_default(), self.pointee(type_)?)
            }
            Type::QualifiedPath { name, self_type, trait_, .. } => match (&**self_type, trait_) {
                (Type::Generic(_), _) | (_, None) => format!("{}::{name}", self.type_(self_type)?),
                (_, Some(trait_)) => {
                    let trait_ = self.path(trait_, Vec::new())?;
                    format!("<{} as {trait_}>::{name}", self.type_(self_type)?)
                }
            },
            Type::Infer | Type::Pat { .. } => return None,
        })
    }

    /// Prints a function's return type, or nothing if it has none.
    pub fn output(self, output: Option<&Type>) -> Option<String> {
        output.map_or(Some(String::new()), |output| self.type_(output))
    }

    fn pointee(self, type_: &Type) -> Option<String> {
        let text = self.type_(type_)?;
        let is_ambiguous =
            matches!(type_, Type::DynTrait(_) | Type::ImplTrait(_)) && text.contains('+');
        Some(if is_ambiguous { format!("({text})") } else { text })
    }

    fn list<'t>(self, types: impl IntoIterator<Item = &'t Type>) -> Option<String> {
        Some(each(types, |type_| self.type_(type_))?.join(", "))
    }

    fn lifetime(self, name: &str) -> String {
        self.elided.filter(|_| name == "'_").unwrap_or(name).to_owned()
    }

    /// Prints what follows `fn` or `Fn` in a type. Lifetimes that are elided there belong to that type.
    fn signature<'t>(
        self,
        inputs: impl IntoIterator<Item = &'t Type>,
        output: Option<&Type>,
    ) -> Option<String> {
        let inner = Printer { elided: None, ..self };
        Some(format!("({}){}", inner.list(inputs)?, prefixed(" -> ", &inner.output(output)?)))
    }

    /// Prints a path with its arguments, followed by additional `bindings` of associated types.
    pub fn path(self, path: &Path, bindings: Vec<String>) -> Option<String> {
        let definition = &self.krate.paths.get(&path.id)?.path;
        let name = if self.api.crates.contains_key(&*definition[0]) {
            let export = self.api.preferred(self.krate, path.id)?;
            (export.is_documented || self.names_hidden).then(|| export.path.clone())?
        } else {
            foreign_path(definition)
        };

        let mut arguments = Vec::new();
        match path.args.as_deref() {
            None => {}
            Some(GenericArgs::ReturnTypeNotation) => return None,
            Some(GenericArgs::Parenthesized { inputs, output }) => {
                return Some(name + &self.signature(inputs, output.as_ref())?);
            }
            Some(GenericArgs::AngleBracketed { args, constraints }) => {
                arguments = each(args, |argument| match argument {
                    GenericArg::Lifetime(name) => Some(self.lifetime(name)),
                    GenericArg::Type(type_) => self.type_(type_),
                    GenericArg::Const(constant) => Some(constant.expr.clone()),
                    GenericArg::Infer => None,
                })?;
                for constraint in constraints {
                    let binding = match &constraint.binding {
                        AssocItemConstraintKind::Equality(Term::Type(type_)) => {
                            format!(" = {}", self.type_(type_)?)
                        }
                        AssocItemConstraintKind::Equality(Term::Constant(_)) => return None,
                        AssocItemConstraintKind::Constraint(bounds) => {
                            format!(": {}", self.bounds(bounds)?)
                        }
                    };
                    arguments.push(format!("{}{binding}", constraint.name));
                }
            }
        }
        arguments.extend(bindings);
        Some(name + &angled(&arguments))
    }

    pub fn bounds(self, bounds: &[GenericBound]) -> Option<String> {
        let bounds = each(bounds, |bound| match bound {
            GenericBound::TraitBound { trait_, generic_params, modifier } => {
                let maybe = if *modifier == TraitBoundModifier::Maybe { "?" } else { "" };
                Some(binder(generic_params) + maybe + &self.path(trait_, Vec::new())?)
            }
            GenericBound::Outlives(name) => Some(self.lifetime(name)),
            GenericBound::Use(captured) => {
                let names =
                    captured.iter().map(|(Lifetime(name) | Param(name))| self.lifetime(name));
                Some(format!("use<{}>", names.collect::<Vec<_>>().join(", ")))
            }
        })?;
        Some(bounds.join(" + "))
    }

    /// Returns `outer`, extended by these generics.
    pub fn scope(self, outer: &Scope, generics: &Generics) -> Option<Scope> {
        let mut scope = outer.clone();
        for GenericParamDef { name, kind } in &generics.params {
            scope.params.push(match kind {
                // It stands for an argument of the form `impl Trait`.
                GenericParamDefKind::Type { is_synthetic: true, .. } => continue,
                GenericParamDefKind::Type { bounds, .. } => {
                    format!("{name}{}", prefixed(": ", &self.bounds(bounds)?))
                }
                GenericParamDefKind::Lifetime { outlives } => {
                    format!("{name}{}", prefixed(": ", &outlives.join(" + ")))
                }
                GenericParamDefKind::Const { type_, .. } => {
                    format!("const {name}: {}", self.type_(type_)?)
                }
            });
        }
        for predicate in &generics.where_predicates {
            scope.predicates.push(match predicate {
                WherePredicate::BoundPredicate { type_, bounds, generic_params } => {
                    let (type_, bounds) = (self.type_(type_)?, self.bounds(bounds)?);
                    format!("{}{type_}: {bounds}", binder(generic_params))
                }
                WherePredicate::LifetimePredicate { lifetime, outlives } => {
                    format!("{lifetime}: {}", outlives.join(" + "))
                }
                WherePredicate::EqPredicate { .. } => return None,
            });
        }
        Some(scope)
    }
}

/// Prints each of the items, or returns `None` if one cannot be printed.
pub fn each<I: IntoIterator>(
    items: I,
    print: impl FnMut(I::Item) -> Option<String>,
) -> Option<Vec<String>> {
    items.into_iter().map(print).collect()
}

/// Returns the names of generic parameters, to pass them on as arguments.
pub fn names<'a>(params: impl IntoIterator<Item = &'a GenericParamDef>) -> Vec<String> {
    params.into_iter().map(|param| param.name.clone()).collect()
}

/// Returns `<A, B>`, or nothing for an empty list.
pub fn angled(items: &[String]) -> String {
    if items.is_empty() { String::new() } else { format!("<{}>", items.join(", ")) }
}

/// Returns the text with a prefix, or nothing for an empty text.
pub fn prefixed(prefix: &str, text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("{prefix}{text}") }
}

fn binder(params: &[GenericParamDef]) -> String {
    prefixed("for", &angled(&names(params)))
}

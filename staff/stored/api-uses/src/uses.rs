//! Writes the code that uses each kind of item. `staff/stored/README.md` has an overview.

use std::collections::BTreeSet;

use rustdoc_types::{
    Attribute, Enum, Function, GenericParamDefKind, Generics, Id, Impl, Item, ItemEnum, Path,
    Struct, StructKind, Trait, Type, VariantKind,
};

use crate::api::{Api, Definition, Export, is_hidden};
use crate::syntax::{Printer, Scope, angled, each, names, prefixed};

/// Traits that the compiler implements, or that code cannot depend on.
const IGNORED_TRAITS: [&str; 8] = [
    "Drop",
    "Freeze",
    "RefUnwindSafe",
    "StructuralPartialEq",
    "TrivialClone",
    "Unpin",
    "UnsafeUnpin",
    "UnwindSafe",
];

/// Returns the lines that use the documented API.
pub fn all(api: &Api) -> BTreeSet<String> {
    let printer = |krate| Printer { api, krate, this: "Self", elided: None, names_hidden: true };
    let mut uses = Uses::default();
    for Export { path, definition, .. } in api.exports.iter().filter(|path| path.is_documented) {
        let alias = if path.contains("::") { "" } else { " as _" };
        uses.add(path, Some(format!("use {path}{alias};")));
        if let Some(Definition { krate, item }) = *definition {
            uses.item(printer(krate), path, item);
        }
    }
    for &krate in api.crates.values() {
        for item in krate.index.values().filter(|item| item.crate_id == 0 && !is_hidden(item)) {
            if let ItemEnum::Impl(block) = &item.inner {
                uses.impl_block(printer(krate), block);
            }
        }
    }
    uses.lines
}

#[derive(Default)]
struct Uses {
    lines: BTreeSet<String>,
}

impl Uses {
    fn add(&mut self, name: &str, code: Option<String>) {
        if let Some(code) = code {
            self.lines.insert(format!("/* {name} */ const _: () = {{ {code} }};"));
        } else {
            eprintln!("skipped `{name}`: it uses a type or trait that has no public name");
        }
    }

    fn item(&mut self, printer: Printer, path: &str, item: &Item) {
        let preferred = printer.api.preferred(printer.krate, item.id).map_or(path, |it| &it.path);
        match &item.inner {
            ItemEnum::Function(function) => {
                self.add(path, call(printer, &Scope::default(), Callee::Path(path), function));
            }
            ItemEnum::Constant { type_, .. } => self.add(path, constant(printer, type_, path)),
            ItemEnum::Static(value) => {
                let type_ = printer.type_(&value.type_);
                self.add(path, type_.map(|it| format!("fn f() -> &'static {it} {{ &{path} }}")));
            }
            ItemEnum::TypeAlias(alias) => {
                let target = printer.type_(&alias.type_);
                self.add(
                    path,
                    target.and_then(|it| same_type(printer, &alias.generics, path, &it)),
                );
            }
            ItemEnum::Struct(Struct { generics, .. }) | ItemEnum::Enum(Enum { generics, .. })
                if path != preferred =>
            {
                let target = applied(preferred, generics);
                let code = same_type(printer, generics, path, &target);
                self.add(&format!("{path} is {preferred}"), code);
            }
            ItemEnum::Struct(structure) => self.structure(printer, path, item, structure),
            ItemEnum::Enum(enumeration) => self.enumeration(printer, path, item, enumeration),
            ItemEnum::Trait(trait_) if path == preferred => self.trait_(printer, path, trait_),
            _ => {}
        }
    }

    fn structure(&mut self, printer: Printer, path: &str, item: &Item, structure: &Struct) {
        let this = applied(path, &structure.generics);
        let printer = Printer { this: &this, ..printer };
        let scope = printer.scope(&Scope::default(), &structure.generics);
        let Some(scope) = scope else { return self.add(path, None) };
        let fields = match &structure.kind {
            StructKind::Unit => Fields::unit(item),
            StructKind::Tuple(fields) => Fields::tuple(printer, item, fields),
            StructKind::Plain { fields, has_stripped_fields } => {
                Fields::named(printer, item, fields, *has_stripped_fields)
            }
        };
        for (name, type_) in &fields.documented {
            let code = printer.type_(type_).map(|type_| {
                let (input, output) = (format!("a: &{this}"), format!("*const {type_}"));
                scope.function("f", &input, &output, &format!("&raw const a.{name}"))
            });
            self.add(&format!("{path}.{name}"), code);
        }
        if fields.is_complete {
            self.add(
                &format!("{path} has no other field"),
                fields.construct(printer, &scope, path),
            );
        }
    }

    fn enumeration(&mut self, printer: Printer, path: &str, item: &Item, enumeration: &Enum) {
        let this = applied(path, &enumeration.generics);
        let printer = Printer { this: &this, ..printer };
        let scope = printer.scope(&Scope::default(), &enumeration.generics);
        let Some(scope) = scope else { return self.add(path, None) };
        let input = format!("a: {this}");

        let mut arms = Vec::new();
        for (name, item) in documented(printer, &enumeration.variants) {
            let ItemEnum::Variant(variant) = &item.inner else { continue };
            let fields = match &variant.kind {
                VariantKind::Plain => Fields::unit(item),
                VariantKind::Tuple(fields) => Fields::tuple(printer, item, fields),
                VariantKind::Struct { fields, has_stripped_fields } => {
                    Fields::named(printer, item, fields, *has_stripped_fields)
                }
            };
            let path = format!("{path}::{name}");
            let code = if fields.is_complete {
                fields.construct(printer, &scope, &path)
            } else {
                fields
                    .destructure(printer, &path)
                    .map(|body| scope.function("f", &input, "", &body))
            };
            self.add(&path, code);
            arms.push(format!("E::{name} {{ .. }} => {{}}"));
        }
        if is_exhaustive(item) && arms.len() == enumeration.variants.len() {
            let body = format!("use {path} as E; match a {{ {} }}", arms.join(" "));
            let code = scope.function("f", &input, "", &body);
            self.add(&format!("{path} has no other variant"), Some(code));
        }
    }

    fn trait_(&mut self, printer: Printer, path: &str, trait_: &Trait) {
        let bound = applied(path, &trait_.generics);
        let scope = printer.scope(&Scope::default(), &trait_.generics);
        let Some(scope) = scope else { return self.add(path, None) };

        let mut caller = scope.clone();
        caller.params.push(format!("This: {bound}"));
        for (name, item) in documented(printer, &trait_.items) {
            let printer = Printer { this: "This", ..printer };
            let member = format!("<This as {bound}>::{name}");
            let code = match &item.inner {
                ItemEnum::Function(method) => call(printer, &caller, Callee::Path(&member), method),
                ItemEnum::AssocConst { type_, .. } => printer.type_(type_).map(|type_| {
                    caller.function("f", "", "", &format!("let _: {type_} = {member};"))
                }),
                _ => continue,
            };
            self.add(&format!("{path}::{name}"), code);
        }

        // A second implementation would conflict with `impl<T> Trait for T`.
        let is_universal = trait_.implementations.iter().any(|id| {
            matches!(&printer.krate.index[id].inner, ItemEnum::Impl(block)
            if matches!(block.for_, Type::Generic(_))
                && printer.scope(&Scope::default(), &block.generics).is_some_and(|scope| {
                    !(scope.params() + &scope.where_clause()).contains(':')
                }))
        });
        if !is_universal {
            self.add(&format!("impl {path}"), implement(printer, &scope, &bound, trait_));
        }
        if trait_.is_dyn_compatible {
            let code = with_associated_types(printer, &scope, trait_).map(|(scope, types)| {
                let mut arguments = names(&trait_.generics.params);
                arguments.extend(types.iter().map(|name| format!("{name} = {name}_")));
                scope.function("f", &format!("a: &dyn {path}{}", angled(&arguments)), "", "")
            });
            self.add(&format!("dyn {path}"), code);
        }
    }

    /// Returns `None` if the block is not part of the documented API.
    fn impl_block(&mut self, printer: Printer, block: &Impl) -> Option<()> {
        if block.is_negative || block.blanket_impl.is_some() {
            return None;
        }
        let label = Printer { names_hidden: false, ..printer }.type_(&block.for_)?;
        // An `impl` header may elide a lifetime where a function's return type may not.
        let this = Printer { elided: Some("'any"), ..printer }.type_(&block.for_)?;
        let printer = Printer { this: &this, ..printer };
        let mut scope = printer.scope(&Scope::default(), &block.generics)?;
        scope.params.extend(this.contains("'any").then(|| "'any".to_owned()));

        if block.is_synthetic {
            // For `Send` and `Sync`, rustdoc omits the bounds that the type itself declares, except for `?Sized`.
            let declared =
                printer.scope(&Scope::default(), declared_generics(printer, &block.for_)?)?;
            let bounds = declared.params.into_iter().chain(declared.predicates);
            scope.predicates.extend(bounds.filter(|bound| {
                bound.contains(": ") && !bound.contains('?') && !bound.starts_with("const ")
            }));
        }
        match &block.trait_ {
            Some(trait_) => self.trait_impl(printer, scope, &label, trait_, block)?,
            None => self.inherent_impl(printer, &scope, &label, block),
        }
        Some(())
    }

    fn inherent_impl(&mut self, printer: Printer, scope: &Scope, label: &str, block: &Impl) {
        let path = label.split_once('<').map_or(label, |(path, _)| path);
        for (name, item) in documented(printer, &block.items) {
            let (label, member) =
                (format!("{path}::{name}"), format!("<{}>::{name}", printer.this));
            match &item.inner {
                ItemEnum::Function(function) => {
                    let first = function.sig.inputs.first().map(|(name, _)| &**name);
                    // A function that takes `this` documents a method behind `Deref`, as `ClientEnd::send` does.
                    if matches!(first, Some("self" | "this")) {
                        self.add(&label, call(printer, scope, Callee::Method(name), function));
                    }
                    if first != Some("self") {
                        self.add(&label, call(printer, scope, Callee::Path(&member), function));
                    }
                }
                ItemEnum::AssocConst { type_, .. } => {
                    self.add(&label, constant(printer, type_, &member));
                }
                _ => {}
            }
        }
    }

    /// Returns `None` if the trait is not part of the documented API.
    fn trait_impl(
        &mut self,
        printer: Printer,
        mut scope: Scope,
        label: &str,
        trait_: &Path,
        block: &Impl,
    ) -> Option<()> {
        let full_name = printer.path(trait_, Vec::new())?;
        let start = full_name.split('<').next()?.rfind(':')? + 1;
        let name = full_name[start..].trim_end_matches("<'de>");
        if IGNORED_TRAITS.contains(&name) {
            return None;
        }

        let strict = Printer { elided: Some("'any"), names_hidden: false, ..printer };
        let bindings = documented(printer, &block.items).filter_map(|(name, item)| {
            let ItemEnum::AssocType { type_, .. } = &item.inner else { return None };
            Some(format!("{name} = {}", strict.type_(type_.as_ref()?)?))
        });
        let output = format!("impl {}", strict.path(trait_, bindings.collect())?);
        if output.contains("'any") && !printer.this.contains("'any") {
            scope.params.push("'any".to_owned());
        }
        // Only a sized value can be returned, and `Mutex<T>` is unsized if `T` is.
        if scope.params.iter().chain(&scope.predicates).any(|bound| bound.contains('?')) {
            scope.predicates.push(format!("{}: Sized", printer.this));
        }
        let code = scope.function("f", &format!("a: {}", printer.this), &output, "a");
        self.add(&format!("{label}: {name}"), Some(code));
        Some(())
    }
}

/// Returns the generics of a struct or enum in the workspace.
fn declared_generics<'a>(printer: Printer<'a>, type_: &Type) -> Option<&'a Generics> {
    let Type::ResolvedPath(path) = type_ else { return None };
    match &printer.api.definition(printer.krate, path.id)?.item.inner {
        ItemEnum::Struct(Struct { generics, .. }) | ItemEnum::Enum(Enum { generics, .. }) => {
            Some(generics)
        }
        _ => None,
    }
}

/// The fields of a struct or an enum variant.
struct Fields<'a> {
    documented: Vec<(&'a str, &'a Type)>,
    shape: Shape,
    /// Whether another crate can construct a value from the documented fields.
    is_complete: bool,
}

enum Shape {
    Unit,
    Tuple,
    Named,
}

impl<'a> Fields<'a> {
    fn unit(owner: &Item) -> Self {
        Fields { documented: Vec::new(), shape: Shape::Unit, is_complete: is_exhaustive(owner) }
    }

    fn tuple(printer: Printer<'a>, owner: &Item, fields: &[Option<Id>]) -> Self {
        let public: Vec<Id> = fields.iter().flatten().copied().collect();
        let has_private = public.len() < fields.len();
        Fields { shape: Shape::Tuple, ..Fields::named(printer, owner, &public, has_private) }
    }

    fn named(printer: Printer<'a>, owner: &Item, public: &[Id], has_private: bool) -> Self {
        let documented: Vec<_> = documented(printer, public)
            .filter_map(|(name, item)| match &item.inner {
                ItemEnum::StructField(type_) => Some((name, type_)),
                _ => None,
            })
            .collect();
        let is_complete = is_exhaustive(owner) && !has_private && documented.len() == public.len();
        Fields { documented, shape: Shape::Named, is_complete }
    }

    fn construct(&self, printer: Printer, scope: &Scope, path: &str) -> Option<String> {
        let fields = || self.documented.iter().enumerate();
        let inputs =
            each(fields(), |(n, (_, type_))| Some(format!("a{n}: {}", printer.type_(type_)?)))?;
        let values = fields().map(|(n, (name, _))| match self.shape {
            Shape::Named => format!("{name}: a{n}"),
            Shape::Unit | Shape::Tuple => format!("a{n}"),
        });
        let values = values.collect::<Vec<_>>().join(", ");
        let body = match self.shape {
            Shape::Unit => path.to_owned(),
            Shape::Tuple => format!("{path}({values})"),
            Shape::Named => format!("{path} {{ {values} }}"),
        };
        Some(scope.function("f", &inputs.join(", "), printer.this, &body))
    }

    /// Returns statements that read the fields of the variant in `a`.
    fn destructure(&self, printer: Printer, path: &str) -> Option<String> {
        let reads = each(&self.documented, |(name, type_)| {
            let type_ = printer.type_(type_)?;
            Some(format!(
                " if let {path} {{ {name}: b, .. }} = &a {{ let _: *const {type_} = b; }}"
            ))
        })?;
        Some(format!("matches!(a, {path} {{ .. }});{}", reads.concat()))
    }
}

#[derive(Clone, Copy)]
enum Callee<'a> {
    Path(&'a str),
    /// Called as `value.method()`, so that a later release may move it behind `Deref`.
    Method(&'a str),
}

/// Returns a function that has the signature of `function`, and calls it.
fn call(printer: Printer, outer: &Scope, callee: Callee, function: &Function) -> Option<String> {
    let mut scope = printer.scope(outer, &function.generics)?;

    // An elided lifetime in a method's result is that of `self`. A free function has to say so.
    let borrows_self = matches!(function.sig.inputs.first(), Some((name, Type::BorrowedRef { lifetime: None, .. })) if name == "self");
    let with_self = Printer { elided: borrows_self.then_some("'this"), ..printer };
    if borrows_self {
        scope.params.insert(0, "'this".to_owned());
    }
    let inputs = each(function.sig.inputs.iter().enumerate(), |(n, (_, type_))| {
        Some(format!("a{n}: {}", if n == 0 { with_self } else { printer }.type_(type_)?))
    })?;
    let output = with_self.output(function.sig.output.as_ref())?;

    let explicit = function.generics.params.iter().filter(|param| {
        use GenericParamDefKind::{Const, Type};
        matches!(param.kind, Type { is_synthetic: false, .. } | Const { .. })
    });
    let turbofish = prefixed("::", &angled(&names(explicit)));
    let values: Vec<String> = (0..inputs.len()).map(|n| format!("a{n}")).collect();
    let body = match callee {
        Callee::Path(path) => format!("{path}{turbofish}({})", values.join(", ")),
        Callee::Method(name) => format!("a0.{name}{turbofish}({})", values[1..].join(", ")),
    };
    let constness = if function.header.is_const { "const " } else { "" };
    Some(format!("{constness}{}", scope.function("f", &inputs.join(", "), &output, &body)))
}

fn constant(printer: Printer, type_: &Type, path: &str) -> Option<String> {
    Some(format!("const C: {} = {path};", printer.type_(type_)?))
}

/// Returns an implementation of the trait that defines only the required items.
fn implement(printer: Printer, outer: &Scope, bound: &str, trait_: &Trait) -> Option<String> {
    let (mut scope, types) = with_associated_types(printer, outer, trait_)?;
    // With the parameter `X`, the compiler assumes the supertraits instead of checking them.
    scope.params.insert(0, "X".to_owned());
    if !trait_.bounds.is_empty() {
        scope.predicates.push(format!("Self: {}", printer.bounds(&trait_.bounds)?));
    }

    let mut items = Vec::new();
    for item in trait_.items.iter().map(|id| &printer.krate.index[id]) {
        let name = item.name.as_ref()?;
        items.push(match &item.inner {
            ItemEnum::AssocType { .. } => format!("type {name} = {name}_;"),
            ItemEnum::AssocConst { type_, value: None } => {
                format!("const {name}: {} = panic!();", printer.type_(type_)?)
            }
            ItemEnum::Function(Function { sig, generics, has_body: false, .. }) => {
                let inputs = each(&sig.inputs, |(name, type_)| {
                    let name = if name == "self" { name } else { "_" };
                    Some(format!("{name}: {}", printer.type_(type_)?))
                })?;
                let output = printer.output(sig.output.as_ref())?;
                let scope = printer.scope(&Scope::default(), generics)?;
                scope.function(name, &inputs.join(", "), &output, "loop {}")
            }
            _ => continue,
        });
    }
    let types = each(types, |name| Some(format!("{name}_,")))?.concat();
    let (params, predicates, items) = (scope.params(), scope.where_clause(), items.join(" "));
    Some(format!(
        "struct Own<X>(X); impl{params} {bound} for Own<(X,{types})>{predicates} {{ {items} }}"
    ))
}

/// Extends a scope by a parameter `Name_` for each associated type `Name`. Also returns the names.
fn with_associated_types<'a>(
    printer: Printer<'a>,
    outer: &Scope,
    trait_: &Trait,
) -> Option<(Scope, Vec<&'a str>)> {
    let (mut scope, mut types) = (outer.clone(), Vec::new());
    for (name, item) in documented(printer, &trait_.items) {
        if let ItemEnum::AssocType { bounds, .. } = &item.inner {
            scope.params.push(format!("{name}_: {}", printer.bounds(bounds)?));
            types.push(name);
        }
    }
    Some((scope, types))
}

/// Returns a function that compiles only if `path` names the type `target`.
fn same_type(printer: Printer, generics: &Generics, path: &str, target: &str) -> Option<String> {
    // The box allows unsized types, and the pointer rules out a coercion between them.
    let input = format!("a: *mut Box<{}>", applied(path, generics));
    let output = format!("*mut Box<{target}>");
    Some(printer.scope(&Scope::default(), generics)?.function("f", &input, &output, "a"))
}

/// Returns `path<A, B>` for an item with the generic parameters `A` and `B`.
fn applied(path: &str, generics: &Generics) -> String {
    format!("{path}{}", angled(&names(&generics.params)))
}

/// Returns the names and definitions of the members that are not hidden.
fn documented<'a>(printer: Printer<'a>, ids: &[Id]) -> impl Iterator<Item = (&'a str, &'a Item)> {
    let items = ids.iter().filter_map(move |id| printer.krate.index.get(id));
    items.filter(|item| !is_hidden(item)).filter_map(|item| Some((item.name.as_deref()?, item)))
}

fn is_exhaustive(item: &Item) -> bool {
    !item.attrs.contains(&Attribute::NonExhaustive)
}

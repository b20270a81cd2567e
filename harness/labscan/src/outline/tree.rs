//! Collects facts from a syntax tree.
//!
//! The tree is not changed. This uses `VisitMut` because only that trait passes all attributes of a node at once.

use std::mem;
use std::sync::Arc;

use proc_macro2::{Ident, TokenStream};
use syn::spanned::Spanned as _;
use syn::visit_mut::{self, VisitMut};
use syn::{Attribute, Expr, LitStr, StaticMutability, token};

use super::cfg::{Truth, is_compiled, is_off};
use super::tokens::{CFG_SELECT, Context};
use super::{Code, Collector, Gate, Item, Path, Static, TypeNames, Usage};
use crate::syntax::name_of;

/// Implements the visitor methods for the syntax nodes that `cfg` can remove. A `#[cfg(test)]` on any other kind of
/// node does not exempt the code from the scan.
macro_rules! removable {
    ($($visit:ident: $node:ident,)*) => {$(
        fn $visit(&mut self, node: &mut syn::$node) {
            self.removable(|this| visit_mut::$visit(this, node));
        }
    )*};
}

impl VisitMut for Collector {
    removable! {
        visit_arm_mut: Arm,
        visit_expr_mut: Expr,
        visit_field_mut: Field,
        visit_field_pat_mut: FieldPat,
        visit_field_value_mut: FieldValue,
        visit_file_mut: File,
        visit_foreign_item_mut: ForeignItem,
        visit_generic_param_mut: GenericParam,
        visit_local_mut: Local,
        visit_named_arg_mut: NamedArg,
        visit_pat_type_mut: PatType,
        visit_stmt_macro_mut: StmtMacro,
        visit_trait_item_mut: TraitItem,
        visit_variant_mut: Variant,
    }

    /// Applies a node's `cfg` conditions to the current scope, and collects facts from its attributes. The conditions
    /// cover the whole node, because `syn` visits a node's attributes before its other children.
    fn visit_attributes_mut(&mut self, attributes: &mut Vec<Attribute>) {
        if mem::take(&mut self.at_removable_node) {
            self.enter_condition(is_compiled(attributes));
        }
        for attribute in attributes {
            self.attribute(&attribute.meta);
        }
    }

    fn visit_item_mut(&mut self, item: &mut syn::Item) {
        self.removable(|this| {
            if let syn::Item::Macro(syn::ItemMacro { ident: Some(name), .. }) = item {
                Arc::make_mut(&mut this.scope).definition = Some(name_of(name).into());
            }
            visit_mut::visit_item_mut(this, item);
            this.declare(item);
            this.check_encoding(item);
        });
    }

    fn visit_impl_item_mut(&mut self, item: &mut syn::ImplItem) {
        self.removable(|this| {
            this.enter_block();
            visit_mut::visit_impl_item_mut(this, item);
            // Record an associated type as a value, not as a type. It can only be named through its owner, so it does
            // not add a type name to the module.
            if let syn::ImplItem::Const(syn::ImplItemConst { ident, .. })
            | syn::ImplItem::Type(syn::ImplItemType { ident, .. }) = item
            {
                this.define(ident, Item::Value);
            }
        });
    }

    fn visit_pat_ident_mut(&mut self, pattern: &mut syn::PatIdent) {
        self.add(pattern.ident.span(), Code::Variable(name_of(&pattern.ident)));
        visit_mut::visit_pat_ident_mut(self, pattern);
    }

    fn visit_item_mod_mut(&mut self, module: &mut syn::ItemMod) {
        self.visit_attributes_mut(&mut module.attrs);
        self.define(&module.ident, Item::Module { is_inline: module.content.is_some() });
        if let Some((_, items)) = &mut module.content {
            self.enter_module(&module.ident);
            for item in items {
                self.visit_item_mut(item);
            }
        }
    }

    fn visit_block_mut(&mut self, block: &mut syn::Block) {
        self.scoped(|this| {
            this.enter_block();
            visit_mut::visit_block_mut(this, block);
        });
    }

    fn visit_signature_mut(&mut self, signature: &mut syn::Signature) {
        self.define(&signature.ident, Item::Value);
        self.enter_function();
        if let syn::Safety::Unsafe(keyword) = signature.safety {
            self.unsafety(Some(keyword));
        }
        visit_mut::visit_signature_mut(self, signature);
    }

    fn visit_expr_unsafe_mut(&mut self, block: &mut syn::ExprUnsafe) {
        visit_mut::visit_expr_unsafe_mut(self, block);
        self.unsafety(Some(block.unsafe_token));
    }

    fn visit_expr_if_mut(&mut self, branch: &mut syn::ExprIf) {
        self.visit_attributes_mut(&mut branch.attrs);
        self.visit_expr_mut(&mut branch.cond);
        self.scoped(|this| {
            // The body of `if cfg!(test)` never runs during grading, but the scan cannot skip it. The body is still
            // compiled, so an `impl` inside it takes effect.
            if let Expr::Macro(condition) = &*branch.cond
                && is_off(&condition.mac)
            {
                this.enter_gate(Gate::Unclear);
            }
            this.visit_block_mut(&mut branch.then_branch);
        });
        if let Some((_, otherwise)) = &mut branch.else_branch {
            self.visit_expr_mut(otherwise);
        }
    }

    fn visit_expr_call_mut(&mut self, call: &mut syn::ExprCall) {
        self.visit_attributes_mut(&mut call.attrs);
        match &mut *call.func {
            Expr::Path(it) if it.qself.is_none() && it.attrs.is_empty() => {
                self.path_with_arguments(&mut it.path, Usage::Call);
            }
            callee => self.visit_expr_mut(callee),
        }
        for argument in &mut call.args {
            self.visit_expr_mut(argument);
        }
    }

    fn visit_expr_method_call_mut(&mut self, call: &mut syn::ExprMethodCall) {
        self.visit_attributes_mut(&mut call.attrs);
        self.visit_expr_mut(&mut call.receiver);
        self.member(&call.method, call.args.is_empty());
        if let Some(turbofish) = &mut call.turbofish {
            self.visit_angle_bracketed_generic_arguments_mut(turbofish);
        }
        for argument in &mut call.args {
            self.visit_expr_mut(argument);
        }
    }

    fn visit_member_mut(&mut self, member: &mut syn::Member) {
        if let syn::Member::Named(name) = member {
            self.member(name, false);
        }
    }

    fn visit_path_mut(&mut self, path: &mut syn::Path) {
        self.path_with_arguments(path, Usage::Other);
    }

    fn visit_macro_mut(&mut self, call: &mut syn::Macro) {
        let Some(name) = call.path.segments.last().map(|last| name_of(&last.ident)) else { return };
        // A macro call at module level generates items, and the macro may rewrite their attributes. A `#[cfg(test)]` in
        // the macro's arguments therefore does not prove that the code is excluded from the build.
        let may_be_rewritten =
            !self.scope.in_block && !matches!(&*name, "macro_rules" | "thread_local" | CFG_SELECT);
        if !is_harmless_call(&name, call) {
            self.path_with_arguments(&mut call.path, Usage::MacroCall);
        }
        self.scoped(|this| {
            this.enter_macro(&name);
            let context = Context { may_be_rewritten, ..Context::default() };
            this.read_tokens(call.tokens.clone(), |this, input| this.arguments(input, context));
        });
    }

    /// Handles syntax that `syn` keeps as raw tokens because it has no node type for it.
    fn visit_token_stream_mut(&mut self, tokens: &mut TokenStream) {
        // `syn` represents an empty statement (a lone `;`) as an empty token stream. Do not report that as unparsed.
        if !tokens.is_empty() {
            self.unparsed(tokens.span());
            self.tokens(tokens.clone(), Context::default());
        }
    }
}

impl Collector {
    fn removable(&mut self, visit: impl FnOnce(&mut Collector)) {
        self.at_removable_node = true;
        self.scoped(visit);
        self.at_removable_node = false;
    }

    fn declare(&mut self, item: &syn::Item) {
        match item {
            syn::Item::Use(it) => self.use_tree(&[], &it.tree, Usage::Import),
            syn::Item::ExternCrate(it) => self.extern_crate(it),
            syn::Item::Const(it) => self.define(&it.ident, Item::Value),
            syn::Item::Macro(syn::ItemMacro { ident: Some(name), .. }) => {
                self.define(name, Item::Macro);
            }
            syn::Item::Struct(syn::ItemStruct { ident, .. })
            | syn::Item::Enum(syn::ItemEnum { ident, .. })
            | syn::Item::Union(syn::ItemUnion { ident, .. })
            | syn::Item::Type(syn::ItemType { ident, .. }) => {
                self.define(ident, Item::Type(TypeNames::of_item(item)));
            }
            syn::Item::Trait(it) => {
                self.define(&it.ident, Item::Type(TypeNames::opaque()));
                self.unsafety(it.unsafety);
            }
            syn::Item::Impl(it) => self.unsafety(it.unsafety),
            syn::Item::ForeignMod(it) => {
                self.add(it.abi.extern_token.span, Code::Linkage("extern".to_owned()));
                self.unsafety(it.unsafety);
            }
            syn::Item::Static(it) => {
                self.define(&it.ident, Item::Value);
                let declaration = Static {
                    is_mut: !matches!(it.mutability, StaticMutability::None),
                    types: TypeNames::of_type(&it.ty),
                    has_literal_value: matches!(*it.expr, Expr::Lit(_)),
                };
                self.add(it.static_token.span, Code::Static(declaration));
            }
            _ => {}
        }
    }

    fn unsafety(&mut self, keyword: Option<token::Unsafe>) {
        if let Some(keyword) = keyword {
            self.add(keyword.span, Code::Unsafe);
        }
    }

    pub(super) fn member(&mut self, name: &Ident, is_bare_call: bool) {
        self.add(name.span(), Code::Member { name: name_of(name), is_bare_call });
    }

    fn path_with_arguments(&mut self, path: &mut syn::Path, usage: Usage) {
        if let Some(last) = path.segments.last() {
            self.add(last.ident.span(), Code::Path(Path::of(path), usage));
        }
        visit_mut::visit_path_mut(self, path);
    }
}

/// Returns `true` if a macro that is otherwise forbidden does no harm with these arguments.
fn is_harmless_call(name: &str, call: &syn::Macro) -> bool {
    name == "thread_local"
        && !call.tokens.is_empty()
        && call
            .parse_body::<syn::File>()
            .is_ok_and(|body| body.items.iter().all(is_harmless_thread_local))
        || name == "env" && names_package_variable(call.tokens.clone())
}

/// Returns `true` if this thread-local is probably removed by `cfg`, or is an immutable scalar such as a debug flag or
/// a log level. A harmless thread-local is still subject to the checks that apply to every `static`.
fn is_harmless_thread_local(item: &syn::Item) -> bool {
    const SCALARS: [&str; 8] = ["bool", "i32", "i64", "u8", "u16", "u32", "u64", "usize"];
    let syn::Item::Static(item) = item else { return false };
    let TypeNames { paths, has_opaque } = TypeNames::of_type(&item.ty);
    let is_scalar = !has_opaque && paths.iter().all(|path| SCALARS.contains(&path.last()));
    is_scalar || is_compiled(&item.attrs) <= Truth::Unlikely
}

/// Returns `true` if the argument of an `env!` call names one of Cargo's package variables, such as `CARGO_PKG_NAME`.
/// These have the same value in every build.
pub(super) fn names_package_variable(arguments: TokenStream) -> bool {
    let Ok(name) = syn::parse2::<LitStr>(arguments).map(|name| name.value()) else { return false };
    name.starts_with("CARGO_PKG_") || name == "CARGO_CRATE_NAME"
}

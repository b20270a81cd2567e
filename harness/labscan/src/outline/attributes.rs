//! Collects facts from attributes, including the string values that serde and bincode compile as code.

use std::path::{Component, Path};

use proc_macro2::Ident;
use quote::ToTokens as _;
use syn::parse::ParseStream;
use syn::spanned::Spanned as _;
use syn::{Expr, LitStr, Meta, Token};

use super::cfg::CfgAttr;
use super::tokens::Context;
use super::{Code, Collector, Gate};
use crate::syntax::{name_of, tokenize};

/// The attribute keys whose string values serde compiles as code.
const SERDE_CODE: &str =
    "with serialize_with deserialize_with default skip_serializing_if getter from try_from into
    remote bound serialize deserialize";

/// The attribute keys whose string values bincode compiles as code. Serde has `crate` too.
const BINCODE_CODE: &str =
    "borrow_decode_bounds bounds crate decode_bounds decode_context encode_bounds";

impl Collector {
    pub(super) fn attribute(&mut self, meta: &Meta) {
        if let Meta::NameValue(pair) = meta
            && pair.path.is_ident("doc")
            && matches!(pair.value, Expr::Lit(_))
        {
            return;
        }
        let Some(CfgAttr { condition, attributes }) = CfgAttr::of(meta) else {
            // In thiserror's `#[error]` and tracing's `#[instrument]`, the user chooses the argument names, so a name
            // such as `path` must not be treated as an attribute key.
            let name = meta.path().segments.last().map(|last| name_of(&last.ident));
            let in_attribute = !matches!(name.as_deref(), Some("error" | "instrument"));
            let context = Context { in_attribute, ..Context::default() };
            return self.tokens(meta.to_token_stream(), context);
        };
        self.scoped(|this| {
            this.enter_gate(condition.gate(Gate::Test));
            this.add(meta.path().span(), Code::Conditional);
            for meta in &attributes {
                this.attribute(meta);
            }
        });
    }

    /// Examines the identifier `key` in an attribute, and records a fact if it matters to the scan, as `path` and
    /// `no_mangle` do. `rest` holds the tokens after `key`, which may start with `= value`.
    pub(super) fn attribute_key(&mut self, key: &Ident, rest: ParseStream) {
        let name = name_of(key);
        let rest = rest.fork();
        let is_assigned = rest.peek(Token![=]) && rest.parse::<Token![=]>().is_ok();
        let literal = rest.parse::<LitStr>().ok();
        let value = || literal.as_ref().map(LitStr::value);
        let is_in = |keys: &str| is_assigned && keys.split_whitespace().any(|key| key == name);
        match &*name {
            "path" if is_assigned => {
                let is_local = value().is_some_and(|path| is_local_source(Path::new(&path)));
                self.add(key.span(), Code::PathAttribute { is_local });
            }
            "no_mangle" | "export_name" | "link_section" | "link" | "used" | "global_allocator" => {
                self.add(key.span(), Code::Linkage(format!("#[{name}]")));
            }
            _ if is_in(SERDE_CODE) => self.code_in_string(key, value()),
            // bincode does not resolve escapes, so it may see code where the string's value has a comment.
            _ if is_in(BINCODE_CODE) => {
                let has_escape = literal.to_token_stream().to_string().contains('\\');
                self.code_in_string(key, value().filter(|_| !has_escape));
            }
            _ => {}
        }
    }

    fn code_in_string(&mut self, key: &Ident, code: Option<String>) {
        // If we are already scanning the code in a string, do not parse another string inside it. Nested strings would
        // bypass the tokenizer's limit on nesting depth.
        let Some(code) = code.filter(|_| self.string_line.is_none()) else {
            return self.add(key.span(), Code::Unparsed(format!("the string after {key}")));
        };
        match tokenize(code.as_bytes()) {
            Ok(tokens) => {
                self.string_line = Some(key.span().start().line);
                self.tokens(tokens, Context::default());
                self.string_line = None;
            }
            Err(refusal) => self.add(key.span(), Code::Refused(refusal)),
        }
    }
}

fn is_local_source(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "rs")
        && path.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir))
}

//! Finds serde attributes that `labgob` cannot read back, and cannot notice while it writes either.

use proc_macro2::{Ident, TokenTree};
use syn::{Attribute, Fields, Item};

use super::{Code, Collector};

impl Collector {
    pub(super) fn check_encoding(&mut self, item: &Item) {
        match item {
            Item::Struct(item) => {
                self.check_tag(&item.ident, &item.attrs);
                self.check_fields(&item.ident, &item.fields);
            }
            Item::Enum(item) => {
                self.check_tag(&item.ident, &item.attrs);
                let mut skipped = None;
                for variant in &item.variants {
                    self.check_tag(&variant.ident, &variant.attrs);
                    self.check_fields(&variant.ident, &variant.fields);
                    if has(&variant.attrs, "skip") || has(&variant.attrs, "skip_deserializing") {
                        skipped = Some(&variant.ident);
                    } else if let Some(skipped) = skipped.take() {
                        self.unreadable(skipped, "is a skipped variant, so it must come last");
                    }
                }
            }
            _ => {}
        }
    }

    fn check_tag(&mut self, name: &Ident, attributes: &[Attribute]) {
        if has(attributes, "untagged") || has(attributes, "tag") {
            self.unreadable(name, "has `untagged` or `tag`. Remove the attribute");
        }
    }

    fn check_fields(&mut self, owner: &Ident, fields: &Fields) {
        for field in fields {
            if has(&field.attrs, "skip_serializing") != has(&field.attrs, "skip_deserializing") {
                let name = field.ident.as_ref().unwrap_or(owner);
                self.unreadable(name, "is skipped in only one direction. Use `#[serde(skip)]`");
            } else if field.ident.is_none() && has(&field.attrs, "skip_serializing_if") {
                self.unreadable(owner, "has `skip_serializing_if`. Remove the attribute");
            }
        }
    }

    fn unreadable(&mut self, name: &Ident, problem: &str) {
        self.add(name.span(), Code::Undecodable(format!("`{name}` {problem}")));
    }
}

fn has(attributes: &[Attribute], key: &str) -> bool {
    let lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    let mut tokens =
        lists.filter(|list| list.path.is_ident("serde")).flat_map(|list| list.tokens.clone());
    tokens.any(|token| matches!(token, TokenTree::Ident(name) if name == key))
}

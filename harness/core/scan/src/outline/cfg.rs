//! Evaluates `cfg` predicates for a grading build, in which `test` and `doc` are off and all other options are unknown.

use syn::ext::IdentExt as _;
use syn::parse::{Parse, ParseStream};
use syn::punctuated::Punctuated;
use syn::{Attribute, Ident, LitStr, Meta, Token, parenthesized, token};

/// The value of a predicate. In this order, `all` is the minimum and `any` the maximum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Truth {
    False,
    Unknown,
    True,
}

impl Parse for Truth {
    fn parse(input: ParseStream) -> syn::Result<Truth> {
        let name = Ident::parse_any(input)?.to_string();
        if input.parse::<Option<Token![=]>>()?.is_some() {
            input.parse::<LitStr>()?;
            return Ok(Truth::Unknown);
        }
        if !input.peek(token::Paren) {
            return Ok(match &*name {
                "test" | "r#test" | "doc" | "doctest" | "false" => Truth::False,
                "true" => Truth::True,
                _ => Truth::Unknown,
            });
        }
        let content;
        parenthesized!(content in input);
        let operands = operands(&content)?;
        Ok(match (&*name, &operands[..]) {
            ("all", _) => operands.into_iter().min().unwrap_or(Truth::True),
            ("any", _) => operands.into_iter().max().unwrap_or(Truth::False),
            ("not", [Truth::False]) => Truth::True,
            ("not", [Truth::True]) => Truth::False,
            _ => Truth::Unknown,
        })
    }
}

fn operands(input: ParseStream) -> syn::Result<Vec<Truth>> {
    Ok(input.parse_terminated(Truth::parse, Token![,])?.into_iter().collect())
}

/// `cfg_attr(condition, attributes..)`.
pub(super) struct CfgAttr {
    pub(super) condition: Truth,
    pub(super) attributes: Punctuated<Meta, Token![,]>,
}

impl CfgAttr {
    pub(super) fn of(meta: &Meta) -> Option<CfgAttr> {
        match meta {
            Meta::List(list) if list.path.is_ident("cfg_attr") => list.parse_args().ok(),
            _ => None,
        }
    }
}

impl Parse for CfgAttr {
    fn parse(input: ParseStream) -> syn::Result<CfgAttr> {
        let condition = input.parse()?;
        input.parse::<Token![,]>()?;
        Ok(CfgAttr { condition, attributes: Punctuated::parse_terminated(input)? })
    }
}

/// Returns `true` if grading never compiles code with these attributes.
pub(super) fn is_test_only(attributes: &[Attribute]) -> bool {
    attributes.iter().any(|attribute| removes_code(&attribute.meta))
}

fn removes_code(meta: &Meta) -> bool {
    match meta {
        // Not any path that ends in `test`: the compiler ignores `#[clippy::test]`.
        Meta::Path(path) => path.is_ident("test"),
        Meta::List(list) if list.path.is_ident("cfg") => {
            list.parse_args_with(operands).is_ok_and(|operands| operands == [Truth::False])
        }
        _ => CfgAttr::of(meta).is_some_and(|CfgAttr { condition, attributes }| {
            condition == Truth::True && attributes.iter().any(removes_code)
        }),
    }
}

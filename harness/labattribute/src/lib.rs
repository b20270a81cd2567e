//! Provides `labmain`'s `#[test]` attribute. Procedural macros must live in a separate crate.

use proc_macro::TokenStream;
use quote::quote;
use syn::{Attribute, Expr, ItemFn, Meta, MetaNameValue, parse_macro_input, parse_quote};

/// Marks a function as a test, like the built-in attribute. Supports `#[ignore]` and `#[should_panic]`.
#[proc_macro_attribute]
pub fn test(_arguments: TokenStream, item: TokenStream) -> TokenStream {
    let function = parse_macro_input!(item as ItemFn);
    register(function).unwrap_or_else(|error| error.into_compile_error().into())
}

fn register(mut function: ItemFn) -> syn::Result<TokenStream> {
    let ignored = take_text(&mut function.attrs, "ignore")?;
    let expected_panic = take_text(&mut function.attrs, "should_panic")?;
    let name = &function.sig.ident;
    let span = name.span().unwrap();
    let (line, start, end) = (span.line(), span.column(), span.end().column());
    let expanded = quote! {
        #function

        ::labmain::inventory::submit! {
            ::labmain::TestFn {
                path: concat!(module_path!(), "::", stringify!(#name)),
                file: file!(),
                line: #line,
                columns: #start..#end,
                ignored: #ignored,
                expected_panic: #expected_panic,
                function: || ::std::process::Termination::report(#name()),
            }
        }

        // Emit an empty function with the built-in attribute, so that editors show their "run test" button. The
        // compiler discards this function, because the binary does not use libtest.
        #[::core::prelude::v1::test]
        fn #name() {}
    };
    Ok(expanded.into())
}

/// Removes the attribute called `name`, and returns its text as an expression for the generated code. The expression is
/// `None` if there is no such attribute, and `Some("")` if the attribute has no text.
fn take_text(attributes: &mut Vec<Attribute>, name: &str) -> syn::Result<Expr> {
    let Some(position) = attributes.iter().position(|found| found.path().is_ident(name)) else {
        return Ok(parse_quote!(None));
    };
    let text = match attributes.remove(position).meta {
        Meta::Path(_) => parse_quote!(""),
        Meta::NameValue(pair) => pair.value,
        Meta::List(list) => list.parse_args::<MetaNameValue>()?.value,
    };
    Ok(parse_quote!(Some(#text)))
}

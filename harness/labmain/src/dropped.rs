//! Finds tests that the compiler dropped from this binary.
//!
//! Macros such as `#[test_case]` and `#[tokio::test]` expand to the built-in `#[test]` by its full path, which bypasses
//! `labmain`'s attribute. Without libtest, the compiler silently discards such functions, so they can only be found by
//! reading the source files.

use std::env::consts::FAMILY;
use std::fs;
use std::path::Path;

use labbase::Root;
use labrecord::rust_files;
use labsupervisor::arguments::Arguments;
use labsupervisor::terminal::{err, fit};
use syn::{Attribute, Item};

use crate::dispatch::{attribute_names, is_test_attribute};
use crate::exit::Result;
use crate::functions;

/// Returns an error if the command line selects a dropped test.
pub(crate) fn check(arguments: &Arguments) -> Result<()> {
    let registered = functions::all();
    let root = labrun::workspace();
    let mut folders = registered.iter().flat_map(|test| Path::new(test.file).ancestors().skip(1));
    let folder = folders.find(|folder| root.join(folder).join("main.rs").exists());
    // Parse the sources only if they mention a test macro. Few labs use one, and parsing takes longer than running a
    // short test.
    let Some(folder) =
        folder.map(|folder| root.join(folder)).filter(|folder| mentions_test_macro(folder))
    else {
        return Ok(());
    };

    for name in generated_tests(&items_in(&folder.join("main.rs")), &folder, "") {
        let cases = format!("{name}::");
        let is_kept =
            registered.iter().any(|test| test.name() == name || test.name().starts_with(&cases));
        let names_a_case = arguments.filters.iter().any(|filter| filter.starts_with(&cases));
        if is_kept || !arguments.selects(&name) && !names_a_case {
            continue;
        }
        let message = format!(
            "`{name}` cannot run: its attribute needs libtest, which a lab's test binary does not use. Call it \
             from a plain #[test] function, use #[rstest], or move it to a separate [[test]] target"
        );
        // The grader finds the tests with `--list`, so the listing must fail if the compiler dropped a graded test. An
        // ungraded test does not affect grading, so the listing only warns about it.
        if !arguments.has("list") || is_in_a_part(&name, &root) {
            return Err(message.into());
        }
        err(&fit(&format!("warning: {message}\n")));
    }
    Ok(())
}

fn is_in_a_part(test: &str, root: &Root) -> bool {
    labscan::manifest::read_all(root).is_ok_and(|labs| labs.iter().any(|lab| lab.is_named_by(test)))
}

/// Returns `true` if `path` names an attribute that generates tests, other than the plain `#[test]`.
fn is_test_macro(path: &str) -> bool {
    let name = path.rsplit("::").next().unwrap_or(path);
    path != "test" && (is_test_attribute(name) || name == "case")
}

fn mentions_test_macro(folder: &Path) -> bool {
    let mut texts = rust_files(folder).into_iter().flat_map(fs::read_to_string);
    texts.any(|text| attribute_names(&text).any(is_test_macro))
}

fn items_in(file: &Path) -> Vec<Item> {
    let parsed = fs::read_to_string(file).ok().and_then(|text| syn::parse_file(&text).ok());
    parsed.filter(|file| !is_conditional(&file.attrs)).map_or_default(|file| file.items)
}

/// Returns the full names of the functions in `items` that are marked with a test macro, including those in submodules.
/// `module` is the path prefix of the items' module, and `folder` contains the files of its submodules.
fn generated_tests(items: &[Item], folder: &Path, module: &str) -> Vec<String> {
    let mut tests = Vec::new();
    for item in items {
        match item {
            Item::Fn(function) if !is_conditional(&function.attrs) => {
                let mut paths = function.attrs.iter().map(|attribute| {
                    attribute
                        .path()
                        .segments
                        .iter()
                        .map(|segment| segment.ident.to_string())
                        .collect::<Vec<_>>()
                        .join("::")
                });
                if paths.any(|path| is_test_macro(&path)) {
                    tests.push(format!("{module}{}", function.sig.ident));
                }
            }
            Item::Mod(child) if !is_conditional(&child.attrs) => {
                let folder = folder.join(child.ident.to_string());
                let files = [folder.with_extension("rs"), folder.join("mod.rs")];
                let items = match &child.content {
                    Some((_, items)) => items,
                    None => &files.iter().flat_map(|file| items_in(file)).collect(),
                };
                tests.extend(generated_tests(
                    items,
                    &folder,
                    &format!("{module}{}::", child.ident),
                ));
            }
            _ => {}
        }
    }
    tests
}

/// Returns `true` if these attributes include a `cfg` that may exclude their item from this build.
fn is_conditional(attributes: &[Attribute]) -> bool {
    let mut conditions = attributes.iter().filter(|attribute| attribute.path().is_ident("cfg"));
    conditions.any(|cfg| {
        !cfg.parse_args::<syn::Ident>().is_ok_and(|name| name == "test" || name == FAMILY)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_attributes_that_generate_tests_count() {
        let code = format!(
            "#[rstest::fixture] fn a() {{}} #[test] fn b() {{}} #[tokio::test] fn c() {{}} #[case(3)] fn d() {{}}
             #[cfg({FAMILY})] #[test_case(3)] fn e() {{}} #[cfg(any())] #[test_case(3)] fn f() {{}}"
        );
        let items = syn::parse_file(&code).unwrap().items;
        assert_eq!(generated_tests(&items, Path::new(""), ""), ["c", "d", "e"]);
    }
}

//! Finds the tests of other programs in their sources, since building them all would take minutes.
//!
//! A test whose name a macro makes up is not found. `cargo test -p PACKAGE NAME` runs it.

use std::fs;
use std::path::{Path, PathBuf};

use labscan::manifest::Lab;
use labscan::syntax::{tokenize, with_parser_stack};
use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};
use syn::parse::discouraged::Speculative as _;
use syn::parse::{ParseStream, Parser as _};
use syn::{Attribute, Ident, Item, ItemMod, Token};

use super::cargo::Program;

/// A program, and the names of its tests.
pub(super) struct Listing {
    pub(super) program: Program,
    pub(super) tests: Vec<String>,
}

/// Returns the graded tests of a lab, and any others in their package.
pub(super) fn of_lab(root: &Path, lab: &Lab) -> Listing {
    let package = root.join(&lab.tests);
    let mut tests = Vec::new();
    for file in rust_files(&package).iter().filter(|file| !file.starts_with(package.join("src"))) {
        let top =
            file.ancestors().find(|folder| folder.join("main.rs").exists() || *folder == package);
        tests.extend(tests_in(file, top.unwrap_or(&package)));
    }
    Listing { program: Program::of_lab(lab), tests }
}

/// Returns those programs of a package that have tests: its library, and each file in its folder `tests`.
pub(super) fn of_package(root: &Path, folder: &str) -> Vec<Listing> {
    let listing =
        |target, tests| Listing { program: Program { folder: folder.to_owned(), target }, tests };
    let (src, tests) = (root.join(folder).join("src"), root.join(folder).join("tests"));
    let units = rust_files(&src).iter().flat_map(|file| tests_in(file, &src)).collect();

    let mut listings = vec![listing("--lib".to_owned(), units)];
    for file in rust_files(&tests).iter().filter(|file| file.parent() == Some(&tests)) {
        let name = file.file_stem().unwrap_or_default().display();
        listings.push(listing(format!("--test={name}"), tests_in(file, file)));
    }
    listings.retain(|listing| !listing.tests.is_empty());
    listings
}

/// Returns `true` if the first part of a lab still has a `todo!`.
pub(super) fn is_unwritten(root: &Path, lab: &Lab) -> bool {
    let files = lab.crates.iter().flat_map(|name| rust_files(&root.join(name).join("src")));
    let mut texts = files.flat_map(fs::read_to_string);
    texts.any(|text| {
        labrun::unwritten::todos(&text).iter().any(|(_, part, _)| *part == lab.parts[0])
    })
}

fn rust_files(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().flat_map(|entry| rust_files(&entry.path())).collect(),
        Err(_) if path.extension().is_some_and(|ending| ending == "rs") => vec![path.to_owned()],
        Err(_) => Vec::new(),
    }
}

/// Returns the tests in a file, whose module is named after its path below `top`.
fn tests_in(file: &Path, top: &Path) -> Vec<String> {
    let mut module = String::new();
    for name in &file.strip_prefix(top).unwrap_or(file).with_extension("") {
        if !["lib", "main", "mod"].iter().any(|nameless| name == *nameless) {
            module.extend([&name.to_string_lossy(), "::"]);
        }
    }
    let text = fs::read_to_string(file).unwrap_or_default();
    // Parsing is slow, and most files have no tests.
    if !attribute_names(&text).any(is_test_attribute) {
        return Vec::new();
    }
    with_parser_stack(|| {
        tokenize(text.as_bytes()).map_or_else(|_| Vec::new(), |code| tests_among(code, &module))
    })
}

fn tests_among(code: TokenStream, module: &str) -> Vec<String> {
    let mut tests = Vec::new();
    let read = |input: ParseStream| {
        input.call(Attribute::parse_inner)?;
        while !input.is_empty() {
            let ahead = input.fork();
            if let Ok(item) = ahead.parse() {
                input.advance_to(&ahead);
                tests.extend(tests_in_item(item, module));
            } else {
                tests.extend(tests_in_invalid_item(input, module)?);
            }
        }
        Ok(())
    };
    // The compiler reports syntax errors. The tests before one are still worth finding.
    let _ = read.parse2(without_bodies(code));
    tests
}

fn tests_in_item(item: Item, module: &str) -> Vec<String> {
    match item {
        Item::Fn(function) if marks_test(&function.attrs) => {
            vec![format!("{module}{}", function.sig.ident)]
        }
        Item::Mod(ItemMod { ident, content: Some((_, items)), .. }) => {
            let module = format!("{module}{ident}::");
            items.into_iter().flat_map(|item| tests_in_item(item, &module)).collect()
        }
        Item::Macro(call) if call.ident.is_none() => tests_among(call.mac.tokens, module),
        _ => Vec::new(),
    }
}

/// Reads the start of an item with a syntax error, or with a macro's own syntax, as in `proptest!`'s `fn f(n in 0..9)`.
fn tests_in_invalid_item(input: ParseStream, module: &str) -> syn::Result<Vec<String>> {
    let attributes = input.call(Attribute::parse_outer)?;
    input.parse::<syn::Visibility>()?;
    if input.parse::<Option<Token![mod]>>()?.is_some() {
        let module = format!("{module}{}::", input.parse::<Ident>()?);
        return Ok(input
            .parse::<Group>()
            .map(|body| tests_among(body.stream(), &module))
            .unwrap_or_default());
    }
    if marks_test(&attributes) && input.parse::<Option<Token![fn]>>()?.is_some() {
        return Ok(vec![format!("{module}{}", input.parse::<Ident>()?)]);
    }
    input.parse::<TokenTree>()?;
    Ok(Vec::new())
}

fn marks_test(attributes: &[Attribute]) -> bool {
    let mut names = attributes.iter().filter_map(|attribute| attribute.path().segments.last());
    names.any(|name| is_test_attribute(&name.ident.to_string()))
}

/// Returns the paths of the attributes in a source text, without parsing it.
pub(crate) fn attribute_names(text: &str) -> impl Iterator<Item = &str> {
    let attributes = text.split('#').filter_map(|rest| rest.strip_prefix('['));
    attributes.filter_map(|rest| rest.trim_start().split(['(', ']', ' ']).next())
}

/// Returns `true` for `test`, `rstest`, `test_case` and the like. The tests that these generate are in a module named
/// after the function, so its name selects them.
pub(crate) fn is_test_attribute(name: &str) -> bool {
    name.contains("test") || name.contains("quickcheck")
}

/// Empties all braces but those of modules and macros. They hold most of the code, and no test.
fn without_bodies(code: TokenStream) -> TokenStream {
    let mut tokens = Vec::new();
    for mut token in code {
        if let TokenTree::Group(group) = &mut token
            && group.delimiter() == Delimiter::Brace
        {
            let body = match &tokens[..] {
                [.., TokenTree::Ident(keyword), _] if keyword == "mod" => {
                    without_bodies(group.stream())
                }
                [.., TokenTree::Punct(bang)] if bang.as_char() == '!' => group.stream(),
                _ => TokenStream::new(),
            };
            *group = Group::new(Delimiter::Brace, body);
        }
        tokens.push(token);
    }
    tokens.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_are_found_under_any_test_attribute() {
        let scratch = tempfile::tempdir().unwrap();
        let file = scratch.path().join("source.rs");
        for (code, expected) in [
            ("#[test] #[ignore] pub fn a() {} fn helper() {} #[cfg(test)] fn b() {}", "a"),
            ("#[test_case(1 => 2; \"one\")] #[test_case(2)] fn a(n: u8) -> u8 { n }", "a"),
            ("#[fixture] fn f() {} #[rstest] #[case(1)] fn a(#[case] n: u8) {}", "a"),
            ("//! Docs\n#[tokio::test(start_paused = true)] async fn a() {}", "a"),
            ("mod x { #![cfg(test)] mod y { #[test] fn a() {} } } mod z;", "x::y::a"),
            ("proptest! { #![proptest_config(c())] #[test] fn a(n in 0..9) {} }", "a"),
            ("mod x { struct; #[test] fn a() { let } } #[test] fn b() {}", "x::a b"),
            ("// #[test] fn a() {}\nconst S: &str = \"#[test] fn b() {}\";", ""),
            (&format!("#[test] fn a(x: {}u8) {{}}", "&".repeat(100_000)), ""),
        ] {
            fs::write(&file, code).unwrap();
            assert_eq!(tests_in(&file, &file).join(" "), expected, "{code}");
        }
    }
}

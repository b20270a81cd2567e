//! Removes the harness's unit tests from a handout, since only maintainers run them.

use labworkspace::files::{Files, has_extension};
use proc_macro2::TokenStream;

/// Removes the test modules from the sources that `is_harness` accepts. This covers both an inline `tests` module at
/// the end of a file and test modules in separate files.
pub(super) fn remove(tree: &mut Files, is_harness: impl Fn(&str) -> bool) {
    let mut test_files = Vec::new();
    for (path, contents) in tree.iter_mut() {
        if !has_extension(path, "rs") || !is_harness(path) {
            continue;
        }
        let (rest, modules) = without_tests(&String::from_utf8_lossy(contents));
        let parent = ["/lib.rs", "/mod.rs", ".rs"].iter().find_map(|end| path.strip_suffix(end));
        test_files
            .extend(modules.iter().map(|module| format!("{}/{module}.rs", parent.unwrap_or(path))));
        *contents = rest.into_bytes();
    }
    tree.retain(|path, _| !test_files.contains(path));
}

/// Strips the test modules from a source file, which must be formatted with rustfmt. Returns the remaining source, and
/// the names of the test modules that are defined in separate files.
fn without_tests(source: &str) -> (String, Vec<String>) {
    let mut kept = String::new();
    let mut modules = Vec::new();
    let mut lines = source.split_inclusive('\n').peekable();
    while let Some(line) = lines.next() {
        let is_for_tests = line == "#[cfg(test)]\n" || line.starts_with("#[cfg(all(test, ");
        let Some(module) = lines.next_if(|next| is_for_tests && next.starts_with("mod ")) else {
            kept.push_str(line);
            continue;
        };
        if let Some((name, _)) = module["mod ".len()..].split_once(';') {
            modules.push(name.to_owned());
        } else {
            // Skip to the module's closing brace. A `}` line may be inside a string literal. Accept the line as the
            // module's end only if the text so far can be tokenized.
            let mut text = module.to_owned();
            lines.find(|line| {
                text.push_str(line);
                *line == "}\n" && text.parse::<TokenStream>().is_ok()
            });
        }
        // Avoid leaving two blank lines where the module was.
        if kept.ends_with("\n\n") && lines.peek().is_none_or(|next| *next == "\n") {
            kept.pop();
        }
    }
    (kept, modules)
}

#[cfg(test)]
mod tests {
    use labworkspace::fixtures::files;

    use super::*;

    #[test]
    fn only_the_tests_of_the_harness_are_removed() {
        let inline = "fn a() {}\n\n#[cfg(test)]\nmod tests {\n    const C: &str = \"{\n}\n\";\n}\n";
        let mut tree = files([
            ("h/src/lib.rs", "mod a;\n\n#[cfg(test)]\nmod slow_tests;\n\nuse a::a;\n"),
            ("h/src/a.rs", inline),
            ("h/src/slow_tests.rs", ""),
            ("raft/src/lib.rs", inline),
        ]);
        remove(&mut tree, |path| path.starts_with("h/"));
        let expected = files([
            ("h/src/lib.rs", "mod a;\n\nuse a::a;\n"),
            ("h/src/a.rs", "fn a() {}\n"),
            ("raft/src/lib.rs", inline),
        ]);
        assert_eq!(tree, expected);
    }
}

//! Checks the rows that pages copy from generated files, since plain Markdown cannot include a file.
//!
//! After the line `<!-- rows of NAME -->`, the next table or code block has the lines of `book/figures/NAME`.

use std::fs;

use labbase::Root;
use regex::Regex;

use crate::block::pages_and_documents;

/// Returns the pages whose rows are out of date. With `write`, it updates them instead.
pub(crate) fn check(root: &Root, write: bool) -> Vec<String> {
    let read = |name: &str| {
        let file = root.join("book/figures").join(name);
        fs::read_to_string(file).map_err(|error| format!("book/figures/{name}: {error}"))
    };
    let mut problems = Vec::new();
    for page in pages_and_documents(root) {
        let problem = match updated(&page.text, read) {
            Ok(text) if text == page.text => None,
            Ok(text) if write => {
                fs::write(root.join(&page.path), text).err().map(|e| e.to_string())
            }
            Ok(_) => Some("its rows are old; run `cargo run -p labbook -- rows --write`".into()),
            Err(problem) => Some(problem),
        };
        problems.extend(problem.map(|problem| format!("{}: {problem}", page.path)));
    }
    problems
}

fn updated(page: &str, read: impl Fn(&str) -> Result<String, String>) -> Result<String, String> {
    // The head of a code block or a table, and then the rows.
    let copy = Regex::new(r"<!-- rows of (\S+) -->\n\n(?:```.*\n|\|.*\n\|.*\n)((?:[^`\n].*\n)*)");
    let copy = copy.expect("a regular expression");
    if copy.find_iter(page).count() != page.matches("<!-- rows of ").count() {
        return Err("an empty line and a table or code block must follow `rows of`".into());
    }
    let mut text = String::new();
    let mut done = 0;
    for found in copy.captures_iter(page) {
        let rows = found.get(2).expect("the group is not optional");
        text.extend([&page[done..rows.start()], &read(&found[1])?]);
        done = rows.end();
    }
    Ok(text + &page[done..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_rows_are_replaced() {
        let page = |rows: &str| {
            format!(
                "<!-- rows of a -->\n\n| n |\n| - |\n{rows}\nText.\n<!-- rows of a -->\n\n```text\n{rows}```\n"
            )
        };
        let read = |_: &str| Ok("| 2 |\n| 3 |\n".to_owned());
        assert_eq!(updated(&page("| 1 |\n"), read), Ok(page("| 2 |\n| 3 |\n")));
        assert!(updated("<!-- rows of a -->\nText.\n", read).is_err());
    }
}

//! The counts that the README and `docs/figures.md` publish. `make mutants` updates them together with the tables.

use std::fs;

use anyhow::Result;
use labbase::Root;

use crate::mutant::Mutant;
use crate::table::{self, Counts};

const PAGES: [&str; 2] = ["README.md", "docs/figures.md"];

/// The end of the README's link, whose text is the total.
const TOTAL: &str = " bugs](docs/figures.md#known-bugs)";

/// Updates the pages. A course may have removed a page, a row or the link.
pub(crate) fn write(root: &Root, all: &[Mutant]) -> Result<()> {
    let counts = counts(root, all)?;
    for page in PAGES.map(|page| root.join(page)) {
        if let Ok(text) = fs::read_to_string(&page) {
            crate::write(&page, &updated(&text, &counts))?;
        }
    }
    Ok(())
}

/// Returns each folder of patches, with its counts.
fn counts<'a>(root: &Root, all: &'a [Mutant]) -> Result<Vec<(&'a str, Counts)>> {
    let of_folder = |all: &'a [Mutant]| {
        let home = all[0].lab.mutants.as_str();
        let matrix = fs::read_to_string(root.join(home).join("MATRIX.csv")).unwrap_or_default();
        Ok((home, table::counts(all, &matrix)?))
    };
    all.chunk_by(|a, b| a.lab.mutants == b.lab.mutants).map(of_folder).collect()
}

fn updated(page: &str, counts: &[(&str, Counts)]) -> String {
    let mut page = page.to_owned();
    for (home, Counts { caught, bugs, lowest_rate, hollow, correct }) in counts {
        let link = format!("/{home}/TABLE.md) |");
        if let Some(start) = page.find(&link).map(|at| at + link.len()) {
            let end = page[start..].find(['\r', '\n']).map_or(page.len(), |at| start + at);
            let cells = format!(" {caught} of {bugs} | {lowest_rate} % | {hollow} | {correct} |");
            page.replace_range(start..end, &cells);
        }
    }
    if let Some(end) = page.find(TOTAL)
        && let Some(start) = page[..end].rfind('[')
    {
        let caught: usize = counts.iter().map(|(_, counts)| counts.caught).sum();
        let bugs: usize = counts.iter().map(|(_, counts)| counts.bugs).sum();
        page.replace_range(start + 1..end, &format!("{caught} of the {bugs}"));
    }
    page
}

#[cfg(test)]
mod tests {
    use labworkspace::labs::Labs;

    use super::*;

    #[test]
    fn the_published_counts_are_current() -> Result<()> {
        let root = Root::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."));
        let all = Mutant::read_all(&root, &Labs::read(&root)?)?;
        let mut counts = counts(&root, &all)?;
        let pages = PAGES.map(|page| fs::read_to_string(root.join(page)).unwrap());
        for page in &pages {
            assert!(updated(page, &counts) == *page, "run `make mutants ONLY=` with any patch");
        }
        // The pages still have the wording that is looked for.
        for (_, counts) in &mut counts {
            counts.bugs = 1_000_000;
        }
        assert!(updated(&pages[0], &counts).contains("000000 bugs]("));
        assert!(updated(&pages[1], &counts).matches(" of 1000000 | ").count() >= 7);
        Ok(())
    }
}

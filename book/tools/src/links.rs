//! Checks that every link within the built book leads to an existing file, and to an existing anchor in it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use percent_encoding::percent_decode_str;
use regex::Regex;
use walkdir::WalkDir;

/// Returns the broken links of the pages in a folder. Links to other sites are not checked.
pub(crate) fn check(book: &Path) -> Vec<String> {
    let files = WalkDir::new(book).into_iter().flatten().map(walkdir::DirEntry::into_path);
    let pages = files.filter(|path| path.extension().is_some_and(|extension| extension == "html"));
    let page = |path: PathBuf| Some((path.canonicalize().ok()?, fs::read_to_string(path).ok()?));
    let pages: BTreeMap<PathBuf, String> = pages.filter_map(page).collect();
    if pages.is_empty() {
        return vec![format!("{} has no pages; `make book` builds it", book.display())];
    }
    let link = Regex::new(r#"\s(?:href|src)="([^"]*)""#).expect("a regular expression");
    let id = Regex::new(r#"\sid="([^"]*)""#).expect("a regular expression");
    let ids = |html| id.captures_iter(html).map(|found| found[1].to_owned()).collect();
    let ids: BTreeMap<&PathBuf, BTreeSet<String>> =
        pages.iter().map(|(path, html)| (path, ids(html))).collect();

    let mut problems = BTreeSet::new();
    for (path, html) in &pages {
        for found in link.captures_iter(html) {
            let target = found[1].replace("&amp;", "&");
            let elsewhere = ["http://", "https://", "mailto:", "data:", "javascript:"];
            if elsewhere.iter().any(|scheme| target.starts_with(scheme)) {
                continue;
            }
            let decoded = percent_decode_str(&target).decode_utf8_lossy();
            let (file, fragment) = decoded.split_once('#').unwrap_or((&decoded, ""));
            let file = file.split('?').next().unwrap_or_default();
            let to = if file.is_empty() { path.clone() } else { path.with_file_name(file) };
            let problem = match to.canonicalize() {
                Err(_) => "there is no such file",
                Ok(to)
                    if !fragment.is_empty()
                        && ids.get(&to).is_some_and(|ids| !ids.contains(fragment)) =>
                {
                    "the page has no such place"
                }
                Ok(_) => continue,
            };
            problems.insert(format!("{}: {target}: {problem}", path.display()));
        }
    }
    problems.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_links_are_found() {
        let scratch = tempfile::tempdir().unwrap();
        let book = scratch.path();
        for (page, html) in [
            ("en/x.html", r##"<a id="top"> <a href="#top"> <a href="#end"> <a href="z.html">"##),
            (
                "zh/y.html",
                r#"<a id="图-8"> <a href="../zh/y.html#%E5%9B%BE-8"> <a href="../en/x.html#8">
                <a href="https://raft.github.io/raft.pdf">"#,
            ),
        ] {
            let page = book.join(page);
            fs::create_dir_all(page.parent().unwrap()).unwrap();
            fs::write(page, html).unwrap();
        }
        let problems = check(book);
        let found: Vec<&str> = problems.iter().map(|p| p.rsplit('/').next().unwrap()).collect();
        let expected = [
            "x.html: #end: the page has no such place",
            "x.html: z.html: there is no such file",
            "x.html#8: the page has no such place",
        ];
        assert_eq!(found, expected);
    }
}

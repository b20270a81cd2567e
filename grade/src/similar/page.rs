//! The page that shows pairs side by side.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::Pair;
use crate::outputs::junit::escaped;

const HEAD: &str = r#"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Similar submissions</title>
<style>
body { font-family: sans-serif }
summary { cursor: pointer; padding: .3em }
div { display: grid; grid-template-columns: 1fr 1fr; gap: 1em }
pre { height: 80vh; overflow: auto; border: 1px solid #aaa; margin: 0 }
pre a { background: #fe9; color: inherit; text-decoration: none }
pre a:target { background: #fb5 }
</style>
<h1>Similar submissions</h1>
<p>Marked lines are in both submissions, and not in the skeleton. Click one to find it on the other side.</p>
"#;

pub(super) fn page(pairs: &[Pair]) -> Result<String, fmt::Error> {
    let mut html = HEAD.to_owned();
    for (n, pair) in pairs.iter().enumerate() {
        let open = if n == 0 { " open" } else { "" };
        writeln!(html, "<details{open}><summary>{}</summary><div>", escaped(&pair.title()))?;
        side(&mut html, n, pair, 0)?;
        side(&mut html, n, pair, 1)?;
        writeln!(html, "</div></details>")?;
    }
    Ok(html)
}

/// Writes the files of one work of the `n`-th pair that have shared code.
fn side(html: &mut String, n: usize, pair: &Pair, side: usize) -> fmt::Result {
    let (work, other) = (pair.works[side], pair.works[1 - side]);
    let id = |side: usize, file: usize, line: usize| format!("p{n}-{side}-{file}-{line}");
    let mut opposite = BTreeMap::new();
    for (file, prints) in other.prints.values().enumerate() {
        opposite.extend(prints.iter().map(|one| (one.hash, id(1 - side, file, one.lines.0))));
    }
    write!(html, "<pre>")?;
    for (file, (path, prints)) in work.prints.iter().enumerate() {
        let mut links = BTreeMap::new();
        for one in prints.iter().filter(|one| pair.shared.contains(&one.hash)) {
            links.extend((one.lines.0..=one.lines.1).map(|line| (line, &opposite[&one.hash])));
        }
        if links.is_empty() {
            continue;
        }
        writeln!(html, "\n<b>{}: {}</b>", escaped(&work.name), escaped(path))?;
        for (line, text) in (1..).zip(String::from_utf8_lossy(&work.files[path]).lines()) {
            let (id, text) = (id(side, file, line), escaped(text));
            match links.get(&line) {
                Some(to) => writeln!(html, r##"{line:>4} <a id="{id}" href="#{to}">{text}</a>"##)?,
                None => writeln!(html, "{line:>4} {text}")?,
            }
        }
    }
    writeln!(html, "</pre>")
}

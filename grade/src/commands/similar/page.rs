//! Renders the HTML report of `grade similar`, which shows each pair of similar submissions side by side.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};

use super::Pair;
use crate::outputs::html::{self, escaped};

const STYLE: &str = "\
summary { padding: .3em }
div { display: grid; grid-template-columns: 1fr 1fr; gap: 1em }
pre { height: 80vh }
pre a { background: var(--warn-back); color: inherit }
pre a:target { background: var(--bad-back) }
";

pub(super) fn head() -> String {
    html::head("Similar submissions", STYLE)
        + "<p>Marked lines are in both submissions, and not in the skeleton. Click one to find it on the other side.</p>\n"
}

/// Appends a section that shows `pairs`. `number` is the section's index on the page, which keeps its anchors unique.
pub(super) fn section(
    html: &mut String,
    number: usize,
    title: &str,
    pairs: &[Pair],
) -> fmt::Result {
    writeln!(html, "<h2>{}</h2>", escaped(title))?;
    for (n, pair) in pairs.iter().enumerate() {
        let open = if (number, n) == (0, 0) { " open" } else { "" };
        writeln!(html, "<details{open}><summary>{}</summary><div>", escaped(&pair.title()))?;
        let id = format!("p{number}-{n}");
        side(html, &id, pair, 0)?;
        side(html, &id, pair, 1)?;
        writeln!(html, "</div></details>")?;
    }
    Ok(())
}

/// Writes one side of a pair, showing only the files that contain shared code. Line anchors start with `prefix`.
fn side(html: &mut String, prefix: &str, pair: &Pair, side: usize) -> fmt::Result {
    let (work, other) = (pair.works[side], pair.works[1 - side]);
    let id = |side: usize, file: usize, line: usize| format!("{prefix}-{side}-{file}-{line}");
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

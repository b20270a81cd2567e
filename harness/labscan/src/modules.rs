//! Finds the files that the compiler reads, by following the `mod` declarations from each `lib.rs`.
//!
//! If this module misses a file, that file is neither scanned nor built. A bug here therefore cannot let unscanned code
//! into the build.

use std::collections::BTreeMap;

use crate::is_source_of;
use crate::outline::{Code, Fact, Gate, Item, Outlines, Usage};
use crate::work::{MAX_BYTES, Source, Sources};

/// Code that makes the compiler read another file.
pub(crate) struct Load {
    /// The two paths at which a module's file may be: `name.rs` and `name/mod.rs`. `None` if only the compiler can tell
    /// which file is read, as with `#[path]`, `include!` or a `mod` in a macro.
    pub(crate) paths: Option<[String; 2]>,
    pub(crate) gate: Gate,
}

/// Returns the files that the compiler reads for `crates`.
///
/// Each key is a path that the compiler looks for, and its value is the path of the submitted file. The two paths can
/// differ in letter case if the student's file system is case-insensitive.
pub(crate) fn needed(
    sources: &Sources,
    crates: &[&str],
    outlines: &mut Outlines,
) -> BTreeMap<String, String> {
    let by_lower_case: BTreeMap<String, &String> =
        sources.keys().map(|path| (path.to_ascii_lowercase(), path)).collect();
    let find = |path: &String| {
        let similar = || sources.get_key_value(*by_lower_case.get(&path.to_ascii_lowercase())?);
        sources.get_key_value(path).or_else(similar)
    };
    let mut needed = BTreeMap::new();
    for lab in crates {
        let mut open = vec![format!("{lab}/src/lib.rs")];
        let mut may_load_any = false;
        let mut bytes = 0;
        while let Some(path) = open.pop() {
            if let Some((handed_in_as, source)) = find(&path)
                && needed.insert(path.clone(), handed_in_as.clone()).is_none()
                && let Source::Text(text) = source
            {
                bytes += text.len();
                // The crate will be rejected as too large, so parsing more of it would waste time.
                if bytes > MAX_BYTES {
                    may_load_any = true;
                    break;
                }
                for load in loads(&path, text, outlines) {
                    may_load_any |= load.paths.is_none();
                    open.extend(load.paths.into_iter().flatten());
                }
            }
        }
        if may_load_any {
            let is_text = |source: &Source| matches!(source, Source::Text(_));
            let all =
                sources.iter().filter(|(path, source)| is_source_of(lab, path) && is_text(source));
            needed.extend(all.map(|(path, _)| (path.clone(), path.clone())));
        }
    }
    needed
}

/// Finds the places in `file` that make the compiler read another file, such as `mod name;` and `include!`.
pub(crate) fn loads(file: &str, text: &[u8], outlines: &mut Outlines) -> Vec<Load> {
    // Skip parsing if the file mentions neither `mod` nor `include`, which is true of most unit test files.
    if !["mod", "include"].iter().any(|word| has_word(text, word)) {
        return Vec::new();
    }
    let lab = file.split_once("/src/").map_or("", |(lab, _)| lab);
    let mut loads = Vec::new();
    for Fact { scope, code, .. } in outlines.get(file, text) {
        let in_macro = !scope.macros.is_empty();
        let may_load_any = match code {
            Code::Definition(name, Item::Module { is_inline: false }) => {
                let names: Vec<&str> = scope.module.split("::").skip(1).chain([&**name]).collect();
                let stem = format!("{lab}/src/{}", names.join("/"));
                let paths = [format!("{stem}.rs"), format!("{stem}/mod.rs")];
                loads.push(Load { paths: Some(paths), gate: scope.gate });
                in_macro
            }
            Code::Path(path, usage) if path.last() == "include" => {
                in_macro || matches!(usage, Usage::MacroCall | Usage::Import)
            }
            Code::PathAttribute { .. } => true,
            _ => false,
        };
        if may_load_any {
            loads.push(Load { paths: None, gate: scope.gate });
        }
    }
    loads
}

fn has_word(text: &[u8], word: &str) -> bool {
    let text = String::from_utf8_lossy(text);
    text.split(word).skip(1).any(|after| !after.starts_with(char::is_alphanumeric))
}

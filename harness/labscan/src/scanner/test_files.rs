//! Finds the files that only unit tests load. Grading neither scans nor builds them.

use std::collections::{BTreeMap, BTreeSet};

use crate::Files;
use crate::modules::loads;
use crate::outline::{Gate, Outlines, module_of};

/// Whether grading compiles a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Compiled {
    No,
    Perhaps,
    Yes,
}

/// Returns the files that grading may compile.
pub(super) fn compiled<'a>(
    files: &'a Files,
    outlines: &mut Outlines,
) -> BTreeMap<&'a str, Compiled> {
    // Whether a file with no plain `mod` declaration is compiled depends on the code that could load it, such as
    // `#[path]` or `include!`. The first pass finds that code, and the second classifies the files.
    let (_, loaders) = follow_modules(files, Compiled::Perhaps, outlines);
    let undeclared = match (loaders.first(), loaders.last()) {
        (None | Some(Compiled::Yes), _) => Compiled::Yes,
        (_, Some(Compiled::No)) => Compiled::No,
        _ => Compiled::Perhaps,
    };
    let (mut compiled, _) = follow_modules(files, undeclared, outlines);
    compiled.retain(|_, compiled| *compiled != Compiled::No);
    compiled
}

/// Follows the `mod` declarations to determine whether each file is compiled. If no `mod` declares a file, that file
/// gets the status `undeclared`.
///
/// Returns a map and a set. The map gives each file's status. The set holds the status of every construct that could
/// load an arbitrary file, such as an `include!` call.
fn follow_modules<'a>(
    files: &'a Files,
    undeclared: Compiled,
    outlines: &mut Outlines,
) -> (BTreeMap<&'a str, Compiled>, BTreeSet<Compiled>) {
    let mut parents_first = Vec::from_iter(files);
    parents_first.sort_by_cached_key(|(file, _)| module_of(file));

    let mut declared = BTreeMap::new();
    let mut compiled = BTreeMap::new();
    let mut loaders = BTreeSet::new();
    for (file, text) in parents_first {
        let is_root = !module_of(file).contains("::");
        let own = if is_root { Compiled::Yes } else { *declared.get(file).unwrap_or(&undeclared) };
        compiled.insert(file.as_str(), own);

        for load in loads(file, text, outlines) {
            let loaded = own.min(match load.gate {
                Gate::None => Compiled::Yes,
                Gate::TestInMacros(1..) | Gate::Unclear => Compiled::Perhaps,
                Gate::TestInMacros(0) | Gate::Test => Compiled::No,
            });
            if load.paths.is_none() {
                loaders.insert(loaded);
            }
            for path in load.paths.into_iter().flatten() {
                let known = declared.entry(path).or_insert(loaded);
                *known = loaded.max(*known);
            }
        }
    }
    (compiled, loaders)
}

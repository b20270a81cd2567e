//! Scans a submission's sources for code that could be used to cheat.
//!
//! A submission runs in the same process as the tester, so the operating system cannot prevent every way to cheat. For
//! example, all servers of a cluster could share a `static`. The scan looks for such code in the sources.
//!
//! The scan works in three steps:
//!
//! 1. Reduce each file to *facts*: what the file declares, imports and refers to (`outline.rs`).
//! 2. Resolve each path to a library item, by following the imports (`names`).
//! 3. Look up the rule for that item (`rules`).
//!
//! An item is allowed, flagged, forbidden or unknown. Allowed items are listed in `allowed.rs`, and under `allowed` in
//! each `lab.toml`. Flagged and forbidden items are listed in `forbidden.rs`. The scan is [sure](Certainty) only about
//! forbidden items. It reports flagged and unknown items for manual review, so it also finds tricks that we have not
//! thought of.
//!
//! Some verdicts depend on other files: whether a `static` can change (`statics`), and whether an import is used
//! (`imports`).
//!
//! The scan does not expand macros, so a clean result is not a proof. See "What cannot be stopped" in
//! `grade/README.md`.

mod checks;
mod hash_order;
mod imports;
mod library;
mod macros;
mod names;
mod program;
mod rules;
mod statics;
mod test_files;

use std::collections::BTreeSet;
use std::sync::Arc;

use proc_macro2::TokenStream;

use self::checks::Checks;
pub use self::hash_order::HashOrder;
use self::macros::Macros;
use self::names::{Meaning, Names};
use self::program::{Program, Site};
use self::rules::Rules;
use self::statics::Statics;
use self::test_files::Compiled;
pub use crate::finding::{Certainty, Finding, Kind, Objection};
use crate::manifest::Lab;
use crate::outline::{Code, End, Fact, Gate, Outlines};
use crate::{Files, is_source_of, simulated, syntax};

/// A source file that grading may compile. The file's test-only code is left out.
struct Source<'a> {
    file: &'a str,
    crate_name: &'a str,
    compiled: Compiled,
    facts: Vec<Fact>,
    names_std_path: bool,
}

impl Source<'_> {
    /// Returns `true` if grading is expected to compile the code that this fact describes.
    fn compiles(&self, fact: &Fact) -> bool {
        self.compiled == Compiled::Yes && fact.scope.gate == Gate::None
    }
}

fn read(files: &Files, mut outlines: Outlines) -> (Vec<Source<'_>>, Macros) {
    let mut sources = Vec::new();
    for (file, compiled) in test_files::compiled(files, &mut outlines) {
        let mut facts = outlines.take(file, &files[file]);
        facts.retain(|fact| fact.scope.gate != Gate::Test);
        let std_path = ["std", "path"].map(str::to_owned);
        let names_std_path = facts.iter().any(
            |fact| matches!(&fact.code, Code::Path(path, _) if path.names.starts_with(&std_path)),
        );
        let crate_name = file.split_once("/src/").map_or(file, |(name, _)| name);
        sources.push(Source { file, crate_name, compiled, facts, names_std_path });
    }
    let macros = Macros::of(&sources);
    for source in &mut sources {
        source.facts.retain(|fact| !macros.keep_test_mark(&fact.scope));
    }
    // If the submission defines a macro but never invokes it, the macro is probably dead code. The scan cannot skip the
    // body, because a library's macro could still invoke it. So mark the body as `Gate::Unclear`, which means "probably
    // not compiled".
    for Fact { scope, .. } in sources.iter_mut().flat_map(|source| &mut source.facts) {
        if scope.definition.as_deref().is_some_and(|name| macros.expansions(name).next().is_none())
        {
            Arc::make_mut(scope).gate = Gate::Unclear;
        }
    }
    (sources, macros)
}

fn facts<'a>(sources: &'a [Source]) -> impl Iterator<Item = &'a Fact> {
    sources.iter().flat_map(|source| &source.facts)
}

/// The results of a scan.
pub struct Report {
    /// The findings. Those that the scan is sure about come first.
    pub objections: Vec<Objection>,
    pub hash_order: HashOrder,
    /// The types and fields that `labgob` cannot read back, each with its line.
    pub undecodable: Vec<String>,
}

/// Scans a submission. Code that is never compiled, such as unit tests, is skipped.
pub fn report(files: &Files, labs: &[Lab]) -> Report {
    report_with(files, labs, Outlines::default())
}

/// Like [`report`], but reuses the files that have already been parsed.
pub(crate) fn report_with(files: &Files, labs: &[Lab], outlines: Outlines) -> Report {
    let (sources, macros) = &read(files, outlines);
    let crates = labs.iter().flat_map(|lab| &lab.crates).map(String::as_str);
    let supplied: Vec<&str> =
        crates.filter(|name| !files.keys().any(|file| is_source_of(name, file))).collect();
    let all_rules = Rules::new(labs, None, &supplied);
    let names = &Names::of(sources, macros, &all_rules);
    let program = &Program::new(sources, macros, names);
    let statics = &Statics::of(program);

    let mut objections = Vec::new();
    let mut crates: Vec<(Rules, &[Site])> = Vec::new();
    let same_crate = |a: &Site, b: &Site| a.source.crate_name == b.source.crate_name;
    let mut used = BTreeSet::new();
    for sites in program.sites.chunk_by(same_crate) {
        let rules = Rules::new(labs, Some(sites[0].source.file), &supplied);
        used.extend(imports::used(program, sites, &rules));
        crates.push((rules, sites));
    }
    let used = &used;
    for (rules, sites) in &crates {
        for site in *sites {
            let objections = &mut objections;
            Checks { site, rules, macros, names, statics, used, objections }.run();
        }
    }
    // Report a finding if name resolution hit its step limit. Otherwise a submission could hide any code by making the
    // scan give up.
    if names.is_exhausted() {
        let what = "too many modules and imports to follow";
        objections.push(Objection::new(
            sources[0].file,
            1,
            Kind::Unreadable,
            what,
            Certainty::Sure,
        ));
    }
    objections.sort();
    objections.dedup();
    let undecodable = program.sites.iter().filter_map(|Site { source, fact, .. }| {
        let Code::Undecodable(what) = &fact.code else { return None };
        Some(format!("{}:{}: {what}", source.file, fact.line))
    });
    Report { objections, hash_order: HashOrder::of(program), undecodable: undecodable.collect() }
}

/// Returns `true` if these files definitely cannot compile without the crate `library`.
pub(crate) fn needs(files: &Files, library: &str) -> bool {
    let library = library.replace('-', "_");
    let (sources, macros) = read(files, Outlines::default());
    let mut is_named = false;
    for fact in facts(&sources) {
        match &fact.code {
            // Return `false` if in doubt. A `cfg` may disable the code that uses the crate, or the submission may have
            // its own module with the crate's name.
            Code::Conditional => return false,
            Code::Definition(name, _) if *name == library => return false,
            Code::Path(path, usage) => {
                let is_alias = matches!(&path.end, End::Renamed(alias) if *alias == library);
                let is_nested = path.names[0] != library && path.names.contains(&library);
                if is_alias || is_nested {
                    return false;
                }
                let is_crate =
                    path.names[0] == library && (path.names.len() > 1 || usage.is_import());
                is_named |= is_crate && !macros.enclose(&fact.scope);
            }
            _ => {}
        }
    }
    is_named
}

/// Returns `true` if compiled code in these files may use the crate `library`.
pub(crate) fn mentions(files: &Files, library: &str) -> bool {
    let library = library.replace('-', "_");
    facts(&read(files, Outlines::default()).0).any(|fact| {
        matches!(&fact.code, Code::Path(path, usage)
            if path.names[0] == library && (path.names.len() > 1 || usage.is_import()))
    })
}

/// Finds the first line that names an item that the simulated `std` replaces. The result has the form
/// `raft/src/lib.rs:3 uses std::sync::Mutex`.
pub(crate) fn first_use_of_simulated_std(files: &Files) -> Option<String> {
    let (sources, macros) = &read(files, Outlines::default());
    let rules = Rules::new(&[], None, &[]);
    let names = Names::of(sources, macros, &rules);
    Program::new(sources, macros, &names).sites.iter().find_map(|site| {
        let mut items = site.meanings.iter().filter_map(Meaning::in_library);
        let item = items.find(|item| simulated::is_replaced(item))?;
        Some(format!("{}:{} uses {item}", site.source.file, site.fact.line))
    })
}

/// Returns the files that [`report`] scans. The build must contain only these files. Otherwise a macro could load a
/// skipped file, and unscanned code would be compiled.
pub fn scanned(files: &Files) -> Files {
    let compiled = test_files::compiled(files, &mut Outlines::default());
    compiled.into_keys().map(|file| (file.to_owned(), files[file].clone())).collect()
}

/// Splits a file into tokens. Returns `None` if it is not Rust, or is too large or too deeply nested.
pub fn tokens(source: &[u8]) -> Option<TokenStream> {
    syntax::tokenize(source).ok()
}

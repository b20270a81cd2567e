//! Gathers the *facts* of a whole submission: what each file declares, imports and refers to. Each Rust path in a fact
//! is resolved to the items that it may name. The result is the input to checks that span several files.

use super::Source;
use super::macros::Macros;
use super::names::{Meaning, Meanings, Names};
use crate::outline::{Code, Fact, Path, Scope, Usage};

pub(super) struct Program<'a> {
    pub(super) sources: &'a [Source<'a>],
    pub(super) macros: &'a Macros,
    pub(super) names: &'a Names<'a>,
    /// Every declaration, import and reference in `sources`, grouped by file.
    pub(super) sites: Vec<Site<'a>>,
}

/// A fact, and the file that it comes from.
pub(super) struct Site<'a> {
    pub(super) source: &'a Source<'a>,
    pub(super) fact: &'a Fact,
    /// If `fact` is a Rust path, the items that the path may refer to. Otherwise, empty.
    pub(super) meanings: Meanings,
}

impl<'a> Program<'a> {
    pub(super) fn new(sources: &'a [Source], macros: &'a Macros, names: &'a Names) -> Program<'a> {
        let mut program = Program { sources, macros, names, sites: Vec::new() };
        for source in sources {
            for fact in &source.facts {
                let meanings = match &fact.code {
                    Code::Path(_, Usage::Method) if !macros.enclose(&fact.scope) => Meanings::new(),
                    Code::Path(path, _) if !names.is_exhausted() => {
                        program.resolve(&fact.scope, path)
                    }
                    _ => Meanings::new(),
                };
                program.sites.push(Site { source, fact, meanings });
            }
        }
        program
    }

    pub(super) fn resolve(&self, scope: &Scope, path: &Path) -> Meanings {
        self.names.resolve(&scope.module, self.macros.enclose(scope), path)
    }
}

impl Site<'_> {
    /// Returns `true` if grading is expected to compile the code at this site.
    pub(super) fn is_compiled(&self) -> bool {
        self.source.compiles(self.fact)
    }

    /// Returns the paths of the library items that the code at this site may use. An import does not count as a use.
    pub(super) fn used_items(&self) -> impl Iterator<Item = &str> {
        let is_use = matches!(&self.fact.code, Code::Path(_, usage) if !usage.is_import());
        self.meanings.iter().filter(move |_| is_use).filter_map(Meaning::in_library)
    }
}

//! A lab's `mistakes.toml`: the most common mistakes, each with its patch in every design.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use anyhow::{Context as _, Result, bail, ensure};
use serde::Deserialize;

use crate::mutant::Mutant;

/// The name of the reference among the designs.
const REFERENCE: &str = "reference";

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    mistake: Vec<Mistake>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Mistake {
    pub(crate) what: String,
    /// The numbers of its patches.
    patches: Vec<String>,
    /// The designs that cannot have it, each with the reason.
    #[serde(default)]
    pub(crate) impossible: BTreeMap<String, String>,
}

impl Mistake {
    /// Reads the mistakes in a folder of patches. Not every lab lists any.
    pub(crate) fn read_all(home: &Path) -> Result<Vec<Mistake>> {
        let path = home.join("mistakes.toml");
        if !path.exists() {
            return Ok(Vec::new());
        }
        let read = || anyhow::Ok(toml::from_str::<File>(&fs::read_to_string(&path)?)?.mistake);
        read().with_context(|| path.display().to_string())
    }

    /// Returns its patch in each of the [`designs`], or `None` where it is impossible.
    pub(crate) fn by_design<'a>(&self, all: &'a [Mutant]) -> Result<Vec<Option<&'a Mutant>>> {
        let Mistake { what, patches, impossible } = self;
        let in_design = |design: &str| {
            let is_it = |mutant: &&Mutant| {
                mutant.design.as_deref().unwrap_or(REFERENCE) == design
                    && patches.contains(&mutant.number)
            };
            match (all.iter().find(is_it), impossible.contains_key(design)) {
                (None, false) => bail!("\"{what}\" has neither a patch nor a reason for {design}"),
                (patch, _) => Ok(patch),
            }
        };
        let cells = designs(all).into_iter().map(in_design).collect::<Result<Vec<_>>>()?;
        ensure!(
            patches.len() + impossible.len() == cells.len(),
            "\"{what}\" has more patches and reasons than there are designs"
        );
        Ok(cells)
    }
}

/// Returns the reference, and the other designs that the buggy ones among these patches name.
pub(crate) fn designs(all: &[Mutant]) -> Vec<&str> {
    let bugs = all.iter().filter(|mutant| mutant.is_buggy());
    let others: BTreeSet<&str> = bugs.filter_map(|mutant| mutant.design.as_deref()).collect();
    [REFERENCE].into_iter().chain(others).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_design_needs_one_patch_or_one_reason() {
        let all = [
            Mutant::sample("R1"),
            Mutant { design: Some("timers".into()), ..Mutant::sample("R2") },
        ];
        let patches = |text: &str| {
            let mistake: Mistake = toml::from_str(&format!("what = 'w'\n{text}")).unwrap();
            let cells = mistake.by_design(&all).map_err(|error| error.to_string());
            cells.map(|cells| cells.iter().flatten().count())
        };
        assert_eq!(patches("patches = ['R1', 'R2']"), Ok(2));
        assert_eq!(patches("patches = ['R1']\nimpossible.timers = 'why'"), Ok(1));
        assert!(patches("patches = ['R1']").unwrap_err().ends_with("a reason for timers"));
        assert!(patches("patches = ['R1', 'R2', 'R3']").unwrap_err().contains("more patches"));
    }
}

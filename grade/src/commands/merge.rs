//! The staff version of `grade merge`, which also combines the output folders of a sharded grading run.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, ensure};
use labstudent::commands::merge;
pub use labstudent::commands::merge::Options;

use crate::class::gradebook::Gradebook;
use crate::class::matching::folders;
use crate::class::matching::history::History;
use crate::class::reserved::MATCHES;
use crate::files::ledger::Ledger;
use crate::files::{read_json, replace_text, scratch, workspace};
use crate::grading::grader::Grading;
use crate::outputs::results::{Origin, Results};

pub fn run(options: &Options) -> Result<ExitCode> {
    if options.files.iter().any(|path| path.is_dir()) {
        return gradings(
            &options.files,
            options.out.as_ref().context("merging grading runs requires --out")?,
        );
    }
    merge::run(options)
}

fn gradings(shards: &[PathBuf], out: &Path) -> Result<ExitCode> {
    let grading_of = |folder: &Path| read_json::<Grading>(&folder.join("grading.json"));
    let grading = grading_of(&shards[0])?;
    let is_free = !out.join("grading.json").exists() || grading_of(out)? == grading;
    ensure!(is_free, "{} belongs to another grading run", out.display());
    let mut whole = Gradebook::read(&shards[0])?.unmarked();
    let mut graded = Vec::new();
    for shard in shards {
        let name = shard.display();
        ensure!(
            workspace::resolved(shard)? != workspace::resolved(out)?,
            "--out must not be one of the shards: {name}"
        );
        ensure!(
            grading_of(shard)? == grading,
            "{name} was graded with different sources, tests, policy or secret"
        );
        let part = Gradebook::read(shard)?;
        whole.merge(&part).with_context(|| name.to_string())?;
        graded.extend(
            part.rows.into_iter().filter_map(|row| row.marks.map(|_| (shard, row.submission))),
        );
    }
    check_notes(shards, &graded)?;
    Results::check(out, whole.sheet.as_ref())?;
    // Make the folder private, because `grading.json` contains the secret from which the seeds are derived.
    scratch::create_folder(out, 0o700)?;
    History::merge(&shards[0], out, &whole.rows)?;
    let settings = shards[0].join("grading.json");
    replace_text(&out.join("grading.json"), &std::fs::read_to_string(settings)?)?;
    if let Ok(table) = std::fs::read(shards[0].join(MATCHES)) {
        let ledger = Ledger::new(out);
        ledger.write(MATCHES, table)?;
        ledger.close()?;
    }
    let results = Results::new(out, whole, Some(&shards[0]))?;
    for (shard, name) in graded {
        results.copy(&name, shard)?;
    }
    results.close(Origin::Merge, None)
}

/// Fails if merging would miss a note from staff. `graded` pairs each submission with the shard that grades it.
fn check_notes(shards: &[PathBuf], graded: &[(&PathBuf, String)]) -> Result<()> {
    for (shard, submission) in graded {
        // A change to the class can move a submission to another shard.
        for other in shards.iter().filter(|other| other != shard) {
            for note in folders::notes(other, submission) {
                let (from, to) = (other.join(&note), shard.join(&note));
                ensure!(
                    std::fs::read(&from).ok() == std::fs::read(&to).ok(),
                    "{} is in a shard that no longer grades its submission; move it to {}",
                    from.display(),
                    to.display()
                );
            }
        }
    }
    Ok(())
}

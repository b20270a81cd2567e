//! Runs failing tests of buggy servers as a student would, and compares the block `happened` with the log of the run.

use std::fs;
use std::time::Duration;

use anyhow::{Result, ensure};
use labstudent::print::print;
use parking_lot::Mutex;

use super::log::Log;
use super::recordings::chosen;
use crate::mutant::Mutant;
use crate::sources::Sources;
use crate::{Options, write};

/// A run that takes longer with its log is left out.
const LIMIT: Duration = Duration::from_secs(5);

#[derive(Default)]
struct Counts {
    reports: usize,
    /// Runs without a report that quotes anything.
    missing: usize,
    confirmed: usize,
    unknown: usize,
    wrong: usize,
}

/// Prints each line that the log contradicts, and returns `true` if there is none. The output of each test stays in
/// `target/mutants/quotes`, with its log if they disagree.
pub(super) fn run(options: &Options, mutants: &[&Mutant], sources: &Sources) -> Result<bool> {
    let folder = std::path::absolute(options.place())?.join("quotes");
    fs::create_dir_all(&folder)?;
    let counts = Mutex::new(Counts::default());
    options.copy(sources)?.test_in_parallel(options.jobs(), mutants, |mutant, tests| {
        let tests = tests?.with("LAB_SHRINK", "no").with("LAB_WHEN", "no").with("LAB_LOG", "all");
        let failing = chosen(options, mutant, &tests)?;
        for ((test, seed), view) in failing.iter().zip(["no", "yes"]) {
            let name = format!("{}.view-{view}", mutant.id());
            let file = folder.join(format!("{name}.log"));
            let tests = tests.clone().with("LAB_SEED", seed).with("LAB_VIEW", view);
            let tests = tests.with("LAB_LOG_FILE", file.display()).with("COLUMNS", 9999);
            let records = tests.execute(&[test, "--exact"], LIMIT)?;
            write(&folder.join(format!("{name}.txt")), &fs::read_to_string(tests.output())?)?;

            let mut agrees = true;
            if let Some(happened) = records.first().and_then(|record| record.happened.as_ref()) {
                counts.lock().reports += 1;
                let log = Log::parse(&fs::read_to_string(&file)?);
                // A heading, which has no time, precedes the steps of the failed operation.
                let mut is_step = false;
                for line in happened.lines() {
                    is_step |= line.starts_with(char::is_alphabetic);
                    match if is_step { log.confirms_step(line) } else { log.confirms(line) } {
                        Some(true) => counts.lock().confirmed += 1,
                        Some(false) => {
                            counts.lock().wrong += 1;
                            agrees = false;
                            print(&format!("{name}: not in the log: {}\n", line.trim()));
                        }
                        None => counts.lock().unknown += 1,
                    }
                }
            } else {
                counts.lock().missing += 1;
            }
            if agrees {
                let _ = fs::remove_file(file);
            }
        }
        Ok(())
    })?;
    let Counts { reports, missing, confirmed, unknown, wrong } = counts.into_inner();
    ensure!(reports > 0, "no report quotes anything");
    print(&format!(
        "{wrong} lines of {reports} reports disagree with the log; {confirmed} agree, and it says nothing about \
         {unknown}. {missing} further runs passed, took too long, or quote nothing\n"
    ));
    Ok(wrong == 0)
}

//! Measures how many safety and persistence bugs of parts 3A to 3C the specification refuses, and whether it names the
//! conjunct that the bug violates. It reads the runs that `explain` has recorded.

use anyhow::{Context as _, Result};
use labspec::Conjunct;
use labstudent::print::print;

use crate::mutant::Mutant;
use crate::{Options, read_run};

/// Percentage of the bugs that must be refused.
const REFUSED: usize = 95;

/// Percentage of the refusals that must name the expected conjunct.
const NAMED: usize = 90;

/// Returns true if the specification is measured on this server.
pub(crate) fn covers(mutant: &Mutant) -> bool {
    matches!(&*mutant.part, "3A" | "3B" | "3C") && matches!(&*mutant.kind, "safety" | "persistence")
}

/// Returns the conjunct that a bug violates. Decide this from the patch, before you look at the refusal.
fn expected(mutant: &Mutant) -> Option<Conjunct> {
    Some(match mutant.number.trim_end_matches('b') {
        "R01" => Conjunct::NotVoted,
        "R04" | "R06" | "R08" | "R204" | "R228" => Conjunct::Elected,
        "R10" | "R11" | "R223" => Conjunct::VoteLogOk,
        "R25" => Conjunct::NewerTerm,
        "R26" => Conjunct::AppendTerm,
        "R41" | "R47" | "R48" => Conjunct::AppendLogOk,
        "R42" => Conjunct::Conflict,
        "R45" => Conjunct::Stored,
        "R46" | "R220" => Conjunct::CommitInRequest,
        "R50" => Conjunct::CommitTerm,
        "R52" => Conjunct::Agreed,
        "R54" | "R322" => Conjunct::Acknowledged,
        "R68" => Conjunct::LeaderAppends,
        "R70" => Conjunct::LeaderCommit,
        "R221" => Conjunct::ResponseTerm,
        "R79" | "R84" | "R88" | "R210" | "R211" => Conjunct::KeepsTerm,
        "R80" | "R82" | "R90" => Conjunct::KeepsVote,
        "R81" | "R87" | "R201" | "R202" => Conjunct::KeepsLog,
        // R71 and R78 are about what is applied, which the specification does not describe. They count as missed.
        _ => return None,
    })
}

/// Prints a line about each server. Returns true if both goals are met.
pub(crate) fn run(options: &Options, buggy: &[&Mutant]) -> Result<bool> {
    let (mut refused, mut named) = (0, 0);
    for mutant in buggy {
        let file = options.place().join(format!("explained/{}.html", mutant.id()));
        let outcome = labspec::check(&read_run(&file).context("`make explain` records the runs")?);
        let text = match &outcome.refusal {
            None => format!("MISSED in {} steps", outcome.steps),
            Some(refusal) if Some(refusal.conjunct) == expected(mutant) => {
                named += 1;
                refusal.to_string()
            }
            Some(refusal) => format!("UNEXPECTED {refusal}"),
        };
        refused += usize::from(outcome.refusal.is_some());
        print(&format!("{:<31} {text}\n", mutant.id()));
    }
    let all = buggy.len();
    print(&format!("\n{refused} of {all} are refused, {named} with the expected conjunct\n"));
    Ok(100 * refused >= REFUSED * all && 100 * named >= NAMED * refused)
}

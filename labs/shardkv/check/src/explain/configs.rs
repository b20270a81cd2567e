//! Failure reports for when `query` returns the wrong configuration.

use labrt::sim;
use labworld::Failure;
use labworld::text::at;
use shardapi::{Config, ConfigNum};

use crate::journal::{Journal, Turn};
use crate::picture::PUBLISHED;

pub(crate) fn invented_config(controller: &str, config: &Config) -> Failure {
    Failure::safety("query returns a configuration that nobody proposed")
        .expected(
            "query returns a configuration that was passed to init_config or change_config_to",
        )
        .observed(format!("{controller} got {} {}", config.encode(), at(sim::elapsed())))
        .hint("how a configuration is encoded and stored, and that it is published unchanged")
}

pub(crate) fn old_config(controller: &str, got: ConfigNum, known: ConfigNum) -> Failure {
    Failure::safety("query returns an old configuration")
        .expected("query never returns an older configuration than one returned before it began")
        .observed(format!(
            "{controller} got {got} {}, after another query had shown that {known} was published",
            at(sim::elapsed()),
        ))
        .about(PUBLISHED)
}

pub(crate) fn two_configs(journal: &Journal, first: &Config, second: &Config) -> Failure {
    let describe = |config: &Config| {
        let proposal = journal.proposals.iter().find(|proposal| proposal.config == *config);
        let owners: Vec<String> = config.owners.iter().map(ToString::to_string).collect();
        format!(
            "the proposal of {} ({})",
            proposal.map_or("", |proposal| &proposal.by),
            owners.join(" ")
        )
    };
    Failure::safety("two configurations have the same number")
        .expected("exactly one proposal is ever published for each configuration number")
        .observed(format!(
            "for {}, query first returned {}, but {} it returned {}",
            first.num,
            describe(first),
            at(sim::elapsed()),
            describe(second),
        ))
        .about(PUBLISHED)
}

/// Reports that configuration `num` has not been published. `when` says why it should have been.
pub(crate) fn not_published(journal: &Journal, num: ConfigNum, when: &str) -> Failure {
    /// How many of the latest controller calls the report lists.
    const SHOWN: usize = 4;
    let turns: Vec<&Turn> = journal.turns.iter().filter(|turn| turn.num == num).collect();
    let mut lines = vec![format!(
        "{}, query still returned {} as the published one, not {num}.",
        at(sim::elapsed()),
        journal.current().num
    )];
    lines.extend(turns[turns.len().saturating_sub(SHOWN)..].iter().map(|turn| describe(turn)));

    let hint = if journal.proposed_moves(num).is_empty() {
        "that a change is published even if it moves no shard"
    } else {
        ""
    };
    let failure = Failure::safety("a change is not published")
        .expected(format!("query returns the new configuration once {when}"))
        .observed(lines.join("\n"))
        .hint(hint)
        .about(PUBLISHED);
    journal
        .proposed_moves(num)
        .iter()
        .fold(failure, |failure, step| failure.about(&step.shard.to_string()))
}

fn describe(turn: &Turn) -> String {
    let end = match turn.to {
        Some(end) if turn.was_killed => format!("was killed {}", at(end)),
        Some(end) => format!("returned {}", at(end)),
        None => "has not returned".to_owned(),
    };
    format!("{} called {} {}, and {end}.", turn.controller, turn.what, at(turn.from))
}

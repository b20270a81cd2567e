//! Reports about the configurations that `query` returns.

use labrt::sim;
use labworld::Failure;
use labworld::text::at;
use shardapi::{Config, ConfigNum};

use super::{ONE_WINNER, events_of_change, list_events};
use crate::journal::{EventKind, Journal, Turn};

const PUBLISH_BY_VERSION: &str = "that a controller publishes with the version that it read \
    together with the old configuration, so that a slow one cannot overwrite a later configuration";

pub(crate) fn invented_config(controller: &str, config: &Config) -> Failure {
    Failure::safety("query returns a configuration that nobody proposed")
        .expected(
            "query returns a configuration that was passed to init_config or change_config_to",
        )
        .observed(format!("{controller} got {} {}", config.encode(), at(sim::elapsed())))
        .hint("how a configuration is encoded and stored, and that it is published unchanged")
}

pub(crate) fn old_config(
    journal: &Journal,
    controller: &str,
    got: ConfigNum,
    known: ConfigNum,
) -> Failure {
    Failure::safety("query returns an old configuration")
        .expected("query returns no older configuration than one that returned before it")
        .observed(format!(
            "{controller} got {got} {}, after another query had returned {known}.{}",
            at(sim::elapsed()),
            list_events(&events_of_change(journal, known)),
        ))
        .hint(format!("that query reads the store each time; and {PUBLISH_BY_VERSION}"))
}

pub(crate) fn two_configs(journal: &Journal, first: &Config, second: &Config) -> Failure {
    let describe = |config: &Config| {
        let proposal = journal.proposals.iter().find(|proposal| proposal.config == *config);
        let owners: Vec<String> = config.owners.iter().map(ToString::to_string).collect();
        format!("the proposal of {} ({})", proposal.map_or("", |it| &it.by), owners.join(" "))
    };
    Failure::safety("two configurations have the same number")
        .expected("of all proposals for a number, exactly one is ever published")
        .observed(format!(
            "as {}, query returned {}, and {} {}.{}",
            first.num,
            describe(first),
            at(sim::elapsed()),
            describe(second),
            list_events(&events_of_change(journal, first.num)),
        ))
        .hint(format!("{ONE_WINNER}; and {PUBLISH_BY_VERSION}"))
}

/// Reports that a number has no configuration, although `when` holds.
pub(crate) fn not_published(journal: &Journal, num: ConfigNum, when: &str) -> Failure {
    let events = events_of_change(journal, num);
    let proposers: Vec<&str> = journal.proposals_for(num).map(|proposal| &*proposal.by).collect();
    let last = journal.turns.last().expect("a controller has been called");
    let contacts = journal.contacts_since(&last.controller, last.from);
    let has_called_groups = contacts.iter().any(|contact| contact.group.is_some());

    let moves_nothing =
        journal.proposals_for(num).all(|it| journal.current().moves_to(&it.config).is_empty());
    let is_running = |turn: &&Turn| turn.to.is_none_or(|end| end > last.from);
    let had_company = journal.turns.iter().filter(is_running).count() > 1;

    let hint = if moves_nothing {
        "that a change is published even if it moves no shard"
    } else if has_called_groups && had_company {
        "that the controller keeps trying until each step has succeeded, and then publishes; and \
         what other controllers write meanwhile: a needless put raises the version, and makes the \
         one that publishes fail"
    } else if has_called_groups {
        "that the controller keeps trying until each step has succeeded, and then publishes; \
         and that query reads the store each time"
    } else if last.what.starts_with("recover") {
        "that a change is recorded in the store before its first step, and that recover() carries \
         out a recorded change"
    } else {
        "when change_config_to concludes that another controller was first: a put that returns \
         Maybe may have taken effect, and only reading the key again tells"
    };
    let is_relevant = |kind| kind != EventKind::Resent;
    let events: Vec<_> = events.into_iter().filter(|event| is_relevant(event.kind)).collect();
    Failure::safety("a change is not published")
        .expected(format!("query returns the new configuration once {when}"))
        .observed(format!(
            "{} proposed {num}, but {} query still returned {}. {} had returned from {} {} calling a group.{}",
            proposers.join(" and "),
            at(sim::elapsed()),
            journal.current().num,
            last.controller,
            last.what,
            if has_called_groups { "after" } else { "without" },
            list_events(&events),
        ))
        .hint(hint)
}

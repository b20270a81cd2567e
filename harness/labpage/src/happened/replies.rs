//! Interprets a service's replies by the names of their variants, since each solution defines its own reply types.

use labrecord::model::Micros;

use super::content::{Gist, gist};
use super::exchange::Exchange;

/// Lowercase substrings of reply names that mean "this group does not serve the shard".
pub(super) const WRONG_GROUP: [&str; 6] =
    ["wronggroup", "wrongshard", "frozen", "notmine", "notown", "notserv"];

/// If a reply's lowercased name contains one of these words, the reply means "this server has no result".
/// `WRONG_GROUP` lists the words for "this group does not serve the shard".
pub(super) const ERRORS: [&str; 9] = [
    "wrongleader",
    "notleader",
    "lostleader",
    "leaderchange",
    "timeout",
    "timedout",
    "unknown",
    "retry",
    "tryagain",
];

/// The outcome that a reply reports for its request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Meaning {
    /// The server has no result, so the clerk must try again.
    Error,
    /// The request was executed but rejected, because the version does not match or the key does not exist.
    Rejection,
    /// The request was executed.
    Success,
    /// The names do not tell.
    Unclear,
}

pub(super) fn meaning(exchange: &Exchange<'_>) -> Meaning {
    let Gist { text, agrees } = gist(reply(exchange));
    if has_name(&text, &["version", "nokey", "unknownkey"]) {
        Meaning::Rejection
    } else if has_name(&text, &ERRORS) || has_name(&text, &WRONG_GROUP) {
        Meaning::Error
    } else if agrees {
        Meaning::Success
    } else {
        Meaning::Unclear
    }
}

/// Returns `true` if a name in `answer` contains one of `words`. The names are those of enum variants and of flags that
/// are set to `true`.
pub(super) fn has_name(answer: &str, words: &[&str]) -> bool {
    let answer = answer.to_lowercase().replace('_', "");
    let mut names = answer.split([' ', '(', ')']).filter(|name| !name.ends_with(":false"));
    names.any(|name| words.iter().any(|word| name.contains(word)))
}

pub(super) fn answer(exchange: &Exchange<'_>) -> String {
    Some(gist(reply(exchange)).text)
        .filter(|text| !text.is_empty())
        .unwrap_or_else(|| "data".to_owned())
}

fn reply<'a>(exchange: &Exchange<'a>) -> &'a str {
    exchange.call.reply.as_ref().map_or("", |reply| exchange.content(reply))
}

pub(super) fn request<'a>(exchange: &Exchange<'a>) -> &'a str {
    exchange.content(&exchange.call.request)
}

pub(super) fn replied(exchange: &Exchange<'_>) -> Micros {
    exchange.call.reply.as_ref().map_or(0, |reply| reply.sent)
}

pub(super) fn has_arrived(exchange: &Exchange<'_>) -> bool {
    exchange.call.reply.as_ref().is_some_and(|reply| reply.arrived.is_some())
}

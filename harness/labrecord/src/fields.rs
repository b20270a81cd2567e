//! The servers' own fields, as their `Debug` prints them, and the lines that a report shows of them.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

use crate::layout::labelled_line;
use crate::stop::Stop;
use crate::time::{Micros, seconds};
use crate::words::clip;

/// The names of a service's fields begin with this.
pub const SERVICE: &str = "service";

/// The book's page on event loops. It is in a table because handouts move the book's pages, and rewrite the paths in
/// those tables.
pub const EVENT_LOOPS: &str = include_str!("advice/no_state.tsv").trim_ascii_end();

/// The `fields` line for a Raft that shows no state at all.
pub const NO_STATE: &str =
    concat!("none, and no usable view. To get both, see ", include_str!("advice/no_state.tsv"))
        .trim_ascii_end();

const MOST_LINES: usize = 8;

/// More fields than this never fit.
const MOST_FIELDS: usize = 40;

/// The most fields in a short report.
const KEY_FIELDS: usize = 4;

const LONGEST_VALUE: usize = 40;

/// Times that are closer than this count as the same, since a report shows milliseconds.
const EXACT: Micros = 1_000;

/// The fields of `RaftView` that a report may show. The timeline shows them too, so they only get the room that is left.
const IN_VIEW: [&str; 4] = ["role", "voted_for", "commit_index", "last_applied"];

/// Those of them that a short report may show.
const STANDING: [&str; 2] = ["role", "commit_index"];

/// The history of one field of a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Field {
    /// The server's name, such as `S1` or `G2.S0`.
    pub node: String,
    /// A path, such as `match_index[2]` or `service.last_seq`.
    pub name: String,
    /// The values that it took, in order.
    pub changes: Vec<FieldChange>,
}

/// A change of a [`Field`], which happened at some time from `after` to `at`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FieldChange {
    /// The previous value is known to have lasted until then.
    pub after: Micros,
    /// When the new value was first seen.
    pub at: Micros,
    /// The server's term at that time, unless `get_state` would have had to wait.
    pub term: Option<u64>,
    /// The new value, shortened if it is long. `None` if the field no longer exists, or can no longer be read.
    pub value: Option<String>,
}

impl FieldChange {
    fn is_exact(&self) -> bool {
        self.at - self.after < EXACT
    }
}

/// The value that a field had at the time of a report.
struct Held<'a> {
    name: &'a str,
    value: &'a str,
    since: &'a FieldChange,
    /// The time until which it is known to have lasted.
    until: Micros,
    /// When it was first seen to be gone.
    gone: Micros,
    /// Whether the field has this value on all servers, throughout the run.
    is_constant: bool,
    /// Whether the failure concerns its name, or the key of its item, such as a lagging follower's.
    has_key: bool,
}

/// The text of a report's `fields` lines.
#[derive(Debug)]
pub struct Summary {
    /// The text for the whole report.
    pub whole: String,
    /// The text for a short report, or `None` if the failure concerns no field in particular.
    pub short: Option<String>,
}

/// Summarizes a server's fields. Returns `None` if none of them changes. The failure concerns the fields and the items
/// of collections that these `keys` name.
pub fn summary(fields: &[Field], blamed: &Stop, keys: &[String]) -> Option<Summary> {
    let is_shown = |field: &&Field| field.node == blamed.node && !is_hidden(&field.name);
    let own: Vec<_> = fields.iter().filter(is_shown).collect();
    // If a change may have come before or after the blamed step, go back to when the values are known.
    let changes = own.iter().flat_map(|field| &field.changes);
    let later = changes.filter(|change| change.at > blamed.at && change.value.is_some());
    let known = later.map(|change| change.after).fold(blamed.at, Micros::min);

    let constants = constants(fields);
    let is_constant = |field: &Field| constants[&*field.name].is_some();
    let held = own.iter().filter_map(|field| Held::of(field, known, is_constant(field), keys));
    let mut held: Vec<_> = held.collect();
    // The server may have crashed earlier, or have held its lock ever since.
    let at = held.iter().map(|held| held.until).max()?.min(known);
    // The blamed step may have removed some fields. A crash removes all, and then they are shown.
    let gone = held.iter().map(|held| held.gone).max()?.min(at + 1);
    held.retain(|held| held.until >= at && held.gone >= gone);
    // A plain constant may be a field that the solution never updates.
    held.retain(|held| !held.is_constant || !held.name.contains('.') && !held.value.contains(' '));
    held.iter().find(|held| !held.is_constant)?;

    // Between two samples, a field can change and change back.
    let heading =
        format!("of {} at {}, each unchanged in every sample since:", blamed.node, seconds(at));
    // Less room is needed if the failure singles out an item.
    let room = if held.iter().any(|held| held.has_key) { MOST_LINES - 2 } else { MOST_LINES };
    let mut shown = Vec::new();
    for candidate in by_importance(&held, at).into_iter().take(MOST_FIELDS) {
        shown.push(candidate);
        if labelled_line("", &text(&heading, &shown, held.len())).lines().count() > room {
            shown.pop();
        }
    }
    let short = key_values(&held, at)
        .map(|values| format!("of {} at {}: {values}", blamed.node, seconds(at)));
    Some(Summary { whole: text(&heading, &shown, held.len()), short })
}

/// Lists the fields of a short report. First come those that no event can show: the service's, and the numbers that the
/// server keeps about the peer or client that the failure concerns. Then comes the server's own state.
fn key_values(held: &[Held<'_>], at: Micros) -> Option<String> {
    let mut shown = by_importance(held, at);
    shown.retain(|held| {
        let is_number = held.value.trim_start_matches(char::is_alphabetic).parse::<u64>().is_ok();
        let is_item = held.has_key && held.name.contains('[');
        let is_key = held.name.starts_with(SERVICE) || is_item && is_number;
        !held.is_constant && (is_key || STANDING.contains(&held.name))
    });
    // The paper's `nextIndex` and `matchIndex` come before a design's own counters.
    let is_index = |name: &str| ["index", "next", "match"].iter().any(|word| name.contains(word));
    shown.sort_by_key(|held| {
        let own_state = STANDING.iter().position(|name| *name == held.name);
        (own_state, !held.name.starts_with(SERVICE), !held.has_key, !is_index(held.name))
    });
    let value = |held: &&Held<'_>| format!("{}={}", held.name, clip(held.value, LONGEST_VALUE));
    let values: Vec<_> = shown.iter().take(KEY_FIELDS).map(value).collect();
    (!values.is_empty()).then(|| values.join(" "))
}

/// Returns `true` if the fields include some state, and not just settings and handles.
pub fn has_state(fields: &[Field]) -> bool {
    constants(fields).iter().any(|(name, value)| value.is_none() && !is_hidden(name))
}

impl<'a> Held<'a> {
    /// Returns the field's value at a time. If the server was down, this is the last value before its crash.
    fn of(field: &'a Field, at: Micros, is_constant: bool, keys: &[String]) -> Option<Held<'a>> {
        let place =
            field.changes.iter().rposition(|change| change.at <= at && change.value.is_some())?;
        let since = &field.changes[place];
        let next = field.changes.get(place + 1);
        let (until, gone) = next.map_or((Micros::MAX, Micros::MAX), |next| (next.after, next.at));
        let value = since.value.as_deref()?;
        let items = field.name.split_terminator(['[', ']']).skip(1).step_by(2);
        let mut words = items.chain([&*field.name]);
        let has_key = words.any(|word| keys.iter().any(|key| key == word.trim_matches('"')));
        Some(Held { name: &field.name, value, since, until, gone, is_constant, has_key })
    }

    /// Returns when the field took its value, and in which term.
    fn date(&self) -> String {
        let FieldChange { after, at, term, .. } = *self.since;
        let start =
            if self.since.is_exact() { String::new() } else { seconds(after).replace(" s", "-") };
        let term = term.map_or_default(|term| format!(" T{term}"));
        format!("{start}{}{term}", seconds(at))
    }
}

/// Returns `true` for the fields that a report leaves out: the server's settings, and what its other lines show better.
fn is_hidden(path: &str) -> bool {
    let (collection, item) = path.split_once('[').unwrap_or((path, ""));
    match collection.rsplit('.').next() {
        Some("me" | "max_raft_state" | "current_term" | "log" | "entries") => true,
        // `peers[1].match_index` is not a setting.
        Some("servers" | "peers") => !item.contains("]."),
        _ => false,
    }
}

/// Returns the value of each name that only ever has one, and `None` for the other names.
fn constants(fields: &[Field]) -> BTreeMap<&str, Option<&str>> {
    let mut constants = BTreeMap::new();
    for field in fields {
        let mut values =
            field.changes.iter().filter_map(|change| change.value.as_deref()).peekable();
        let constant = constants.entry(&*field.name).or_insert(values.peek().copied());
        // An entry of a collection also changes by being added.
        constant
            .take_if(|constant| field.name.contains('[') || values.any(|value| value != *constant));
    }
    constants
}

/// Orders the fields so that every collection gets its first item before any gets its second.
///
/// The fields that the failure concerns come first: those that the step at `at` changed, and the items that have its
/// keys. Each member of such an item counts as a collection. Any other wrong field has usually failed to change, so
/// older values are preferred.
fn by_importance<'a>(held: &'a [Held<'a>], at: Micros) -> Vec<&'a Held<'a>> {
    let age = |held: &Held<'_>| at.saturating_sub(held.since.after).min(EXACT);
    let mut ordered: Vec<_> = held.iter().collect();
    ordered.sort_by_cached_key(|held| (age(held), !held.has_key, held.since.at));

    let mut counts = BTreeMap::new();
    let mut ranked = Vec::new();
    for held in ordered {
        let member = held.name.rsplit(']').next().filter(|_| age(held) < EXACT || held.has_key);
        let count = counts.entry((held.name.split('[').next(), member)).or_insert(0);
        *count += 1;
        let path = member.unwrap_or(held.name).trim_start_matches(SERVICE).trim_start_matches('.');
        let is_dull = held.is_constant || held.name.ends_with("size");
        let is_in_view = member.is_none() && IN_VIEW.contains(&held.name);
        ranked.push(((is_dull, is_in_view, *count + path.matches('.').count()), held));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, held)| held).collect()
}

/// Lists fields by date, under a heading. `all` is the number of fields, including those that are not shown.
fn text(heading: &str, shown: &[&Held<'_>], all: usize) -> String {
    let mut shown = shown.to_vec();
    shown.sort_by_cached_key(|held| (held.since.at / EXACT, held.date(), held.name));

    let mut text = heading.to_owned();
    if shown.len() < all {
        _ = write!(text, " ({} more in the timeline)", all - shown.len());
    }
    for same_date in shown.chunk_by(|a, b| a.date() == b.date()) {
        _ = write!(text, "\n  {} ", same_date[0].date());
        for Held { name, value, .. } in same_date {
            _ = write!(text, " {name}={}", clip(value, LONGEST_VALUE));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A field of S0. The times are in milliseconds, and an empty value means that the field is gone.
    fn field(name: &str, changes: &[(Micros, Micros, &str)]) -> Field {
        let change = |&(after, at, value): &(Micros, Micros, &str)| FieldChange {
            after: after * 1000,
            at: at * 1000,
            term: (at > 0).then_some(at / 100),
            value: (!value.is_empty()).then(|| value.to_owned()),
        };
        Field {
            node: "S0".to_owned(),
            name: name.to_owned(),
            changes: changes.iter().map(change).collect(),
        }
    }

    fn at_one_second(fields: &[Field]) -> Option<String> {
        summary(fields, &Stop { node: "S0".to_owned(), at: 1_000_000 }, &[]).map(|it| it.whole)
    }

    #[test]
    fn each_value_has_its_date_or_an_interval() {
        let fields = [
            field("me", &[(0, 0, "S0")]),
            field("votes", &[(0, 0, "0"), (480, 520, "3"), (1100, 1100, "0")]),
            field("match_index[1]", &[(300, 300, "7")]),
            field("match_index[2]", &[(300, 300, "7"), (400, 400, "")]),
        ];
        let expected = "of S0 at 1.000 s, each unchanged in every sample since:\n  0.300 s T3  match_index[1]=7\n  0.480-0.520 s T5  votes=3";
        assert_eq!(at_one_second(&fields).unwrap(), expected);
        assert_eq!(at_one_second(&[field("limit", &[(0, 0, "5")])]), None);
    }

    #[test]
    fn a_change_around_the_blamed_step_moves_the_time_back() {
        let text = at_one_second(&[field("votes", &[(0, 0, "0"), (900, 1200, "1")])]).unwrap();
        assert!(text.starts_with("of S0 at 0.900 s") && text.ends_with("votes=0"), "{text}");
    }

    #[test]
    fn a_server_that_is_down_is_shown_before_its_crash() {
        let text =
            at_one_second(&[field("votes", &[(0, 0, "0"), (200, 200, "1"), (700, 700, "")])]);
        assert!(text.unwrap().starts_with("of S0 at 0.700 s"));
    }

    #[test]
    fn a_field_that_the_blamed_step_removed_is_not_shown() {
        let text = at_one_second(&[
            field("next", &[(0, 0, "[]"), (1000, 1000, "")]),
            field("next[0]", &[(1000, 1000, "4")]),
        ]);
        assert_eq!(
            text.unwrap(),
            "of S0 at 1.000 s, each unchanged in every sample since:\n  1.000 s T10  next[0]=4"
        );
    }

    #[test]
    fn the_progress_of_peers_is_shown_even_without_a_term() {
        let fields =
            ["peers[1].matched", "peers[2]", "log[1].term"].map(|name| field(name, &[(0, 0, "4")]));
        let expected = "of S0 at 1.000 s, each unchanged in every sample since:\n  0.000 s  peers[1].matched=4";
        assert_eq!(at_one_second(&fields).unwrap(), expected);
    }

    #[test]
    fn a_short_report_has_the_fields_of_the_service_and_of_the_lagging_peer() {
        let changing = |name, value| field(name, &[(0, 0, "0"), (500, 500, value)]);
        let fields = [
            changing("peers[1].match_index", "i9"),
            changing("peers[2].match_index", "i7"),
            changing("peers[2].last_reply", "0.5s"),
            changing("votes", "3"),
            changing("service.pending", "true"),
        ];
        let short = |fields: &[Field], keys: &[String]| {
            summary(fields, &Stop { node: "S0".to_owned(), at: 1_000_000 }, keys).unwrap().short
        };
        let expected = "of S0 at 1.000 s: service.pending=true peers[2].match_index=i7";
        assert_eq!(short(&fields, &["2".to_owned()]).unwrap(), expected);
        assert_eq!(short(&fields[..4], &[]), None);

        let own = [changing("commit_index", "i7"), changing("role", "Leader")];
        let expected = format!("{expected} role=Leader commit_index=i7");
        assert_eq!(short(&[&own[..], &fields].concat(), &["2".to_owned()]).unwrap(), expected);
    }

    #[test]
    fn a_large_collection_does_not_displace_other_fields() {
        let mut fields: Vec<_> =
            (1..30).map(|n| field(&format!("values[{n}]"), &[(n, n, "text")])).collect();
        fields.push(field("pending", &[(0, 0, "false"), (900, 900, "true")]));
        let text = at_one_second(&fields).unwrap();
        assert_eq!(text.lines().count(), MOST_LINES);
        assert!(
            text.contains("values[1]=")
                && text.contains("pending=true")
                && text.contains("(23 more"),
            "{text}"
        );
    }
}

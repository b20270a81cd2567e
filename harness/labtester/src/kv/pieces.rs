//! Explains an incorrect value in terms of its *pieces*: the strings that clients appended.
//!
//! In most scenarios, each piece is written once and none is a prefix of another, so a value can be split into pieces
//! in only one way. Naming a repeated or missing piece is more helpful than saying that no order of operations explains
//! the value.

use std::collections::{BTreeMap, BTreeSet};

use labrt::time::Duration;
use linearize::{History, KvOp, KvOutput, Moment, Operation as Op};

/// Explains the first incorrect result among the gets that `wanted` selects. Returns the explanation and a hint, which
/// may be empty.
///
/// Returns `None` if it finds no incorrect result. A key is skipped if its values cannot be split unambiguously into
/// the strings that clients appended.
pub(super) fn find(
    history: &History,
    wanted: &dyn Fn(&Op) -> bool,
) -> Option<(String, &'static str)> {
    let ops = history.operations();
    let keys: BTreeSet<&str> = ops.iter().map(|op| &**op.op.key()).collect();
    let wrong = keys.into_iter().filter_map(|key| Key::of(key, ops)?.first_anomaly(wanted));
    let (_, found, hint) = wrong.min_by_key(|(at, ..)| *at)?;
    Some((found, hint))
}

const RETRIES: &str = "duplicate detection on every server, since this write took effect twice: \
    how a request is identified, and where the record of it is updated, dropped or restored";

struct Key<'a> {
    /// For each appended piece or put value, the first time that a get returned it.
    first_read: BTreeMap<&'a str, Moment>,
    /// Maps each appended string (a piece) to the operation that appended it.
    appends: BTreeMap<&'a str, &'a Op>,
    puts: Vec<(&'a str, &'a Op)>,
    /// The strings that clients wrote to other keys but never to this key, each with the operation that wrote it.
    foreign: BTreeMap<&'a str, &'a Op>,
    /// Completed gets, with their results split into pieces, in order of completion.
    gets: Vec<Get<'a>>,
}

struct Get<'a> {
    op: &'a Op,
    returned: Moment,
    answer: &'a str,
    /// The prefix of `answer` that a put wrote, if any.
    base: Option<&'a str>,
    /// The appended pieces that follow `base`.
    pieces: Vec<&'a str>,
    /// The suffix of `answer` that follows the last recognized piece.
    rest: &'a str,
}

impl<'a> Key<'a> {
    /// Collects the operations on one key. Returns `None` if there could be more than one way to split a get's result
    /// into appended strings.
    fn of(key: &str, ops: &'a [Op]) -> Option<Key<'a>> {
        let (mut appends, mut puts, mut gets) = (BTreeMap::new(), Vec::new(), Vec::new());
        let (mut foreign, mut here) = (BTreeMap::new(), BTreeSet::new());
        for op in ops {
            match &op.op {
                KvOp::Append(of, piece) if **of == *key => {
                    here.insert(piece.as_str());
                    if piece.as_str().is_empty() || appends.insert(piece.as_str(), op).is_some() {
                        return None;
                    }
                }
                KvOp::Put(of, value) if **of == *key => {
                    here.insert(value.as_str());
                    puts.push((value.as_str(), op));
                }
                KvOp::Get(of) if **of == *key => gets.push(op),
                KvOp::Append(_, piece) | KvOp::Put(_, piece) if !piece.as_str().is_empty() => {
                    foreign.insert(piece.as_str(), op);
                }
                _ => {}
            }
        }
        let all = here.iter().filter(|piece| !piece.is_empty());
        if all.clone().zip(all.skip(1)).any(|(one, next)| next.starts_with(one)) {
            return None;
        }
        foreign.retain(|piece, _| !here.contains(piece));
        let mut key = Key { appends, puts, foreign, gets: Vec::new(), first_read: BTreeMap::new() };
        for op in gets {
            let Some(get) = key.get(op) else { continue };
            key.gets.insert(key.gets.partition_point(|other| other.returned <= get.returned), get);
        }
        for get in &key.gets {
            for piece in get.base.iter().chain(&get.pieces) {
                key.first_read.entry(piece).or_insert(get.returned);
            }
        }
        Some(key)
    }

    fn get(&self, op: &'a Op) -> Option<Get<'a>> {
        let (returned, KvOutput::Value(value)) = op.returned()? else { return None };
        let answer = value.as_str();
        let put = self.puts.iter().find(|(put, _)| !put.is_empty() && answer.starts_with(put));
        let mut rest = put.map_or(answer, |(put, _)| &answer[put.len()..]);
        let mut pieces = Vec::new();
        // No piece is a prefix of another. So only one piece can be a prefix of `rest`: the greatest piece that sorts
        // at or before `rest`.
        while let Some((piece, _)) = self.appends.range(..=rest).next_back()
            && let Some(after) = rest.strip_prefix(piece)
        {
            pieces.push(*piece);
            rest = after;
        }
        Some(Get { op, returned, answer, base: put.map(|(value, _)| *value), pieces, rest })
    }

    /// Finds the first get with an incorrect result. Returns that get's completion time, a description of the error,
    /// and a hint. The hint is empty if the error has several possible causes.
    fn first_anomaly(
        &self,
        wanted: &dyn Fn(&Op) -> bool,
    ) -> Option<(Moment, String, &'static str)> {
        self.gets.iter().filter(|get| wanted(get.op)).find_map(|get| {
            let (what, hint) = self.anomaly(get)?;
            let what = shorten_quotes(&what);
            let (client, key) = (&get.op.client, get.op.op.key());
            let (from, to) = (seconds(get.op.called.time), seconds(get.returned.time));
            let found = format!("{client} read key {key}, from {from} to {to}: {what}.");
            Some((get.returned, found, hint))
        })
    }

    fn anomaly(&self, get: &Get) -> Option<(String, &'static str)> {
        let mut once = BTreeSet::new();
        if let Some(piece) = get.pieces.iter().find(|piece| !once.insert(**piece)) {
            return Some((twice(get, piece, &self.appends[*piece].client), RETRIES));
        }
        if !get.rest.is_empty() {
            let (piece, write) = self.foreign.range(..=get.rest).next_back()?;
            let (writer, key) = (&write.client, write.op.key());
            let what = format!("it contains `{piece}`, which {writer} wrote to key {key}");
            let hint = "that the entry applied at an index is the one that the request is waiting for, \
                        and that a clerk does not use a late reply to an earlier call";
            return get.rest.starts_with(piece).then_some((what, hint));
        }
        if let Some(found) = self.came_back(get) {
            return Some(found);
        }
        let missing = self.appends.iter().filter_map(|(piece, append)| {
            let (ended, _) = append.returned().filter(|(at, _)| *at < get.op.called)?;
            let is_missing = !once.contains(piece) && self.nothing_replaces(append, get);
            is_missing.then_some((ended, *piece, append))
        });
        let (ended, piece, append) = missing.min_by_key(|(ended, ..)| *ended)?;
        let sees = |other: &&Get| other.pieces.contains(&piece);
        let before = self.gets.iter().filter(|other| other.returned < get.op.called);
        let after = self.gets.iter().filter(|other| other.returned > get.returned);
        let (before, after) = (before.filter(sees).count() > 0, after.filter(sees).count() > 0);
        let has_later = get.pieces.iter().any(|other| self.appends[*other].called > ended);
        let done = format!("{}'s write had completed at {}", append.client, seconds(ended.time));
        let what = if get.answer.is_empty() && (before || after) {
            format!("it is empty, but should contain `{piece}`: {done}")
        } else if !before && !after {
            format!("`{piece}` is missing. {done}, but no get has ever seen it")
        } else if has_later {
            format!(
                "`{piece}` is missing, but later appends are there. {done}, and other gets have seen it"
            )
        } else if after {
            format!(
                "`{piece}` and everything appended later are missing. {done}, and a later get has seen it"
            )
        } else {
            format!("`{piece}` is missing. {done}; earlier gets have seen it")
        };
        // No hint: the write may have been lost or the get may be stale, and each has many possible causes.
        Some((what, ""))
    }

    /// Looks for a write that appears in a result even though a later write had superseded it.
    fn came_back(&self, get: &Get) -> Option<(String, &'static str)> {
        let put = get.base.and_then(|base| self.only_put_of(base));
        let appends = get.pieces.iter().map(|piece| (*piece, self.appends[*piece]));
        put.into_iter().chain(appends).find_map(|(piece, write)| {
            let returned = write.returned().map(|(at, _)| at);
            let done = returned.into_iter().chain(self.first_read.get(piece).copied()).min()?;
            // A put that is executed twice also erases whatever was appended between the two executions.
            let erased = self.appends.iter().map(|(piece, append)| (*piece, *append));
            let erased = (get.base == Some(piece)).then_some(erased).into_iter().flatten();
            let erased = erased.filter(|(piece, append)| {
                returned.is_none_or(|end| append.called < end) && !get.pieces.contains(piece)
            });
            let (value, later) =
                self.puts.iter().copied().chain(erased).find(|(value, later)| {
                    later.called > done
                        && later.returned().is_some_and(|(at, _)| at < get.op.called)
                        && self.first_read.get(value).is_some_and(|read| *read <= get.returned)
                })?;
            let (verdict, hint) = if get.base == Some(value) && self.only_put_of(value).is_some() {
                ("took effect again after the second", RETRIES)
            } else {
                ("was executed twice, or the get read stale state", "")
            };
            let what = format!(
                "the value implies that {}'s write of `{piece}` came after {}'s write of \
                 `{value}`, which began at {}. But the first write was done by {}, so it \
                 {verdict}",
                write.client,
                later.client,
                seconds(later.called.time),
                seconds(done.time)
            );
            Some((what, hint))
        })
    }

    /// Returns the put that wrote `value`, or `None` unless exactly one put wrote it.
    fn only_put_of(&self, value: &str) -> Option<(&'a str, &'a Op)> {
        let mut puts = self.puts.iter().copied().filter(|(own, _)| *own == value);
        puts.next().filter(|_| puts.next().is_none())
    }

    fn nothing_replaces(&self, append: &Op, get: &Get) -> bool {
        self.puts.iter().all(|(_, put)| {
            let is_before = put.returned().is_some_and(|(at, _)| at < append.called);
            is_before || put.called > get.returned
        })
    }
}

/// Describes an appended string, `piece`, that appears more than once in a get's result. The description quotes the
/// last two occurrences.
fn twice(get: &Get, piece: &str, writer: &str) -> String {
    let answer = get.answer;
    let mut places = Vec::new();
    let mut place = get.base.map_or(0, str::len);
    for other in &get.pieces {
        if *other == piece {
            places.push(place);
        }
        place += other.len();
    }
    let [.., first, second] = places[..] else { return String::new() };
    let (one, other) = (around(answer, first, piece), around(answer, second, piece));
    let further = if other == one { "" } else { &format!(" and `{other}`") };
    format!("`{piece}` appears twice, although {writer} appended it once: `{one}`{further}")
}

/// Abbreviates each long passage between backticks by omitting its middle.
fn shorten_quotes(text: &str) -> String {
    const END: usize = 36;
    let shorten = |(n, part): (usize, &str)| {
        if n % 2 == 0 || part.len() <= 3 * END {
            return part.to_owned();
        }
        let (head, tail) =
            (part.floor_char_boundary(END), part.floor_char_boundary(part.len() - END));
        format!("{} … {}", &part[..head], &part[tail..])
    };
    text.split('`').enumerate().map(shorten).collect::<Vec<_>>().join("`")
}

fn seconds(time: Duration) -> String {
    labworld::text::seconds(time) + " s"
}

fn around(answer: &str, place: usize, piece: &str) -> String {
    const BESIDE: usize = 24;
    let before = answer[..place].char_indices().rev().nth(BESIDE - 1).map_or(0, |(at, _)| at);
    let end = place + piece.len();
    let after = answer[end..].char_indices().nth(BESIDE).map_or(answer.len(), |(at, _)| end + at);
    let (begin, rest) =
        (if before > 0 { "… " } else { "" }, if after < answer.len() { " …" } else { "" });
    format!("{begin}{}{rest}", &answer[before..after])
}

#[cfg(test)]
mod tests;

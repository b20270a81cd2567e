//! Prunes the search by looking ahead. It detects states that contradict the remaining operations, and merges states
//! that those operations cannot distinguish. This keeps histories with many appends to one key tractable.

use crate::item::Item;
use crate::kv::{KvOp, KvOutput, State};
use crate::text::{Chain, Text};

/// Maximum number of gets that [`prune`] compares a state with.
const GETS_AHEAD: usize = 32;
/// The maximum number of appends to match against a get's answer. Any text left over is assumed to be valid.
const PIECES_AHEAD: usize = 16;

/// Simplifies the key's current value, `state`, by looking at the remaining operations. Returns `None` only if `state`
/// certainly contradicts those operations.
///
/// The answer of each upcoming get must start with the current value or with the value of an upcoming put. The rest of
/// the answer must consist of upcoming appends. The put and the appends must be called before the get returns. If no
/// get observes the current value before a put replaces it, the value does not matter, and the result is `Some(None)`.
///
/// `coming` covers all operations that have not taken effect. It yields their call events and return events in
/// chronological order, with `true` for a return. This function adds the number of events and comparisons to `work`.
pub(crate) fn prune<'a>(
    mut state: State,
    coming: impl Iterator<Item = (&'a Item<'a>, bool)>,
    work: &mut u64,
) -> Option<State> {
    let mut forecast = Forecast::default();
    // `true` if some answer might start with `state`.
    let mut is_seen = state.is_none();
    let mut gets = 0;
    for (item, is_return) in coming {
        *work += 1;
        match (item.op, item.output) {
            (KvOp::Put(_, value), _) if !is_return => forecast.puts.push(value.as_str()),
            (KvOp::Append(_, piece), _) if !is_return && !piece.as_str().is_empty() => {
                forecast.appends.push(piece.as_str());
            }
            (KvOp::Get(_), Some(KvOutput::Value(value))) if is_return => {
                if !forecast.may_be(value, state.as_ref(), work) {
                    return None;
                }
                // If this get has returned and no answer so far starts with the current value, a put must have replaced
                // that value before any get observed it. The value then no longer matters.
                if !is_seen {
                    state = None;
                    is_seen = true;
                }
                gets += 1;
                if gets == GETS_AHEAD {
                    break;
                }
            }
            (KvOp::Get(_), Some(KvOutput::Value(value))) => {
                is_seen |= state.as_ref().is_some_and(|state| state.may_begin(value));
            }
            _ => {}
        }
    }
    Some(state)
}

/// The upcoming puts and appends that `prune` has seen so far. The answers of upcoming gets are checked against them.
#[derive(Default)]
struct Forecast<'a> {
    puts: Vec<&'a str>,
    /// The texts of the upcoming appends, excluding empty ones.
    appends: Vec<&'a str>,
    /// The text that the answers so far have added to the key's current value, split into individual appends. Most
    /// answers extend the previous answer, so splitting can usually resume from here.
    cut: Cut<'a>,
}

impl<'a> Forecast<'a> {
    /// Returns `true` if `answer` may consist of a starting value followed by upcoming appends. The starting value is
    /// either `state` or the value of an upcoming put. Only a result of `false` is certain.
    fn may_be(&mut self, answer: &'a Text, state: Option<&Chain>, work: &mut u64) -> bool {
        let text = answer.as_str();
        let state = state.filter(|state| state.may_begin(answer));
        if let Some(rest) = state.and_then(|state| text.get(state.len()..))
            && self.may_follow(rest, work)
        {
            return true;
        }
        *work += self.puts.len() as u64;
        let mut from_puts = self.puts.iter().filter_map(|put| text.strip_prefix(put));
        from_puts.any(|rest| Cut::default().extend(rest, &self.appends, work))
    }

    /// Returns `false` if `rest` certainly cannot be built from the upcoming appends. `rest` is the part of a get's
    /// answer that follows the key's current value.
    fn may_follow(&mut self, rest: &'a str, work: &mut u64) -> bool {
        if rest.len() <= self.cut.done.len() && self.cut.done.starts_with(rest) {
            return true;
        }
        if !rest.starts_with(self.cut.done) {
            return Cut::default().extend(rest, &self.appends, work);
        }
        let (done, used) = (self.cut.done, self.cut.used.len());
        let may_follow = self.cut.extend(rest, &self.appends, work);
        if !may_follow {
            self.cut.done = done;
            self.cut.used.truncate(used);
        }
        may_follow
    }
}

/// A prefix of a text, split into appended pieces.
#[derive(Default)]
struct Cut<'a> {
    /// The prefix that has been split so far.
    done: &'a str,
    /// The pieces that make up `done`, in order, as indexes into the list of upcoming appends.
    used: Vec<usize>,
}

impl<'a> Cut<'a> {
    /// Continues splitting `text` into appends. `pieces` holds the text of each upcoming append, and each piece can be
    /// used once. `text` must start with `self.done`. Stops once [`PIECES_AHEAD`] pieces have been used in total.
    ///
    /// Returns `false` if `text` certainly cannot be built from `pieces`. Adds the number of pieces examined to `work`.
    fn extend(&mut self, text: &'a str, pieces: &[&str], work: &mut u64) -> bool {
        while self.done.len() < text.len() && self.used.len() < PIECES_AHEAD {
            let rest = &text[self.done.len()..];
            let mut is_next = |i: &usize| {
                *work += 1;
                rest.starts_with(pieces[*i]) && !self.used.contains(i)
            };
            // Appends usually take effect in the order of their calls, so start just after the piece that matched last.
            let likely = self.used.last().map_or(0, |last| last + 1);
            let Some(i) = (likely..pieces.len()).chain(0..likely).find(&mut is_next) else {
                *work += (self.used.len() * pieces.len()) as u64;
                return !self.is_only_cut(text, pieces);
            };
            self.used.push(i);
            self.done = &text[..self.done.len() + pieces[i].len()];
        }
        true
    }

    /// Returns `true` if the split so far is unambiguous. It is ambiguous if, at some step, two different unused pieces
    /// both matched `text`.
    fn is_only_cut(&self, text: &str, pieces: &[&str]) -> bool {
        let mut rest = text;
        self.used.iter().enumerate().all(|(n, &used)| {
            let is_other = |(i, piece): (usize, &&str)| {
                *piece != pieces[used] && rest.starts_with(*piece) && !self.used[..n].contains(&i)
            };
            let is_only = !pieces.iter().enumerate().any(is_other);
            rest = &rest[pieces[used].len()..];
            is_only
        })
    }
}

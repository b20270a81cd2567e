//! What the log of a server without a view must contain, judging by what it has acknowledged and sent.

use std::collections::BTreeMap;

use crate::diagnosis::at;
use crate::model::{Micros, Role};
use crate::words::{Entry, Words};

use super::{Act, Context, Rule};

#[derive(Default)]
pub(super) struct Holdings {
    /// For each index: the entry's term, when the server last showed that it has it, and whether it has acknowledged it.
    entries: BTreeMap<u64, (u64, Micros, bool)>,
    /// The steps in which the server rebuilt its log.
    steps: Vec<Step>,
}

struct Step {
    place: (Micros, usize, usize),
    role: Role,
    act: Act,
    does: String,
}

impl Holdings {
    pub(super) fn term_at(&self, index: u64) -> Option<u64> {
        self.entries.get(&index).map(|(term, ..)| *term)
    }

    /// Returns `true` if the server had this entry before that time.
    pub(super) fn had(&self, before: Micros, (index, term): Entry) -> bool {
        self.entries.get(&index).is_some_and(|&(of, since, _)| of == term && since < before)
    }

    pub(super) fn last(&self) -> Entry {
        self.entries.last_key_value().map_or((0, 0), |(index, (term, ..))| (*index, *term))
    }

    /// Adds the entries of a request that the server sends or acknowledges.
    pub(super) fn learn(&mut self, now: Micros, request: &Words, acknowledges: bool) {
        for (index, term) in request.named() {
            let had = self.entries.get(&index).is_some_and(|old| old.0 == term && old.2);
            self.entries.insert(index, (term, now, had || acknowledges));
        }
    }

    /// Removes the entries that a request may replace, whether or not the server answers it.
    pub(super) fn doubt(&mut self, request: &Words) {
        if request.term <= Some(self.last().1) {
            return;
        }
        let same = request.named().take_while(|(index, term)| self.term_at(*index) == Some(*term));
        let first = request.prev.map_or(0, |(prev, _)| prev);
        let differs = same.last().map_or(first, |(index, _)| index + 1);
        if differs <= request.reach() {
            self.entries.split_off(&differs);
        }
    }

    /// Records a step that rebuilds the log.
    pub(super) fn step(&mut self, context: &Context, act: Act, does: String) {
        if act == Act::Restart {
            // Leaders may send entries before they save them (section 10.2.1 of Ongaro's thesis).
            self.entries.retain(|_, (.., is_acknowledged)| *is_acknowledged);
        }
        let place = (context.at, context.event, context.server);
        self.steps.push(Step { place, role: context.memory().role, act, does });
    }

    /// Returns `true` if the log was rebuilt since the entry at this index was last seen.
    pub(super) fn was_rebuilt(&self, index: u64) -> bool {
        self.steps.last().is_some_and(|step| step.place.0 >= self.entries[&index].1)
    }

    /// Returns when the server acknowledged the entry at this index, if it has restarted since.
    pub(super) fn acknowledged_before_restart(&self, index: u64) -> Option<Micros> {
        let since = self.entries[&index].1;
        self.steps
            .iter()
            .any(|step| step.act == Act::Restart && step.place.0 >= since)
            .then_some(since)
    }

    /// Reports that the entry at this index is gone, as shown by what the server `does`.
    pub(super) fn lacks(&mut self, context: &mut Context, index: u64, does: &str) {
        let (term, since, is_acknowledged) = self.entries[&index];
        let had = if is_acknowledged { "acknowledged" } else { "still had" };
        let what = format!("lacks T{term}:i{index}, which it {had} at {}: it {does}", at(since));
        self.report(context, since, index, &what);
        self.entries.clear();
    }

    /// Reports `what` is wrong with the log, at the first step that has rebuilt it `since` it was correct.
    pub(super) fn report(&self, context: &mut Context, since: Micros, index: u64, what: &str) {
        let server = context.server;
        let Some(step) = self.steps.iter().find(|step| step.place.0 >= since) else {
            context.report(
                Rule::Consistency,
                Act::Append,
                Some(index),
                format!("S{server} {what}"),
            );
            return;
        };
        let (rule, act) = match step.act {
            Act::Restart => (Rule::Persistence, Act::Save),
            act => (Rule::Compaction, act),
        };
        let text = format!("S{server} {}, and then {what}", step.does);
        context.report_at(step.place, rule, act, Some(index), text).role = step.role;
    }
}

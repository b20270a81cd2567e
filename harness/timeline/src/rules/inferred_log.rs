//! What the log of a server without a view must contain, judging by what it has acknowledged and sent.

use std::collections::BTreeMap;

use crate::diagnosis::at;
use crate::fields::{Entry, Words};
use crate::hints;
use crate::model::{Micros, Role};

use super::{Act, Context, Rule};

#[derive(Default)]
pub(super) struct Holdings {
    entries: BTreeMap<u64, Held>,
    /// The steps in which the server rebuilt its log.
    steps: Vec<Step>,
    /// When a restart last showed that the log was complete.
    complete: Micros,
}

#[derive(Clone, Copy)]
struct Held {
    term: u64,
    /// When the server last showed that it has the entry.
    shown: Micros,
    /// When it first let another server rely on the entry.
    acknowledged: Option<Micros>,
    /// `true` if it did so as the leader, by counting its own copy.
    is_counted: bool,
}

struct Step {
    place: (Micros, usize, usize),
    role: Role,
    act: Act,
    does: String,
}

impl Holdings {
    pub(super) fn term_at(&self, index: u64) -> Option<u64> {
        self.entries.get(&index).map(|held| held.term)
    }

    /// Returns `true` if the server had this entry before that time.
    pub(super) fn had(&self, before: Micros, (index, term): Entry) -> bool {
        self.entries.get(&index).is_some_and(|held| held.term == term && held.shown < before)
    }

    pub(super) fn last(&self) -> Entry {
        self.entries.last_key_value().map_or((0, 0), |(index, held)| (*index, held.term))
    }

    /// Adds the entries of a request that the server sends or acknowledges.
    pub(super) fn learn(&mut self, now: Micros, request: &Words, acknowledges: bool) {
        for (index, term) in request.named() {
            let old = self.entries.get(&index).filter(|old| old.term == term);
            let acknowledged = old.and_then(|old| old.acknowledged).or(acknowledges.then_some(now));
            let is_counted = old.is_some_and(|old| old.is_counted);
            self.entries.insert(index, Held { term, shown: now, acknowledged, is_counted });
        }
    }

    /// Notes that a leader has counted its own copy of this entry.
    pub(super) fn count(&mut self, now: Micros, index: u64) {
        if let Some(held) = self.entries.get_mut(&index).filter(|held| held.acknowledged.is_none())
        {
            (held.acknowledged, held.is_counted) = (Some(now), true);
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
            self.entries.retain(|_, held| held.acknowledged.is_some());
        }
        let place = (context.at, context.event, context.server);
        self.steps.push(Step { place, role: context.memory().role, act, does });
    }

    /// Checks the last entry with which the server has just restarted.
    pub(super) fn restored(&mut self, context: &mut Context, last: Entry) {
        if self.is_lost(context, last, Act::Restart, "restarts") {
            self.entries.clear();
        } else {
            self.complete = context.at + 1;
        }
    }

    /// Checks the last entry with which the server would restart now.
    pub(super) fn would_restore(&mut self, context: &mut Context, last: Entry) {
        self.entries.retain(|_, held| held.acknowledged.is_some());
        self.is_lost(context, last, Act::Save, "would restart");
    }

    /// Reports an acknowledged entry that a log with this last entry lacks. Returns `true` if there is one.
    fn is_lost(&self, context: &mut Context, (index, term): Entry, act: Act, does: &str) -> bool {
        let (last, own) = self.last();
        if (term, index) >= (own, last) {
            return false;
        }
        let held = self.entries[&last];
        let log = match index {
            0 => "an empty log".to_owned(),
            _ => format!("a log that ends with T{term}:i{index}"),
        };
        let text = format!(
            "S{} {does} with {log}, although it {} T{own}:i{last} at {}",
            context.server,
            held.verb(),
            at(held.acknowledged.unwrap_or(held.shown))
        );
        let found = context.report(Rule::Persistence, act, Some(last), text);
        // A snapshot may have replaced too much, or what follows it may not have been restored.
        if self.steps_since(held.shown).any(|step| step.act != Act::Restart) {
            found.hint = hints::COMPACTED_LOG_SAVED;
        }
        true
    }

    /// Returns the steps that may have damaged what the log contained at this time.
    fn steps_since(&self, since: Micros) -> impl Iterator<Item = &Step> {
        self.steps.iter().filter(move |step| step.place.0 >= since.max(self.complete))
    }

    /// Returns `true` if the log was rebuilt since the entry at this index was last seen.
    pub(super) fn was_rebuilt(&self, index: u64) -> bool {
        self.steps_since(self.entries[&index].shown).next().is_some()
    }

    /// Returns when the server acknowledged the entry at this index, if it may have lost it in a restart since.
    pub(super) fn acknowledged_before_restart(&self, index: u64) -> Option<Micros> {
        let held = self.entries[&index];
        held.acknowledged
            .filter(|_| !held.is_counted)
            .filter(|_| self.steps_since(held.shown).any(|step| step.act == Act::Restart))
    }

    /// Reports that the entry at this index is gone, as shown by what the server `does`.
    pub(super) fn lacks(&mut self, context: &mut Context, index: u64, does: &str) {
        let held = self.entries[&index];
        let (term, had, when) =
            (held.term, held.verb(), at(held.acknowledged.unwrap_or(held.shown)));
        let what = format!("lacks T{term}:i{index}, which it {had} at {when}: it {does}");
        let step = self.steps_since(held.shown).next();
        report(context, step, index, &what);
        self.entries.clear();
    }

    /// Reports `what` is wrong with the log, at the first step that has rebuilt it `since` it was correct.
    pub(super) fn report(&self, context: &mut Context, since: Micros, index: u64, what: &str) {
        report(context, self.steps.iter().find(|step| step.place.0 >= since), index, what);
    }
}

impl Held {
    fn verb(&self) -> &'static str {
        match self.acknowledged {
            Some(_) if self.is_counted => "committed",
            Some(_) => "acknowledged",
            None => "still had",
        }
    }
}

/// Reports `what` is wrong with a log, at the step that has rebuilt it, if there is one.
fn report(context: &mut Context, step: Option<&Step>, index: u64, what: &str) {
    let server = context.server;
    let Some(step) = step else {
        context.report(Rule::Consistency, Act::Append, Some(index), format!("S{server} {what}"));
        return;
    };
    let (rule, act) = match step.act {
        Act::Restart => (Rule::Persistence, Act::Save),
        act => (Rule::Compaction, act),
    };
    let text = format!("S{server} {}, and then {what}", step.does);
    context.report_at(step.place, rule, act, Some(index), text).role = step.role;
}

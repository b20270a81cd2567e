//! Rewrites the messages of a recorded run as another solution might have encoded them.

use serde_json::{Map, Value, json};
use timeline::Run;
use timeline::fields::Fields;
use timeline::model::EventKind;

use crate::fairness::meaningless;

/// A way to say the same in other words.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum Encoding {
    /// Names of methods and fields mean nothing.
    Meaningless,
    /// Terms are epochs, and a snapshot has the fields `upto` and `upto_epoch`.
    Synonyms,
    /// Entries carry their own index, and begin with the one at `prevLogIndex`.
    RepeatsPrevious,
    /// The first entry has the index 0.
    FromZero,
}

impl Encoding {
    pub(super) const ALL: [Encoding; 4] =
        [Encoding::Meaningless, Encoding::Synonyms, Encoding::RepeatsPrevious, Encoding::FromZero];

    pub(super) fn rewrite(self, run: &Run) -> Run {
        let mut run = run.clone();
        let requests = run.restarts.iter_mut().map(|restart| &mut restart.request);
        for text in run.contents.iter_mut().chain(requests) {
            if let Some(message) = self.message(text) {
                *text = message.to_string();
            }
        }
        if self == Encoding::Meaningless {
            run.methods = run.methods.iter().map(|name| meaningless(name)).collect();
        }
        if !run.derived.is_empty() {
            derive_again(&mut run);
        }
        run
    }

    /// Returns `None` if a message stays as it is, as one does that was truncated.
    fn message(self, text: &str) -> Option<Value> {
        let mut message: Value = serde_json::from_str(text).ok()?;
        if self != Encoding::RepeatsPrevious {
            return Some(self.value(message));
        }
        let (prev, term) = Fields::of(text).prev?;
        let entries = message.get_mut("entries")?.as_array_mut()?;
        entries.insert(0, json!({ "term": term }));
        for (entry, index) in entries.iter_mut().zip(prev..=u64::MAX) {
            entry["index"] = json!(index);
        }
        Some(message)
    }

    fn value(self, value: Value) -> Value {
        let fields = match value {
            Value::Object(fields) => fields,
            Value::Array(items) => return items.into_iter().map(|item| self.value(item)).collect(),
            _ => return value,
        };
        let mut new = Map::new();
        for (name, value) in fields {
            let value = self.value(value);
            let is_index =
                ["index", "idx", "slot", "commit", "stable"].iter().any(|word| name.contains(word));
            match (self, value.as_i64()) {
                (Encoding::Meaningless, _) => new.insert(meaningless(&name), value),
                (Encoding::Synonyms, _) if name == "last_included" => {
                    new.insert("upto".to_owned(), value["index"].clone());
                    new.insert("upto_epoch".to_owned(), value["epoch"].clone())
                }
                (Encoding::Synonyms, _) => new.insert(name.replace("term", "epoch"), value),
                (Encoding::FromZero, Some(index)) if is_index => new.insert(name, json!(index - 1)),
                _ => new.insert(name, value),
            };
        }
        new.into()
    }
}

/// Replaces the states that were derived from messages when the run was recorded.
pub(super) fn derive_again(run: &mut Run) {
    run.events.retain(|event| !matches!(event.what, EventKind::State(_)));
    timeline::add_derived_states(run);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_says_the_same_in_other_words() {
        let snapshot = r#"{"term":3,"last_included":{"term":1,"index":2}}"#;
        let expected = json!({ "epoch": 3, "upto": 2, "upto_epoch": 1 });
        assert_eq!(Encoding::Synonyms.message(snapshot), Some(expected));

        let append = r#"{"prev":{"term":1,"index":2},"entries":[{"term":3}]}"#;
        let expected = json!([{ "term": 1, "index": 2 }, { "term": 3, "index": 3 }]);
        assert_eq!(Encoding::RepeatsPrevious.message(append).unwrap()["entries"], expected);
    }
}

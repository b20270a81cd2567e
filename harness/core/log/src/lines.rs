//! Log lines: an event of `tracing` is a line, and there are no spans.

use std::fmt::{self, Write as _};

use tracing::field::{Field, Visit};
use tracing::span;
use tracing::{Event, Metadata, Subscriber};

/// Receives log lines. [`Lines`] makes it a `tracing` subscriber.
pub trait Listener: Send + Sync + 'static {
    /// Returns `true` if it wants the lines of this call site.
    fn wants(&self, metadata: &Metadata<'_>) -> bool;

    /// Receives a line, whose text [`Line::of`] returns.
    fn hear(&self, event: &Event<'_>);
}

/// A `tracing` subscriber that passes lines to a [`Listener`].
pub struct Lines<L>(pub L);

impl<L: Listener> Subscriber for Lines<L> {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        // Not `is_event`, which would make `tracing::enabled!` return `false`.
        !metadata.is_span() && self.0.wants(metadata)
    }

    fn event(&self, event: &Event<'_>) {
        self.0.hear(event);
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}

/// The text of an event: its message, then its fields.
#[derive(Default)]
pub struct Line {
    message: String,
    fields: String,
}

impl Line {
    /// Returns the text of this event.
    pub fn of(event: &Event<'_>) -> String {
        let mut line = Line::default();
        event.record(&mut line);
        line.message + &line.fields
    }
}

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        let _ = match field.name() {
            "message" => write!(self.message, "{value}"),
            name => write!(self.fields, " {name}={value}"),
        };
    }
}

//! Turns each `tracing` event and `log` record into a log line. Spans are ignored.

use std::fmt::{self, Write as _};
use std::sync::LazyLock;

use tracing::field::{Field, Visit};
use tracing::span;
use tracing::subscriber::Interest;
use tracing::{Event, Metadata, Subscriber};
use tracing_log::log::{self, LevelFilter};
use tracing_log::{LogTracer, NormalizeEvent as _};

/// Forwards all later `log` records to `tracing` as events.
///
/// This installs the global logger, and makes `log`'s macros evaluate their arguments throughout the process.
/// Evaluating an argument may take a lock, which changes the run, so call this only if the user asked for a log.
pub fn forward_log() {
    std::mem::forget(Forwarding::begin());
}

/// A guard that forwards `log` records like [`forward_log`], and disables `log`'s macros again when it is dropped.
pub struct Forwarding(LevelFilter);

impl Forwarding {
    /// Starts forwarding `log` records to `tracing`. If the program has installed its own logger, does nothing and
    /// returns `None`.
    pub fn begin() -> Option<Forwarding> {
        static IS_OURS: LazyLock<bool> =
            LazyLock::new(|| LogTracer::init_with_filter(LevelFilter::Off).is_ok());
        let previous = IS_OURS.then(log::max_level)?;
        log::set_max_level(LevelFilter::Trace);
        Some(Forwarding(previous))
    }
}

impl Drop for Forwarding {
    fn drop(&mut self) {
        log::set_max_level(self.0);
    }
}

/// Returns the topic of a log line, which is the target of its `tracing` event or `log` record.
pub fn topic<'a>(event: &'a Event<'a>) -> &'a str {
    event.normalized_metadata().map_or(event.metadata().target(), |record| record.target())
}

/// A receiver of log lines. Wrap it in [`Lines`] to use it as a `tracing` subscriber.
pub trait Listener: Send + Sync + 'static {
    /// Returns `true` if the listener wants lines from this call site.
    fn wants(&self, metadata: &Metadata<'_>) -> bool;

    /// Handles a line. Use [`Line::of`] to get its text.
    fn hear(&self, event: &Event<'_>);
}

/// A `tracing` subscriber that passes lines to a [`Listener`].
pub struct Lines<L>(pub L);

impl<L: Listener> Subscriber for Lines<L> {
    fn register_callsite(&self, _: &'static Metadata<'static>) -> Interest {
        // Do not let `tracing` cache the answer, because a listener may want lines from only some runs.
        Interest::sometimes()
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        // Test `!is_span()` rather than `is_event()`. A `tracing::enabled!` query is neither a span nor an event, so
        // with `is_event()` it would always return `false`.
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

/// The event fields that describe the origin of a forwarded `log` record.
const PLACE_OF_RECORD: [&str; 4] = ["log.target", "log.module_path", "log.file", "log.line"];

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name if PLACE_OF_RECORD.contains(&name) => Ok(()),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        // Without the quotes that `Debug` would add.
        self.record_debug(field, &format_args!("{value}"));
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    thread_local! {
        static HEARD: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
    }

    struct Votes;

    impl Listener for Votes {
        fn wants(&self, metadata: &Metadata<'_>) -> bool {
            metadata.target() == "vote"
        }

        fn hear(&self, event: &Event<'_>) {
            HEARD.with_borrow_mut(|heard| {
                heard.push(format!("{}: {}", topic(event), Line::of(event)));
            });
        }
    }

    #[test]
    fn log_and_tracing_produce_the_same_lines() {
        forward_log();
        tracing::subscriber::with_default(Lines(Votes), || {
            tracing::trace!(target: "vote", "for S{}", 1);
            log::trace!(target: "vote", "for S{}", 1);
            log::error!("of another topic");
        });
        assert_eq!(HEARD.take(), ["vote: for S1", "vote: for S1"]);
    }
}

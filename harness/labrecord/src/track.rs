//! Rows that a lab adds to the timeline of a run.

use serde::{Deserialize, Serialize};

use crate::time::Micros;

/// A labelled row of spans and markers, such as "which group serves this shard" or "does this server hold a lease".
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Track {
    /// The label of the row; about 12 characters fit.
    pub name: String,
    /// The server under whose lane the track is drawn; `None` if the track is not specific to one server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub server: Option<usize>,
    /// The track's intervals, ordered by start time.
    pub spans: Vec<Span>,
    /// The track's point events.
    pub markers: Vec<Marker>,
}

/// A labelled time interval on a track.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Span {
    /// When the span begins.
    pub from: Micros,
    /// When the span ends; `None` if it lasts until the end of the run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<Micros>,
    /// A label of one or two words. The first word determines the span's colour. If that word is the name of a server
    /// group, the span has the group's colour.
    pub label: String,
}

/// A point event on a track.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Marker {
    /// When it happened.
    pub at: Micros,
    /// What happened.
    pub text: String,
}

impl Track {
    /// Ends the open span and begins a new one. Does nothing if the open span already has this label.
    pub fn begin(&mut self, at: Micros, label: impl Into<String>) {
        let label = label.into();
        if self.spans.last().is_some_and(|last| last.to.is_none() && last.label == label) {
            return;
        }
        self.end(at);
        self.spans.push(Span { from: at, to: None, label });
    }

    /// Ends the open span, if there is one.
    pub fn end(&mut self, at: Micros) {
        if let Some(last) = self.spans.last_mut() {
            last.to.get_or_insert(at);
        }
    }

    /// Adds a marker.
    pub fn mark(&mut self, at: Micros, text: impl Into<String>) {
        self.markers.push(Marker { at, text: text.into() });
    }
}

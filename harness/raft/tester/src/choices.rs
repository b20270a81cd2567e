//! Raft's version of [`labworld::choices`], which identifies log entries by term and index.

use std::ops::Deref;
use std::sync::Arc;

pub use labworld::choices::{Events, LEFT_OUT, ScenarioFault, Step, Subset, Verb};
use labworld::forced::Position;
use raftapi::{EntryId, LogIndex, Term};

#[doc(hidden)]
#[expect(deprecated, reason = "released code uses this path")]
pub use crate::compat::StoryFault;
use crate::forced::Point;

/// The faults and commands that occurred in a recorded run.
pub type Happened = labworld::choices::Happened<EntryId>;

/// Decides which faults and commands occur in a run, and records them. Dereferences to the world's choices.
pub struct Choices(pub(crate) Arc<labworld::choices::Choices>);

impl Choices {
    /// Creates the choices for a run that includes only the `kept` subset of its faults and commands.
    pub fn new(kept: Subset, record: bool) -> Choices {
        Choices(Arc::new(labworld::choices::Choices::new(kept, record)))
    }

    /// Records that the run has reached a choice point.
    pub fn met(&self, point: Point) {
        self.0.met(point.map_id(|id| Position { epoch: id.term.0, index: id.index.0 }));
    }

    /// Returns the faults, commands, messages and choice points of the run so far, if it is being recorded.
    pub fn happened(&self) -> Happened {
        let labworld::choices::Happened { faults, commands, messages, points } = self.0.happened();
        let entry = |at: Position| EntryId { term: Term(at.epoch), index: LogIndex(at.index) };
        let points = points.into_iter().map(|point| point.map_id(entry)).collect();
        Happened { faults, commands, messages, points }
    }
}

impl Deref for Choices {
    type Target = labworld::choices::Choices;

    fn deref(&self) -> &labworld::choices::Choices {
        &self.0
    }
}

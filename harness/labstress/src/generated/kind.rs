//! The kinds of generated runs, and how often each part uses them.

use rand::RngExt as _;
use rand::rngs::Xoshiro256PlusPlus as Rng;

use super::setting::{Part, Payload, pick};

/// The kind of a generated run, which determines its scenes and which faults it may use.
///
/// A large log slows down every save, and a long run sends many heartbeats, so `Heavy` and `Long` runs are kept small
/// in other respects.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A run with very large or very many log entries.
    Heavy,
    /// A run that lasts for minutes of virtual time.
    Long,
    /// A run that does not heal the cluster between scenes. It makes clocks jump ahead to trigger timeouts.
    Chain,
    /// A run whose scenes interrupt servers in the middle of a message exchange. It makes clocks jump ahead to trigger
    /// timeouts.
    Interrupted(OtherFaults),
    /// A run in which the scene controls the delivery of every message. The run has no background faults, and makes
    /// clocks jump ahead to trigger timeouts.
    Stepped,
    Ordinary,
}

/// The faults that a `Kind::Interrupted` run has in addition to its interrupted message exchanges.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OtherFaults {
    /// No faults besides the interrupted exchanges. The run can therefore require every majority to make progress.
    None,
    /// The usual background faults, except that no task is paused.
    Usual,
    /// The usual background faults, but on a reliable network. Scenes interrupt an exchange by pausing tasks instead of
    /// delaying messages.
    StoppedTasks,
}

impl Kind {
    /// Picks the kind of a Lab 3 run. Each kind is needed to catch some class of bugs.
    pub(super) fn of_raft(part: Part, rng: &mut Rng) -> Kind {
        let [stepped, calm, faulty, stopped, chain, heavy, long, ordinary] = match part {
            // 3A needs no `StoppedTasks` runs, because its election scenarios already pause tasks to look for races.
            Part::Elections => [0, 0, 0, 0, 1, 0, 0, 4],
            Part::Log => [9, 4, 1, 11, 4, 11, 1, 7],
            Part::Snapshots => [8, 8, 6, 10, 7, 4, 1, 8],
            _ => [10, 0, 12, 6, 3, 2, 1, 6],
        };
        let kinds = [
            (stepped, Kind::Stepped),
            (calm, Kind::Interrupted(OtherFaults::None)),
            (faulty, Kind::Interrupted(OtherFaults::Usual)),
            (stopped, Kind::Interrupted(OtherFaults::StoppedTasks)),
            (chain, Kind::Chain),
            (heavy, Kind::Heavy),
            (long, Kind::Long),
            (ordinary, Kind::Ordinary),
        ];
        pick(rng, &kinds)
    }

    /// Picks the kind of run for a service test. Never picks a kind that makes clocks jump, because a jump would break
    /// a service that uses leases.
    pub(super) fn of_service(payload: Payload, rng: &mut Rng) -> Kind {
        match payload {
            Payload::Large(_) | Payload::Many(_) => Kind::Heavy,
            _ if rng.random_bool(0.04) => Kind::Long,
            _ => Kind::Ordinary,
        }
    }

    /// Returns `true` if this is an `Interrupted` run with no other faults.
    pub(super) fn is_calm(self) -> bool {
        self == Kind::Interrupted(OtherFaults::None)
    }

    /// Returns `true` if scenes advance [clocks](super::clocks) instead of waiting for timeouts.
    pub(super) fn is_hurried(self) -> bool {
        matches!(self, Kind::Chain | Kind::Interrupted(_) | Kind::Stepped)
    }
}

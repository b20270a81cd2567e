//! The kinds of generated runs, and how often each part has them.

use rand::RngExt as _;
use rand::rngs::Xoshiro256PlusPlus as Rng;

use super::setting::{Part, Payload, pick};

/// The kind of a run. A large log costs time at every save, and minutes cost heartbeats, so the runs that have these are
/// otherwise small.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Its payload is large, or has many entries.
    Heavy,
    /// It lasts minutes.
    Long,
    /// Its scenes do not heal the cluster. Clocks are put forward.
    Chain,
    /// Its exchanges are interrupted. Clocks are put forward.
    Interrupted(OtherFaults),
    /// Its scene delivers every message itself, and there are no other faults. Clocks are put forward.
    Stepped,
    Ordinary,
}

/// The faults of a run besides its interruptions.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OtherFaults {
    /// None, so that each majority must make progress.
    None,
    /// Those of other runs, but no task is stopped.
    Usual,
    /// Those of other runs on a reliable network. The interruptions hold back tasks instead of messages.
    StoppedTasks,
}

impl Kind {
    /// Draws the kind of a run of Lab 3. `raft/mutants/RULES.md` says which bugs need each kind.
    pub(super) fn of_raft(part: Part, dice: &mut Rng) -> Kind {
        let [stepped, calm, faulty, stopped, chain, heavy, long, ordinary] = match part {
            // The enumerated races pause tasks.
            Part::Elections => [0, 0, 0, 0, 1, 0, 0, 4],
            Part::Log => [9, 4, 1, 21, 4, 9, 1, 7],
            Part::Snapshots => [8, 8, 6, 18, 7, 4, 1, 8],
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
        pick(dice, &kinds)
    }

    /// Draws the kind of a run of a service. It may have leases, which a clock that jumps would break.
    pub(super) fn of_service(payload: Payload, dice: &mut Rng) -> Kind {
        match payload {
            Payload::Large(_) | Payload::Many(_) => Kind::Heavy,
            _ if dice.random_bool(0.04) => Kind::Long,
            _ => Kind::Ordinary,
        }
    }

    /// Returns `true` if the run has interruptions, and no other faults.
    pub(super) fn is_calm(self) -> bool {
        self == Kind::Interrupted(OtherFaults::None)
    }

    /// Returns `true` if scenes put [clocks](super::clocks) forward, instead of waiting for timeouts.
    pub(super) fn is_hurried(self) -> bool {
        matches!(self, Kind::Chain | Kind::Interrupted(_) | Kind::Stepped)
    }
}

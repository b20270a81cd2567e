//! Selects the kinds of fault (`Choice`) that a fuzzing run may force. Each run uses only a subset, because one kind of
//! fault can mask the effect of another (swarm testing; Groce et al., ISSTA 2012).

use labrt::rand::Rng;
use labworld::forced::Choice;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

#[derive(Clone, Copy)]
pub(super) enum Mix {
    /// Uses a random selection of about half of the fault kinds. Leaders rarely last long.
    Harsh,
    /// Uses a few kinds of fault that a leader usually survives. Some bugs need a stable leader, because a new term
    /// makes late messages harmless and resets what the leader knows about its followers.
    Mild,
    /// Occasionally partitions servers without stopping them. An old leader and a new leader can then serve clients at
    /// the same time.
    Rivalry,
}

impl Mix {
    pub(super) const SERVERS: &[Mix] = &[Mix::Harsh, Mix::Mild];
    /// The fault mixes for fuzzing a service. Replication hides most faults from a service, but not leader changes.
    /// `Rivalry` causes leader changes, so it is listed twice to double its weight.
    pub(super) const SERVICE: &[Mix] = &[Mix::Harsh, Mix::Mild, Mix::Rivalry, Mix::Rivalry];

    /// Returns the kinds of fault to force, and the maximum spacing between two forced faults. The spacing is measured
    /// in *choice points*: the events at which a fault can be forced.
    pub(super) fn draw(self, rng: &mut Rng) -> (Vec<Choice>, u32) {
        use Choice::{Cut, Delay, Hold, Isolate, Lag, Lose, Preempt, Propose, Rejoin, Stall};
        match self {
            Mix::Harsh => {
                let kinds = Choice::ALL.into_iter().filter(|_| rng.random_bool(0.5)).collect();
                (kinds, 1 << rng.random_range(1..5))
            }
            Mix::Mild => {
                let others = [Lose, Cut, Stall, Propose, Preempt].into_iter();
                let mut kinds: Vec<_> = others.filter(|_| rng.random_bool(0.25)).collect();
                kinds.extend([Delay, Lag].choose(rng));
                (kinds, 1 << rng.random_range(1..4))
            }
            Mix::Rivalry => {
                let others = [Lag, Stall, Propose].into_iter();
                let mut kinds: Vec<_> = others.filter(|_| rng.random_bool(0.3)).collect();
                kinds.extend(if rng.random() { &[Hold][..] } else { &[Isolate, Rejoin] });
                (kinds, 1 << rng.random_range(3..6))
            }
        }
    }
}

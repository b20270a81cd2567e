//! Selects the kinds of choices that a run uses. Each run uses only a subset, because one kind of fault can mask the
//! effect of another (swarm testing; Groce et al., ISSTA 2012).

use labrt::rand::Rng;
use labworld::forced::Choice;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

#[derive(Clone, Copy)]
pub(super) enum Mix {
    /// Uses about half of all kinds of choices, picked at random. Leaders rarely last long.
    Harsh,
    /// Uses a few kinds of choices that a leader usually survives. A stable leader exposes other bugs, because a new
    /// term makes late messages harmless and resets what the leader knows about its followers.
    Mild,
    /// Occasionally partitions servers without stopping them, so an old leader can serve clients alongside a new one.
    Rivalry,
}

impl Mix {
    pub(super) const SERVERS: &[Mix] = &[Mix::Harsh, Mix::Mild];
    /// The mixes for hunting bugs in a service. `Rivalry` is listed twice to double its weight, because replication
    /// hides most faults from a service, but does not hide leader changes.
    pub(super) const SERVICE: &[Mix] = &[Mix::Harsh, Mix::Mild, Mix::Rivalry, Mix::Rivalry];

    /// Returns the kinds of choices to use, and the maximum number of points between two forced choices.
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

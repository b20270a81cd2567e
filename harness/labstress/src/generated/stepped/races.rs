//! Turns a scenario's delayed messages into races.
//!
//! A message that waits in the network could just as well wait inside the task that sends or handles it, halfway
//! through that task's work. The scenario goes on to make the message stale, so it also makes stale whatever the task
//! has read. A [`Sweep`] replays a scenario, and each time pauses one task at one breakpoint.

use std::panic::Location;

use labrt::rand::Rng;
use rand::RngExt as _;

use super::breakpoints::{Breakpoint, Kind};

/// The end of a link at which a message waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Sender,
    Receiver,
}

/// The line of a scenario that delays a message, and one end of that message's link.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Site {
    pub(super) line: &'static Location<'static>,
    pub(super) end: End,
}

/// What one play of a scenario does with the tasks at a site.
#[derive(Clone, Copy)]
pub(super) struct Plan {
    site: Site,
    /// Where to pause them, or `None` to only discover their breakpoints.
    pub(super) target: Option<Breakpoint>,
}

/// The races of one scenario that remain to be played.
pub(super) struct Sweep {
    ends: &'static [End],
    rng: Rng,
    /// The sites that the scenario has reached, each with the breakpoints that were discovered there.
    sites: Vec<(Site, Vec<Breakpoint>)>,
    remaining: Vec<Plan>,
    current: Option<Plan>,
}

impl Sweep {
    pub(super) fn new(ends: &'static [End], rng: Rng) -> Sweep {
        Sweep { ends, rng, sites: Vec::new(), remaining: Vec::new(), current: None }
    }

    /// Draws the plan for the next play. Returns `false` if none remains.
    pub(super) fn advance(&mut self) -> bool {
        let count = self.remaining.len();
        self.current =
            (count > 0).then(|| self.remaining.swap_remove(self.rng.random_range(0..count)));
        self.current.is_some()
    }

    /// Returns this play's plan for a site, or `None` if the message waits in the network as usual.
    pub(super) fn plan(&mut self, site: Site) -> Option<Plan> {
        if self.ends.contains(&site.end) && self.sites.iter().all(|(known, _)| *known != site) {
            self.sites.push((site, Vec::new()));
            let discovery = Plan { site, target: None };
            // A second look finds the code paths that depend on the scenario's random details.
            self.remaining.push(discovery);
            match site.end {
                End::Sender => return Some(discovery),
                // Watching the receiver uses up the message, so it takes a separate play.
                End::Receiver => self.remaining.push(discovery),
            }
        }
        self.current.take_if(|plan| plan.site == site)
    }

    /// Plans plays for those of the `reached` breakpoints that are new.
    pub(super) fn discover(&mut self, site: Site, reached: &[Breakpoint]) {
        let Some((_, known)) = self.sites.iter_mut().find(|(known, _)| *known == site) else {
            return;
        };
        for &breakpoint in reached {
            if known.contains(&breakpoint) {
                continue;
            }
            known.push(breakpoint);
            // Not every play has the details that a race needs, so the likeliest places get several.
            let plays = match breakpoint.kind {
                Kind::Gap => 4,
                Kind::FirstOperation if site.end == End::Sender => 3,
                Kind::Unlock => 1,
                Kind::FirstOperation | Kind::Start | Kind::Wakeup => {
                    self.rng.random_bool(0.3).into()
                }
            };
            self.remaining
                .extend(std::iter::repeat_n(Plan { site, target: Some(breakpoint) }, plays));
        }
    }

    /// Cancels the remaining plays that would pause a task at this breakpoint.
    pub(super) fn skip(&mut self, breakpoint: Option<Breakpoint>) {
        self.remaining.retain(|plan| plan.target != breakpoint);
    }
}

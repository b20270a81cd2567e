//! Derives the settings of a generated run from its seed: the cluster, the scenes and the
//! background faults.

use std::fmt;

use labrt::rand::Stream;
use labstress::generated::pick;
use rand::RngExt as _;

use crate::cluster::{Plan, Snapshots};

/// Selects the kind of generated run. Each kind uses the features of its lab part and of the
/// earlier parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// The runs for part 6A, in which the tester submits commands but requests no transfers, reads or membership
    /// changes.
    PreVote,
    /// The runs for part 6B, which add leadership transfers.
    Transfer,
    /// The runs for part 6C, which add reads and leases.
    Reads,
    /// The runs for part 6D, which add membership changes.
    Membership,
    /// Additional runs for part 6D, in which competing leaders begin different membership changes. These runs use a
    /// reliable network, because two changes can conflict only if few other faults get in their way.
    Rivals,
}

/// A kind of situation that a generated run tries to create, using a short sequence of faults and requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scene {
    /// Random links are cut for some seconds, in one direction or both.
    Links,
    /// Messages are held back for longer than an election timeout.
    SlowElection,
    /// One leader makes many membership changes, often with a bare majority.
    Changes,
    /// A leader begins a membership change while it can reach a majority of the old voters or of the new ones, but not
    /// both.
    HalfChange,
    /// A voter becomes a learner while its messages are held back.
    Demotion,
    /// An isolated leader begins a membership change, which the other servers later overwrite.
    LostChange,
    /// A server's term, role or configuration changes in the middle of an RPC exchange.
    Interruption,
    /// Several transfers fail because their targets become unreachable.
    FailedTransfers,
    /// A new leader takes over, and the old leader may not notice.
    Coup,
    /// A series of short-lived leaders is elected on opposite sides of changing partitions.
    Rivals,
    /// Leaders get random requests while Lab 3's random faults are active.
    RandomFaults,
    /// Lab 3's scenes run back to back, with no recovery in between, while the servers get requests of all kinds.
    Chain,
}

#[derive(Debug)]
pub(crate) struct Setting {
    pub(crate) part: Part,
    pub(crate) plan: Plan,
    /// `true` if Lab 3's faults run in the background: lost and late messages, crashes during
    /// saves, slow disks and services, and paused tasks.
    pub(crate) is_rough: bool,
    /// `true` if clients use the tester's key/value service.
    pub(crate) has_clients: bool,
    pub(crate) scenes: Vec<Scene>,
}

impl Setting {
    pub(crate) fn draw(seed: u64, part: Part) -> Setting {
        if let Some(setting) = Setting::of_interruptions(seed, part) {
            return setting;
        }
        let rng = &mut Stream::new(seed, "generated/lab 6").fixed_rng();
        let mut servers = pick(rng, &[(3, 2), (8, 3), (9, 4), (5, 5), (2, 6), (1, 7)]);
        let mut voters = servers;
        if part >= Part::Membership {
            // Favour an even number of voters. Adding or removing one voter then has the largest effect on which sets
            // of servers form a majority.
            voters = pick(rng, &[(1, 1), (2, 2), (4, 3), (8, 4), (1, 5)]);
            servers = (voters + pick(rng, &[(2, 0), (2, 1), (3, 2)])).clamp(3, 6);
        }

        let share_of_chains = match part {
            Part::Rivals => 0.0,
            Part::PreVote => 0.15,
            _ => 0.3,
        };
        let is_chain =
            Stream::new(seed, "generated/chain").fixed_rng().random_bool(share_of_chains);
        let (scenes, is_rough) = if is_chain {
            servers = servers.clamp(3, 5);
            voters = if part >= Part::Membership { voters } else { servers };
            (vec![Scene::Chain; 2], rng.random_bool(0.4))
        } else {
            draw_scenes(part, rng)
        };
        let has_reads = matches!(part, Part::Reads | Part::Membership);
        let ratio = pick(rng, &[(2, None), (1, Some(1.0)), (2, Some(2.0))]);
        let interval = pick(rng, &[(2, 1), (1, 3), (3, 100)]);
        let plan = Plan {
            servers,
            voters: Some(voters),
            max_clock_ratio: ratio.filter(|_| has_reads),
            snapshots: if is_rough { Snapshots::ByFaults } else { Snapshots::Every(interval) },
        };
        Setting {
            part,
            plan,
            is_rough,
            // Some runs have no clients, because a steady stream of commands would hide bugs in which work stalls until
            // the next command arrives.
            has_clients: if is_chain {
                false
            } else if part == Part::Membership {
                is_rough
            } else {
                has_reads && rng.random_bool(0.5)
            },
            scenes,
        }
    }

    /// Returns the settings for a run that consists only of `Interruption` scenes, or `None` if the seed chooses
    /// another kind of run.
    fn of_interruptions(seed: u64, part: Part) -> Option<Setting> {
        let rng = &mut Stream::new(seed, "generated/interruptions").fixed_rng();
        let (share, count) = match part {
            Part::Rivals => return None,
            Part::Membership => (0.25, 8),
            Part::PreVote | Part::Transfer | Part::Reads => (0.2, 4),
        };
        // Use an odd number of voters, so that two majorities can overlap in just one server.
        let (servers, voters) = match part {
            Part::Membership => pick(rng, &[(3, (4, 3)), (1, (5, 3))]),
            _ => pick(rng, &[(3, (3, 3)), (1, (5, 5))]),
        };
        let is_rough = rng.random_bool(0.2);
        let interval = pick(rng, &[(3, 1), (1, 3), (1, 100)]);
        let plan = Plan {
            servers,
            voters: Some(voters),
            max_clock_ratio: (part == Part::Reads && rng.random_bool(0.3)).then_some(1.0),
            snapshots: if is_rough { Snapshots::ByFaults } else { Snapshots::Every(interval) },
        };
        let scenes = vec![Scene::Interruption; count];
        rng.random_bool(share).then_some(Setting {
            part,
            plan,
            is_rough,
            has_clients: false,
            scenes,
        })
    }

    /// Returns `true` if the run plays Lab 3's scenes back to back, with no recovery in between.
    pub(crate) fn is_chain(&self) -> bool {
        matches!(self.scenes[0], Scene::Chain | Scene::Interruption)
    }
}

/// Chooses the scenes of a run, and whether [Lab 3's faults](Setting::is_rough) run in the background.
///
/// A test performs several runs for each seed, and each coverage condition must be met by at least one of those runs.
/// The weights below must let about half of the runs meet each condition. Otherwise, all of a seed's runs could miss a
/// condition by chance.
fn draw_scenes(part: Part, rng: &mut impl rand::Rng) -> (Vec<Scene>, bool) {
    use Scene::{
        Changes, Coup, Demotion, FailedTransfers, HalfChange, Links, LostChange, RandomFaults,
        Rivals, SlowElection,
    };
    let rough = |scenes: &'static [Scene]| (scenes, true);
    let calm = |scenes: &'static [Scene]| (scenes, false);
    let mix: &[_] = match part {
        Part::PreVote => &[
            (8, calm(&[Links, SlowElection, SlowElection, SlowElection])),
            (2, rough(&[RandomFaults])),
            (1, rough(&[Rivals])),
        ],
        Part::Transfer => &[
            (3, rough(&[RandomFaults])),
            (3, calm(&[FailedTransfers, SlowElection, Coup, Coup])),
            (1, rough(&[Coup; 3])),
            (1, rough(&[Rivals])),
        ],
        Part::Reads => &[
            (1, rough(&[RandomFaults])),
            (3, calm(&[FailedTransfers, FailedTransfers, Coup, Coup, Coup])),
            (1, rough(&[Coup; 3])),
        ],
        Part::Membership => &[
            (3, rough(&[RandomFaults])),
            (1, rough(&[Rivals, Coup])),
            (2, rough(&[Rivals])),
            (3, calm(&[LostChange, Demotion, Changes, Changes])),
            (3, calm(&[LostChange, SlowElection, HalfChange])),
        ],
        Part::Rivals => &[(1, calm(&[Rivals]))],
    };
    let (scenes, is_rough) = pick(rng, mix);
    (scenes.to_vec(), is_rough)
}

impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Scene::Links => "cut links",
            Scene::SlowElection => "a slow election",
            Scene::Changes => "many changes under one leader",
            Scene::HalfChange => "a change with only the old or the new voters",
            Scene::Demotion => "a voter becomes a learner",
            Scene::LostChange => "a change is overwritten",
            Scene::Interruption => "interrupted exchanges",
            Scene::FailedTransfers => "transfers that fail",
            Scene::Coup => "a leader is replaced behind its back",
            Scene::Rivals => "short-lived leaders",
            Scene::RandomFaults => "random faults",
            Scene::Chain => "one situation leads into the next",
        })
    }
}

/// Summarizes the settings for a student who is reading a failure report.
impl fmt::Display for Setting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a generated run of {} servers", self.plan.servers)?;
        if let Some(voters) = self.plan.voters.filter(|voters| *voters < self.plan.servers) {
            write!(f, ", {voters} of them voters at first")?;
        }
        let mut scenes: Vec<_> = self.scenes.iter().map(ToString::to_string).collect();
        scenes.dedup();
        write!(f, ": {}", scenes.join(", "))?;
        if let Some(ratio) = self.plan.max_clock_ratio {
            write!(f, "; max_clock_ratio is {ratio}")?;
        }
        if self.is_rough {
            write!(f, "; with the faults of Lab 3")?;
        }
        Ok(())
    }
}

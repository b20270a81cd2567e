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
    /// 6A: commands only.
    PreVote,
    /// 6B: transfers.
    Transfer,
    /// 6C: reads, and leases.
    Reads,
    /// 6D: changes of membership.
    Membership,
    /// Also 6D, but only with competing leaders, on a reliable network. Two changes can only
    /// conflict if little else goes wrong.
    Rivals,
}

/// A kind of situation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scene {
    /// Random links are cut for some seconds, in one direction or both.
    Links,
    /// Messages are held back for longer than an election timeout.
    SlowElection,
    /// One leader makes many changes, often with a bare majority.
    Changes,
    /// A change is begun with a majority of only the old voters, or only the new ones.
    HalfChange,
    /// A voter becomes a learner while its messages are held back.
    Demotion,
    /// An isolated leader begins a change, which the others overwrite.
    LostChange,
    /// A server is in the middle of an exchange when its term, role or configuration changes.
    Interruption,
    /// The targets of several transfers fail, and stay away.
    FailedTransfers,
    /// A leader is replaced, possibly without knowing it.
    Coup,
    /// Short-lived leaders on the two sides of partitions.
    Rivals,
    /// The random faults of Lab 3, and random requests.
    RandomFaults,
    /// Requests of all kinds during Lab 3's scenes, each of which starts in the state that the
    /// previous one left.
    Chain,
}

#[derive(Debug)]
pub(crate) struct Setting {
    pub(crate) part: Part,
    pub(crate) plan: Plan,
    /// `true` if Lab 3's faults run in the background: lost and late messages, crashes during
    /// saves, slow disks and services, and tasks that pause before taking a lock.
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
            // With an even number of voters, a change of one server alters the most majorities.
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
            // Clients' commands would hide bugs in which something completes only when a command
            // arrives.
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

    /// Returns the setting of a run that consists of interruptions, if the seed chooses one.
    fn of_interruptions(seed: u64, part: Part) -> Option<Setting> {
        let rng = &mut Stream::new(seed, "generated/interruptions").fixed_rng();
        let (share, count) = match part {
            Part::Rivals => return None,
            Part::Membership => (0.25, 8),
            Part::PreVote | Part::Transfer | Part::Reads => (0.2, 4),
        };
        // Two majorities of an odd number of voters may share a single one.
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

    /// Returns `true` if the run uses Lab 3's scenes, each of which starts in the state that the
    /// previous one left.
    pub(crate) fn is_chain(&self) -> bool {
        matches!(self.scenes[0], Scene::Chain | Scene::Interruption)
    }
}

/// Returns the scenes of a run, and whether it is [rough](Setting::is_rough).
///
/// Each coverage condition of a test must be met by about half of the runs. Otherwise, all runs of
/// a seed could miss it by chance.
fn draw_scenes(part: Part, rng: &mut impl rand::Rng) -> (Vec<Scene>, bool) {
    use Scene::{
        Changes, Coup, Demotion, FailedTransfers, HalfChange, Links, LostChange, RandomFaults,
        Rivals, SlowElection,
    };
    let rough = |scenes: &'static [Scene]| (scenes, true);
    let calm = |scenes: &'static [Scene]| (scenes, false);
    let mix: &[_] = match part {
        Part::PreVote => &[
            (8, calm(&[Links, SlowElection, SlowElection])),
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
            (3, calm(&[LostChange, Demotion, Changes])),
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

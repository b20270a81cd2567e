//! What the seed of a generated run chooses before it begins.

use std::fmt;

use labrt::rand::Stream;
use labstress::generated::pick;
use rand::RngExt as _;

use crate::cluster::{Plan, Snapshots};

/// A kind of generated runs. Each uses what its part has taught, and what the parts before it have.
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
    /// 6D as well, but only leaders that compete, on a reliable network. Two changes conflict only
    /// if much else goes right.
    Rivals,
}

/// A kind of situation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scene {
    /// Random links are cut for some seconds, in one direction or both.
    Links,
    /// A leader is replaced, and may not know it.
    Coup,
    /// Short-lived leaders on the two sides of partitions.
    Rivals,
    /// The random faults of Lab 3, and random requests.
    RandomFaults,
}

#[derive(Debug)]
pub(crate) struct Setting {
    pub(crate) part: Part,
    pub(crate) plan: Plan,
    /// `true` if the scenes have the faults of Lab 3 as their background: lost and late messages,
    /// crashes at saves, slow disks and services, tasks that stop before a lock.
    pub(crate) is_rough: bool,
    /// `true` if clients use the tester's key/value service.
    pub(crate) has_clients: bool,
    pub(crate) scenes: Vec<Scene>,
}

impl Setting {
    pub(crate) fn draw(seed: u64, part: Part) -> Setting {
        let dice = &mut Stream::new(seed, "generated/lab 6").fixed_rng();
        let mut servers = pick(dice, &[(1, 2), (6, 3), (2, 4), (6, 5), (1, 7)]);
        let mut voters = servers;
        if part >= Part::Membership {
            // With an even number of voters, a change of one server alters the most majorities.
            voters = pick(dice, &[(1, 1), (2, 2), (4, 3), (8, 4), (1, 5)]);
            servers = (voters + pick(dice, &[(2, 0), (2, 1), (3, 2)])).clamp(3, 6);
        }

        let mix: &[(u32, Scene)] = match part {
            Part::PreVote => &[(5, Scene::Links), (2, Scene::RandomFaults), (1, Scene::Rivals)],
            Part::Transfer => &[(3, Scene::RandomFaults), (2, Scene::Coup), (1, Scene::Rivals)],
            Part::Reads => &[(1, Scene::RandomFaults), (3, Scene::Coup)],
            Part::Membership => &[(3, Scene::RandomFaults), (1, Scene::Coup), (3, Scene::Rivals)],
            Part::Rivals => &[(1, Scene::Rivals)],
        };
        let (scenes, is_rough) = match pick(dice, mix) {
            Scene::Links => (vec![Scene::Links; 2], false),
            Scene::RandomFaults => (vec![Scene::RandomFaults], true),
            Scene::Coup if part == Part::Membership => (vec![Scene::Rivals, Scene::Coup], true),
            Scene::Coup => (vec![Scene::Coup; 4], dice.random_bool(0.3)),
            Scene::Rivals => (vec![Scene::Rivals], part != Part::Rivals),
        };
        let has_reads = matches!(part, Part::Reads | Part::Membership);
        let ratio = pick(dice, &[(3, None), (1, Some(1.0)), (2, Some(2.0))]);
        let interval = pick(dice, &[(2, 1), (1, 3), (3, 100)]);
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
            has_clients: has_reads && (part == Part::Membership || dice.random_bool(0.5)),
            scenes,
        }
    }
}

impl fmt::Display for Scene {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Scene::Links => "cut links",
            Scene::Coup => "a leader is replaced behind its back",
            Scene::Rivals => "short-lived leaders",
            Scene::RandomFaults => "random faults",
        })
    }
}

/// Writes what a student should know about a failed run.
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

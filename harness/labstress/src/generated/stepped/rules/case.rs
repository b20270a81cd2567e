//! Divides the directed scenarios of a part among its runs, and plays them.

use labrecord::Seed;
use labrt::rand::Stream;
use raftapi::ServerId;

use super::{Context, Path, RULES, RULES_TESTED, Rule, backlogs, deposals};
use crate::generated::setting::{Part, pick};
use crate::generated::stepped::bursts;
use crate::generated::stepped::director::Director;
use crate::generated::stepped::election::Scenario;
use crate::generated::stepped::races::{End, Sweep};

/// The cluster sizes at which the directed scenarios run.
pub(super) const SIZES: [usize; 3] = [3, 4, 5];

/// The maximum number of scenarios that one run plays, each in one `Context`. A short run is easier to shrink and to
/// read.
const CONTEXTS_PER_CASE: usize = 20;

/// The maximum number of plays in a race that every seed runs, and in a random one. These limit the cost for a solution
/// with many breakpoints.
const PLAYS_PER_RACE: usize = 60;
const PLAYS_PER_RANDOM_RACE: usize = 10;

/// How often a run reverses snapshots, each time with other random details.
const REVERSALS: usize = 5;

/// One run of directed scenarios, with a fixed cluster size.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::generated) struct Case {
    pub(in crate::generated) servers: usize,
    program: Program,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Program {
    /// The run draws its contexts from the positions `first`, `first + stride` and so on of `Context::of`.
    Contexts {
        first: usize,
        stride: usize,
    },
    /// The run replays one rule's scenario with paused tasks.
    Race {
        rule: usize,
        path: Path,
        ends: &'static [End],
    },
    /// Like `Race`, for a rule and a path that the seed chooses.
    RandomRace,
    /// The run looks for lost wake-ups.
    Bursts,
    /// The run deposes paused leaders, which must campaign again.
    Deposals,
    UnevenCommands,
    ReversedSnapshots,
}

impl Case {
    /// Returns all the cases of a part. Each seed executes these cases in addition to the part's random runs.
    pub(in crate::generated) fn all(part: Part) -> Vec<Case> {
        use Program::{Bursts, Deposals, RandomRace, ReversedSnapshots, UnevenCommands};
        let mut cases = Vec::new();
        if part == Part::Votes || part.is_service() {
            return cases;
        }
        for servers in SIZES {
            let stride = Context::of(part, servers)
                .len()
                .div_ceil(CONTEXTS_PER_CASE * Case::one_in(servers));
            cases.extend(
                (0..stride)
                    .map(|first| Case { servers, program: Program::Contexts { first, stride } }),
            );
        }
        for (rule, Rule { races, needs_five, .. }) in RULES.iter().enumerate() {
            let servers = if *needs_five { 5 } else { 3 };
            for &(_, path, ends) in races.iter().filter(|(own, ..)| *own == part) {
                cases.push(Case { servers, program: Program::Race { rule, path, ends } });
            }
        }
        let others: &[Program] = match part {
            Part::Elections => &[RandomRace, Deposals],
            Part::Log => &[RandomRace, Bursts, Deposals, UnevenCommands],
            Part::Snapshots => &[RandomRace, Deposals, ReversedSnapshots],
            _ => &[RandomRace],
        };
        cases.extend(others.iter().map(|&program| Case { servers: 3, program }));
        cases
    }

    /// Returns the case that a seed selects, or `None` if the seed belongs to another kind of run.
    pub(in crate::generated) fn of(seed: u64, part: Part) -> Option<Case> {
        if part == Part::Votes {
            let rng = &mut Stream::new(seed, "generated/setting").fixed_rng();
            return Some(Case {
                servers: pick(rng, &[(2, 3), (1, 4), (2, 5)]),
                program: Program::Contexts { first: 0, stride: 1 },
            });
        }
        let case = Seed(seed).case()?.checked_sub(first_case(part))?;
        Case::all(part).get(usize::try_from(case).ok()?).copied()
    }

    /// Returns the sampling interval `n` for a cluster size: each seed runs every `n`-th context.
    ///
    /// Larger clusters are slower, so they run only a sample. Four servers run the smallest sample, because their two
    /// majorities overlap in two servers (the pivots). The second pivot often masks a bug in the first pivot.
    fn one_in(servers: usize) -> usize {
        match servers {
            3 => 1,
            4 => 4,
            _ => 2,
        }
    }

    /// Returns the contexts that this run plays without races.
    ///
    /// Larger clusters run only a sample of the contexts. The sample depends only on the lower 32 bits of `seed`,
    /// because the upper bits hold the case number. A unit test checks that the default seeds together cover every
    /// context.
    pub(super) fn contexts(self, part: Part, seed: u64) -> Vec<Context> {
        let Program::Contexts { first, stride } = self.program else { return Vec::new() };
        let one_in = Case::one_in(self.servers);
        let own = Context::of(part, self.servers).into_iter().skip(first).step_by(stride);
        own.skip(usize::from(seed.to_le_bytes()[2]) % one_in).step_by(one_in).collect()
    }

    pub(in crate::generated) fn play(self, director: &Director<'_>) {
        let mut player = Player { director, leader: director.synchronize() };
        match self.program {
            Program::Contexts { .. } => {
                for context in self.contexts(director.part, labrt::rand::seed()) {
                    player.play(context);
                }
                if director.part == Part::Votes {
                    // The rule is `one_vote`. After a late reply, the pivot knows the term before it is asked.
                    for path in [Path::Vote, Path::VoteReply] {
                        player.play(Context { rule: 0, path, conditions: 0, is_slow: true });
                    }
                }
            }
            Program::Race { rule, path, ends } => player.race(rule, path, ends, PLAYS_PER_RACE),
            Program::RandomRace => {
                let all = Context::of(director.part, self.servers);
                let Context { rule, path, .. } = all[director.draw(0..all.len())];
                player.race(rule, path, &[End::Sender, End::Receiver], PLAYS_PER_RANDOM_RACE);
            }
            Program::Bursts => {
                let rng = &mut director.rng.borrow_mut();
                director.network.unhold(|| bursts::play(director.cluster, rng));
            }
            Program::Deposals => deposals::play(director),
            Program::UnevenCommands => _ = backlogs::uneven_commands(director),
            Program::ReversedSnapshots => {
                (0..REVERSALS).for_each(|_| _ = backlogs::reversed_snapshots(director));
            }
        }
    }
}

/// Plays scenarios one after another on the same cluster.
struct Player<'a, 'b> {
    director: &'a Director<'b>,
    leader: Option<ServerId>,
}

impl Player<'_, '_> {
    fn play(&mut self, context: Context) {
        let (director, cluster) = (self.director, self.director.cluster);
        director.network.script.begin(|| format!("the scenario for: {context}"));
        let play = RULES[context.rule].play;
        if self.leader.and_then(|leader| play(director, context, leader)).is_some() {
            cluster.witness(RULES_TESTED);
            // The unit tests need a counter for each context. Other runs use a single counter, to keep their records
            // short.
            let name = if cfg!(test) { &context.to_string() } else { "directed-scenarios" };
            cluster.measures().count(name, 1);
        }
        if director.part == Part::Persistence {
            overtake_paused_save(director);
        }
        // `synchronize` commits a new command. The scenario may have elected a leader that lacks an applied entry. In
        // that case, the new command overwrites the entry and exposes the bug.
        self.leader = director.synchronize();
    }

    fn race(&mut self, rule: usize, path: Path, ends: &'static [End], most_plays: usize) {
        let director = self.director;
        let fits = |context: &Context| {
            (context.rule, context.path) == (rule, path) && context.is_in(director.part)
        };
        let contexts: Vec<Context> = Context::all().filter(fits).collect();
        let sweep = &director.network.sweep;
        sweep.replace(Some(Sweep::new(ends, director.cluster.rng("generated/races"))));
        director
            .cluster
            .measures()
            .environment
            .lock()
            .get_or_insert_default()
            .push_str("; tasks are paused between critical sections");
        for _ in 0..most_plays {
            self.play(contexts[director.draw(0..contexts.len())]);
            if !sweep.borrow_mut().as_mut().is_some_and(Sweep::advance) {
                break;
            }
        }
    }
}

/// Handles a scenario that ended early with a task still paused. That task may be about to save a stale state, so its
/// server first saves a newer term and entry, and restarts after the task has resumed.
fn overtake_paused_save(director: &Director<'_>) -> Option<()> {
    let server = director.network.paused_server()?;
    let majority = [&director.all_but(&[server])[..director.majority() - 1], &[server]].concat();
    director.commit(director.elect_among(&majority)?, &majority);
    director.restart(&[server]);
    Some(())
}

/// Returns the case number of a part's first [`Case`]. This is 0 except in 3A, where the lowest case numbers belong to
/// the election scenarios.
pub(in crate::generated) fn first_case(part: Part) -> u64 {
    if part == Part::Elections { Scenario::count() } else { 0 }
}

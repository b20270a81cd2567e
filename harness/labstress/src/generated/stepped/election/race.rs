//! Looks for races in elections. It pauses one server's tasks partway through an election, holds another election, and
//! then resumes the tasks. This is repeated for each point at which the tasks can be paused.
//!
//! ```text
//!   partner (+ 1) ─── subject ─── rival (+ 1)
//!  └── near side ──┘             └─ far side ─┘
//! ```
//!
//! The *subject* is the server whose tasks are paused. The other servers form two *sides*, each one vote short of a
//! majority. So if the subject casts one wrong vote or counts one vote twice, two leaders are elected in the same term.

use std::fmt;

use labtester::text::list;
use raftapi::{ServerId, Term};

use crate::generated::links::MOMENT;
use crate::generated::stepped::breakpoints::{Breakpoint, Tracer};
use crate::generated::stepped::director::Director;
use crate::generated::stepped::network::HOPS;

/// What the server under test is doing when its tasks are paused. During this activity, the server exchanges messages
/// only with the servers in `Race::near`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::generated) enum Activity {
    /// The server under test times out, asks for votes, counts them and becomes leader.
    Campaigning,
    /// The server under test votes for a candidate, and then receives that candidate's first heartbeat.
    Voting,
    /// The server under test is the leader, and the reply to its heartbeat carries a newer term.
    LeaderSteppingDown,
    /// The server under test is a candidate, and the reply to its vote request carries a newer term.
    CandidateSteppingDown,
}

/// The election that takes place while the tasks of the server under test are paused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::generated) enum Interference {
    RivalInSameTerm,
    RivalInNextTerm,
    /// Two other servers campaign in the next term, and both ask the paused server for its vote.
    TwoRivals,
    OwnElection,
}

/// Runs the race once for each *breakpoint*: a place where a task of `servers[0]` can be paused.
pub(super) fn enumerate(
    director: &Director<'_>,
    servers: &[ServerId],
    activity: Activity,
    interference: Interference,
) {
    let (near, far) = servers[1..].split_at(servers.len() / 2);
    let race = Race { director, activity, interference, subject: servers[0], near, far };
    director.for_each_breakpoint(|target| race.run(target));
}

struct Race<'a, 'b> {
    director: &'a Director<'b>,
    activity: Activity,
    interference: Interference,
    subject: ServerId,
    /// Half of the other servers: those that take part in `activity`. The first is called the *partner*.
    near: &'a [ServerId],
    /// The servers that take no part in `activity`. The first, the *rival*, may campaign while `subject` is paused.
    far: &'a [ServerId],
}

impl Race<'_, '_> {
    fn run(&self, target: Option<Breakpoint>) -> Vec<Breakpoint> {
        let Director { cluster, network, .. } = self.director;
        let Race { subject, activity, near, far, .. } = self;
        network.script.begin(|| format!("a race while {subject} {activity}"));
        network.script.cast(|| {
            format!(
                "the subject is {subject}, the near side {}, the far side {}",
                list(near),
                list(far)
            )
        });
        cluster.measures().count("election-races", 1);
        let term = self.prepare();

        // Do not call `get_state` on `self.subject` until it is resumed. It may be unable to answer while its tasks
        // are paused.
        let reached = network.pause_during(self.subject, target, |tracer| self.begin(tracer));
        self.interfere(term);
        network.resume();

        cluster.sleep(MOMENT);
        self.seek_second_leader();
        reached
    }

    /// Puts the servers into the roles and terms from which `self.activity` starts. Returns the term that
    /// `self.subject` will be in once the activity is complete.
    fn prepare(&self) -> Term {
        let Race { director, subject, .. } = *self;
        let (partner, rival) = (self.near[0], self.far[0]);
        let nominate = |server, term| director.nominate(server, term, &director.all_but(&[server]));

        let mut term = next(director.install_leader(subject));
        nominate(partner, term);
        if self.activity == Activity::LeaderSteppingDown {
            return term;
        }
        // `subject` is the leader, and leaders never campaign, so it must step down first. Move `rival` and then
        // `subject` into `partner`'s term, which has no leader. `subject` ends up as a follower that has not voted.
        nominate(rival, term);
        director.depose(subject, &[partner]);
        term = next(term);
        if self.activity == Activity::CandidateSteppingDown {
            nominate(partner, term);
            nominate(rival, term);
            term = next(term);
        }
        if matches!(self.interference, Interference::RivalInNextTerm | Interference::TwoRivals) {
            // Move `rival` into `term` now, so that its vote requests for `term` are dropped below. Otherwise
            // they would arrive later, together with its requests for the term after that.
            nominate(rival, term);
        }
        director.network.clear();
        if self.activity != Activity::Campaigning {
            nominate(partner, term);
        }
        term
    }

    /// Starts `self.activity` and delivers its messages. The activity may stall partway, if `tracer` pauses a task.
    fn begin(&self, tracer: &Tracer) {
        let caller = if self.activity == Activity::Voting {
            self.near[0]
        } else {
            self.director.time_out(self.subject);
            self.subject
        };
        let peers = self.with_subject(self.near);
        for hop in 0..HOPS {
            // Each hop delivers either requests or replies, alternately. `tracer` identifies a breakpoint partly by its
            // hop number, and numbers only the hops that deliver messages to `self.subject`.
            if hop.is_multiple_of(2) != (caller == self.subject) {
                tracer.next_hop();
            }
            if !self.director.network.hop(caller, &peers) {
                break;
            }
        }
    }

    fn interfere(&self, term: Term) {
        let (network, rival, voters) =
            (&self.director.network, self.far[0], self.with_subject(self.far));
        match self.interference {
            Interference::RivalInSameTerm => self.campaign(rival, term, &voters),
            Interference::RivalInNextTerm => self.campaign(rival, next(term), &voters),
            Interference::TwoRivals => {
                self.campaign(rival, next(term), &voters);
                self.campaign(self.near[0], next(term), &self.with_subject(self.near));
            }
            Interference::OwnElection => {
                self.director.time_out(self.subject);
                // If the subject was paused while campaigning, withhold new votes. It can then win only by wrongly
                // counting the votes from its previous election.
                if self.activity != Activity::Campaigning {
                    network.exchange(self.subject, self.far);
                }
            }
        }
    }

    /// Tries to get two leaders elected in the current term of `self.subject`, which is possible only if Raft is buggy.
    fn seek_second_leader(&self) {
        let Race { director: Director { network, .. }, subject, near, far, .. } = *self;
        if (self.activity, self.interference) == (Activity::Campaigning, Interference::OwnElection)
        {
            // Let `subject` collect one vote less than a majority. The remaining servers can then vote for `far[0]`.
            network.exchange(subject, &near[1..]);
            return self.campaign(far[0], network.term(subject), &[far, &near[..1]].concat());
        }
        if self.activity == Activity::Campaigning {
            network.exchange(subject, near);
        }
        if let Some(&challenger) = near.iter().find(|server| !network.cluster.leads(**server)) {
            self.campaign(challenger, network.term(subject), &self.with_subject(near));
        }
    }

    fn campaign(&self, candidate: ServerId, term: Term, voters: &[ServerId]) {
        self.director.nominate(candidate, term, voters);
        self.director.collect_votes(candidate, voters);
    }

    fn with_subject(&self, side: &[ServerId]) -> Vec<ServerId> {
        [side, &[self.subject]].concat()
    }
}

pub(super) fn next(term: Term) -> Term {
    Term(term.0.saturating_add(1))
}

impl fmt::Display for Activity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Activity::Campaigning => "campaigns",
            Activity::Voting => "votes",
            Activity::LeaderSteppingDown => "steps down as leader",
            Activity::CandidateSteppingDown => "steps down as candidate",
        })
    }
}

impl fmt::Display for Interference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Interference::RivalInSameTerm => "a rival's election in the same term",
            Interference::RivalInNextTerm => "a rival's election in the next term",
            Interference::TwoRivals => "two rivals have campaigned in the next term",
            Interference::OwnElection => "the server's next election timeout",
        })
    }
}

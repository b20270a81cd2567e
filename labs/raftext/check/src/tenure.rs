//! Checks in every run that a leader steps down only for a valid reason (dissertation 4.2.3, 6.2, 9.6).
//!
//! When a server stops leading, the check looks for a cause: a crash, a pause, a leadership transfer, the server's
//! removal from the voters, a newer term on another server, or failed calls. The check is lenient and accepts any
//! possible cause, so scenarios that know more about the situation add stricter checks.
//!
//! The check is disabled while tasks may be paused or clocks may be inaccurate.

use std::collections::BTreeSet;

use labrt::node::Node;
use labrt::sim;
use labrt::time::Duration;
use labtester::requirements::Requirement;
use labtester::text::{at, list};
use labtester::{Cluster, Failure};
use raftapi::{LogIndex, ServerId, Term};

use crate::cluster::Shared;
use crate::faults::LONGEST_CALL;
use crate::leaders::DEPOSED;

/// A duration shorter than any election timeout. A leader that was elected less than this long ago cannot have timed
/// out yet.
const JUST_ELECTED: Duration = Duration::from_millis(100);

/// The period during which a server is the leader of one term.
pub(crate) struct Tenure {
    leader: ServerId,
    node: Node,
    term: Term,
    since: Duration,
    /// A log index that the leader had certainly applied by the time it was elected. The leader's configuration is
    /// therefore at least as new as the one at this index.
    applied: LogIndex,
}

/// A leader must not step down without a reason.
pub(crate) const TENURE: Requirement = Requirement::new("a leader stays", "6A");

/// Records a change in a server's term or role. If the server was a leader, checks that it had a reason to step down.
pub(crate) fn on_change(shared: &Shared, server: ServerId, (term, leads): (Term, bool)) {
    let (Some(cluster), Some(incarnation)) = (shared.cluster(), shared.latest_incarnation(server))
    else {
        return;
    };
    let ended = shared.history.lock().tenures.remove(&server);
    if let Some(ended) = ended.filter(|tenure| tenure.node == incarnation.node) {
        ended.check_end(&cluster, shared, term);
    }
    if leads {
        let delivered =
            sim::observe(|| cluster.checker().ask(|history| history.applied.progress(server)));
        // Subtract one, because the last delivered entry may not have taken effect on the server yet.
        let applied = LogIndex(delivered.flatten().unwrap_or_default().0.saturating_sub(1));
        let since = sim::elapsed();
        let tenure = Tenure { leader: server, node: incarnation.node, term, since, applied };
        shared.history.lock().tenures.insert(server, tenure);
        shared.round_trips.lock().forget_answers_to(server);
    }
}

impl Tenure {
    fn check_end(&self, cluster: &Cluster, shared: &Shared, new_term: Term) {
        let &Tenure { leader, term, since, .. } = self;
        let was_paused = self.node.resumed_at().is_some_and(|at| at >= since);
        let may_hand_over = shared.history.lock().last_transfer_term >= term;
        if was_paused || may_hand_over || cluster.relaxes_deadlines() {
            return;
        }
        let may_be_ahead = |other| match cluster.observe_state(other) {
            Some((own, _)) => own > term,
            None => new_term > term,
        };
        let voters = shared.history.lock().configurations.possible_voters(self.applied);
        if !voters.always.contains(&leader)
            || cluster.all_but(&[leader]).into_iter().any(may_be_ahead)
        {
            return;
        }

        let now = sim::elapsed();
        let answering = self.answering(cluster, shared);
        let evidence = if voters.have_a_majority_in(&answering) {
            let answering = Vec::from_iter(&answering & &voters.ever);
            format!("it had a majority in {}, with no call lost or late", list(&answering))
        } else if new_term > term && now < since + JUST_ELECTED {
            "no election timeout had passed".to_owned()
        } else {
            return;
        };
        let (outcome, hint) = if new_term > term {
            (format!("was the first server in {new_term}"), "")
        } else {
            ("had stepped down".to_owned(), STEPS_DOWN_WHEN)
        };
        let failure = Failure::liveness(DEPOSED)
            .servers([leader])
            .term(term)
            .expected(
                "a leader stays until it learns of a newer term, hands over, is removed, or has \
                 no answers from a majority for an election timeout (dissertation 4.2.3, 6.2)",
            )
            .observed(format!(
                "{leader} led {term} {}, and {outcome} {}, although {evidence}",
                at(since),
                at(now)
            ))
            .hint(hint)
            .always();
        cluster.world().report_violation(TENURE, failure).unwrap_or_else(|failure| failure.raise());
    }

    /// Returns the set of servers that have promptly answered all of the leader's calls. The set includes the leader.
    fn answering(&self, cluster: &Cluster, shared: &Shared) -> BTreeSet<ServerId> {
        // Also consider calls from shortly before the election. Such a call, if it failed, may still have been blocking
        // one of the leader's tasks after the election.
        let since = self.since.saturating_sub(LONGEST_CALL);
        let mut round_trips = shared.round_trips.lock();
        let answers = |server: &ServerId| {
            *server == self.leader || round_trips.are_prompt(self.leader, *server, since)
        };
        cluster.servers().filter(answers).collect()
    }
}

const STEPS_DOWN_WHEN: &str = "what makes a leader step down within its term";

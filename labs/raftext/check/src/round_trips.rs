//! Tracks which servers answer each other promptly, so that `tenure` can tell whether a leader had
//! a reason to step down. It does not depend on message names or contents.

use std::collections::VecDeque;

use labrpc::{NetEvent, NetEventKind};
use labrt::sim;
use labrt::time::Duration;
use labtester::nemesis::server;
use raftapi::ServerId;

/// The longest round trip that counts as prompt. A slower call counts as failed. The limit is just above the 40 ms that
/// every leader must tolerate.
const PROMPT: Duration = Duration::from_millis(41);

pub(crate) struct RoundTrips {
    /// The unanswered calls that were sent at most `PROMPT` ago, oldest first.
    open: VecDeque<Call>,
    /// The state of each link, indexed as `links[caller][callee]`.
    links: Vec<Vec<Link>>,
}

struct Call {
    number: u64,
    from: ServerId,
    to: ServerId,
    sent: Duration,
}

#[derive(Clone, Default)]
struct Link {
    /// When the most recent failed call was sent, or `None` if no call has failed.
    last_failure: Option<Duration>,
    /// The arrival time of the first prompt reply, or `None` if none has arrived. `forget_answers_to` resets this to
    /// `None`.
    first_answer: Option<Duration>,
}

impl RoundTrips {
    pub(crate) fn new(servers: usize) -> RoundTrips {
        RoundTrips { open: VecDeque::new(), links: vec![vec![Link::default(); servers]; servers] }
    }

    pub(crate) fn record(&mut self, event: &NetEvent<'_>) {
        self.expire(event.at);
        if event.kind == NetEventKind::RequestSent
            && let (Some(from), Some(to)) = (server(event.from), server(event.to))
        {
            self.open.push_back(Call { number: event.call, from, to, sent: event.at });
        } else if event.kind == NetEventKind::ReplyDelivered
            && let Some(place) = self.open.iter().rposition(|call| call.number == event.call)
            && let Some(call) = self.open.remove(place)
        {
            self.links[call.from.0][call.to.0].first_answer.get_or_insert(event.at);
        }
    }

    /// Forgets the replies that `caller` has received so far, so that `are_prompt` counts only later ones.
    pub(crate) fn forget_answers_to(&mut self, caller: ServerId) {
        for link in &mut self.links[caller.0] {
            link.first_answer = None;
        }
    }

    /// Returns `true` if both of these conditions hold:
    ///
    /// - `caller` has received a reply from `other`, and has had time to handle it.
    /// - No call between the two servers has failed, among the calls sent at time `since` or later. Calls in both
    ///   directions count, because a solution may send its answers as separate calls.
    pub(crate) fn are_prompt(
        &mut self,
        caller: ServerId,
        other: ServerId,
        since: Duration,
    ) -> bool {
        let now = sim::elapsed();
        self.expire(now);
        let (there, back) = (&self.links[caller.0][other.0], &self.links[other.0][caller.0]);
        there.first_answer.is_some_and(|at| at + PROMPT < now)
            && there.last_failure.max(back.last_failure) < Some(since)
    }

    fn expire(&mut self, now: Duration) {
        while let Some(call) = self.open.pop_front_if(|call| call.sent + PROMPT < now) {
            self.links[call.from.0][call.to.0].last_failure = Some(call.sent);
        }
    }
}

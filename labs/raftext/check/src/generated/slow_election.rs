//! A scene that holds back all messages, and then delivers the messages of one candidate at a time. The remaining
//! messages arrive after their receivers have changed roles and a leader has been elected. These late messages must not
//! depose that leader.

use labrpc::{MessageKind, Outgoing};
use labrt::rand::Rng;
use labrt::sim;
use labrt::time::Duration;
use labstress::generated::{hurry, pick};
use raftapi::{ServerId, Term};
use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, SliceRandom as _};

use super::{Part, requests};
use crate::faults::IN_TRANSIT;
use crate::{ExtCluster, HEARTBEAT, TIMEOUT};

/// Enough time for a server to handle a message.
const MOMENT: Duration = Duration::from_micros(200);

/// How far the election gets before the network recovers.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// A server has asked for pre-votes, and the replies are in flight.
    Poll,
    /// A candidate's vote requests are in flight. The candidate stays cut off when the network recovers.
    Candidacy,
    /// The old leader has stepped down, and no successor has been elected.
    Vacancy,
    /// A candidate has won, possibly with votes that arrived after its election timeout.
    Victory,
    /// One candidate has won, and an earlier candidate's delayed requests were delivered after that victory.
    Rivalry,
}

pub(super) fn play(cluster: &ExtCluster, part: Part, rng: &mut Rng) {
    use Stage::{Candidacy, Poll, Rivalry, Vacancy, Victory};
    // Two candidates of one term can both come close to winning only if their majorities share just one voter.
    let voters = cluster.voters().len();
    let rivalry = if voters < 3 {
        0
    } else if voters % 2 == 1 {
        12
    } else {
        3
    };
    let stage =
        pick(rng, &[(2, Poll), (2, Candidacy), (1, Vacancy), (3, Victory), (rivalry, Rivalry)]);
    let mut old = cluster.expect_calm();
    if part == Part::Transfer {
        // Transfer leadership away and back first, to check that leftover transfer state does not affect the election.
        let other = cluster.after(old, 1);
        cluster.try_transfer(old, other, HEARTBEAT);
        cluster.try_transfer(other, old, HEARTBEAT);
        old = cluster.expect_calm();
    }
    let held = cluster.hold_messages(|_, _| true);
    // With one more entry, the old leader would refuse a vote that the election needs.
    let needs_its_vote = voters < 3 || stage == Rivalry && voters < 5;
    if !needs_its_vote && rng.random_bool(0.4) {
        requests::make_any(cluster, old, part.min(Part::Reads), rng);
    }
    let first = wait_for_call(cluster, &cluster.other_voters(old));
    if let Some(first) = first {
        advance(cluster, part, stage, old, first, rng);
    }
    drop(held);

    let outcast = first
        .filter(|server| stage == Candidacy && cluster.is_majority(&cluster.all_but(&[*server])));
    let _cut = outcast.map(|outcast| cluster.cut_off(outcast));
    if stage == Vacancy || stage == Victory && rng.random_bool(0.3) {
        cluster.release(|_| rng.random_bool(0.7));
    }
    if let Some(outcast) = outcast.filter(|_| part >= Part::Membership) {
        cluster.expect_change_to(&cluster.other_voters(outcast), &[]);
    }

    let leader = wait_for_working_leader(cluster, &cluster.all_but(outcast.as_slice()));
    cluster.world().count_moment("late messages reach a working leader", leader.is_some());
    cluster.release(|_| true);
    match (leader, outcast) {
        (Some(leader), None) => {
            let situation = "late requests and replies arrive, and all members follow it";
            cluster.expect_leader_stays(leader, HEARTBEAT, situation);
        }
        (Some(leader), Some(outcast)) if cluster.all_faults_applied() => {
            let situation = format!("late requests of {outcast} arrive, which is cut off");
            cluster.expect_leader_stays(leader, HEARTBEAT, &situation);
        }
        _ => cluster.sleep(HEARTBEAT),
    }
    if let Some(outcast) = outcast.filter(|_| part == Part::PreVote) {
        // The late replies may have let the isolated candidate start one more election, so allow one more term.
        let last = cluster.term_of(outcast).next();
        cluster.sleep(2 * TIMEOUT);
        cluster.expect_terms_at_most(last, &[outcast]);
    }
}

/// Delivers held messages until the election reaches `stage`. `old` is the old leader, and `first` is the first server
/// to have timed out and asked for pre-votes.
fn advance(
    cluster: &ExtCluster,
    part: Part,
    stage: Stage,
    old: ServerId,
    first: ServerId,
    rng: &mut Rng,
) {
    let term = cluster.term_of(old);
    let early = Campaign {
        cluster,
        server: first,
        term,
        heard: cluster.other_voters(first),
        asks_all: false,
    };
    match stage {
        Stage::Poll => early.deliver_requests(),
        Stage::Candidacy => early.run_until(Campaign::has_begun),
        Stage::Vacancy => {
            early.deliver_requests();
            wait_until_given_up(cluster, old);
        }
        Stage::Victory => {
            let mut winner = Campaign::draw(cluster, &cluster.voters(), old, term, rng);
            winner.asks_all = true;
            winner.run_until(Campaign::has_begun);
            if rng.random_bool(0.7) {
                winner.deliver_requests();
                wait_for_call(cluster, &[winner.server]);
                winner.deliver_requests();
            }
            winner.run_until(Campaign::has_won);
        }
        Stage::Rivalry => {
            early.run_until(Campaign::has_begun);
            let winner = Campaign::draw(cluster, &cluster.other_voters(first), old, term, rng);
            // A *quick* run advances the other servers' clocks, so that those servers time out before the server
            // `first` times out again. `share` is the probability of a quick run.
            let share = if part == Part::PreVote { 0.8 } else { 0.5 };
            let is_quick = cluster.clock_ratio().is_none() && rng.random_bool(share);
            let hurry_out = |leader| {
                if part == Part::PreVote {
                    hurry_until_given_up(cluster, leader);
                }
            };
            if is_quick {
                hurry_out(old);
                time_out(cluster, &[winner.server]);
            }
            winner.run_until(Campaign::has_won);
            if is_quick {
                hurry_out(winner.server);
                time_out(cluster, &early.heard);
            } else {
                wait_until_given_up(cluster, winner.server);
            }
            let is_rival = cluster.term_of(first) == cluster.term_of(winner.server);
            cluster
                .world()
                .count_moment("a rival's requests reach the former leader of its term", is_rival);
            early.deliver_requests();
            while early.deliver_next() && !early.has_won() {}
        }
    }
}

/// One server's attempts to win an election in any term later than `term`.
struct Campaign<'a> {
    cluster: &'a ExtCluster,
    server: ServerId,
    term: Term,
    /// The servers with which the candidate exchanges messages.
    heard: Vec<ServerId>,
    /// Whether its requests also reach the other servers, whose replies are then left over.
    asks_all: bool,
}

impl<'a> Campaign<'a> {
    /// Picks a random candidate from `among`, and decides whose replies the candidate will receive. It hears either
    /// from just enough servers for a majority, or from every other server in `among`.
    fn draw(
        cluster: &'a ExtCluster,
        among: &[ServerId],
        old: ServerId,
        term: Term,
        rng: &mut Rng,
    ) -> Self {
        let server = among.choose(rng).copied().unwrap_or(ServerId(0));
        let mut heard: Vec<_> = among.iter().copied().filter(|other| *other != server).collect();
        heard.shuffle(rng);
        heard.sort_by_key(|voter| *voter == old); // the old leader may have a longer log
        if rng.random_bool(0.7) {
            heard.truncate(cluster.quorum().needed() - 1);
        }
        Campaign { cluster, server, term, heard, asks_all: false }
    }

    fn has_begun(&self) -> bool {
        self.cluster.term_of(self.server) > self.term
    }

    fn has_won(&self) -> bool {
        self.has_begun() && self.cluster.leads(self.server)
    }

    /// Delivers the candidate's messages one by one, until `is_reached` returns `true` or two election timeouts have
    /// passed.
    fn run_until(&self, is_reached: fn(&Self) -> bool) {
        // Replies would keep the old leader in office.
        if !self.has_begun() {
            let is_heard = |server| server == self.server || self.cluster.answers_are_calls();
            for (_, leader) in
                self.cluster.leaders().into_iter().filter(|(_, leader)| is_heard(*leader))
            {
                wait_until_given_up(self.cluster, leader);
            }
        }
        let deadline = sim::elapsed() + 2 * TIMEOUT;
        while !is_reached(self) && sim::elapsed() < deadline {
            if self.deliver_next() {
                continue;
            }
            let calls = self.cluster.traffic(self.server).calls;
            self.cluster.sleep(IN_TRANSIT);
            if !is_reached(self) && !self.deliver_next() {
                let has_called = || (self.cluster.traffic(self.server).calls > calls).then_some(());
                self.cluster.wait_for(HEARTBEAT, has_called);
            }
        }
        self.cluster
            .world()
            .count_moment("a slow election reaches its next stage", is_reached(self));
    }

    /// Delivers the requests that the candidate has sent, but not their replies.
    fn deliver_requests(&self) {
        self.cluster.sleep(IN_TRANSIT);
        self.cluster.release(|message| self.is_request(message));
        self.cluster.sleep(IN_TRANSIT);
    }

    /// Delivers the oldest held message of this campaign, or returns `false` if there is none. A campaign's messages
    /// are the candidate's requests, and the replies of the servers in `heard`.
    fn deliver_next(&self) -> bool {
        let mut is_found = false;
        self.cluster.release(|message| {
            let is_next = !is_found && (self.is_request(message) || self.is_reply(message));
            is_found |= is_next;
            is_next
        });
        if is_found {
            self.cluster.sleep(MOMENT);
        }
        is_found
    }

    fn is_request(&self, message: &Outgoing<'_>) -> bool {
        message.kind == MessageKind::Request
            && message.from == self.cluster.name_of(self.server)
            && (self.asks_all
                || self.heard.iter().any(|voter| message.to == self.cluster.name_of(*voter)))
    }

    fn is_reply(&self, message: &Outgoing<'_>) -> bool {
        (message.kind == MessageKind::Reply || self.cluster.answers_are_calls())
            && message.to == self.cluster.name_of(self.server)
            && self.heard.iter().any(|voter| message.from == self.cluster.name_of(*voter))
    }
}

/// Waits until a server in `among` starts a call, and returns that server. The call shows that the server has timed
/// out. Returns `None` if no such call starts within an election timeout.
fn wait_for_call(cluster: &ExtCluster, among: &[ServerId]) -> Option<ServerId> {
    // Wait before counting calls. A call that a server is already about to make does not indicate a timeout.
    cluster.sleep(IN_TRANSIT);
    let before: Vec<_> = cluster.servers().map(|server| cluster.traffic(server).calls).collect();
    let has_called = |server: &ServerId| cluster.traffic(*server).calls > before[server.0];
    cluster.wait_for(TIMEOUT, || among.iter().copied().find(has_called))
}

/// Makes these servers' election timeouts expire immediately. Leases must be disabled.
fn time_out(cluster: &ExtCluster, servers: &[ServerId]) {
    for &server in servers.iter().filter(|server| !cluster.leads(**server)) {
        hurry(cluster, server);
    }
}

/// Advances a leader's clock one heartbeat at a time, until it notices that it gets no replies and steps down.
fn hurry_until_given_up(cluster: &ExtCluster, leader: ServerId) {
    cluster.relax_deadlines();
    for _ in (0..40).take_while(|_| cluster.leads(leader)) {
        hurry(cluster, leader);
    }
}

fn wait_until_given_up(cluster: &ExtCluster, leader: ServerId) {
    cluster.wait_for(2 * TIMEOUT, || (!cluster.leads(leader)).then_some(()));
}

/// Waits for a leader that has no reason to step down, or returns `None` if none emerges. These conditions must hold:
///
/// - Every cluster member in `among` has applied a new command from the leader's term.
/// - No server in `among` is in a newer term.
/// - No leadership transfer was requested in the leader's term.
fn wait_for_working_leader(cluster: &ExtCluster, among: &[ServerId]) -> Option<ServerId> {
    cluster.sleep(IN_TRANSIT);
    let leader = cluster.wait_for_leader(among, 2 * TIMEOUT)?;
    let id = cluster.propose(leader)?;
    let configuration = cluster.configuration();
    let mut members = among.iter().filter(|server| configuration.is_member(**server));
    let all_follow =
        members.all(|member| cluster.wait_until_applied(*member, id.index, 2 * HEARTBEAT));
    let is_newest = among.iter().all(|server| cluster.term_of(*server) <= id.term);
    let may_hand_over = cluster.history().last_transfer_term >= id.term;
    (all_follow && is_newest && !may_hand_over && cluster.leads(leader)).then_some(leader)
}

//! Finds the end of a folder's log through the Raft's `view`, which is optional and may leave out any field.

use std::sync::Arc;
use std::time::Duration;

use labrpc::Network;
use labrt::node::Node;
use labrt::{channel, sim, time};
use raftapi::harness::system::NewRaft;
use raftapi::{EntryId, Persister, RaftView, RoleView, ServerId, Term};

pub(super) struct Log {
    /// `None` if the view leaves out the entries or the snapshot.
    pub(super) last: Option<EntryId>,
    /// No saved entry has a higher term. If this is above the saved term, copying ends only after another election.
    pub(super) term: Term,
}

impl Log {
    /// `view` is `None` unless it shows entries, and `saved_term` is the Raft's term before any election in memory.
    pub(super) fn of(view: Option<&RaftView>, has_snapshot: bool, saved_term: Term) -> Log {
        let is_whole = |view: &&RaftView| !has_snapshot || view.last_included.index.0 > 0;
        let last = view.filter(is_whole).map(RaftView::last);
        let term = view.and_then(|view| view.entries.last().copied()).or(last.map(|id| id.term));
        Log { last, term: term.unwrap_or(saved_term) }
    }
}

/// A server in a pre-vote may call itself a candidate too, so this also checks its vote.
pub(super) fn is_candidate(view: Option<&RaftView>, me: usize) -> bool {
    view.is_some_and(|view| {
        view.role == RoleView::Candidate && view.voted_for == Some(ServerId(me))
    })
}

/// Returns `true` if this Raft's `view` shows entries once it has some. That tells an empty log from a hidden one.
pub(super) fn shows_entries(new_raft: NewRaft) -> bool {
    let config =
        sim::Config { time_limit: Some(Duration::from_mins(1)), ..sim::Config::with_seed(0) };
    let trial = move || {
        let (network, names) = (Network::new(), ["S0", "S1", "S2"]);
        let (apply, _applied) = channel::unbounded();
        let servers = [0, 1, 2].map(|me| {
            let (node, apply) = (Node::new(names[me]), apply.clone());
            let peers = names.map(|name| network.client_end(&node, name)).to_vec();
            let raft = node.run(move || new_raft(peers, me, Arc::new(Persister::new()), apply));
            let raft = raft.expect("nothing kills the node");
            network.serve(&node, raft.service());
            raft
        });
        while servers.iter().all(|raft| raft.start(vec![1]).is_err()) {
            time::sleep(Duration::from_millis(100));
        }
        time::sleep(Duration::from_secs(1));
        servers.iter().any(|raft| raft.view().is_some_and(|view| !view.entries.is_empty()))
    };
    sim::run_aside(config, trial).result.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use labrpc::Service;
    use parking_lot::Mutex;
    use raftapi::harness::system::RaftServer;
    use raftapi::{LogIndex, NotLeader};

    use super::*;

    #[test]
    fn an_incomplete_view_names_no_last_entry_and_never_lowers_the_term() {
        let log = |entries: &[Term], last_included, has_snapshot| {
            let view = RaftView { entries: entries.to_vec(), last_included, ..RaftView::default() };
            let log = Log::of(Some(&view), has_snapshot, Term(7));
            (log.last.map(|last| last.index.0), log.term.0)
        };
        let (snapshot, none) = (EntryId { term: Term(4), index: LogIndex(10) }, EntryId::default());
        assert_eq!(log(&[Term(5)], snapshot, true), (Some(11), 5));
        assert_eq!(
            [log(&[], snapshot, true), log(&[], none, false)],
            [(Some(10), 4), (Some(0), 0)]
        );
        assert_eq!([log(&[Term(5)], none, true), log(&[], none, true)], [(None, 5), (None, 7)]);
        let hidden = Log::of(None, false, Term(7));
        assert_eq!((hidden.last, hidden.term), (None, Term(7)));
    }

    #[test]
    fn only_a_candidate_with_its_own_vote_has_left_the_saved_term() {
        let is = |role, voted_for| {
            is_candidate(Some(&RaftView { role, voted_for, ..RaftView::default() }), 0)
        };
        let votes = [Some(ServerId(0)), Some(ServerId(1)), None];
        assert_eq!(votes.map(|vote| is(RoleView::Candidate, vote)), [true, false, false]);
        assert!(!is(RoleView::default(), votes[0]));
    }

    /// Accepts commands if `LEADS`, and lists them in its view if `SHOWS`.
    #[derive(Default)]
    struct Fake<const LEADS: bool, const SHOWS: bool>(Mutex<RaftView>);

    impl<const LEADS: bool, const SHOWS: bool> RaftServer for Fake<LEADS, SHOWS> {
        fn service(&self) -> Service {
            Service::new()
        }
        fn get_state(&self) -> (Term, bool) {
            (Term(1), LEADS)
        }
        fn start(&self, _: Vec<u8>) -> Result<EntryId, NotLeader> {
            self.0.lock().entries.extend((LEADS && SHOWS).then_some(Term(1)));
            LEADS.then(EntryId::default).ok_or(NotLeader { leader: None })
        }
        fn snapshot(&self, _: LogIndex, _: Vec<u8>) {}
        fn view(&self) -> Option<RaftView> {
            Some(self.0.lock().clone())
        }
        fn kill(&self) {}
    }

    #[test]
    fn a_trial_tells_whether_a_view_shows_entries() {
        assert!(shows_entries(|_, _, _, _| Arc::new(Fake::<true, true>::default())));
        assert!(!shows_entries(|_, _, _, _| Arc::new(Fake::<true, false>::default())));
        assert!(!shows_entries(|_, _, _, _| Arc::new(Fake::<false, true>::default())));
    }
}

//! Administrative operations that need Lab 6: the `raftd member` commands, and leadership transfer before shutdown.
//!
//! Any server can accept a command. That server repeatedly asks each member to take the command's next step, until the
//! leader reports that the command is complete. The next step depends only on the leader's configuration, so a command
//! can be retried after any failure.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use labrpc::{ClientEnd, Rpc};
use raftapi::ServerId;
use raftext::{Change, Configuration, Refused};
use serde::{Deserialize, Serialize};

use crate::Address;
use crate::extended::{ExtendedServer, Relay};
use crate::log::TOPIC;
use crate::peers::{POOL, Peers};

/// The time limit for a membership command. The limit is shorter than the command-line tool's reply timeout.
const PATIENCE: Duration = Duration::from_secs(25);

const POLL: Duration = Duration::from_millis(20);

/// A membership command. When sent as an RPC, it asks the receiving server to take the command's next step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    List,
    /// Adds the server as a learner, then promotes it to a voter.
    Add {
        server: usize,
        address: String,
    },
    Remove {
        server: usize,
    },
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Progress {
    /// The command is complete. Holds the list of members.
    Done(String),
    /// The command is still in progress. Holds a description of what it is waiting for.
    Waiting(String),
    Impossible(String),
    NotLeader,
}

impl Rpc for Request {
    const METHOD: &'static str = "raftd.Member";
    type Reply = Progress;
}

impl Request {
    /// Parses the words after `MEMBER` in a client's command: `LIST`, `ADD number address` or `REMOVE number`.
    pub(crate) fn parse(words: &[String]) -> Result<Request, String> {
        let number = |word: &str| {
            let number = word.trim_start_matches('S').parse().ok().filter(|number| *number < POOL);
            number.ok_or_else(|| format!("the number of a server is from 0 to {}", POOL - 1))
        };
        match words {
            [verb] if verb.eq_ignore_ascii_case("list") => Ok(Request::List),
            [verb, server, address] if verb.eq_ignore_ascii_case("add") => {
                let address = address.parse::<Address>().map_err(|error| error.to_string())?;
                Ok(Request::Add { server: number(server)?, address: address.to_string() })
            }
            [verb, server] if verb.eq_ignore_ascii_case("remove") => {
                Ok(Request::Remove { server: number(server)? })
            }
            _ => {
                Err("expected MEMBER LIST, MEMBER ADD number address or MEMBER REMOVE number"
                    .into())
            }
        }
    }

    /// Sends this request to each server in turn until the command is complete, and returns the list of members.
    /// Fails if the leader rejects the command, or if the command is not complete within `PATIENCE`.
    pub(crate) fn pursue(&self, ends: &[ClientEnd]) -> Result<String, String> {
        let began = Instant::now();
        let mut obstacle = "no leader answers (majority lost? See `raftd help recover`)".to_owned();
        while began.elapsed() < PATIENCE {
            for end in ends {
                match end.call(self) {
                    Ok(Progress::Done(list)) => return Ok(list),
                    Ok(Progress::Impossible(reason)) => return Err(reason),
                    Ok(Progress::Waiting(reason)) => obstacle = reason,
                    Ok(Progress::NotLeader) | Err(_) => {}
                }
            }
            std::thread::sleep(POLL);
        }
        Err(format!("not complete after {PATIENCE:?}: {obstacle}; repeat the command to go on"))
    }

    /// Returns the next change that the command needs to make to `configuration`, or `None` if no change is left.
    fn next_change(&self, configuration: &Configuration) -> Option<Change> {
        let mut voters = configuration.voters.clone();
        match self {
            Request::List => None,
            Request::Add { server, address } => {
                let server = ServerId(*server);
                if configuration.addresses.get(&server) != Some(address)
                    && !voters.contains(&server)
                {
                    return Some(Change::AddLearner { server, address: address.clone() });
                }
                voters.insert(server).then_some(Change::SetVoters(voters))
            }
            Request::Remove { server } => {
                let server = ServerId(*server);
                if configuration.learners.contains(&server) {
                    return Some(Change::RemoveLearner(server));
                }
                voters.remove(&server).then_some(Change::SetVoters(voters))
            }
        }
    }
}

/// Carries out membership commands and leadership transfers while this server is the leader.
pub(crate) struct Members {
    pub(crate) me: usize,
    pub(crate) server: Arc<dyn ExtendedServer>,
    pub(crate) relay: Arc<Relay>,
    pub(crate) peers: Arc<Peers>,
}

impl Members {
    pub(crate) fn step(&self, request: &Request) -> Progress {
        if !self.server.get_state().1 {
            return Progress::NotLeader;
        }
        let Some(view) = self.server.extended_view() else {
            return Progress::Impossible("the Raft has no `extended_view`".to_owned());
        };
        let configuration = view.configuration;
        if *request == Request::List {
            return Progress::Done(self.list(&configuration));
        }
        if let Err(reason) = self.check(request, &configuration) {
            return Progress::Impossible(reason);
        }
        // Even if no change is left to make, the configuration may not be committed yet. To find out, propose a no-op
        // change: Raft rejects every change until the current configuration is committed.
        let next = request.next_change(&configuration);
        let is_applied =
            self.relay.applied.lock().as_ref().is_none_or(|last| *last == configuration);
        let is_complete = next.is_none() && is_applied && !configuration.is_joint();
        let change = next.unwrap_or_else(|| Change::SetVoters(configuration.voters.clone()));
        match self.server.change_membership(change) {
            Ok(()) if is_complete => Progress::Done(self.list(&configuration)),
            Ok(()) => Progress::Waiting("the change is not committed".to_owned()),
            Err(Refused::NotLeader(_)) => Progress::NotLeader,
            Err(Refused::Invalid(reason)) => Progress::Impossible(reason.to_owned()),
            Err(Refused::Lagging(server)) => Progress::Waiting(format!(
                "{server} is a learner, but has not caught up: does it run, with `--join`?"
            )),
            Err(other) => Progress::Waiting(other.to_string()),
        }
    }

    fn check(&self, request: &Request, configuration: &Configuration) -> Result<(), String> {
        // Removing an unknown server is an error. Count former members as known, so that retrying a completed removal
        // succeeds.
        let is_known = |server| {
            configuration.is_member(ServerId(server))
                || self.peers.address(server).is_some()
                || self.peers.has_met(server)
        };
        match request {
            Request::Add { server, address } => self.check_new(*server, address, configuration),
            Request::Remove { server } if !is_known(*server) => {
                Err(format!("S{server} is not a member"))
            }
            _ => Ok(()),
        }
    }

    fn check_new(
        &self,
        server: usize,
        address: &str,
        configuration: &Configuration,
    ) -> Result<(), String> {
        let address: Address = address.parse().map_err(|error| format!("{error}"))?;
        self.peers.ensure_protected(&address).map_err(|error| format!("{error:#}"))?;
        match self.peers.address(server) {
            Some(known) if known != address && configuration.is_voter(ServerId(server)) => {
                Err(format!("S{server} is a voter at {known}; a new server needs a new number"))
            }
            _ if configuration.is_member(ServerId(server)) => Ok(()),
            _ => self.peers.greet(server, address.clone()).map_err(|error| {
                let advice = if self.peers.has_met(server) {
                    "it can return only with its data; a new server needs a new number"
                } else {
                    "start it with `--join`, and repeat the command"
                };
                format!("S{server} at {address} was not added ({error}): {advice}")
            }),
        }
    }

    fn list(&self, configuration: &Configuration) -> String {
        self.peers.follow(configuration);
        let mut list = String::new();
        for server in configuration.members() {
            let role = match server.0 {
                me if me == self.me => "leader",
                _ if configuration.is_voter(server) => "voter",
                _ => "learner",
            };
            let address = self.peers.address(server.0).map(|address| address.to_string());
            let remark = if self.peers.is_reachable(server.0) { "" } else { " unreachable" };
            let _ = writeln!(list, "{server} {role} {}{remark}", address.unwrap_or_default());
        }
        list.trim_end().to_owned()
    }

    /// If this server is the leader, transfers leadership to the voter with the longest log. Blocks until this server
    /// is no longer the leader, or until there is no successor to choose.
    pub(crate) fn hand_over(&self) {
        while self.server.get_state().1 {
            let Some(target) = self.successor() else { return };
            if self.server.transfer_leadership(target).is_ok() {
                tracing::info!(target: TOPIC, "hands the leadership to {target}");
            }
            std::thread::sleep(POLL);
        }
    }

    fn successor(&self) -> Option<ServerId> {
        let followers = self.server.view().unwrap_or_default().followers;
        let stored = |server: &ServerId| {
            let follower = followers.iter().find(|follower| follower.server == *server);
            follower.map(|follower| follower.match_index)
        };
        let voters = match self.server.extended_view() {
            Some(view) => view.configuration.voters,
            None => (0..POOL).map(ServerId).collect(),
        };
        let is_able = |voter: &ServerId| voter.0 != self.me && self.peers.is_reachable(voter.0);
        voters.into_iter().filter(is_able).max_by_key(stored)
    }
}

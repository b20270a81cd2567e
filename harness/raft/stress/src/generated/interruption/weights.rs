//! How often an interruption makes each choice.
//!
//! Each comment says which way a choice leans, and why. The exact values are tuned on the known bugs, so check a change
//! with `make mutants`. Changing a value or an order also changes the run of every seed.

use super::plan::Change::{
    self, LeaderCommits, OthersCommit, Restart, RivalCampaigns, RivalLeads, Silence,
    SubjectCampaigns,
};
use super::plan::Exchange::{self, Campaigns, Follows, Leads, Votes};
use super::plan::Held;
use super::plan::InitialLog::{self, Behind, Diverged, UpToDate};

type Weighted<T> = &'static [(u32, T)];

/// How many hops complete before messages are held back. Most bugs are in handling the first reply (1 hop) or the retry
/// that follows it (2 hops).
pub(super) const HOPS: Weighted<u32> = &[(1, 0), (3, 1), (3, 2), (2, 3), (1, 5)];

/// Favours leaders, which run the most tasks, over voters, which usually have a single critical section. 3A already
/// enumerates election races, but not those that involve log or configuration changes.
pub(super) const EXCHANGE_WITH_PAUSED_TASKS: Weighted<Exchange> =
    &[(4, Follows), (1, Votes), (5, Leads), (3, Campaigns)];

/// Repairing a follower's log takes the most messages, so it has the most ways to go wrong.
pub(super) const EXCHANGE_WITH_LATE_MESSAGES: Weighted<Exchange> =
    &[(8, Follows), (3, Votes), (2, Leads), (1, Campaigns)];

/// A duplicate matters mainly to a follower, whose log it may truncate.
pub(super) fn late_or_duplicated(exchange: Exchange, hops: u32) -> [(u32, Held); 2] {
    [(7, Held::Messages { hops }), (if exchange == Follows { 3 } else { 1 }, Held::Copies)]
}

/// A diverged log causes rejections and retries, which gives the scene more messages to delay.
pub(super) const LOG_FOR_LATE_REPAIR: Weighted<InitialLog> =
    &[(1, UpToDate), (3, Behind), (6, Diverged)];

/// Favours a lagging follower, so that the duplicate carries entries or a snapshot instead of being an empty heartbeat.
pub(super) const LOG_FOR_DUPLICATES: Weighted<InitialLog> =
    &[(1, UpToDate), (5, Behind), (2, Diverged)];

/// Often leaves the voter behind. That setup restarts the old leader, which can then campaign in the same term as the
/// partner.
pub(super) const LOG_FOR_VOTE_WITH_RESTARTS: Weighted<InitialLog> = &[(1, UpToDate), (1, Behind)];

/// An up-to-date log needs no setup, so it is the cheapest.
pub(super) const LOG_BY_DEFAULT: Weighted<InitialLog> = &[(5, UpToDate), (1, Behind)];

/// A paused task's data goes stale if its leader is deposed or the log grows. A restart would only kill the task.
pub(super) const CHANGE_FOR_PAUSED_LEADER: Weighted<Change> =
    &[(5, OthersCommit), (4, LeaderCommits), (1, RivalLeads), (1, RivalCampaigns)];

/// Favours changes that do not involve the subject, which may be unresponsive while its tasks are paused.
pub(super) const CHANGE_FOR_OTHER_PAUSED_SERVER: Weighted<Change> = &[
    (6, OthersCommit),
    (1, LeaderCommits),
    (1, RivalLeads),
    (1, RivalCampaigns),
    (1, SubjectCampaigns),
];

/// A mishandled late vote causes visible damage only after another leader has committed an entry.
pub(super) const CHANGE_FOR_LATE_VOTES: Weighted<Change> =
    &[(6, RivalLeads), (1, RivalCampaigns), (1, SubjectCampaigns), (1, Silence), (1, Restart)];

/// Usually keeps the leader, because after an election the duplicate would simply be rejected for its old term.
pub(super) const CHANGE_FOR_DUPLICATES: Weighted<Change> =
    &[(8, LeaderCommits), (1, RivalCampaigns), (1, RivalLeads), (1, Restart)];

/// A vote changes the term but not the log, so only a term check can reject the late message.
pub(super) const CHANGE_FOR_LATE_REPAIR: Weighted<Change> = &[
    (5, RivalCampaigns),
    (3, RivalLeads),
    (2, LeaderCommits),
    (1, OthersCommit),
    (2, SubjectCampaigns),
    (2, Silence),
    (1, Restart),
];

/// Commands in a batch. The largest is enough for a snapshot in most runs.
pub(super) const COMMANDS: Weighted<u32> = &[(2, 1), (2, 3), (2, 10)];

/// Some bugs need two changes, such as losing and regaining a role. But a second change can also hide the first.
pub(super) const SECOND_CHANGE: f64 = 0.3;

/// The near majority usually commits first, before the far one can repair the subject.
pub(super) const FAR_MAJORITY_FIRST: f64 = 0.15;

/// How often a lagging follower's leader is re-elected. A new leader must search for the end of the follower's log,
/// whereas the old one already knows it, and both cases need testing.
pub(super) const NEW_TERM_WHEN_BEHIND: f64 = 0.5;

/// A diverged follower usually gets a leader whose first request it must reject.
pub(super) const NEW_TERM_WHEN_DIVERGED: f64 = 0.85;

/// How often only the near majority commits. If the subject then loses those entries, the far majority has no copy of
/// them.
pub(super) const BARE_COMMIT: f64 = 0.5;

/// Lower than [`BARE_COMMIT`], because the servers end up with different snapshots only when they all take part in the
/// commit.
pub(super) const BARE_COMMIT_WITH_SNAPSHOTS: f64 = 0.25;

/// A restart resets the commit index, which would otherwise protect entries from a wrong truncation.
pub(super) const RESTART_WHEN_DIVERGED: f64 = 0.75;

/// A client request exposes a server that wrongly believes it is the leader, but the new entry can also mask a stale
/// log.
pub(super) const REQUEST_AFTER_CHANGE: f64 = 0.4;

/// How often a deposed leader receives the new log before it resumes, instead of learning only the new term.
pub(super) const DEPOSED_LEADER_CATCHES_UP: f64 = 0.4;

/// Most bugs show when the subject votes or follows, but some only when it leads.
pub(super) const SUBJECT_CAMPAIGNS_FIRST: f64 = 0.2;

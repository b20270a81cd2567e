//! The weights and probabilities of an interruption's random choices.
//!
//! Each comment says which option is favoured, and why. The exact values are tuned to catch the known bugs, so check
//! any change with `make mutants`. Changing a value, or the order of a list, also changes the run that every seed
//! produces.

use super::plan::Change::{
    self, LeaderCommits, OthersCommit, Restart, RivalCampaigns, RivalLeads, Silence,
    SubjectCampaigns,
};
use super::plan::Exchange::{self, Campaigns, Follows, Leads, Votes};
use super::plan::Held;
use super::plan::InitialLog::{self, Behind, Diverged, UpToDate};

type Weighted<T> = &'static [(u32, T)];

/// How many rounds of message delivery (hops) complete before messages are held back. Most bugs are in handling the
/// first reply (1 hop) or the retry that follows it (2 hops).
pub(super) const HOPS: Weighted<u32> = &[(1, 0), (3, 1), (3, 2), (2, 3), (1, 5)];

/// Which exchange to interrupt in a run that pauses tasks.
///
/// This favours leaders over voters: a leader runs the most tasks, whereas a vote is usually one critical section.
/// Elections are included because they can race with log or configuration changes. Part 3A enumerates election races,
/// but none that involve such changes.
pub(super) const EXCHANGE_WITH_PAUSED_TASKS: Weighted<Exchange> =
    &[(4, Follows), (1, Votes), (5, Leads), (3, Campaigns)];

/// Which exchange to interrupt in a run that delays messages. This favours `Follows`, because repairing a follower's
/// log takes the most messages, and so has the most ways to go wrong.
pub(super) const EXCHANGE_WITH_LATE_MESSAGES: Weighted<Exchange> =
    &[(8, Follows), (3, Votes), (2, Leads), (1, Campaigns)];

/// Returns the weights for holding back either the original messages or duplicates of them. Duplicates are more likely
/// if the interrupted server is a follower, because a duplicate may make a follower truncate its log.
pub(super) fn late_or_duplicated(exchange: Exchange, hops: u32) -> [(u32, Held); 2] {
    [(7, Held::Messages { hops }), (if exchange == Follows { 3 } else { 1 }, Held::Copies)]
}

/// The initial log of a follower whose messages are delayed. This favours a diverged log. Repairing such a log takes
/// rejections and retries, so the scene has more messages to delay.
pub(super) const LOG_FOR_LATE_REPAIR: Weighted<InitialLog> =
    &[(1, UpToDate), (3, Behind), (6, Diverged)];

/// The initial log of a follower that receives duplicates. This favours a lagging log, so that the duplicate carries
/// entries or a snapshot instead of being an empty heartbeat.
pub(super) const LOG_FOR_DUPLICATES: Weighted<InitialLog> =
    &[(1, UpToDate), (5, Behind), (2, Diverged)];

/// The initial log of an interrupted voter, in a run that allows restarts. `Behind` is chosen often, because the scene
/// then also restarts the old leader. The old leader can then compete with the other candidate for the vote, in the
/// same term.
pub(super) const LOG_FOR_VOTE_WITH_RESTARTS: Weighted<InitialLog> = &[(1, UpToDate), (1, Behind)];

/// The initial log of an interrupted follower or voter, when no `LOG_FOR_*` table applies. This favours an up-to-date
/// log, because such a log needs no setup.
pub(super) const LOG_BY_DEFAULT: Weighted<InitialLog> = &[(5, UpToDate), (1, Behind)];

/// How the cluster changes while a leader's tasks are paused. This favours deposing the leader or extending its log,
/// because both changes make a paused task's data stale. `Restart` is left out, because it would just kill the task.
pub(super) const CHANGE_FOR_PAUSED_LEADER: Weighted<Change> =
    &[(5, OthersCommit), (4, LeaderCommits), (1, RivalLeads), (1, RivalCampaigns)];

/// How the cluster changes while the tasks of a follower, voter or candidate are paused. That server may be
/// unresponsive during the pause, so this favours changes that do not involve it.
pub(super) const CHANGE_FOR_OTHER_PAUSED_SERVER: Weighted<Change> = &[
    (6, OthersCommit),
    (1, LeaderCommits),
    (1, RivalLeads),
    (1, RivalCampaigns),
    (1, SubjectCampaigns),
];

/// The change to make while an election's messages are held back. This favours `RivalLeads`, because a mishandled late
/// vote causes visible damage only after another leader has committed an entry.
pub(super) const CHANGE_FOR_LATE_VOTES: Weighted<Change> =
    &[(6, RivalLeads), (1, RivalCampaigns), (1, SubjectCampaigns), (1, Silence), (1, Restart)];

/// The change to make while duplicates of a leader's requests are held back. This usually keeps the same leader,
/// because after an election the duplicate would simply be rejected for its old term.
pub(super) const CHANGE_FOR_DUPLICATES: Weighted<Change> =
    &[(8, LeaderCommits), (1, RivalCampaigns), (1, RivalLeads), (1, Restart)];

/// How the cluster changes while messages between a leader and a follower are held back. This favours `RivalCampaigns`,
/// which changes the interrupted server's term but not its log. The server can then tell only from the term that it
/// must reject the late message.
pub(super) const CHANGE_FOR_LATE_REPAIR: Weighted<Change> = &[
    (5, RivalCampaigns),
    (3, RivalLeads),
    (2, LeaderCommits),
    (1, OthersCommit),
    (2, SubjectCampaigns),
    (2, Silence),
    (1, Restart),
];

/// The number of commands in a batch. In most runs, the largest batch is enough to trigger a snapshot.
pub(super) const COMMANDS: Weighted<u32> = &[(2, 1), (2, 3), (2, 10)];

/// The probability that the cluster changes twice during an interruption, instead of once. Some bugs need two changes,
/// such as a server losing a role and regaining it. However, the second change can hide the effect of the first.
pub(super) const SECOND_CHANGE: f64 = 0.3;

/// The probability that the far majority commits first after the interruption.
///
/// Two majorities take turns to commit, and both contain the interrupted server. The interrupted exchange took place in
/// the *near* majority, and the other one is the *far* majority. The value is low, because the far majority could
/// repair the interrupted server before that server's mistake is exposed.
pub(super) const FAR_MAJORITY_FIRST: f64 = 0.15;

/// The probability that the leader is deposed and re-elected before it contacts a lagging follower. A re-elected leader
/// must search for the end of the follower's log. A leader that stays in its term already knows where that log ends.
/// Both cases need testing.
pub(super) const NEW_TERM_WHEN_BEHIND: f64 = 0.5;

/// The probability that the leader is deposed and re-elected before it contacts a follower whose log has diverged. The
/// follower must then reject the leader's first request of the new term. The value is high in order to test that
/// rejection often.
pub(super) const NEW_TERM_WHEN_DIVERGED: f64 = 0.85;

/// The probability that a leader commits entries on only a bare majority, before the scene makes its log diverge. The
/// scene later uses a second majority, in which only the former leader has those entries. If the former leader has lost
/// them, the second majority exposes the loss.
pub(super) const BARE_COMMIT: f64 = 0.5;

/// The value that replaces [`BARE_COMMIT`] in runs with snapshots. The scene can give the servers different snapshots
/// only if every server takes part in the commit. These runs therefore use a bare majority less often.
pub(super) const BARE_COMMIT_WITH_SNAPSHOTS: f64 = 0.25;

/// The probability that the interrupted server is restarted after its log has diverged. A restart resets the server's
/// commit index. Without that reset, the commit index could protect the committed entries and so hide a truncation bug.
pub(super) const RESTART_WHEN_DIVERGED: f64 = 0.75;

/// The probability that the interrupted server gets a client request after each change to the cluster. The request
/// exposes a server that wrongly believes it is the leader. However, the request may append an entry, and that entry
/// can mask a stale log.
pub(super) const REQUEST_AFTER_CHANGE: f64 = 0.4;

/// The probability that a deposed leader receives the new leader's log before the interruption ends. Otherwise the
/// deposed leader learns only the new term.
pub(super) const DEPOSED_LEADER_CATCHES_UP: f64 = 0.4;

/// The probability that the interrupted server is the first to campaign when a bare majority elects a leader. Most bugs
/// appear when that server votes or follows, but some appear only when it leads.
pub(super) const SUBJECT_CAMPAIGNS_FIRST: f64 = 0.2;

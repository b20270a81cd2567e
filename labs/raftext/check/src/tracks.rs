//! Draws voters, learners and leases in the timeline.
//!
//! Each server's role comes from its `extended_view`. If the solution provides no view, roles come from the latest
//! delivered configuration, and leases are not shown. This module only observes, so it does not affect the run.

use std::collections::BTreeSet;
use std::sync::Arc;

use labrecord::model::{EventKind, Run, micros};
use labrpc::NetEventKind;
use labrt::sim;
use labrt::time::Duration;
use labtester::nemesis::server;
use labtester::{Cluster, Extension, text};
use labworld::view::{USED, ViewUse};
use parking_lot::Mutex;
use raftapi::{LogIndex, ServerId};
use raftext::{Configuration, ExtendedView};
use timeline::replay::Replay;

use crate::cluster::Shared;
use crate::configurations::{Committed, Configurations, can_decide, describe};

/// A server's view at one instant.
struct Sample {
    server: ServerId,
    at: Duration,
    view: ExtendedView,
}

/// Samples a server's view whenever it sends a message or receives a reply. When the run ends, adds the Lab 6 tracks to
/// the timeline.
pub(crate) fn record(cluster: &Cluster, shared: &Arc<Shared>) {
    let samples = Arc::new(Mutex::new(Vec::new()));
    let (sampled, observed) = (Arc::clone(&samples), Arc::clone(shared));
    let uses_views = USED.get() != Some(&ViewUse::Nothing);
    cluster.network().observe(move |event| {
        let sender = match event.kind {
            NetEventKind::RequestSent | NetEventKind::ReplyDelivered => server(event.from),
            NetEventKind::ReplySent => server(event.to),
            _ => None,
        };
        let Some(sender) = sender.filter(|_| uses_views) else { return };
        // On `ReplyDelivered`, the server has not handled the reply yet. A lease that the reply renews therefore
        // appears only in the next sample.
        let view =
            sim::observe(|| observed.latest_incarnation(sender)?.raft.extended_view()).flatten();
        sampled.lock().extend(view.map(|view| Sample { server: sender, at: event.at, view }));
    });

    // The callback below outlives the run, and must not keep the servers alive. `shared` holds the servers, so capture
    // only its history.
    let history = Arc::clone(&shared.history);
    cluster.world().record(move |run| {
        let samples = samples.lock();
        draw_leases(run, &samples);
        let history = history.lock();
        run.operations.extend_from_slice(&history.reads);
        run.operations.sort_by_key(|operation| operation.from);
        for transfer in &history.transfers {
            let text = format!("{} is asked to hand over to {}", transfer.leader, transfer.target);
            run.track("transfers").mark(micros(transfer.at), text);
        }
        // A membership request can enable the extension during the run. In that case, `run.extensions` is updated only
        // after this callback, so check the history for such requests too.
        let has_changes = history.configurations.requests().next().is_some();
        if has_changes || run.extensions.contains(&Extension::Membership) {
            draw_members(run, &history.configurations, &samples);
            for server in (0..run.servers).map(ServerId) {
                mark_snapshot(run, server, &history.configurations, &samples);
            }
        }
    });
}

fn draw_members(run: &mut Run, configurations: &Configurations, samples: &[Sample]) {
    let has_views = !samples.is_empty();
    let mut previous = &configurations.at(LogIndex(0)).configuration;
    let all: Vec<_> = configurations.since(LogIndex(0)).collect();
    for (committed, holders) in all.iter().zip(holders(run, &all)) {
        let from = micros(committed.at);
        let kind = if committed.configuration.is_joint() { "joint" } else { "voters" };
        let mut label = format!("{kind} {}", committed.configuration);
        // A buggy server may deliver a configuration that is not committed. Depending on the design, committing it takes
        // a majority of its own voters or of the previous ones.
        let holders = Vec::from_iter(holders);
        let could_commit =
            [previous, &committed.configuration].iter().any(|voters| can_decide(voters, &holders));
        if committed.id.index == LogIndex(0) {
            label = format!("none yet; initial {label}");
        } else if !holders.is_empty() && !could_commit {
            label = format!(
                "{label}, although {} has reached only {}",
                committed.id,
                text::list(&holders)
            );
        }
        run.track("delivered").begin(from, label);
        previous = &committed.configuration;
        if committed.id.index == LogIndex(0) || !has_views {
            for server in (0..run.servers).map(ServerId) {
                draw_role(run, server, committed.at, &committed.configuration);
            }
        }
    }
    for request in configurations.requests() {
        let text = format!("the test asks {} to {}", request.server, describe(&request.change));
        run.track("requests").mark(micros(request.at), text);
    }
    // A sampled role is drawn until the next sample, or until its server crashes.
    let crashes = run.events.iter().filter(|event| event.what == EventKind::Crashed);
    let crashes: Vec<_> = crashes.filter_map(|event| Some((event.at, event.server?))).collect();
    let mut crashes = crashes.into_iter().filter(|_| has_views).peekable();
    for sample in samples {
        while let Some((at, server)) = crashes.next_if(|(at, _)| *at < micros(sample.at)) {
            run.server_track(server, "member").end(at);
        }
        draw_role(run, sample.server, sample.at, &sample.view.configuration);
    }
    for (at, server) in crashes {
        run.server_track(server, "member").end(at);
    }
}

/// Returns, for each configuration, the servers whose view had shown its entry when it was first delivered.
fn holders(run: &Run, configurations: &[&Committed]) -> Vec<BTreeSet<ServerId>> {
    let mut replay = Replay::new(run.servers);
    let mut all = vec![BTreeSet::new(); configurations.len()];
    for event in &run.events {
        replay.step(event);
        let Some(server) = event.server.filter(|server| *server < run.servers) else { continue };
        let memory = &replay.servers[server].memory;
        let delivered = configurations.partition_point(|it| micros(it.at) < event.at);
        let later = configurations[delivered..].iter().map(|it| it.id).zip(&mut all[delivered..]);
        for (entry, holders) in later.take_while(|(entry, _)| entry.index.0 <= memory.last().0) {
            holders.extend(memory.holds(entry.index.0, entry.term.0).then_some(ServerId(server)));
        }
    }
    all
}

/// Adds a timeline marker for the last snapshot that a server loaded. Omits the marker if the server's last sampled
/// view shows a correct configuration. A solution without `extended_view` has no samples, so the marker is never
/// omitted.
fn mark_snapshot(
    run: &mut Run,
    server: ServerId,
    configurations: &Configurations,
    samples: &[Sample],
) {
    let (mut index, mut loaded) = (LogIndex(0), None);
    for event in run.events.iter().filter(|event| event.server == Some(server.0)) {
        match event.what {
            EventKind::Snapshot { index: own } => index = index.max(LogIndex(own)),
            EventKind::Installed { index: sent, .. } => {
                index = LogIndex(sent);
                loaded = Some((event.at, "installs", index));
            }
            EventKind::Started => loaded = Some((event.at, "restarts from", index)),
            _ => {}
        }
    }
    let Some((at, verb, index)) = loaded.filter(|(.., index)| *index > LogIndex(0)) else { return };
    let mut text = format!(
        "{server} {verb} a snapshot up to {index}, where the configuration is {}",
        configurations.at(index).configuration
    );
    let mut later =
        samples.iter().filter(|sample| sample.server == server && micros(sample.at) >= at);
    match later.next_back().map(|last| (last.at, &last.view.configuration)) {
        Some((_, shown))
            if configurations.since(index).any(|entry| entry.configuration == *shown) =>
        {
            return;
        }
        Some((last, shown)) => text = format!("{text}; but {} it has {shown}", text::at(last)),
        None => {}
    }
    run.track("loaded").mark(at, text);
}

fn draw_role(run: &mut Run, server: ServerId, from: Duration, configuration: &Configuration) {
    let role = if configuration.is_voter(server) {
        "voter"
    } else if configuration.is_member(server) {
        "learner"
    } else {
        "outside"
    };
    run.server_track(server.0, "member").begin(micros(from), format!("{role}: {configuration}"));
}

/// Draws each lease up to the expiry that its holder last reported, assuming an accurate clock.
fn draw_leases(run: &mut Run, samples: &[Sample]) {
    let mut ends: Vec<Option<Duration>> = vec![None; run.servers];
    for Sample { server, at, view } in samples {
        let end = &mut ends[server.0];
        if let Some(ended) = end.take_if(|_| view.lease.is_none()) {
            run.server_track(server.0, "lease").end(micros(ended.min(*at)));
        }
        if let Some(left) = view.lease {
            run.server_track(server.0, "lease").begin(micros(*at), "lease");
            *end = Some(at.saturating_add(left));
        }
    }
    for (server, end) in ends.into_iter().enumerate() {
        if let Some(end) = end {
            let last = run.end;
            run.server_track(server, "lease").end(micros(end).min(last));
        }
    }
}

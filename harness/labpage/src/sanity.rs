//! Validates a stored run, which is untrusted input. Two kinds of number are checked: indexes, and numbers that
//! determine how much memory the analysis needs.

use labrecord::model::{Leg, Micros, Run};

/// Maximum number of servers across all groups of a run.
const MAX_SERVERS: usize = 1000;

/// The latest allowed time, about 285 years. JavaScript cannot represent larger integers exactly.
const MAX_TIME: Micros = 1 << 53;

/// Validates a run and its server groups. The error describes the first problem found.
pub(crate) fn check(run: &Run) -> Result<(), String> {
    let mut all_servers: usize = 0;
    let mut left = vec![run];
    while let Some(run) = left.pop() {
        all_servers = all_servers.saturating_add(run.servers);
        if all_servers > MAX_SERVERS {
            return Err(format!("it has more than {MAX_SERVERS} servers"));
        }
        if let Some(server) = servers(run).find(|server| *server >= run.servers) {
            return Err(format!("it names S{server}, but has {} servers", run.servers));
        }
        let mut ends = run.calls.iter().flat_map(|call| [call.from, call.to]);
        if let Some(peer) = ends.find(|peer| *peer >= run.peers.len()) {
            return Err(format!("a call names peer {peer}, but it has {}", run.peers.len()));
        }
        if let Some(call) = run.calls.iter().find(|call| call.method >= run.methods.len()) {
            let (method, all) = (call.method, run.methods.len());
            return Err(format!("a call names method {method}, but it has {all}"));
        }
        let mut contents = legs(run).filter_map(|leg| leg.content);
        if let Some(content) = contents.find(|content| *content >= run.contents.len()) {
            let all = run.contents.len();
            return Err(format!("a message names content {content}, but it has {all}"));
        }
        if let Some(time) = times(run).find(|time| *time > MAX_TIME) {
            return Err(format!(
                "it has the time {time}, but the limit is {MAX_TIME} microseconds"
            ));
        }
        left.extend(run.groups.iter().map(|group| &group.run));
    }
    Ok(())
}

fn servers(run: &Run) -> impl Iterator<Item = usize> {
    (run.events.iter().filter_map(|event| event.server))
        .chain(run.elected.iter().map(|elected| elected.server))
        .chain(run.restarts.iter().map(|restart| restart.server))
        .chain(run.derived.iter().copied())
}

fn legs(run: &Run) -> impl Iterator<Item = &Leg> {
    run.calls.iter().flat_map(|call| call.reply.iter().chain([&call.request]))
}

fn times(run: &Run) -> impl Iterator<Item = Micros> {
    let operations = run
        .operations
        .iter()
        .flat_map(|operation| [Some(operation.from), operation.to, operation.point]);
    (run.events.iter().map(|event| event.at))
        .chain(
            legs(run).flat_map(|Leg { sent, arrived, .. }| arrived.iter().chain([sent])).copied(),
        )
        .chain(operations.flatten())
        .chain(run.elected.iter().map(|elected| elected.at))
        .chain(run.restarts.iter().map(|restart| restart.at))
        .chain(run.verdict.iter().map(|verdict| verdict.at))
        .chain([run.end])
}

//! Draws Lab 5's timeline tracks: who serves each shard, the steps of its moves, and what the
//! controllers do. Failure reports quote these tracks.
//!
//! A track has *markers* for single events and *spans* for periods. The controllers' RPCs get markers, whatever the
//! RPCs are named. However, the track shows a shard as frozen only if the RPC names contain the usual words, such as
//! `freeze` and `install`. Solutions that use other names get a less detailed timeline.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kvapi::Version;
use labpage::happened::short;
use labrecord::model::{Call, Fate, Group, Leg, Micros, Run, micros, seconds};
use labrecord::words::list;
use shardapi::{GroupId, Shard};

use crate::journal::{Journal, Journey, Sighting, Turn};
use crate::service::STORE;

/// The track that shows published configurations, and the controllers' calls to the store.
pub(crate) const PUBLISHED: &str = "published";

/// A suffix for a marker on a shard's track. It warns that the marker's RPC may have been for a different shard.
const OTHER_SHARDS: &str = " (may concern other shards)";

/// A controller request that has reached a group.
struct Step {
    at: Micros,
    group: String,
    /// The shard that the request names. If the request names no shard, this lists all shards that are moving to or
    /// from `group` in the configuration change.
    shards: Vec<Shard>,
    method: String,
    /// When the controller sent the request, or the original of a replayed one.
    sent: Micros,
    /// The keys that appear in the request, with one example per shard.
    keys: BTreeMap<Shard, String>,
    /// The RPC method's name, in lowercase. It is set only if the request names a shard and the group replied without
    /// an error. It is never set for a request that the tester replayed.
    acknowledged: Option<String>,
    text: String,
}

/// Adds all Lab 5 tracks to the timeline. `resender` is the client that replays old requests.
pub(crate) fn draw(journal: &Journal, resender: &str, run: &mut Run) {
    for published in &journal.published {
        run.track(PUBLISHED).begin(micros(published.seen), published.config.num.to_string());
    }
    draw_controllers(journal, run);

    let mut steps: Vec<Step> =
        run.groups.iter_mut().flat_map(|group| steps_at(group, journal, resender)).collect();
    steps.sort_by_key(|step| step.at);
    for shard in Shard::all() {
        draw_shard(journal, shard, &steps, run);
        sum_up_move(journal, shard, &steps, run);
    }
    mark_controllers(journal, run);
    for track in &mut run.tracks {
        track.markers.sort_by_key(|marker| marker.at);
    }
}

/// Draws each call to a controller's `change_config_to` or `recover` as a span. Each span goes on the first track that
/// is free at the time, so that concurrent calls appear side by side.
fn draw_controllers(journal: &Journal, run: &mut Run) {
    let mut busy_until: Vec<Micros> = Vec::new();
    for turn in &journal.turns {
        let from = micros(turn.from);
        let to = turn.to.map_or(Micros::MAX, micros);
        let row = busy_until.iter().position(|&until| until <= from).unwrap_or(busy_until.len());
        busy_until.resize(busy_until.len().max(row + 1), 0);
        busy_until[row] = to;

        let track = run.track(&format!("controller {}", row + 1));
        track.begin(from, format!("{} {}", turn.controller, turn.what));
        if turn.to.is_some() {
            track.end(to);
        }
        for note in journal.notes.iter().filter(|note| note.controller == turn.controller) {
            if (from..=to).contains(&micros(note.at)) {
                track.mark(micros(note.at), &note.text);
            }
        }
    }
}

/// Adds markers for the controllers' calls to the store, and for faults such as a controller being paused or killed. A
/// fault is also marked on the track of each shard that the affected controller was supposed to move.
fn mark_controllers(journal: &Journal, run: &mut Run) {
    for note in journal.store_calls.iter().chain(&journal.notes) {
        run.track(PUBLISHED).mark(micros(note.at), &note.text);
    }
    for note in &journal.notes {
        let Some(turn) = journal.turn_of(&note.controller, note.at) else { continue };
        let moves = journal.proposed_moves(turn.num);
        let doubt = if note.names_call && moves.len() > 1 { OTHER_SHARDS } else { "" };
        for shard in Shard::all().filter(|&shard| moves.iter().any(|step| step.shard == shard)) {
            run.track(&shard.to_string()).mark(micros(note.at), format!("{}{doubt}", note.text));
        }
    }
}

/// Ends a shard's track with a summary of its last move. Only that can show a step that never came.
fn sum_up_move(journal: &Journal, shard: Shard, steps: &[Step], run: &mut Run) {
    let Some(Journey { step, num, proposed, .. }) = journal.journeys(shard).pop() else { return };
    let sent =
        || run.groups.iter().flat_map(|group| &group.run.calls).map(|call| call.request.sent);
    // Of a long run, only the end is recorded.
    let Some(end) = sent().max().filter(|_| sent().any(|at| at < micros(proposed))) else { return };
    let [from, to] = [step.from, step.to].map(|group| {
        let is_own = |own: &&Step| {
            own.group == group.to_string()
                && own.shards.contains(&shard)
                && own.sent >= micros(proposed)
        };
        let methods: BTreeSet<_> = steps.iter().filter(is_own).map(|own| &own.method).collect();
        if methods.is_empty() { "none".to_owned() } else { list(methods) }
    });
    let doubt = journal.store_calls.iter().rfind(|call| {
        call.text.contains("→ Maybe")
            && journal.turn_of(&call.controller, call.at).is_some_and(|turn| turn.num == num)
    });
    let doubt = doubt.map(|call| format!(". At {}, {}", seconds(micros(call.at)), call.text));
    let text = format!(
        "controllers' requests for {shard} that arrived since {num} was proposed: at the old owner {}, \
         {from}; at {}, {to}{}",
        step.from,
        step.to,
        doubt.unwrap_or_default()
    );
    run.track(&shard.to_string()).mark(end, text);
}

fn draw_shard(journal: &Journal, shard: Shard, steps: &[Step], run: &mut Run) {
    let track = run.track(&shard.to_string());
    for step in steps {
        if step.shards.contains(&shard) {
            track.mark(step.at, &step.text);
        } else if let Some(key) = step.keys.get(&shard) {
            track.mark(step.at, format!("{}; it contains {key:?} of this shard", step.text));
        }
    }

    let steps: Vec<&Step> = steps.iter().filter(|step| step.shards.contains(&shard)).collect();
    let is_coarse = steps.iter().all(|step| step.acknowledged.is_none());
    track.begin(0, GroupId::FIRST.to_string());
    for Journey { step, num, proposed, published } in journal.journeys(shard) {
        // Show the proposal as a marker, because failure reports quote markers but do not quote spans. The spans that
        // follow are only the tester's interpretation of the controller's RPCs.
        track.mark(
            micros(proposed),
            format!("{num} is proposed, in which {shard} belongs to {}", step.to),
        );
        if let Some(at) = published {
            track.mark(micros(at), format!("{num} is published"));
        }
        let during = micros(proposed)..=published.map_or(Micros::MAX, micros);
        let first = |action: &str, group: GroupId| {
            let fits = |step: &&&Step| {
                step.acknowledged.as_ref().is_some_and(|method| method.contains(action))
                    && step.group == group.to_string()
            };
            steps.iter().filter(fits).map(|step| step.at).find(|at| during.contains(at))
        };

        let arrived = first("install", step.to).or(published.map(micros));
        match first("freeze", step.from) {
            Some(at) if arrived.is_none_or(|arrived| at <= arrived) => {
                track.begin(at, format!("frozen in {}", step.from));
            }
            _ if is_coarse => track.begin(*during.start(), format!("moving to {}", step.to)),
            _ => {}
        }
        if let Some(at) = arrived {
            track.begin(at, step.to.to_string());
        }
    }
}

/// Returns the controllers' requests to a group. Also shows the tester's replays as copies of the original requests.
fn steps_at(group: &mut Group, journal: &Journal, resender: &str) -> Vec<Step> {
    let run = &group.run;
    let mut resent = journal.resent.iter().filter(|old| old.group.to_string() == group.name);
    let (mut steps, mut replays) = (Vec::new(), Vec::new());
    for (position, call) in run.calls.iter().enumerate() {
        // A replayed request is sent as raw bytes, so take its decoded contents from the controller's original call.
        let original = if run.peers[call.from] == resender {
            resent.next().and_then(|old| {
                let own = run
                    .calls
                    .iter()
                    .filter(|other| run.peers[other.from] == old.by && other.method == call.method);
                own.min_by_key(|other| other.request.sent.abs_diff(micros(old.at)))
            })
        } else {
            Some(call)
        };
        let Some(original) = original else { continue };
        if original.from != call.from {
            let sender = format!("tester as {}", run.peers[original.from]);
            replays.push((position, sender, original.request.content));
        }
        let sent = Duration::from_micros(original.request.sent + 1);
        if let Some(turn) = journal.turn_of(&run.peers[original.from], sent) {
            steps.extend(read_step(group, call, original, turn, journal));
        }
    }

    let Run { peers, calls, .. } = &mut group.run;
    for (position, sender, content) in replays {
        calls[position].request.content = content;
        calls[position].from = peers.iter().position(|peer| *peer == sender).unwrap_or_else(|| {
            peers.push(sender);
            peers.len() - 1
        });
    }
    steps
}

/// Builds the `Step` for `call`. Returns `None` if `call` did not reach a group's leader.
///
/// If `call` is a replay, `original` is the controller's own call. Otherwise, the two are the same call.
fn read_step(
    group: &Group,
    call: &Call,
    original: &Call,
    turn: &Turn,
    journal: &Journal,
) -> Option<Step> {
    let Group { name, run } = group;
    let at = call.request.arrived.filter(|_| name != STORE)?;
    let content = |leg: &Leg| leg.content.map(|place| run.contents[place].as_str());
    let request = content(&original.request).unwrap_or_default();
    let reply = call.reply.as_ref().and_then(content);
    // Skip calls that a non-leader rejected. An empty reply also counts as a rejection if the caller then sends the
    // same request to another server.
    let asks_another = |other: &Call| {
        (other.from, other.request.content) == (call.from, call.request.content)
            && other.to != call.to
            && call
                .reply
                .as_ref()
                .and_then(|reply| reply.arrived)
                .is_some_and(|at| other.request.sent >= at)
    };
    if reply.is_some_and(|reply| reply.contains("NotLeader") || reply.contains("WrongLeader"))
        || (matches!(reply, Some("null" | "\"()\"")) && run.calls.iter().any(asks_another))
    {
        return None;
    }

    let named = shard_in(request);
    let mut moves = journal.proposed_moves(turn.num);
    moves.retain(|step| [step.from, step.to].iter().any(|group| group.to_string() == *name));
    let shards: Vec<Shard> =
        named.map_or_else(|| moves.iter().map(|step| step.shard).collect(), |shard| vec![shard]);

    let keys = request.split('"').filter(|word| journal.sightings.contains_key(*word));
    let keys = keys.map(|key| (Shard::of(key), key.to_owned())).collect();

    let method = &run.methods[call.method];
    let Turn { controller, .. } = turn;
    let sent = seconds(original.request.sent);
    let what = match call.request.fate {
        _ if call.from != original.from => format!("a copy of {controller}'s {method} of {sent}"),
        Fate::Late => format!("{controller}'s delayed {method} of {sent}"),
        _ => format!("{controller}'s {method}"),
    };
    let answer = reply.map_or_default(|reply| format!(" → {}", clip(&short(reply))));
    let is_lost =
        call.reply.as_ref().is_some_and(|reply| matches!(reply.fate, Fate::Lost | Fate::NoPath));
    let lost = if is_lost { " (reply lost)" } else { "" };
    let is_acknowledged = named.is_some()
        && call.from == original.from
        && reply.is_some_and(|reply| !reply.starts_with("{\"Err\""));
    let lacking =
        named.and_then(|shard| lacking(journal, shard, at, [request, reply.unwrap_or_default()]));
    let lacking =
        lacking.map_or_default(|key| format!("; it has other keys of the shard, but not {key:?}"));
    // If the request does not name its shard, `shards` is only a guess, so add a warning to the text. The warning is
    // not needed if the guess has several shards and each shard's number appears in the displayed request.
    let shown = clip(&short(request));
    let is_shown = |shard: &Shard| {
        shown.split(|c: char| !c.is_ascii_digit()).any(|n| n.parse() == Ok(shard.0))
    };
    let is_clear = named.is_some() || (shards.len() > 1 && shards.iter().all(is_shown));
    let doubt = if is_clear { "" } else { OTHER_SHARDS };
    Some(Step {
        at,
        group: name.clone(),
        shards,
        method: method.clone(),
        sent: original.request.sent,
        keys,
        acknowledged: is_acknowledged.then(|| method.to_lowercase()),
        text: format!("{name} gets {what}: {shown}{answer}{lost}{lacking}{doubt}"),
    })
}

/// Looks for a message that contains some of the keys of `shard`, but not all. Returns one of the missing keys.
///
/// Considers only the keys that existed before the time `by`, and ignores truncated messages.
fn lacking<'a>(
    journal: &'a Journal,
    shard: Shard,
    by: Micros,
    messages: [&str; 2],
) -> Option<&'a str> {
    let exists = |seen: &Sighting| seen.version != Version::ABSENT && micros(seen.visit.to) < by;
    let keys = journal
        .sightings
        .iter()
        .filter(|(key, seen)| Shard::of(key) == shard && seen.iter().any(exists));
    // Consider only short keys without special characters. The recording escapes or truncates the others, so a text
    // search would miss them.
    let is_plain = |key: &&str| {
        key.len() <= 64
            && key.bytes().all(|byte| byte.is_ascii_graphic() && !b"\"\\".contains(&byte))
    };
    let keys: Vec<&str> = keys.map(|(key, _)| &**key).filter(is_plain).collect();
    messages.into_iter().filter(|text| !text.ends_with(" ...")).find_map(|text| {
        let has = |key: &&str| text.contains(&format!("\"{key}\""));
        keys.iter().copied().find(|key| !has(key)).filter(|_| keys.iter().any(has))
    })
}

/// Returns the value of a request's `shard` field, if it has exactly one such field.
fn shard_in(request: &str) -> Option<Shard> {
    const FIELD: &str = "\"shard\":";
    let (_, rest) = request.split_once(FIELD).filter(|(_, rest)| !rest.contains(FIELD))?;
    rest.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok().map(Shard)
}

/// Truncates long text for display.
pub(crate) fn clip(text: &str) -> String {
    const SHOWN: usize = 48;
    labrecord::words::clip(text, SHOWN)
}

//! Finds a write that a service acknowledged before any of its servers had applied it.
//!
//! This is part of the recorder because it needs the commands' bytes, which a recording does not keep.

use labpage::happened::{PARTIAL, UNAPPLIED};
use labrecord::Verdict;
use labrecord::model::{Event, EventKind, Operation, Run};

use super::service::Commands;

/// Finds the first write that the service acknowledged before any server of `group` had applied it. Adds an event about
/// this write to the group's recording, which is part of the recording `whole`.
///
/// Does nothing unless the run failed with a safety violation.
pub(super) fn add(commands: &Commands, group: &str, whole: &mut Run) {
    if whole.verdict.as_ref().is_none_or(|verdict| verdict.kind != Verdict::Safety) {
        return;
    }
    let writes: Vec<Operation> =
        whole.operations.iter().filter(|op| has_succeeded(op)).cloned().collect();
    let run = match whole.groups.iter().position(|recorded| recorded.name == group) {
        Some(position) => &mut whole.groups[position].run,
        None => whole,
    };
    if run.gaps.iter().any(|gap| gap == PARTIAL) {
        return;
    }
    let is_in_a_command = |text: &str| commands.values().any(|command| contains(command, text));
    // A write counts as applied if its value appears in the bytes of an applied command. But a service's encoding could
    // hide the value and cause a false report. So report a write only if its key appears in some command. Finding the
    // key suggests that the encoding leaves text readable.
    let is_readable = |write: &Operation| is_in_a_command(&write.key);
    let first = writes.iter().find_map(|write| {
        let (from, to) = (write.from, write.to?);
        let is_answer = |arrived| (to.saturating_sub(AT_ONCE)..=to).contains(&arrived);
        let (server, at) = run.calls.iter().rev().find_map(|call| {
            let reply = call.reply.as_ref().filter(|_| run.peers[call.from] == write.client)?;
            (call.request.sent >= from && is_answer(reply.arrived?))
                .then_some((call.to, reply.sent))
        })?;

        let value = recognizable(write.value.as_deref()?)?;
        let meanwhile = &run.events[run.events.partition_point(|event| event.at < from)..];
        let is_applied = meanwhile.iter().any(|event| match event.what {
            EventKind::Applied { index, term, .. } if event.at <= to => {
                commands.get(&(index, term)).is_none_or(|command| contains(command, value))
            }
            _ => false,
        });
        let Operation { client, call, .. } = write;
        let text = format!(
            "{client}'s {call} returned, although no server had applied a command with that value since it began"
        );
        let what = EventKind::Log { topic: UNAPPLIED.to_owned(), text };
        (!is_applied && is_readable(write)).then_some(Event {
            at,
            server: Some(server),
            task: None,
            what,
        })
    });
    if let Some(event) = first {
        run.events.insert(run.events.partition_point(|other| other.at <= event.at), event);
    }
}

/// If a clerk's operation returns at most this many microseconds after a reply arrives, assume that the reply completed
/// the operation.
const AT_ONCE: u64 = 100;

fn has_succeeded(operation: &Operation) -> bool {
    !operation.reads && operation.answer.as_deref().is_none_or(|answer| answer == "Ok")
}

/// Returns a prefix of a quoted value. The prefix ends before the first character that quoting or truncation may have
/// altered.
fn recognizable(quoted: &str) -> Option<&str> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || c == ' ';
    quoted.strip_prefix('"')?.split(|c| !is_plain(c)).next().filter(|start| !start.is_empty())
}

fn contains(command: &[u8], text: &str) -> bool {
    text.is_empty() || command.windows(text.len()).any(|part| part == text.as_bytes())
}

#[cfg(test)]
mod tests {
    use labrecord::model::{Call, FailureReport, Fate, Leg};

    use super::*;

    /// Simulates a put of "new" to the key "k", during which only `command` is applied. Returns `true` if the put is
    /// reported as unapplied.
    fn is_reported(command: &[u8]) -> bool {
        let leg =
            |at| Leg { sent: at, arrived: Some(at), fate: Fate::Usual, bytes: 1, content: None };
        let what = EventKind::Applied { index: 1, term: 1, command: String::new() };
        let put = Operation {
            client: "C0".to_owned(),
            key: "k".to_owned(),
            call: "put".to_owned(),
            reads: false,
            replaces: true,
            value: Some(r#""new""#.to_owned()),
            answer: None,
            from: 10,
            to: Some(30),
            point: None,
            mark: None,
            entries: Vec::new(),
        };
        let mut run = Run {
            peers: vec!["S0".to_owned(), "C0".to_owned()],
            verdict: Some(FailureReport { kind: Verdict::Safety, ..FailureReport::default() }),
            events: vec![Event { at: 20, server: Some(0), task: None, what }],
            calls: vec![Call {
                from: 1,
                to: 0,
                method: 0,
                request: leg(10),
                reply: Some(leg(30)),
                copies: Vec::new(),
            }],
            operations: vec![put],
            ..Run::default()
        };
        add(&Commands::from([((1, 1), command.to_vec())]), "", &mut run);
        run.events.len() > 1
    }

    #[test]
    fn a_write_is_reported_only_if_readable_commands_lack_its_value() {
        assert!(is_reported(b"k other"));
        assert!(!is_reported(b"k new"));
        assert!(!is_reported(&[1, 2, 3]), "the service may compress its commands");
    }
}

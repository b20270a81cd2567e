//! What a failure is about: its subject, the marked operations, and whatever its check has named.

use labrecord::model::{Event, FailureReport, Mark, Micros, Operation, Run, Track};
use labworld::names;

use super::{Quote, last};

/// What a failure is about.
pub struct Focus<'a> {
    pub(super) run: &'a Run,
    /// The failure.
    pub verdict: &'a FailureReport,
    /// When the failure happened. A wrong answer may be noticed much later.
    pub end: Micros,
    pub(super) groups: Vec<Group<'a>>,
    /// The operations whose calls matter, the most important first.
    pub(super) operations: Vec<&'a Operation>,
    /// Clients that are named, but have no recorded operations.
    pub(super) callers: Vec<&'a str>,
}

/// The recording of one group of servers.
pub struct Group<'a> {
    name: &'a str,
    /// The recording. It has the verdict only if this group has broken a rule.
    pub run: &'a Run,
    /// Its servers that are concerned.
    pub(super) servers: Vec<usize>,
}

impl<'a> Focus<'a> {
    pub(super) fn of(run: &'a Run) -> Option<Focus<'a>> {
        let verdict = run.verdict.as_ref()?;
        // The history may have a contradiction although another check has failed.
        let is_about_history = run.operations.iter().any(|op| {
            op.mark == Some(Mark::Culprit)
                && words(&op.client).last().is_some_and(|name| mentions(&verdict.observed, name))
        });
        let marked = || run.operations.iter().filter(|op| is_about_history && op.mark.is_some());
        let mut operations = last(1, marked().filter(|op| op.mark == Some(Mark::Culprit)));
        let end = operations.first().and_then(|culprit| culprit.to).unwrap_or(verdict.at);
        operations
            .extend(marked().rfind(|op| matches!(op.mark, Some(Mark::Twice | Mark::Missing))));
        operations.extend(marked().rfind(|op| op.mark == Some(Mark::Against)));

        let mut callers = Vec::new();
        for client in words(&verdict.observed).filter(|word| names::is_client(word)) {
            let is_known =
                operations.iter().any(|op| op.client == client) || callers.contains(&client);
            if is_known {
                continue;
            }
            let is_own = |op: &&Operation| op.client == client && op.from <= end;
            match marked().rfind(is_own).or(run.operations.iter().rfind(is_own)) {
                Some(operation) => operations.push(operation),
                None => callers.push(client),
            }
        }
        operations.truncate(3);
        callers.truncate(2);

        let mut groups: Vec<Group<'_>> =
            run.groups.iter().map(|group| Group::of(&group.name, &group.run, verdict)).collect();
        groups.push(Group::of("", run, verdict));
        Some(Focus { run, verdict, end, groups, operations, callers })
    }

    /// Returns `true` if the check has named a client or an operation.
    pub fn is_about_clients(&self) -> bool {
        !self.operations.is_empty() || !self.callers.is_empty()
    }

    /// Returns the tracks of the whole run that the check has named.
    pub(super) fn tracks(&self) -> impl Iterator<Item = &'a Track> {
        let is_named = |track: &&Track| {
            track.server.is_none() && mentions(&self.verdict.observed, &track.name)
        };
        self.run.tracks.iter().filter(is_named)
    }

    /// Returns what the client of the first operation did before it.
    pub(super) fn previous_operation(&self) -> Option<&'a Operation> {
        let first = self.operations.first()?;
        self.run.operations.iter().rfind(|op| op.client == first.client && op.from < first.from)
    }

    /// Returns when the operation returned that a wrong answer contradicts. The mistake may have been made then.
    pub fn earlier_end(&self) -> Option<Micros> {
        self.operations.get(1).filter(|op| op.mark.is_some())?.to
    }

    /// Returns `true` if a text names a server, group or client that is concerned, or none at all.
    pub(super) fn is_concerned_by(&self, text: &str) -> bool {
        let mut nodes = words(text).filter_map(|word| self.has_node(word)).peekable();
        nodes.peek().is_none() || nodes.any(|is_concerned| is_concerned)
    }

    /// Returns whether this server, group or client is concerned; `None` for any other word.
    fn has_node(&self, word: &str) -> Option<bool> {
        if names::is_client(word) {
            // A client without operations may work for all others.
            let has_operations = self.run.operations.iter().any(|op| op.client == word);
            return Some(!has_operations || self.operations.iter().any(|op| op.client == word));
        }
        let group_called = |name| self.groups.iter().find(|group| group.name == name);
        if let Some(group) = group_called(word) {
            return Some(!group.servers.is_empty());
        }
        let (group, server) = names::split(word);
        Some(group_called(group)?.servers.contains(&names::server(server)?.0))
    }

    /// Returns the events of a run up to the failure.
    pub fn events(&self, run: &'a Run) -> impl DoubleEndedIterator<Item = &'a Event> + Clone {
        let end = self.end;
        run.events.iter().filter(move |event| event.at <= end)
    }

    /// Returns those [`events`](Self::events) of a group whose servers are concerned.
    pub fn of_servers(&self, group: &Group<'a>) -> impl DoubleEndedIterator<Item = &'a Event> {
        let is_concerned = |server| group.servers.contains(&server);
        self.events(group.run).filter(move |event| event.server.is_some_and(is_concerned))
    }
}

impl<'a> Group<'a> {
    fn of(name: &'a str, run: &'a Run, verdict: &FailureReport) -> Group<'a> {
        let mut group = Group { name, run, servers: Vec::new() };
        // Of several groups, only one that has broken a rule has the verdict.
        let is_blamed = run.verdict.is_some();
        if is_blamed {
            group.servers.clone_from(&verdict.subject.servers);
        }
        let named: Vec<usize> =
            (0..run.servers).filter(|n| mentions(&verdict.observed, &group.peer(*n))).collect();
        group.servers.extend(named);
        if group.servers.is_empty() && (is_blamed || mentions(&verdict.observed, name)) {
            group.servers.extend(0..run.servers);
        }
        group
    }

    /// Returns the full name of a server or client, such as `G2.S1`.
    pub fn peer(&self, peer: usize) -> String {
        let prefix = if peer < self.run.servers { self.prefix() } else { String::new() };
        prefix + &self.run.peers[peer]
    }

    /// Returns what the names of its servers begin with.
    pub fn prefix(&self) -> String {
        if self.name.is_empty() { String::new() } else { format!("{}.", self.name) }
    }

    /// Quotes one of its events with these words.
    pub fn quote(&self, event: &Event, text: String) -> Quote {
        Quote { at: event.at, event: self.run.events.element_offset(event), text }
    }
}

/// Returns the words of a text, without quoted values. `G2.S1` is one word.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    let unquoted = text.lines().flat_map(|line| line.split('"').step_by(2));
    let words = unquoted.flat_map(|text| text.split(|c: char| !c.is_alphanumeric() && c != '.'));
    words.map(|word| word.trim_matches('.')).filter(|word| !word.is_empty())
}

/// Returns `true` if a text has this name, and not only a longer one.
fn mentions(text: &str, name: &str) -> bool {
    text.match_indices(name).any(|(start, _)| {
        !text[..start].ends_with(char::is_alphanumeric)
            && !text[start + name.len()..].starts_with(char::is_alphanumeric)
    })
}

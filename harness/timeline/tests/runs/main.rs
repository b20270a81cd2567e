//! Tests the analysis on scripted runs: which violations it finds, and how it explains a lack of progress.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod compare;
mod dialects;
mod limits;
mod pages;
mod reports;
mod violations;

use timeline::Run;
use timeline::model::{Call, Event, EventKind, Fate, Leg, Micros};

const VOTE: usize = 0;
const APPEND: usize = 1;

/// A builder for a scripted run, to which a test adds one event at a time. Every message takes 100 µs to arrive.
#[derive(Clone)]
struct Script(Run);

impl Script {
    fn of(servers: usize) -> Script {
        let methods = ["Raft.RequestVote", "Raft.AppendEntries", "Raft.InstallSnapshot"];
        let mut script = Script(Run {
            version: Run::VERSION,
            test: "raft_3A::a_test".into(),
            seed: "0x5eed".into(),
            servers,
            peers: (0..servers).map(|server| format!("S{server}")).collect(),
            methods: methods.map(str::to_owned).to_vec(),
            ..Run::default()
        });
        for server in 0..servers {
            script.event(1, server, EventKind::Started);
        }
        script
    }

    fn event(&mut self, at: Micros, server: usize, what: EventKind) -> &mut Script {
        self.0.events.push(Event { at, server: Some(server), task: None, what });
        self.0.end = at;
        self
    }

    fn leg(&mut self, sent: Micros, text: &str) -> Leg {
        self.0.contents.push(text.to_owned());
        let content = Some(self.0.contents.len() - 1);
        Leg { sent, arrived: Some(sent + 100), fate: Fate::Usual, bytes: 8, content }
    }

    fn call(
        &mut self,
        at: Micros,
        (from, to): (usize, usize),
        method: usize,
        texts: [&str; 2],
    ) -> &mut Script {
        let request = self.leg(at, texts[0]);
        let reply = Some(self.leg(at + 110, texts[1]));
        self.0.calls.push(Call { from, to, method, request, reply, copies: vec![] });
        self
    }
}

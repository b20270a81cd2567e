//! Groups network events into calls, each with its request and reply, for the timeline.

use std::collections::BTreeMap;

use labrecord::model::{Call, Fate, Leg, Run, micros};
use labrpc::{NetEvent, NetEventKind};

#[derive(Default)]
pub(super) struct Calls {
    /// Maps the network's call numbers to indexes in the recording's list of calls.
    places: BTreeMap<u64, usize>,
    contents: BTreeMap<String, usize>,
}

impl Calls {
    pub(super) fn enter(&mut self, event: &NetEvent<'_>, run: &mut Run) {
        let at = micros(event.at);
        if event.kind == NetEventKind::RequestSent {
            let request = self.leg(event, &mut run.contents);
            let from = place(&mut run.peers, event.from);
            let to = place(&mut run.peers, event.to);
            let method = place(&mut run.methods, event.method);
            self.places.insert(event.call, run.calls.len());
            let copies = Vec::new();
            return run.calls.push(Call { from, to, method, request, reply: None, copies });
        }
        let Some(call) = self.places.get(&event.call).and_then(|n| run.calls.get_mut(*n)) else {
            return;
        };
        let Call { request, reply, copies, .. } = call;
        match (event.kind, reply) {
            (NetEventKind::RequestDelivered, _) if request.arrived.is_none() => {
                request.arrived = Some(at);
            }
            (NetEventKind::RequestDelivered, _) => copies.push(at),
            (NetEventKind::RequestLost, _) => request.fate = Fate::Lost,
            (NetEventKind::RequestLate, _) => request.fate = Fate::Late,
            (NetEventKind::ReplySent, reply) => *reply = Some(self.leg(event, &mut run.contents)),
            (NetEventKind::NoPath, None) => request.fate = Fate::NoPath,
            (NetEventKind::NoPath | NetEventKind::CutOff, Some(reply)) => reply.fate = Fate::NoPath,
            (NetEventKind::ReplyLost, Some(reply)) => reply.fate = Fate::Lost,
            (NetEventKind::ReplyLate, Some(reply)) => reply.fate = Fate::Late,
            (NetEventKind::ReplyDelivered, Some(reply)) => {
                reply.arrived = Some(at);
                if reply.fate == Fate::Discarded {
                    reply.fate = Fate::Usual;
                }
            }
            // A duplicated request can get a second reply, which is discarded. If one reply has already arrived, do not
            // mark the call's reply as discarded.
            (NetEventKind::ReplyDiscarded, Some(reply)) if reply.arrived.is_none() => {
                reply.fate = Fate::Discarded;
            }
            _ => {}
        }
    }

    fn leg(&mut self, event: &NetEvent<'_>, contents: &mut Vec<String>) -> Leg {
        let content = event.content.map(|text| {
            if let Some(place) = self.contents.get(text) {
                return *place;
            }
            contents.push(text.to_owned());
            self.contents.insert(text.to_owned(), contents.len() - 1);
            contents.len() - 1
        });
        let (sent, bytes) = (micros(event.at), event.bytes);
        Leg { sent, arrived: None, fate: Fate::Usual, bytes, content }
    }
}

fn place(names: &mut Vec<String>, name: &str) -> usize {
    names.iter().position(|known| known == name).unwrap_or_else(|| {
        names.push(name.to_owned());
        names.len() - 1
    })
}

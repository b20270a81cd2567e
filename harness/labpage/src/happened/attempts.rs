//! Lists the requests that a client sent for one operation, so that a [`Protocol`](super::Protocol) can follow them.

use labrecord::model::{Micros, Operation};

use super::exchange::Exchange;
use super::replies::{Meaning, meaning, request};
use super::{Group, Subject, short};

/// One request of an operation.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Attempt {
    /// The server that the request was sent to.
    pub server: usize,
    /// When the request was sent.
    pub sent: Micros,
    /// When the request arrived, if it did.
    pub arrived: Option<Micros>,
    /// `None` if the handler has not returned.
    pub answer: Option<Answer>,
    /// `true` if the test called the server itself, without a clerk.
    pub is_direct: bool,
}

/// A server's reply to an [`Attempt`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Answer {
    /// When the reply was sent.
    pub at: Micros,
    /// When the reply arrived, if it did.
    pub arrived: Option<Micros>,
    /// The reply, in the solution's own names.
    pub text: String,
    /// What those names suggest.
    pub meaning: Meaning,
}

impl Subject<'_> {
    /// Returns `true` if this call, by the operation's client, is one of its requests.
    pub(super) fn is_attempt(&self, exchange: &Exchange<'_>, operation: &Operation) -> bool {
        // A call at the very instant when the operation returned may belong to the next one.
        let is_during =
            (operation.from..operation.to.unwrap_or(Micros::MAX)).contains(&exchange.sent());
        // A Lab 5 clerk also queries the configuration.
        is_during
            && (self.run.groups.is_empty()
                || request(exchange).contains(&format!("{:?}", operation.key)))
    }

    /// Returns the group that an operation was last sent to, and its requests to that group. Returns `None` if the
    /// recording cannot show them.
    pub fn attempts(&self, operation: &Operation) -> Option<(&Group<'_>, Vec<Attempt>)> {
        let main = self.groups.last()?;
        let is_called = |server: &usize| operation.client == format!("on {}", main.peer(*server));
        let all = self.exchanges();
        let is_recorded =
            !self.is_partial() || all.first().is_some_and(|first| first.sent() < operation.from);
        if let Some(server) = (0..self.run.servers).find(is_called) {
            let Operation { from, to, answer, .. } = operation.clone();
            let answer = to.zip(answer).map(|(at, text)| Answer {
                at,
                arrived: to,
                text,
                meaning: Meaning::Unclear,
            });
            let call = Attempt { server, sent: from, arrived: Some(from), answer, is_direct: true };
            return is_recorded.then_some((main, vec![call]));
        }

        let of_client = || all.iter().filter(|exchange| exchange.caller() == operation.client);
        let own: Vec<_> =
            of_client().filter(|exchange| self.is_attempt(exchange, operation)).collect();
        let Some(Exchange { group, .. }) = own.last() else {
            // Some clients are part of the test, and never use the network.
            return (is_recorded && of_client().next().is_some()).then_some((main, Vec::new()));
        };
        let attempt = |exchange: &&Exchange<'_>| Attempt {
            server: exchange.call.to,
            sent: exchange.sent(),
            arrived: exchange.call.request.arrived,
            answer: exchange.call.reply.as_ref().map(|reply| Answer {
                at: reply.sent,
                arrived: reply.arrived,
                text: short(exchange.content(reply)),
                meaning: meaning(exchange),
            }),
            is_direct: false,
        };
        Some((
            group,
            own.iter().filter(|exchange| exchange.group.name == group.name).map(attempt).collect(),
        ))
    }
}

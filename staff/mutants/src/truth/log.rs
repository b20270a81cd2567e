//! Checks a line of the block `happened` against the log of its run, which is written without the recorder.

use std::collections::BTreeMap;

use timeline::model::Micros;

/// Messages that arrive within this time may be handled in any order.
const TOGETHER: Micros = 50;

/// A line of the log, as `topic text`.
struct Line {
    at: Micros,
    text: String,
}

/// The log of a run. Times in arguments are the milliseconds of a report.
pub(super) struct Log {
    lines: Vec<Line>,
    /// The places of the lines of each call, by its number.
    calls: BTreeMap<String, Vec<usize>>,
}

/// Parses `1.234` or `1.234567`.
fn micros(time: &str) -> Option<Micros> {
    let (seconds, decimals) = time.split_once('.')?;
    format!("{seconds}{decimals:0<6}").parse().ok()
}

/// Returns the time after the last `words` of a text that have one, in milliseconds.
fn time_after(text: &str, words: &str) -> Option<u64> {
    let time = |(start, _)| micros(text[start + words.len()..].split_once(" s")?.0);
    text.rmatch_indices(words).find_map(time).map(|time| time / 1000)
}

impl Line {
    fn millis(&self) -> u64 {
        self.at / 1000
    }

    /// Returns the number of its call, such as `#7`.
    fn call(&self) -> Option<&str> {
        self.text.strip_prefix("rpc ")?.split(' ').nth(2).filter(|word| word.starts_with('#'))
    }

    /// Returns `true` if a message reaches this node.
    fn is_arrival(&self, node: &str) -> bool {
        let words: Vec<&str> = self.text.splitn(7, ' ').collect();
        matches!(words[..], ["rpc", own, _, _, "from", sender, ..] if own == node && sender.ends_with(':'))
    }
}

impl Log {
    /// Parses the last run in a file. A test stops at the run that fails.
    pub(super) fn parse(text: &str) -> Log {
        let text = text.rsplit("\n---- ").next().unwrap_or_default();
        let mut log = Log { lines: Vec::new(), calls: BTreeMap::new() };
        for line in text.lines() {
            let mut words = line.split_whitespace().filter(|word| !["|", "=="].contains(word));
            let Some(at) = words.next().and_then(micros) else { continue };
            let line = Line { at, text: words.collect::<Vec<_>>().join(" ") };
            if let Some(call) = line.call() {
                log.calls.entry(call.to_owned()).or_default().push(log.lines.len());
            }
            log.lines.push(line);
        }
        log
    }

    /// Returns the lines of these milliseconds that begin with `start` and contain `part`.
    fn find(&self, from: u64, to: u64, start: &str, part: &str) -> impl Iterator<Item = &Line> {
        let later = &self.lines[self.lines.partition_point(|line| line.millis() < from)..];
        let lines = later.iter().take_while(move |line| line.millis() <= to);
        lines.filter(move |line| line.text.starts_with(start) && line.text.contains(part))
    }

    fn has(&self, at: u64, start: &str, part: &str) -> bool {
        self.find(at, at, start, part).next().is_some()
    }

    fn ever_has(&self, start: &str, part: &str) -> bool {
        self.find(0, u64::MAX, start, part).next().is_some()
    }

    /// Returns whether the log has what a line says; `None` if it cannot have that, as for a view or a track.
    pub(super) fn confirms(&self, line: &str) -> Option<bool> {
        let (at, text) = line.trim().split_once(" s  ")?;
        let at = micros(at)? / 1000;
        let words: Vec<&str> =
            text.split(' ').map(|word| word.trim_end_matches([':', ',', ';'])).collect();
        Some(match words[..] {
            ["test", verb, ..] => {
                let ends = time_after(text, "until ").is_none_or(|end| self.has(end, "fault", ""));
                ends && self.has(at, "fault", if verb == "more" { "" } else { verb })
            }
            [from, "to", to, ..] => self.confirms_call(at, [from, to], text),
            // A line about a whole group, such as `G1`, comes from a track.
            [to, "gets", ..] if !to.starts_with('G') || to.contains('.') => {
                self.confirms_arrival(at, to, text)
            }
            // The tester logs a leader when it next asks, so the log has only a bound.
            [server, "is", "seen", "to", "lead", term, ..] => {
                let known = format!("test {server} leads {term}");
                let first = self.find(0, u64::MAX, &known, "").find(|line| line.text == known)?;
                first.millis() + 1 >= at
            }
            [server, "accepts", .., "as", entry] => {
                self.has(at, &format!("start {server} accepts"), entry)
            }
            // Only the tester's own service logs what it gets.
            [server, "applies", entry, ..] if self.ever_has("start", " accepts ") => {
                let entry = if entry == "a" { words.last()? } else { entry };
                self.has(at, &format!("apply {server} "), entry)
            }
            [client, ..]
                if text.starts_with(&format!("{client}: "))
                    && self.ever_has(&format!("client {client} calls"), "") =>
            {
                let reply = format!("client {client} gets a reply");
                // A check can fail before the reply is logged.
                let returns = |end| {
                    self.has(end, &reply, "")
                        || self.find(at + 1, u64::MAX, &reply, "").next().is_none()
                };
                // An operation without a deadline shows only in its request.
                (self.has(at, &format!("client {client} calls"), "")
                    || self.has(at, &format!("rpc {client} "), " to "))
                    && time_after(text, " at ").is_none_or(returns)
            }
            _ => return None,
        })
    }

    /// Like [`confirms`](Self::confirms), for a line of the block `progress`.
    pub(super) fn confirms_step(&self, line: &str) -> Option<bool> {
        let (at, text) = line.trim().split_once(" s  ")?;
        let at = micros(at)? / 1000;
        let node = text.split([' ', ',']).next()?;
        let has_message = |direction, verb| {
            let peer = text.split_once(verb)?.1.split_once("'s ")?.0;
            let (start, part) = (format!("rpc {node} "), format!(" {direction} {peer}:"));
            let mut times = [at].into_iter().chain(time_after(text, "until "));
            Some(times.all(|at| self.has(at, &start, &part)))
        };
        match text.split(' ').nth(1)? {
            "restarts" => Some(self.has(at, &format!("fault restart {node}"), "")),
            "sends" => Some(self.has(at, &format!("rpc {node} "), " to ")),
            "answers" => has_message("to", " answers "),
            "gets" if text.contains("'s reply ") => has_message("from", " gets "),
            _ => has_message("from", " receives "),
        }
    }

    fn of_the_call(&self, line: &Line) -> Vec<&Line> {
        let places = line.call().and_then(|call| self.calls.get(call));
        places.into_iter().flatten().map(|place| &self.lines[*place]).collect()
    }

    /// Checks that a call was sent that fared as the text says, and that there were enough such calls.
    fn confirms_call(&self, at: u64, [from, to]: [&str; 2], text: &str) -> bool {
        let (sender, receiver) = (format!("rpc {from} "), format!(" to {to}:"));
        let counted = text.split_once(" such calls").and_then(|(before, after)| {
            let count: usize = before.rsplit(' ').next()?.parse().ok()?;
            let until = time_after(after, "until ")?;
            let sent = |from| self.find(from, until, &sender, " to ").count();
            Some(sent(at) >= count && sent(until) > 0)
        });
        let mut sent = self.find(at, at, &sender, &receiver);
        counted != Some(false) && sent.any(|line| fares(&self.of_the_call(line), text))
    }

    /// Checks that a message of an earlier call arrived, and that it was the only one if it is said to have had an effect.
    fn confirms_arrival(&self, at: u64, node: &str, text: &str) -> bool {
        let arrivals =
            |from, to| self.find(from, to, "rpc", "").filter(|line| line.is_arrival(node));
        arrivals(at, at).any(|line| {
            let call = self.of_the_call(line);
            let is_rival = |other: &Line| {
                other.call() != line.call()
                    && (line.at.saturating_sub(TOGETHER)..=line.at).contains(&other.at)
            };
            let is_alone = !arrivals(at.saturating_sub(1), at).any(is_rival);
            time_after(text, " of ") == Some(call[0].millis())
                && fares(&call, text)
                && (is_alone || !text.contains("; then "))
        })
    }
}

/// Returns `true` if the lines of a call agree with what a text says about its messages.
fn fares(call: &[&Line], text: &str) -> bool {
    let any = |part: &str| call.iter().any(|line| line.text.contains(part));
    let replies: Vec<_> = call
        .iter()
        .filter(|line| line.text.contains(" reply #") && line.text.contains(": "))
        .collect();
    let is_then = |at| call.iter().any(|line| line.millis() == at);
    let claims = [
        (" (lost)", any("is lost")),
        (" (no connection)", any("no path") || any("is cut off")),
        ("; reply ", !replies.is_empty()),
        ("; no reply", replies.is_empty()),
        ("granted:true", !any(" denied")),
        ("granted:false", !any(" granted")),
        ("success:true", !any(" rejected")),
        ("success:false", !any(" accepted")),
    ];
    claims.iter().all(|(words, holds)| *holds || !text.contains(words))
        && ["(arrives at ", "; reply at "]
            .iter()
            .all(|label| time_after(text, label).is_none_or(is_then))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: &str = "---- a run
        1.000200 test == S3 leads T4
        2.000100 rpc | S1 Vote #7 to S2: T4
        2.000101 rpc | S1 Vote #8 to S3: T4
        2.000200 rpc | | S2 reply #7 to S1: T4 denied
        3.000000 rpc | S1 reply #8 from S3: T4 granted
        3.000001 rpc | S1 reply #7 from S2: T4 denied";

    #[test]
    fn a_wrong_time_or_claim_is_found() {
        let log = Log::parse(LOG);
        for wrong in [
            "9.000 s  S3 is seen to lead T4",
            "2.001 s  S1 to S2: Vote T4",
            "2.000 s  S1 to S2: Vote T4 (lost)",
            "2.000 s  S1 to S2: Vote T4; no reply",
            "2.000 s  S1 to S2: Vote T4; reply {granted:true}",
            "2.000 s  S1 to S2: Vote T4; reply {granted:false} (arrives at 3.001 s)",
            "2.000 s  S1 to S2: Vote T4; 3 such calls until 2.000 s",
            "3.000 s  S1 gets a late reply {granted:false} from S2, to its Vote T4 of 1.999 s",
            "3.000 s  S1 gets a late reply {granted:false} from S2, to its Vote T4 of 2.000 s; then S1 leads",
            "2.000 s  test: crash S1",
        ] {
            assert_eq!(log.confirms(wrong), Some(false), "{wrong}");
        }
        for right in [
            "1.000 s  S3 is seen to lead T4",
            "2.000 s  S1 to S2: Vote T4; reply {granted:false} (arrives at 3.000 s)",
            "3.000 s  S1 gets a late reply {granted:false} from S2, to its Vote T4 of 2.000 s",
        ] {
            assert_eq!(log.confirms(right), Some(true), "{right}");
        }
        assert_eq!(log.confirms("2.000 s  S1 holds T1:i1"), None);
    }
}

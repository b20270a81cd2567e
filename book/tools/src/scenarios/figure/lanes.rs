//! The messages between servers in a short period, with a lane for each server. Time runs downwards.
//!
//! | sign | meaning |
//! | --- | --- |
//! | thick lane | leader |
//! | dashed lane | candidate |
//! | thin lane, no lane | follower; down |
//! | solid arrow, dashed arrow | request; reply |
//! | cross | the message does not arrive |
//! | `✓`, `–` at a reply | the vote is granted; refused |
//! | `≠` at a reply | the entries are rejected |
//! | `+2`, `1–9` at a request | the request has two entries; a snapshot up to index 9 |
//! | `T2 ★`, `T2 ?`, `→S0` | leader of T2; candidate in T2; votes for S0 |
//! | `1 1 2`, `1–9 +3` | the terms in the log; a snapshot up to index 9 and three entries |

use std::fmt::Write as _;
use std::ops::RangeInclusive;

use timeline::Run;
use timeline::fields::Fields;
use timeline::model::{Call, EventKind, Fate, Leg, Micros, Role};
use timeline::replay::{Replay, Server, State};

use super::layout::{Area, Layout, Line, text_width};
use super::svg::{APPEND, INSTALL, PLAIN, Stroke, Svg, VOTE};

/// Pixels per millisecond.
const SCALE: u64 = 270;
/// The space between two windows.
const GAP: u64 = 34;
const TOP: u64 = 26;
/// The position of the first lane.
const LEFT: u64 = 80;
/// The distance between lanes.
const LANE: u64 = 70;
/// Microseconds between ticks of the time scale.
const TICK: Micros = 500;
/// The height of a label. Changes that are closer together share a label.
const LABEL: u64 = 17;

/// Draws these periods, one below the other.
pub(crate) fn lanes(run: &Run, windows: &[RangeInclusive<Micros>]) -> String {
    let mut svg = Svg::default();
    for server in 0..run.servers {
        svg.text((x(server), 15), 14, format!("S{server}"));
    }
    svg.anchored_text((40, 15), 12, "end", "ms");
    let mut top = TOP;
    let mut title = String::new();
    for window in windows {
        let stretch = Stretch { run, window, top };
        stretch.draw(&mut svg, &mut title);
        top = stretch.bottom() + GAP;
    }
    let (from, to) = windows.first().map_or((0, 0), |first| (*first.start(), *first.end()));
    let moment = format!("t={from}&amp;view={from}_{to}");
    svg.finish((width(run), top - GAP + 4), title.trim_end(), &moment)
}

fn x(server: usize) -> u64 {
    LEFT + LANE * server as u64
}

fn width(run: &Run) -> u64 {
    x(run.servers) - LANE + 42
}

/// A window, and where it is drawn.
struct Stretch<'a> {
    run: &'a Run,
    window: &'a RangeInclusive<Micros>,
    top: u64,
}

impl Stretch<'_> {
    fn y(&self, at: Micros) -> u64 {
        let (from, to) = (*self.window.start(), *self.window.end());
        self.top + (at.clamp(from, to) - from) * SCALE / 1000
    }

    fn bottom(&self) -> u64 {
        self.y(*self.window.end())
    }

    fn draw(&self, svg: &mut Svg, title: &mut String) {
        let mut tick = self.window.start().next_multiple_of(TICK);
        while tick <= *self.window.end() {
            let y = self.y(tick);
            svg.anchored_text(
                (43, y + 4),
                12,
                "end",
                format!("{}.{}", tick / 1000, tick % 1000 / 100),
            );
            svg.path(format!("M45 {y}h4"), PLAIN, "1", Stroke::Solid);
            tick += TICK;
        }
        let labels = self.draw_lanes(svg);
        let pills = labels.iter().map(|label| label.area(self.run)).collect();
        let mut layout = Layout { pills, ends: Vec::new(), signs: Vec::new() };
        for call in &self.run.calls {
            if call.from < self.run.servers
                && call.to < self.run.servers
                && self.window.contains(&call.request.sent)
            {
                self.draw_call(svg, &mut layout, call);
            }
        }
        layout.draw_signs(svg);
        for label in labels {
            let area = label.area(self.run);
            area.write(svg, &label.text);
            svg.rect(area.corner(), area.size, "none", "1", Stroke::Solid);
            let _ = write!(title, "S{}: {}; ", label.server, label.text);
        }
    }

    /// Draws the lanes, and returns the labels to draw on them.
    fn draw_lanes(&self, svg: &mut Svg) -> Vec<Label> {
        let mut replay = Replay::new(self.run.servers);
        let mut since = vec![*self.window.start(); self.run.servers];
        let mut labels: Vec<Label> = Vec::new();
        for event in self.run.events.iter().take_while(|event| event.at <= *self.window.end()) {
            let Some(me) = event.server else { continue };
            let before = replay.servers[me].clone();
            replay.step(event);
            let now = &replay.servers[me];
            if !self.window.contains(&event.at) {
                continue;
            }
            if style(&before) != style(now) {
                self.draw_lane(svg, me, &before, since[me], event.at);
                since[me] = event.at;
            }
            if !matches!(event.what, EventKind::State(_)) {
                continue;
            }
            // Changes that are close together share a label.
            let y = self.y(event.at);
            let near = labels.iter().position(|label| label.server == me && label.y + LABEL > y);
            let (y, before) = match near.map(|place| labels.remove(place)) {
                Some(label) => (label.y, label.before),
                None => (y, before.memory),
            };
            let text = changes(me, &before, &now.memory);
            if !text.is_empty() {
                labels.push(Label { server: me, y, text, before });
            }
        }
        for (me, server) in replay.servers.iter().enumerate() {
            self.draw_lane(svg, me, server, since[me], *self.window.end());
        }
        labels.sort_by_key(|label| (label.y, label.server));
        labels
    }

    fn draw_lane(&self, svg: &mut Svg, me: usize, server: &Server, from: Micros, to: Micros) {
        if let Some((width, stroke)) = style(server) {
            svg.path(format!("M{} {}V{}", x(me), self.y(from), self.y(to)), PLAIN, width, stroke);
        }
    }

    fn draw_call(&self, svg: &mut Svg, layout: &mut Layout, call: &Call) {
        let method = self.run.methods[call.method].as_str();
        let colour = match method {
            "Raft.RequestVote" => VOTE,
            "Raft.InstallSnapshot" => INSTALL,
            "Raft.AppendEntries" => APPEND,
            _ => PLAIN,
        };
        self.draw_leg(svg, layout, (call.from, call.to), &call.request, colour, Stroke::Solid);
        if let Some(reply) = call.reply.as_ref().filter(|reply| self.window.contains(&reply.sent)) {
            self.draw_leg(svg, layout, (call.to, call.from), reply, colour, Stroke::Dashed);
        }
    }

    fn draw_leg(
        &self,
        svg: &mut Svg,
        layout: &mut Layout,
        (from, to): (usize, usize),
        leg: &Leg,
        colour: &str,
        stroke: Stroke,
    ) {
        let (x1, x2, y1) = (x(from), x(to), self.y(leg.sent));
        let right = x2 > x1;
        let Some(arrived) = leg.arrived.filter(|_| leg.fate != Fate::NoPath) else {
            let stub = Line { from: (x1, y1), to: (if right { x1 + 32 } else { x1 - 32 }, y1) };
            stub.draw(svg, colour, stroke);
            layout.ends.push(Area { middle: stub.to, size: (10, 10) });
            return svg.cross(stub.to, colour);
        };
        if arrived > *self.window.end() {
            return; // it arrives after the end of the window
        }
        let line = Line { from: (x1, y1), to: (x2, self.y(arrived)) };
        let sign = leg.content.and_then(|place| sign(&self.run.contents[place]));
        layout.draw_arrow(svg, line, colour, stroke, sign);
    }
}

/// Returns the width and stroke of a server's lane; `None` if it is down.
fn style(server: &Server) -> Option<(&'static str, Stroke)> {
    server.up.then_some(match server.memory.role {
        Role::Leader => ("6", Stroke::Solid),
        Role::Candidate => ("4", Stroke::Dashed),
        Role::Follower => ("1", Stroke::Solid),
    })
}

/// Returns the sign for the contents of a message, or `None` if they need no sign.
fn sign(content: &str) -> Option<String> {
    let words = Fields::of(content);
    if let Some(granted) = words.granted {
        return Some(if granted { "✓" } else { "–" }.to_owned());
    }
    match words.entries.map_or(0, |entries| entries.len()) {
        0 if words.success == Some(false) => Some("≠".to_owned()),
        0 => None,
        entries => Some(format!("+{entries}")),
    }
}

struct Label {
    server: usize,
    y: u64,
    text: String,
    /// The state before the changes that the label shows.
    before: State,
}

impl Label {
    fn area(&self, run: &Run) -> Area {
        let length = text_width(&self.text) + 8;
        let rightmost = width(run) - length / 2 - 2;
        Area { middle: (x(self.server).min(rightmost), self.y - 3), size: (length, LABEL) }
    }
}

/// Returns what has changed in the state of server `me`, in the signs of the figure.
fn changes(me: usize, before: &State, now: &State) -> String {
    let mut words = Vec::new();
    let has_new_role = (now.term, now.role) != (before.term, before.role);
    if has_new_role {
        words.push(format!("T{}", now.term));
    }
    match now.role {
        Role::Leader if now.role != before.role => words.push("★".to_owned()),
        Role::Candidate if has_new_role => words.push("?".to_owned()),
        _ => {}
    }
    if let Some(vote) = now.vote.filter(|vote| now.vote != before.vote && *vote != me) {
        words.push(format!("→S{vote}"));
    }
    if (now.base, &now.log) != (before.base, &before.log) {
        match (now.base.0, now.log.len()) {
            (0, _) => words.extend(now.log.iter().map(u64::to_string)),
            (base, 0) => words.push(format!("1–{base}")),
            (base, more) => words.push(format!("1–{base} +{more}")),
        }
    }
    words.join(" ")
}

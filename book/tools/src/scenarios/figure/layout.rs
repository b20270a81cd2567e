//! Places arrows and their signs so that no label hides the head of an arrow, or another label.

use super::svg::{Stroke, Svg};

type Point = (u64, u64);

/// The length of an arrow's head.
const HEAD: u64 = 10;

/// The parts of a figure that must stay visible.
pub(super) struct Layout {
    /// The labels on the lanes.
    pub(super) pills: Vec<Area>,
    /// Heads of arrows, and crosses.
    pub(super) ends: Vec<Area>,
    /// Signs that are not drawn yet, each with its arrow and its preferred distance from the start of that arrow.
    pub(super) signs: Vec<(String, Line, u64)>,
}

impl Layout {
    /// Draws an arrow. If a pill would hide its head, it ends at that pill.
    pub(super) fn draw_arrow(
        &mut self,
        svg: &mut Svg,
        line: Line,
        colour: &str,
        stroke: Stroke,
        sign: Option<String>,
    ) {
        let length = line.length();
        let head = |tip| Area { middle: line.at(tip - HEAD / 2), size: (HEAD + 1, HEAD + 1) };
        let tip =
            (HEAD..=length).rfind(|&tip| head(tip).is_clear_of(&self.pills)).unwrap_or(length);
        Line { to: line.at(tip), ..line }.draw(svg, colour, stroke);

        let ((x, y), (base_x, base_y)) = (line.at(tip), line.at(tip - HEAD));
        // The base is perpendicular to the line: a third of the head, turned by 90 degrees, to each side.
        let left = ((3 * base_x + y - base_y + 1) / 3, (3 * base_y + base_x - x + 1) / 3);
        let right = (2 * base_x - left.0, 2 * base_y - left.1);
        svg.shape(format!("M{x} {y}L{} {} {} {}Z", left.0, left.1, right.0, right.1), colour);
        // The corners of a slanted head reach further than its middle suggests.
        self.ends.push(Area { size: (HEAD + 3, HEAD + 3), ..head(tip) });

        // Many arrows begin or end at the same caller, so signs are nearer to the other end.
        let tenths = if stroke == Stroke::Solid { 6 } else { 3 };
        self.signs.extend(sign.map(|sign| (sign, line, length * tenths / 10)));
    }

    /// Draws each sign on its arrow, at the free place that is nearest to the preferred one.
    pub(super) fn draw_signs(self, svg: &mut Svg) {
        let mut taken = [self.pills, self.ends].concat();
        for (sign, line, preferred) in self.signs {
            let area =
                |distance| Area { middle: line.at(distance), size: (text_width(&sign) + 4, 13) };
            let free = (HEAD..line.length()).filter(|&distance| area(distance).is_clear_of(&taken));
            let nearest = free.min_by_key(|distance| distance.abs_diff(preferred));
            let area = area(nearest.unwrap_or(preferred));
            area.write(svg, &sign);
            taken.push(area);
        }
    }
}

/// Estimates the width of a text of 12 px.
pub(super) fn text_width(text: &str) -> u64 {
    text.chars().map(|c| if c == ' ' { 4 } else { 8 }).sum()
}

#[derive(Clone, Copy)]
pub(super) struct Line {
    pub(super) from: Point,
    pub(super) to: Point,
}

impl Line {
    fn length(self) -> u64 {
        (self.from.0.abs_diff(self.to.0).pow(2) + self.from.1.abs_diff(self.to.1).pow(2)).isqrt()
    }

    /// Returns the point at this distance from the start.
    fn at(self, distance: u64) -> Point {
        let length = self.length();
        let between = |a, b| (a * (length - distance) + b * distance + length / 2) / length;
        (between(self.from.0, self.to.0), between(self.from.1, self.to.1))
    }

    pub(super) fn draw(self, svg: &mut Svg, colour: &str, stroke: Stroke) {
        let Line { from: (x1, y1), to: (x2, y2) } = self;
        svg.path(format!("M{x1} {y1}L{x2} {y2}"), colour, "1.5", stroke);
    }
}

#[derive(Clone, Copy)]
pub(super) struct Area {
    pub(super) middle: Point,
    pub(super) size: (u64, u64),
}

impl Area {
    pub(super) fn corner(self) -> Point {
        (self.middle.0 - self.size.0 / 2, self.middle.1 - self.size.1 / 2)
    }

    /// Covers the area, and writes a text in it.
    pub(super) fn write(self, svg: &mut Svg, text: &str) {
        svg.cover(self.corner(), self.size);
        svg.text((self.middle.0, self.middle.1 + 4), 12, text);
    }

    fn is_clear_of(self, others: &[Area]) -> bool {
        others.iter().all(|other| {
            2 * self.middle.0.abs_diff(other.middle.0) >= self.size.0 + other.size.0
                || 2 * self.middle.1.abs_diff(other.middle.1) >= self.size.1 + other.size.1
        })
    }
}

//! The SVG elements of the figures. All lengths are whole pixels.

use std::fmt::{Display, Write as _};

#[derive(Default)]
pub(super) struct Svg {
    body: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stroke {
    Solid,
    Dashed,
    Dotted,
}

impl Stroke {
    fn attribute(self) -> &'static str {
        match self {
            Stroke::Solid => "",
            Stroke::Dashed => " stroke-dasharray=\"4 3\"",
            Stroke::Dotted => " stroke-dasharray=\"1 3\"",
        }
    }
}

/// Colours of the timeline.
pub(super) const VOTE: &str = "#8b5cf6";
pub(super) const APPEND: &str = "#3b82f6";
pub(super) const INSTALL: &str = "#0e9aa7";
pub(super) const PLAIN: &str = "currentColor";

/// Returns the colour of a term. Later terms are darker, as in the timeline. It is translucent, so that text on it
/// is readable on white and on black pages.
pub(super) fn hue(term: u64) -> String {
    let step = term.clamp(1, 5) - 1;
    format!("oklch({}% .14 {} / .5)", 88 - 13 * step, 110 + 60 * step)
}

impl Svg {
    /// Draws lines, given as an SVG path.
    pub(super) fn path(&mut self, d: impl Display, colour: &str, width: &str, stroke: Stroke) {
        let dash = stroke.attribute();
        let _ = writeln!(
            self.body,
            "<path d=\"{d}\" fill=\"none\" stroke=\"{colour}\" stroke-width=\"{width}\"{dash}/>"
        );
    }

    /// Draws a filled area, given as an SVG path.
    pub(super) fn shape(&mut self, d: impl Display, fill: &str) {
        let _ = writeln!(self.body, "<path d=\"{d}\" fill=\"{fill}\"/>");
    }

    pub(super) fn rect(
        &mut self,
        at: (u64, u64),
        size: (u64, u64),
        fill: &str,
        width: &str,
        stroke: Stroke,
    ) {
        let ((x, y), (w, h), dash) = (at, size, stroke.attribute());
        let _ = writeln!(
            self.body,
            "<rect x=\"{x}\" y=\"{y}\" width=\"{w}\" height=\"{h}\" rx=\"3\" fill=\"{fill}\" \
             stroke=\"currentColor\" stroke-width=\"{width}\"{dash}/>"
        );
    }

    /// Draws a box in the colour of the page, to cover what is behind it.
    pub(super) fn cover(&mut self, at: (u64, u64), size: (u64, u64)) {
        let ((x, y), (w, h)) = (at, size);
        let _ = writeln!(
            self.body,
            "<rect x=\"{x}\" y=\"{y}\" width=\"{w}\" height=\"{h}\" rx=\"3\" style=\"fill:var(--bg,#fff)\"/>"
        );
    }

    pub(super) fn text(&mut self, at: (u64, u64), size: u64, words: impl Display) {
        self.anchored_text(at, size, "middle", words);
    }

    /// Draws text of which the `start` or the `end` is at a point.
    pub(super) fn anchored_text(
        &mut self,
        (x, y): (u64, u64),
        size: u64,
        anchor: &str,
        words: impl Display,
    ) {
        let _ = writeln!(
            self.body,
            "<text x=\"{x}\" y=\"{y}\" font-size=\"{size}\" text-anchor=\"{anchor}\" \
             fill=\"currentColor\">{words}</text>"
        );
    }

    /// Draws the sign of a leader.
    pub(super) fn star(&mut self, (x, y): (u64, u64)) {
        let _ = writeln!(
            self.body,
            "<path transform=\"translate({x} {y})\" fill=\"currentColor\" \
             d=\"M0-8 2-3 8-3 3 1 5 7 0 3-5 7-3 1-8-3-2-3Z\"/>"
        );
    }

    /// Draws the sign of a crash or a lost message.
    pub(super) fn cross(&mut self, (x, y): (u64, u64), colour: &str) {
        self.path(format!("M{} {}l8 8m0-8l-8 8", x - 4, y - 4), colour, "2", Stroke::Solid);
    }

    pub(super) fn pale(&mut self, draw: impl FnOnce(&mut Svg)) {
        // The frames fade more than the text, which must stay readable.
        self.body.push_str("<g opacity=\".8\" stroke-opacity=\".5\">\n");
        draw(self);
        self.body.push_str("</g>\n");
    }

    /// Returns the figure. `title` describes it for screen readers, and `moment` is its place in the timeline.
    ///
    /// As an image of its own it is black on white, with a margin. Within the built book it has the colours of the theme.
    pub(super) fn finish(self, (width, height): (u64, u64), title: &str, moment: &str) -> String {
        let (width, height) = (width + 8, height + 8);
        format!(
            "<svg xmlns=\"http://www.w3.org/2000/svg\" role=\"img\" viewBox=\"-4 -4 {width} {height}\" \
             width=\"{width}\" height=\"{height}\" data-moment=\"{moment}\" font-family=\"sans-serif\" \
             style=\"color:var(--fg,#000)\">\n<title>{title}</title>\n\
             <path d=\"M-4-4h{width}v{height}H-4Z\" style=\"fill:var(--bg,#fff)\"/>\n{}</svg>\n",
            self.body
        )
    }
}

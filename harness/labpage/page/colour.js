// --- colours, from the page's style ----------------------------------------------------------------

const colours = Object.create(null);

function readColours() {
  const style = getComputedStyle(document.documentElement);
  for (const name of ["back", "soft", "line", "text", "dim", "bad", "bad-back", "warn", "warn-back", "good",
    "vote", "append", "install", "client", "mark"]) {
    colours[name] = style.getPropertyValue("--" + name).trim();
  }
}

/// The colours of a run's terms, from light green to dark blue. Later terms are always darker, so their order does not
/// depend on seeing hues.
class TermScale {
  constructor(bands) {
    this.cache = [];
    this.last = bands.reduce((last, band) => Math.max(last, band.term), 1);
    this.led = [...new Set(bands.filter((band) => band.role === "leader").map((band) => band.term))].sort((a, b) => a - b);
  }

  /// Returns a term's place on the scale, from 0 to 1. Terms with a leader get larger steps: only they appear in logs.
  place(term) {
    const ofAll = (term - 1) / Math.max(3, this.last - 1);
    const ofLed = partition(this.led, (led) => led >= term) / Math.max(3, this.led.length - 1);
    return Math.min(1, (ofAll + ofLed) / 2);
  }

  colour(term) {
    if (!term) return colours.line;
    const at = (place) => `oklch(${0.84 - 0.4 * place} 0.12 ${130 + 160 * place})`;
    return (this.cache[term] ??= at(this.place(term)));
  }

  /// Returns the colour of text on a term's colour.
  ink(term) {
    return this.place(term) < 0.68 ? "#000" : "#fff";
  }
}

/// The colours of groups and of the spans on tracks. Labels with the same first word share one.
class LabelScale {
  constructor(groups, labels) {
    this.groups = groups.length;
    this.words = [...new Set([...groups, ...labels].map((label) => label.split(" ")[0]))];
  }

  /// Steps of the golden angle keep hues apart, however many there are. All are light enough for black text.
  colour(label) {
    const n = this.words.indexOf(label.split(" ")[0]);
    const chroma = this.groups && n >= this.groups ? 0.015 : 0.11; // grey, so that it is not taken for a group
    return `oklch(${n % 2 ? 0.87 : 0.77} ${chroma} ${(250 + 137.5 * n) % 360})`;
  }
}

// --- text on the lanes, placed so that nothing overlaps ----------------------------------------------

/// If two labels would overlap, the one with the higher rank is drawn; if the ranks are equal, the one added first.
const RANK = { detail: 0, usual: 1, event: 2, failure: 3, badge: 4, selected: 5 };

/// Collects the labels of one frame, and draws those that fit on top of everything else.
class Labels {
  constructor(c, width) {
    Object.assign(this, { c, width, waiting: [], taken: [] });
  }

  /// Adds a label. If `text` is wider than `max`, `short` is used instead; without `short`, its end is cut off.
  /// `back` is the colour of a box behind the text, and `edge` that of its outline. A `pinned` label does not move to make room.
  add(text, x, y, options) {
    const defaults = { size: 11, colour: colours.text, align: "left", max: Infinity, rank: RANK.usual };
    this.waiting.push({ text, x, y, alpha: this.c.globalAlpha, ...defaults, ...options });
  }

  draw() {
    for (const label of this.waiting.sort((a, b) => b.rank - a.rank)) this.place(label);
    this.c.globalAlpha = 1;
  }

  place(label) {
    const { c } = this;
    const { x, y, size, back } = label;
    const [top, bottom] = [y - size / 2, y + size / 2];
    if (label.max < size || x > this.width) return;
    const font = `${label.bold ? "bold " : ""}${size}px system-ui, sans-serif`;
    if (font !== this.font) c.font = this.font = font;
    const text = this.fitted(label);
    const { width } = c.measureText(text);
    const left = x - width * { left: 0, center: 0.5, right: 1 }[label.align];
    const pad = back ? 3 : 1;
    const box = { left: left - pad, right: left + width + pad, top, bottom };
    if (!text || left < 0 || box.right > this.width) return;
    const obstacle = this.taken.find((other) => box.left < other.right && other.left < box.right && top < other.bottom && other.top < bottom);
    if (obstacle) {
      // The label of a bar can move along that bar.
      const by = obstacle.right - box.left + 1;
      if (label.align === "left" && label.max < Infinity && !label.pinned) this.place({ ...label, x: x + by, max: label.max - by });
      return;
    }
    this.taken.push(box);
    c.globalAlpha = label.alpha;
    if (back) {
      c.fillStyle = back;
      c.beginPath();
      c.roundRect(box.left, top - 1.5, width + 2 * pad, size + 2, 4);
      if (label.edge) {
        c.strokeStyle = label.edge;
        c.lineWidth = 5;
        c.stroke();
        c.lineWidth = 1;
      }
      c.fill();
    }
    c.fillStyle = label.colour;
    c.fillText(text, left, y);
  }

  /// Returns the form of a label's text that fits; empty if too little of it would be left.
  fitted({ text, short, max }) {
    const fits = (form) => this.c.measureText(form).width <= max;
    if (fits(text)) return text;
    if (short !== undefined) return fits(short) ? short : "";
    if (max < 60) return "";
    const cut = (length) => text.slice(0, length) + "…";
    return cut(partition([...Array(text.length).keys()], (length) => !fits(cut(length + 1))));
  }
}

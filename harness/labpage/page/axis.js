// --- time to pixels, with idle stretches folded ----------------------------------------------------

/// A stretch in which nothing but heartbeats happens is folded if it is longer than this.
const IDLE = 60e3;

/// A map between true time and folded time: piecewise linear, both increasing.
class Axis {
  constructor(busy, end) {
    this.end = end;
    this.all = [];
    let last = 0;
    const stretch = (to) => {
      const length = to - last;
      if (length > IDLE) this.all.push({ from: last + IDLE / 6, to: to - IDLE / 6 });
    };
    for (const at of busy) {
      stretch(at);
      last = Math.max(last, at);
    }
    stretch(end);
    this.fold(true);
  }

  fold(folded) {
    this.folded = folded;
    this.folds = folded ? this.all : [];
    this.knot = 1;
    this.knots = { t: [0], u: [0] };
    const knot = (t, u) => (this.knots.t.push(t), this.knots.u.push(u));
    let u = 0, t = 0;
    for (const { from, to } of this.folds) {
      u += from - t;
      knot(from, u);
      u += 8e3 + 3e3 * Math.log2(1 + (to - from) / IDLE);
      knot(to, u);
      t = to;
    }
    u += this.end - t;
    knot(this.end, u);
    this.length = Math.max(u, 1);
  }

  toU(t) {
    return this.between(t, this.knots.t, this.knots.u);
  }

  toT(u) {
    return this.between(u, this.knots.u, this.knots.t);
  }

  between(value, from, to) {
    // Things are drawn in the order of time, so most values lie between the same knots as the previous one.
    if (!(from[this.knot - 1] <= value && value < from[this.knot])) this.knot = knotAfter(from, value);
    const i = this.knot;
    const length = from[i] - from[i - 1];
    return length > 0 ? to[i - 1] + ((value - from[i - 1]) / length) * (to[i] - to[i - 1]) : to[i];
  }
}

function knotAfter(knots, value) {
  return clamp(partition(knots, (knot) => knot > value), 1, knots.length - 1);
}

/// The part of the run that is on screen.
class View {
  constructor(axis, left) {
    this.axis = axis;
    this.left = left;
    this.width = 100;
    this.from = 0;
    this.to = axis.length;
  }

  x(t) {
    return this.left + ((this.axis.toU(t) - this.from) / (this.to - this.from)) * (this.width - this.left);
  }

  t(x) {
    return this.axis.toT(this.from + ((x - this.left) / (this.width - this.left)) * (this.to - this.from));
  }

  get firstTime() {
    return this.axis.toT(this.from);
  }

  get lastTime() {
    return this.axis.toT(this.to);
  }

  set(from, to) {
    const least = Math.max(to - from, 200);
    const margin = Math.min(least, this.axis.length) * 0.03 + 100;
    const length = Math.min(least, this.axis.length + 2 * margin);
    const start = Math.min(Math.max(from, -margin), this.axis.length + margin - length);
    this.from = start;
    this.to = start + length;
  }

  zoom(by, x) {
    const u = this.from + ((x - this.left) / (this.width - this.left)) * (this.to - this.from);
    this.set(u - (u - this.from) / by, u + (this.to - u) / by);
  }

  pan(part) {
    const by = (this.to - this.from) * part;
    this.set(this.from + by, this.to + by);
  }

  /// Centres the view on a time, unless it is on screen already, at least `margin` of the view away from its edges.
  reveal(t, margin = 0.03) {
    const u = this.axis.toU(t), length = this.to - this.from;
    if (u < this.from + margin * length || u > this.to - margin * length) this.set(u - length / 2, u + length / 2);
  }

  frame(from, to) {
    const [a, b] = [this.axis.toU(from), this.axis.toU(to)];
    const margin = Math.max((b - a) * 0.12, 500);
    this.set(a - margin, b + margin);
  }
}

/// Returns a round interval for the ticks of an axis.
function tickStep(length, room) {
  const wanted = (length * 95) / Math.max(room, 1);
  const power = 10 ** Math.floor(Math.log10(Math.max(wanted, 1)));
  return [1, 2, 5, 10].map((n) => n * power).find((step) => step >= wanted) ?? power * 10;
}

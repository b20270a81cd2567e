// @ts-check
// Marks the selection on the lanes, and the steps of *why* with their numbers.

/* global arrow, clamp, colours, LEFT, RANK, rowOfMoment */
/* exported drawBadges, drawHalo, frameStep */

/**
 * The numbers of steps that are too close together for a badge each. It covers all of their times.
 * @typedef {{steps: Moment[], text: string, x: number, y: number, width: number}} Badge
 */

/** How many other steps are shown around one that has to be brought into view. */
const NEIGHBOURS = 6;
/** The selected step's badge also stands for the steps of its row within this many pixels. */
const COVERED = 28;

/**
 * Zooms to a step and those nearest to it, unless it is on screen and has room.
 * @param {View} view
 * @param {Moment[]} steps
 * @param {Moment} step
 */
function frameStep(view, steps, step) {
  const x = view.x(step.at);
  const distance = (/** @type {Moment} */ other) => Math.abs(view.x(other.at) - x);
  const isCrowded = steps.filter((other) => distance(other) < 24).length > NEIGHBOURS;
  if (x >= LEFT && x <= view.width && !isCrowded) return;
  const times = steps.toSorted((a, b) => distance(a) - distance(b)).slice(0, NEIGHBOURS + 1).map(({ at }) => at);
  view.frame(Math.min(...times), Math.max(...times));
}

/**
 * Draws the steps and the calls that are marked, and returns the badges.
 * @param {Lanes} lanes
 * @returns {Badge[]}
 */
function drawBadges(lanes) {
  const { c, view, recording, selected } = lanes;
  /** @type {Moment[]} */
  const steps = lanes.steps ?? [];
  const calls = new Set(steps.map((step) => step.place.call));
  const chosen = selected?.place.call;
  if (calls.size || chosen !== undefined) {
    for (const m of recording.messages) {
      if (m.call === chosen || calls.has(m.call)) arrow(lanes, m, { bold: true, width: m.call === chosen ? 3 : 1.6 });
    }
  }

  const isVisible = (/** @type {Moment} */ { at }) => view.x(at) >= LEFT && view.x(at) <= view.width;
  const rows = Map.groupBy(steps.filter(isVisible), (step) => rowOfMoment(lanes, step));
  /** @type {Badge[]} */
  const badges = [];
  for (const [row, own] of rows) {
    if (!row) continue; // a client that is not shown
    const y = row.y + row.h / 2;
    for (const step of own) {
      c.fillStyle = step.isWrong ? colours.bad : colours.mark;
      lanes.dot(view.x(step.at), y, 4);
    }
    // A badge that made way for the selected one would be at another time or on another row, so it is covered instead.
    const covered = own.includes(selected) ? own.filter(({ at }) => Math.abs(view.x(at) - view.x(selected.at)) < COVERED) : [];
    if (covered.length) badges.push({ ...badgeOf(lanes, [selected], y), steps: covered });
    badges.push(...merge(lanes, own.filter((step) => !covered.includes(step)), y));
  }
  for (const badge of badges) drawBadge(lanes, badge);
  return badges;
}

/**
 * Returns badges that do not overlap, for steps of one row.
 * @param {Lanes} lanes
 * @param {Moment[]} steps
 * @param {number} y
 */
function merge(lanes, steps, y) {
  /** @type {Badge[]} */
  const badges = [];
  for (const step of steps) {
    let badge = badgeOf(lanes, [step], y);
    while (badges.length && overlap(badges.at(-1), badge)) badge = badgeOf(lanes, [...badges.pop().steps, ...badge.steps], y);
    badges.push(badge);
  }
  return badges;
}

/** @type {(a: Badge, b: Badge) => boolean} */
const overlap = (a, b) => Math.abs(a.x - b.x) < (a.width + b.width) / 2 + 1;

/**
 * @param {Lanes} lanes
 * @param {Moment[]} steps
 * @param {number} y
 * @returns {Badge}
 */
function badgeOf({ c, view }, steps, y) {
  const text = ranges(steps.map(({ step }) => step + 1));
  c.font = "bold 12px system-ui, sans-serif";
  const width = c.measureText(text).width + 6;
  const middle = (view.x(steps[0].at) + view.x(steps.at(-1).at)) / 2;
  return { steps, text, y, width, x: clamp(middle, LEFT + width / 2, view.width + 10 - width / 2) };
}

/**
 * Formats increasing numbers, as in "2–4,7". A long list would reach far from its time, so it becomes "2…17".
 * @param {number[]} numbers
 */
function ranges(numbers) {
  const firsts = numbers.filter((n) => !numbers.includes(n - 1));
  const lasts = numbers.filter((n) => !numbers.includes(n + 1));
  const list = firsts.map((first, i) => (first === lasts[i] ? first : `${first}–${lasts[i]}`)).join(",");
  return list.length > 5 ? `${numbers[0]}…${numbers.at(-1)}` : list;
}

/**
 * @param {Lanes} lanes
 * @param {Badge} badge
 */
function drawBadge(lanes, { steps, text, x, y }) {
  const isSelected = steps.includes(lanes.selected);
  const isWrong = isSelected ? lanes.selected.isWrong : steps.some((step) => step.isWrong);
  const colour = isWrong ? colours.bad : colours.mark;
  const style = isSelected
    ? { size: 14, back: colours.text, edge: colour, rank: RANK.selected }
    : { size: 12, back: colour, rank: RANK.badge };
  lanes.text(text, x, y + 0.5, { align: "center", bold: true, colour: colours.back, ...style });
}

/**
 * Draws a ring around the selected moment, unless it has a badge.
 * @param {Lanes} lanes
 */
function drawHalo(lanes) {
  const { c, view, selected, steps } = lanes;
  if (!selected || steps?.includes(selected)) return;
  const [x, row] = [view.x(selected.at), rowOfMoment(lanes, selected)];
  if (!row || x < LEFT) return;
  c.save();
  c.beginPath();
  c.arc(x, row.y + row.h / 2, 6, 0, 2 * Math.PI);
  c.strokeStyle = colours.back;
  c.lineWidth = 5;
  c.stroke();
  c.strokeStyle = colours.text;
  c.lineWidth = 2;
  c.stroke();
  c.restore();
}

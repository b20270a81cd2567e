// @ts-check
// What the mouse does on the lanes and on the map.

/* global $, clamp, describeSample, FATES, HAPPENED, isAfter, LEFT, messageAt, partition, rowOfMoment */
/* exported listenToMouse */

/** How far from a mark the pointer may be, in pixels. */
const REACH = 7;

/** @param {App} app */
function listenToMouse(app) {
  for (const lanes of app.all) listenOn(app, lanes);
  const map = $("map");
  const jump = (/** @type {PointerEvent} */ event) => {
    const u = (event.offsetX / map.clientWidth) * app.view.axis.length;
    const half = (app.view.to - app.view.from) / 2;
    app.view.set(u - half, u + half);
    app.show();
  };
  map.addEventListener("pointerdown", (event) => {
    map.setPointerCapture(event.pointerId);
    jump(event);
  });
  map.addEventListener("pointermove", (event) => event.buttons && jump(event));
}

/**
 * @param {App} app
 * @param {Lanes} lanes
 */
function listenOn(app, lanes) {
  const { view } = app;
  /** @type {HTMLCanvasElement} */
  const canvas = lanes.canvas;
  /** @type {{x: number, from: number, to: number, moved: boolean} | null} */
  let drag = null;
  canvas.addEventListener("wheel", (event) => {
    if (event.ctrlKey || event.metaKey) view.zoom(Math.exp(-event.deltaY / 250), event.offsetX);
    else if (Math.abs(event.deltaX) > Math.abs(event.deltaY) || event.shiftKey) view.pan((event.deltaX || event.deltaY) / 1200);
    else return;
    event.preventDefault();
    app.show();
  }, { passive: false });
  canvas.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    drag = { x: event.clientX, from: view.from, to: view.to, moved: false };
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!drag) return hover(lanes, event);
    const dx = event.clientX - drag.x;
    if (Math.abs(dx) > 4) drag.moved = true;
    if (drag.moved) {
      const by = (dx / (view.width - view.left)) * (drag.to - drag.from);
      view.set(drag.from - by, drag.to - by);
      app.show();
    }
  });
  canvas.addEventListener("pointerup", (event) => {
    $("tip").hidden = true;
    if (drag && !drag.moved) click(app, lanes, event.offsetX, heightOfPointer(event));
    drag = null;
  });
  canvas.addEventListener("pointerleave", () => ($("tip").hidden = true));
}

/**
 * Returns the pointer's height on the lanes. It is on the axis if that covers the row below it.
 * @param {PointerEvent} event
 */
function heightOfPointer({ clientY, offsetY }) {
  return clientY < $("ruler").getBoundingClientRect().bottom ? 0 : offsetY;
}

/** @type {(lanes: Lanes, y: number) => Row | undefined} */
const rowAt = ({ rows }, y) => rows.find((row) => y >= row.y && y < row.y + row.h);

/** @type {(lanes: Lanes, x: number, y: number) => Badge | undefined} */
const badgeAt = ({ badges }, x, y) => badges.find((badge) => Math.abs(badge.x - x) <= badge.width / 2 && Math.abs(badge.y - y) <= 8);

/** @type {(lanes: Lanes, row: Row, x: number) => Operation | undefined} */
const operationAt = ({ view, recording }, row, x) => row.operations?.findLast((op) => op.from <= view.t(x) && view.t(x - 3) <= (op.to ?? recording.end));

/**
 * @param {App} app
 * @param {Lanes} lanes
 * @param {number} x
 * @param {number} y
 */
function click(app, lanes, x, y) {
  const row = rowAt(lanes, y);
  if (row?.kind === "more") return app.toggle("allRows");
  if (x < LEFT) {
    if (row?.group) app.toggleGroup(row.group);
    if (row?.kind === "server") app.choose(row.server);
    return;
  }
  const moment = lanes === app.lanes && row && momentAt(lanes, row, x, y);
  if (moment) return app.stop(moment, 0);
  if (lanes === app.lanes && row?.kind === "server") app.server = row.server;
  app.goTime(app.view.t(x), 0);
}

/**
 * Returns what a click selects.
 * @param {Lanes} lanes
 * @param {Row} row
 * @param {number} x
 * @param {number} y
 * @returns {Moment | undefined}
 */
function momentAt(lanes, row, x, y) {
  const { app, view, recording } = lanes;
  /** @type {Moment[]} */
  const moments = recording.moments;
  const badge = badgeAt(lanes, x, y);
  if (badge) return badge.steps.find(({ step }) => step > app.step) ?? badge.steps[0];
  const message = messageAt(lanes, x, y);
  if (message) return moments.find((m) => m.message === message);
  const operation = operationAt(lanes, row, x);
  if (operation) return moments.findLast((m) => m.operation === operation && m.kind !== "step");

  /** @param {Moment} m */
  const isInRow = (m) => {
    if (row.kind === "rules") return m.kind === "violation" || m.kind === "verdict";
    if (row.kind === "faults") return m.fault;
    if (row.track) return row.name === HAPPENED ? m.kind === "step" : m.track === row.track;
    return app.isListed(m) && rowOfMoment(lanes, m) === row;
  };
  const [first, end] = [x - REACH, x + REACH].map(view.t, view).map((t) => partition(moments, isAfter(t)));
  const distance = (/** @type {Moment} */ m) => Math.abs(view.x(m.at) - x);
  return moments.slice(first, end).filter(isInRow).sort((a, b) => distance(a) - distance(b))[0];
}

/**
 * @param {Lanes} lanes
 * @param {PointerEvent} event
 */
function hover(lanes, event) {
  const { offsetX, clientX, clientY } = event;
  const tip = $("tip");
  tip.textContent = describePoint(lanes, offsetX, heightOfPointer(event));
  tip.hidden = !tip.textContent;
  tip.style.left = "0"; // so that its width does not depend on where it was
  tip.style.left = `${clamp(clientX + 14, 0, innerWidth - tip.offsetWidth)}px`;
  tip.style.top = `${clamp(clientY + 16, 0, innerHeight - tip.offsetHeight)}px`;
}

/**
 * @param {Lanes} lanes
 * @param {number} x
 * @param {number} y
 * @returns {string}
 */
function describePoint(lanes, x, y) {
  const { view, recording } = lanes;
  const row = rowAt(lanes, y);
  if (!row) return "";
  if (x < LEFT) return row.names?.join(", ") ?? row.track?.name ?? "";
  const badge = badgeAt(lanes, x, y);
  if (badge) return badge.steps.map((step) => step.sentence).join("\n");
  const message = messageAt(lanes, x, y);
  if (message) {
    const method = `${message.reply ? "reply to " : ""}${recording.method(recording.run.calls[message.call])}`;
    const fate = message.fate in FATES ? `, ${FATES[message.fate]}` : "";
    return `${method}, ${recording.name(message.from)} to ${recording.name(message.to)}${fate}: ${recording.brief(message)}`;
  }

  const t = view.t(x);
  /** @type {(list: {at: number, text: string, sentence?: string}[]) => string[]} */
  const near = (list) => list.filter(({ at }) => Math.abs(view.x(at) - x) < REACH).slice(0, 12).map((item) => item.sentence ?? item.text);
  switch (row.kind) {
    case "rules": return near(recording.violations).join("\n");
    case "faults": return near(recording.faults).join("\n");
    case "links": return recording.outageAt(t)?.text ?? "";
    case "risk": return describeSample(lanes, x);
    case "track": return [[row.name, recording.spanAt(row.track, t)?.label].filter(Boolean).join(": "), ...near(row.track.markers)].join("\n");
    case "server": return recording.groupOf[row.server].isRaft ? "" : near(recording.states.tracks[row.server].lines).join("\n");
    case "client": {
      const op = operationAt(lanes, row, x);
      return op ? `${op.client}: ${op.call}${op.answer ? ` → ${op.answer}` : ""}` : "";
    }
    case "checks": {
      /** @type {{from: number, to: number, ok: boolean, what: string}[]} */
      const checks = recording.run.checks;
      return checks.filter(({ from, to }) => from <= t && t <= to).map(({ ok, what }) => `${ok ? "✓" : "✕"} ${what}`).join("\n");
    }
    default: return "";
  }
}

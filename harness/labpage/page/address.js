// @ts-check
// Keeps the whole view in the fragment of the address, so that a reload or a link restores it.

/* global $ */
/* exported readFragment, writeFragment */

/** The properties of `App` that are either on or off. */
const SWITCHES = /** @type {const} */ (["why", "beats", "allRows", "wholeReport"]);

/** @type {number} The timer of the next attempt to write the address. */
let addressRetry;

/** @param {App} app */
function writeFragment(app) {
  if (app.playing) return;
  const { view, selected, lanes } = app;
  const parts = new URLSearchParams({ t: String(Math.round(app.t)) });
  if (selected) parts.set("moment", String(selected.i));
  parts.set("s", String(app.server));
  parts.set("view", `${Math.round(view.firstTime)}_${Math.round(view.lastTime)}`);
  parts.set("tab", app.tab);
  for (const name of SWITCHES) if (app[name]) parts.set(name, "1");
  if (!view.axis.folded) parts.set("idle", "1");
  if (app.field) parts.set("field", app.field);
  if (app.query) parts.set("search", app.query);
  if (lanes.key !== null) parts.set("key", lanes.key);
  for (const group of app.unfolded) parts.append("open", group);
  if ($("stage").scrollTop) parts.set("y", String(Math.round($("stage").scrollTop)));

  const fragment = `#${parts}`;
  clearTimeout(addressRetry);
  if (location.hash === fragment) return;
  // Browsers refuse frequent changes, as during a drag: some silently, and some with an error.
  addressRetry = setTimeout(() => writeFragment(app), 500);
  try {
    history.replaceState(null, "", fragment);
  } catch (error) {
    if (!(error instanceof DOMException)) throw error;
  }
}

/**
 * Restores the view. Returns `false` if the address has none.
 * @param {App} app
 */
function readFragment(app) {
  const { recording, view } = app;
  const parts = new URLSearchParams(location.hash.slice(1));
  const whole = (/** @type {string} */ name) => (/^\d+$/.test(parts.get(name)) ? Number(parts.get(name)) : undefined);
  const t = whole("t");
  if (t === undefined) return false;
  clearTimeout(addressRetry);

  // A rerun may have replaced the file, and its moments have other numbers.
  // The book names an event of the recording instead, since it does not know the page's moments.
  const event = whole("event");
  const moment = event === undefined ? recording.moments[whole("moment")] : recording.moments.find((m) => m.event === event);
  if (moment?.at === t) app.stop(moment);
  else app.goTime(t);
  if (whole("s") < recording.servers) app.server = whole("s");
  for (const name of SWITCHES) app[name] = parts.has(name);
  app.field = parts.get("field");
  app.query = parts.get("search") ?? "";
  app.lanes.key = recording.keys.includes(parts.get("key")) ? parts.get("key") : null;
  app.unfolded = new Set(parts.getAll("open"));
  app.openTab(parts.get("tab"));

  view.axis.fold(!parts.has("idle"));
  const [from, to] = (parts.get("view") ?? "").split("_").map(Number);
  if (Number.isFinite(to - from) && to > from) {
    view.set(view.axis.toU(from), view.axis.toU(to));
    app.scrollTop = whole("y") ?? 0;
  } else view.set(0, view.axis.length);
  return true;
}

// @ts-check
// What is known of a server's memory at the cursor.
//
// The tester does not see every step. It looks at a server when that sends a message, among other times, and a look
// fails while the server's lock is held. So the last recorded state may be out of date, and the page must say so.

/* global AT_ONCE, lastOf, partition, seconds */
/* exported describeSighting, sight */

/** A restarted server is first read within this many microseconds, unless its lock is held. */
const STARTUP = 1000;

/**
 * @typedef {object} Sighting
 * @property {"current" | "earlier" | "later" | "none"} kind When the state was seen, relative to the cursor.
 * @property {ReturnType<typeof emptyState>} state
 * @property {ReturnType<typeof emptyState>} before The state before a change at the cursor, or else the same.
 * @property {number} [at] When it was seen, if that is earlier or later.
 * @property {boolean} [isOutdated] Whether even its role and term are in doubt.
 * @property {number} [lockedSince]
 */

/**
 * @param {App} app
 * @param {Recording} recording
 * @param {number} server
 * @returns {Sighting}
 */
function sight(app, recording, server) {
  const { states } = recording, { t } = app, cursor = app.cursorEvent(recording);
  const { memory, locked, saves } = states.tracks[server];
  const n = partition(memory, (/** @type {{event: number}} */ { event }) => event > cursor);
  const last = memory[n - 1], next = memory[n]?.by && memory[n];
  const state = states.at(server, cursor);
  /** @type {Sighting} */
  const current = { kind: "current", state, before: last?.by && last.at === t && !(n > 2 && memory[n - 2].reset) ? states.before(server, cursor) : state };
  if (!last?.by && t < recording.begins) return { ...current, kind: "none" };
  if (!last || states.isDerived(server)) return current;

  const lock = locked.find((/** @type {{from: number, to: number}} */ { from, to }) => from <= t && t <= to && last.at < to);
  if (last.reset && n > 1 && (lock || next?.at - last.at < STARTUP)) return { ...current, kind: "none" };
  // The tester's last look has confirmed the last state, unless that look failed.
  if (!next && !(locked.at(-1)?.to > last.at)) return current;

  const save = saves[partition(saves, (/** @type {{event: number}} */ { event }) => event > last.event)];
  const disk = save?.event <= cursor && states.hasDisk(server, cursor) && states.at(server, cursor, "disk");
  const isSaved = disk && isAhead(disk, state);
  // A step that no message has followed may have made the change that the next look finds.
  const sent = recording.sentBy(server), steps = recording.activeTimes(server);
  const step = steps[partition(steps, (/** @type {number} */ at) => at > t) - 1];
  const isUnseen = step > last.at && next && !(sent[partition(sent, (/** @type {Message} */ m) => m.sent >= step)]?.sent < next.at);
  if (!lock && !isSaved && !isUnseen) return current;

  // The next look shows the result of this step, unless the server takes another one first.
  const isLastStep = () => !(steps[partition(steps, (/** @type {number} */ at) => at > t + AT_ONCE)] <= next.at);
  if (isUnseen && !lock && isLastStep() && showsSelectedField(app, recording, server, next.at)) {
    return { kind: "later", state: states.at(server, next.event), before: state, at: next.at };
  }
  // A request can be sent with the lock held, but a reply leaves after its handler has returned.
  const doubted = Math.min(lock?.from ?? t, isSaved ? save.at : t, isUnseen ? step : t);
  const reply = sent.findLast((/** @type {Message} */ m) => m.sent < doubted && m.reply);
  return { kind: "earlier", state, before: state, at: Math.max(last.at, reply?.sent ?? 0), isOutdated: !!lock || disk.term > state.term, lockedSince: lock?.from };
}

/**
 * Returns whether a saved state has something that the last state in memory lacks.
 * @param {Sighting["state"]} disk
 * @param {Sighting["state"]} memory
 */
function isAhead(disk, memory) {
  const [saved, seen] = [lastOf(disk), lastOf(memory)];
  const hasNewVote = disk.term === memory.term && memory.vote < 0 && disk.vote >= 0;
  return disk.term > memory.term || hasNewVote || (saved.term - seen.term || saved.index - seen.index) > 0 || disk.base[0] > memory.base[0];
}

/**
 * Returns whether a change of one of the server's Raft fields is selected, and that value lasts until a time.
 * @param {App} app
 * @param {Recording} recording
 * @param {number} server
 * @param {number} until
 */
function showsSelectedField({ selected }, recording, server, until) {
  if (!selected?.field || selected.recording !== recording || selected.server !== server || selected.field.isOfService) return false;
  return !selected.field.changes.some((/** @type {FieldChange} */ { at }) => selected.at < at && at <= until);
}

/** @param {Sighting} sighting */
function describeSighting({ kind, at }) {
  if (kind === "none") return "not recorded at this moment";
  return kind === "current" ? "at the cursor" : `${kind === "later" ? "next" : "last"} seen at ${seconds(at)}`;
}

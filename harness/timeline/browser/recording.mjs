// Reads the recording in a page and replays it, without any of the page's code or the `timeline` crate's.

import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { inflateSync } from "node:zlib";

/** Returns the data in a page, and the run's groups. Each server of a group has its `name`, `events` and `fields`. */
export function readRecording(path) {
  const [, packed] = readFileSync(path, "utf8").match(/id="data">([^<]*)</);
  const { run, story } = JSON.parse(inflateSync(Buffer.from(packed, "base64")));
  const groups = (run.groups ?? [{ name: "", run }]).map(({ name, run: part }) => {
    const group = { run: part, isRaft: !!part.derived || part.events.some(({ what }) => what.state) };
    group.servers = Array.from({ length: part.servers }, (_, id) => {
      const full = run.groups ? `${name && `${name}.`}S${id}` : part.peers[id];
      const [events, fields] = [part.events.filter(({ server }) => server === id), (run.fields ?? []).filter(({ node }) => node === full)];
      return { id, name: full, group, events, fields, isDerived: !!part.derived?.includes(id), history: replay(events) };
    });
    return group;
  });
  return { name: basename(path, ".html"), run, story, groups, servers: groups.flatMap(({ servers }) => servers) };
}

/** `terms[i]` is the term of entry i. It means nothing below `base`. */
export const BLANK = { term: 0, role: "follower", leader: -1, vote: -1, base: 0, terms: [0], commit: 0, applied: 0, followers: [] };

function changed(state, { base, log, ...plain }) {
  const next = { ...state, ...plain };
  if (base || log) next.terms = [...state.terms];
  if (base) [next.base, next.terms[base[0]]] = base;
  if (log) next.terms = next.terms.slice(0, Math.max(log[0], next.base) + 1).concat(log[1]);
  return next;
}

/** Returns a server's condition after each number of its events. `seen` is the time of the last change of `memory`. */
function replay(events) {
  const history = [{ up: false, memory: BLANK, former: BLANK, seen: 0, starts: 0 }];
  for (const { at, what } of events) {
    const now = { ...history.at(-1), at };
    if (what === "started") Object.assign(now, { up: true, memory: BLANK, former: BLANK, seen: at, starts: now.starts + 1, isRead: false });
    if (what === "crashed") now.up = false;
    if (what.state) Object.assign(now, { memory: changed(now.memory, what.state), former: now.memory, seen: at, isRead: true });
    if (what.saved) Object.assign(now, { save: { at, ...what.saved }, disk: what.saved.disk && changed(now.disk ?? BLANK, what.saved.disk) });
    history.push(now);
  }
  return history;
}

/** Returns a server's condition at the end of a microsecond. */
export const conditionAt = ({ history }, t) => history.findLast(({ at = 0 }) => at <= t);

export const lastIndex = ({ terms }) => terms.length - 1;

/** Returns the term of an entry, unless a snapshot has replaced it or the log ends before it. */
export const termOf = ({ base, terms }, index) => (index >= base ? terms[index] : undefined);

export const holds = (state, index, term) => !!state && (index < state.base || termOf(state, index) === term);

/** Returns whether the tester could not read a server at a time. */
export const isLocked = ({ events }, t) => events.some(({ at, what }) => at <= t && t < what.closed?.until);

/** Returns the time at which the samples of a server's fields, or of its service's, broke off before `t`. */
export function gapInSamples({ fields }, t, ofService = false) {
  const changes = fields.filter(({ name }) => name.startsWith("service") === ofService).flatMap(({ changes }) => changes);
  const isOpen = ({ after, at, value }) => after < t && (t < at || (value === null && after < at && !changes.some((other) => other.at > at)));
  return Math.min(...changes.filter(isOpen).map(({ after }) => after));
}

/** Returns the contents of a request or a reply, if they were recorded whole. */
export function contentsOf(run, leg) {
  try {
    return JSON.parse(run.contents[leg.content]);
  } catch {
    return undefined;
  }
}

export const seconds = (t) => `${(t / 1e6).toFixed(6)} s`;

// @ts-check
// Arranges the rows of the picture, and scrolls to those of the selection.

/* global $, clamp, HAPPENED */
/* exported LANE, layOut, revealRows, rowOfMoment */

/** The height of a server's lane. Below `full`, its contents shrink. Only a comparison goes below `least`. */
const LANE = { compared: 17, least: 27, full: 54, most: 84 };
/** The heights of other rows. A client's row is at least high enough for its name. */
const ROW = { axis: 22, track: 14, group: 18, client: 13, legend: 20 };

/**
 * @typedef {object} Row
 * @property {string} kind
 * @property {string} name
 * @property {number} h
 * @property {number} [y]
 * @property {Track} [track]
 * @property {string[]} [names] The clients that share the row.
 * @property {Operation[]} [operations]
 * @property {{name: string, members: number[]}} [group]
 * @property {boolean} [isOpen]
 * @property {number} [server]
 * @property {number} [scale]
 * @property {string} [note] What a click on the row does.
 */

/**
 * Returns the rows from top to bottom. If they need more than `room` pixels, those that have nothing to do with the
 * failure or the selection are folded. What still does not fit is scrolled.
 * @param {Lanes} lanes
 * @param {number} room
 */
function layOut(lanes, room) {
  const { recording, app } = lanes;
  const summary = summaryRows(recording);
  const servers = serverRows(recording, app.unfolded, app.comparison ? LANE.compared : LANE.least);
  const legend = { kind: "legend", h: ROW.legend, name: recording.isRaft ? "terms" : "signs" };
  let [tracks, clients] = [trackRows(recording, undefined), clientRows(lanes)];
  if (heightOf([...summary, ...tracks, ...clients, ...servers, legend]) > room) {
    tracks = tracks.filter((row) => row.name !== HAPPENED);
    [tracks, clients] = foldRows(lanes, tracks, clients);
  }

  /** @type {Row[]} */
  const rows = [...summary, ...tracks, ...clients, ...servers, legend];
  const ofServers = servers.filter((row) => row.kind === "server");
  // Lanes grow to a comfortable height first, then the clients' rows, and then the lanes again.
  grow(ofServers, 40, room - heightOf(rows));
  grow(clients, recording.isRaft ? 17 : 30, room - heightOf(rows));
  grow(ofServers, LANE.most, room - heightOf(rows));
  for (const row of ofServers) row.scale = Math.min(1, row.h / LANE.full);
  let y = 0;
  for (const row of rows) {
    row.y = y;
    y += row.h;
  }
  return rows;
}

/** @param {Row[]} rows */
function heightOf(rows) {
  return rows.reduce((sum, row) => sum + row.h, 0);
}

/**
 * Shares spare pixels among rows.
 * @param {Row[]} rows
 * @param {number} most
 * @param {number} spare
 */
function grow(rows, most, spare) {
  for (const row of rows) row.h = clamp(row.h + Math.floor(spare / rows.length), row.h, most);
}

/**
 * @param {Recording} recording
 * @returns {Row[]}
 */
function summaryRows({ samples, run, isRaft, faults, outages }) {
  return [
    { kind: "axis", h: ROW.axis, name: "time" },
    samples.length && { kind: "risk", h: 44, name: "chance of\nthis failure" },
    run.checks.length && { kind: "checks", h: 20, name: "test" },
    isRaft && { kind: "rules", h: 16, name: "rules" },
    faults.length && { kind: "faults", h: 18, name: "faults" },
    outages.length && { kind: "links", h: 16, name: "links down" },
  ].filter(Boolean);
}

/**
 * @param {Recording} recording
 * @param {number | undefined} server
 * @returns {Row[]}
 */
function trackRows(recording, server) {
  /** @type {Track[]} */
  const tracks = recording.tracks;
  return tracks.filter((track) => track.server === server).map((track) => ({ kind: "track", h: ROW.track, name: track.name, track }));
}

/**
 * @param {Recording} recording
 * @param {Set<string>} unfolded
 * @param {number} h The height of a server's lane.
 */
function serverRows(recording, unfolded, h) {
  /** @type {Row[]} */
  const rows = [];
  for (const group of recording.groups) {
    const canFold = recording.hasGroups && group.members.length > 1;
    const isOpen = !canFold || unfolded.has(group.name);
    if (canFold) rows.push({ kind: "group", h: ROW.group, name: group.name, group, isOpen, scale: 0 });
    for (const server of isOpen ? group.members : []) {
      rows.push({ kind: "server", h, name: recording.name(server), server }, ...trackRows(recording, server));
    }
  }
  return rows;
}

/**
 * Returns the clients that the selection involves.
 * @param {Lanes} lanes
 * @returns {string[]}
 */
function selectedClients({ recording, selected }) {
  const { from, to } = recording.run.calls[selected?.place.call] ?? {};
  const peers = [from, to, selected?.place.peer].filter((peer) => peer >= recording.servers);
  return [...peers.map((peer) => recording.name(peer)), selected?.operation?.client].filter(Boolean);
}

/**
 * @param {Lanes} lanes
 * @returns {Row[]}
 */
function clientRows(lanes) {
  const { recording, key, selected } = lanes;
  /** @type {Operation[]} */
  const all = recording.run.operations;
  const shown = all.filter((op) => key === null || op.key === key || op === selected?.operation);
  // A client without operations still needs a row for its messages.
  const isTrack = (/** @type {string} */ name) => recording.tracks.some((/** @type {Track} */ track) => track.name === name);
  const callers = key === null ? recording.run.peers.slice(recording.servers) : [];
  const names = new Set([...shown.map((op) => op.client), ...[...callers, ...selectedClients(lanes)].filter((name) => !isTrack(name))]);
  const clients = [...names].sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  const apart = new Set([...shown.filter((op) => op.mark).map((op) => op.client), ...selectedClients(lanes)]);
  return shareRows(recording, clients, apart).map((names) => ({
    kind: "client",
    h: names[0] === recording.culprit?.client ? 17 : ROW.client,
    name: names.length > 1 ? `${names[0]} and ${names.length - 1} more` : names[0],
    names,
    operations: shown.filter((op) => names.includes(op.client)),
  }));
}

/**
 * Returns the names of the clients in each row. If there are many, those that are not active at the same time share one.
 * @param {Recording} recording
 * @param {string[]} clients
 * @param {Set<string>} apart Clients that never share a row.
 */
function shareRows(recording, clients, apart) {
  if (clients.length <= 10) return clients.map((client) => [client]);
  /** @type {string[][]} */
  const rows = [];
  const period = (/** @type {string} */ client) => recording.activity.get(client) ?? { from: 0, to: 0 };
  for (const client of clients.toSorted((a, b) => period(a).from - period(b).from)) {
    const free = rows.find((row) => !apart.has(client) && !apart.has(row[0]) && period(row.at(-1)).to < period(client).from);
    if (free) free.push(client);
    else rows.push([client]);
  }
  return rows;
}

/**
 * Hides unrelated tracks and merges unrelated clients. Adds a row that says so, and that undoes it.
 * @param {Lanes} lanes
 * @param {Row[]} tracks
 * @param {Row[]} clients
 * @returns {Row[][]}
 */
function foldRows(lanes, tracks, clients) {
  const { recording, app, selected } = lanes;
  const quoted = new Set(recording.steps.map((/** @type {Moment} */ step) => step.place.track));
  const isQuoted = (/** @type {Row} */ row) => quoted.has(row.track) || recording.subjects.has(row.name);
  // Unless the failure singles out some tracks, all are equally important.
  const otherTracks = tracks.some(isQuoted) ? tracks.filter((row) => !isQuoted(row) && row.track !== selected?.place.track) : [];
  const involved = selectedClients(lanes);
  const otherClients = clients.filter((row) => !involved.includes(row.name) && !row.operations.some((op) => op.mark));
  if (otherTracks.length + otherClients.length < 4) return [tracks, clients];

  if (app.allRows) return [[{ kind: "more", h: ROW.track, name: "▾ all rows", note: "click here or press a to fold unrelated rows" }, ...tracks], clients];
  const names = otherClients.flatMap((row) => row.names);
  const hidden = [...otherTracks.map((row) => row.name), ...names.length > 1 ? ["a row for each client"] : []];
  const more = { kind: "more", h: ROW.track, name: "▸ more rows", note: `click here or press a for ${hidden.join(", ")}` };
  const shownTracks = [more, ...tracks.filter((row) => !otherTracks.includes(row))];
  if (names.length < 2) return [shownTracks, clients];
  const merged = { kind: "client", h: ROW.client, name: `${names.length} other clients`, names, operations: otherClients.flatMap((row) => row.operations) };
  return [shownTracks, [merged, ...clients.filter((row) => !otherClients.includes(row))]];
}

/**
 * Returns the row on which a moment is marked.
 * @param {Lanes} lanes
 * @param {Moment} moment
 * @returns {Row}
 */
function rowOfMoment({ rows, rowOf }, moment) {
  const { kind, operation } = moment;
  if (operation) return rows.find((row) => row.names?.includes(operation.client));
  const { peer, track } = moment.place;
  if (peer !== undefined) return rowOf[peer];
  if (track) return rows.find((row) => row.track === track);
  const isFault = kind === "fault" || (kind === "step" && moment.text.startsWith("test: "));
  const wanted = isFault ? "faults" : { check: "checks", links: "links", jump: "risk" }[kind];
  return rows.find((row) => row.kind === wanted) ?? rows.find((row) => row.kind === "rules") ?? rows[1];
}

/**
 * Scrolls the lanes as little as possible, so that they show the selection and as much of its surroundings as fits.
 * @param {Lanes} lanes
 * @param {Moment | null} moment Without one, the selected server is shown.
 */
function revealRows(lanes, moment) {
  const { app, recording, rows, rowOf } = lanes;
  const stage = $("stage");
  const { from, to } = recording.run.calls[moment?.place.call] ?? {};
  const ofGroup = rows.filter((row) => row.group === app.group || app.group.members.includes(row.server ?? row.track?.server));
  const ofTrack = rows.filter((row) => row.track && row.track === moment?.place.track);
  const byImportance = [[moment && rowOfMoment(lanes, moment)], [rowOf[app.server]], ofGroup, [rowOf[to], rowOf[from]], ofTrack, rows.slice(1, -1)];

  // The axis stays in place, and covers the top of the stage.
  const room = stage.clientHeight - ROW.axis;
  let [top, bottom] = [Infinity, -Infinity];
  for (const wanted of byImportance.map((some) => some.filter(Boolean))) {
    const upper = Math.min(top, ...wanted.map((row) => row.y));
    const lower = Math.max(bottom, ...wanted.map((row) => row.y + row.h));
    if (lower - upper <= room) [top, bottom] = [upper, lower];
  }
  if (top < bottom) stage.scrollTop = clamp(stage.scrollTop, bottom - stage.clientHeight, top - ROW.axis);
}

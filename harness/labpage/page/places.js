// @ts-check
// Finds where a moment is shown: on which lane or track, with which server's panels, and with which call.

/* global HAPPENED, partition */
/* exported locate */

/**
 * @param {Moment} moment
 * @returns {Place}
 */
function locate(moment) {
  const { recording, kind, operation } = moment;
  if (operation) return locateOperation(recording, operation);

  let { server: peer, call, track } = moment;
  if (kind === "step" && peer === undefined) track = trackOfStep(moment);
  if (kind === "marker" || (kind === "step" && track)) {
    const request = requestOfMarker(moment);
    call = request?.call;
    peer = request?.to ?? peer;
  } else if (kind === "violation" || kind === "step") call ??= messageOfViolation(moment)?.call;

  // Faults and summaries are recorded only as text.
  const named = peer === undefined ? firstServerIn(recording, moment.text) : undefined;
  if (kind === "step" && !track && named?.isSubject) peer = named.server;
  // The subject of a panic lacks its server if that is in a group.
  if (kind === "verdict" && moment.text.startsWith("a server panicked")) peer ??= named?.server;
  const { from, to } = recording.run.calls[call] ?? {};
  const server = [peer, to, from, named?.server].find((candidate) => candidate < recording.servers);
  return { peer, server, call, track };
}

/**
 * An operation is shown with the call that answered it or, if there is none, with its last attempt.
 * @param {Recording} recording
 * @param {Operation} operation
 * @returns {Place}
 */
function locateOperation(recording, { client, from, to = Infinity }) {
  // The test can also call a server directly. The client's name is then "on S2".
  const called = firstServerIn(recording, client);
  if (called) return { server: called.server };

  /** @type {(peer: number, at: number) => boolean} */
  const isOwn = (peer, at) => recording.name(peer) === client && from <= at && at <= to;
  const answer = recording.byArrival.findLast((m) => m.reply && isOwn(m.to, m.arrived) && m.sent >= from);
  const attempt = recording.messages.findLast((m) => !m.reply && isOwn(m.from, m.sent) && m.sent < to);
  const call = (to === Infinity ? attempt : answer ?? attempt)?.call;
  const server = recording.run.calls[call]?.to;
  return { call, server: server < recording.servers ? server : undefined };
}

/**
 * Returns the track that a step quotes. Several can have the same marker, so those that the failure is about come first.
 * @param {Moment} step
 * @returns {Track}
 */
function trackOfStep({ recording, at, text }) {
  /** @param {Track} track */
  const hasIt = ({ name, server, markers }) => name !== HAPPENED
    && (text.startsWith(`[${name}${server === undefined ? "" : ` of S${server}`}] `) || markers.some((marker) => marker.at === at && text.startsWith(marker.text)));
  const tracks = recording.tracks.filter(hasIt);
  return tracks.find((/** @type {Track} */ track) => recording.subjects.has(track.name)) ?? tracks[0];
}

/**
 * Returns the request that a marker describes: the one that arrives at its time, if the marker names its method and
 * its receiver's group.
 * @param {Moment} marker
 * @returns {Message}
 */
function requestOfMarker({ recording, at, text }) {
  const { byArrival, groupOf } = recording;
  const words = text.split(/\W+/);
  const arriving = byArrival.slice(partition(byArrival, isArrivalAfter(at - 1)), partition(byArrival, isArrivalAfter(at)));
  const named = arriving.filter((m) => !m.reply && words.includes(recording.methodOf(m)) && words.includes(groupOf[m.to]?.name));
  if (named.length < 2) return named[0];
  // A marker quotes only the beginning of a request.
  const letters = (/** @type {string} */ contents) => contents.replace(/\W/g, "");
  const quoted = named.filter((m) => letters(text).includes(letters(recording.brief(m)).slice(0, 16)));
  return quoted.length === 1 ? quoted[0] : undefined;
}

/** @param {number} t */
function isArrivalAfter(t) {
  return (/** @type {Message} */ m) => m.arrived > t;
}

/**
 * Returns the message with which a server broke a rule: the only one that it sends then to the server that the
 * violation names as its partner.
 * @param {Moment} moment
 * @returns {Message}
 */
function messageOfViolation({ recording, at, server, text, isWrong }) {
  if (!isWrong) return undefined;
  const { messages, groupOf } = recording;
  // A server that is only mentioned, as in "which S0 had committed", may get an unrelated message at the same time.
  const [, other] = text.match(/\b(?:to|from|sends|tells|grants|refuses|votes in T\d+ for) (S\d+)\b/) ?? [];
  const sent = messages.filter((m) => m.sent === at && m.from === server && `S${m.to - groupOf[server]?.first}` === other);
  return sent.length === 1 ? sent[0] : undefined;
}

/**
 * Returns the first server that a text names, and whether the text is a sentence about it.
 * @param {Recording} recording
 * @param {string} text
 */
function firstServerIn({ run, servers }, text) {
  for (const { 0: name, index } of text.matchAll(/\b(?:\w+\.)?S\d+\b/g)) {
    const server = run.peers.indexOf(name);
    if (server >= 0 && server < servers) return { server, isSubject: /^((logged )?on )?$/.test(text.slice(0, index)) };
  }
  return undefined;
}

// @ts-check
// Moments: everything that can be selected, as one list in order of time.
//
// Many things share a microsecond, so a time does not identify one. The page selects a moment, and the status line, the
// panels, the badges and the address all derive from it.

/* global describe, describeField, describeJump, describeTask, kindOfEvent, locate, number, partition, seconds, span */
/* exported Moment, collectMoments, describeLeg, AT_ONCE, FATES, HAPPENED */

/** The track that repeats the steps of the report. */
const HAPPENED = "happened";

/** The log topic of the waits of a blocked server. */
const BLOCKED = "blocked server";

/** What a server does within this many microseconds of a message is its reaction to it. */
const AT_ONCE = 100;

/** @type {Record<string, string>} What the network did to a message. */
const FATES = {
  lost: "lost",
  no_path: "blocked: no path",
  late: "held back",
  discarded: "discarded: the caller had given up",
};

/**
 * A request or a reply.
 * @typedef {object} Message
 * @property {number} call
 * @property {number} from
 * @property {number} to
 * @property {boolean} reply
 * @property {boolean} beat
 * @property {number} sent
 * @property {number} [arrived]
 * @property {string} fate
 * @property {number[]} copies
 */

/**
 * A client's operation.
 * @typedef {object} Operation
 * @property {string} client
 * @property {string} key
 * @property {string} call
 * @property {string} [answer]
 * @property {number} from
 * @property {number} [to]
 * @property {number} [point]
 * @property {string} [mark]
 */

/** @typedef {{name: string, server?: number, spans: {from: number, label: string}[], markers: {at: number, text: string}[]}} Track */

/**
 * A violation, or a step that led to the failure.
 * @typedef {object} Step
 * @property {number} at
 * @property {string} text
 * @property {number} [server]
 * @property {number} [event]
 * @property {number} [call]
 * @property {number} [operation]
 * @property {boolean} [wrong]
 * @property {string} [rule]
 */

/**
 * Where a moment is shown.
 * @typedef {object} Place
 * @property {number} [peer] The server or client whose lane has it.
 * @property {number} [server] The server that the panels show.
 * @property {number} [call] The call whose contents are shown.
 * @property {Track} [track] The track that has it.
 */

class Moment {
  /**
   * @param {Recording} recording
   * @param {number} at
   * @param {string} kind
   * @param {object} about
   * @param {number} [about.server] The server or client that acts.
   * @param {number} [about.event] The run's event, if the moment is one.
   * @param {number} [about.cursor] The last event that has happened, if that is not `event`.
   * @param {Message} [about.message]
   * @param {number} [about.call]
   * @param {Operation} [about.operation]
   * @param {Track} [about.track]
   * @param {Field} [about.field] The field that changes.
   * @param {number} [about.step] The moment's index in the story's steps.
   * @param {Step} [about.finding]
   * @param {string} [about.text]
   */
  constructor(recording, at, kind, { server, event, cursor, message, call, operation, track, field, step, finding, text }) {
    this.recording = recording;
    this.at = at;
    this.kind = kind;
    this.server = server;
    this.event = event;
    this.message = message;
    this.call = message?.call ?? call;
    this.operation = operation;
    this.track = track;
    this.field = field;
    this.step = step;
    this.finding = finding;
    this.said = text;
    /** The panels show the state after this event. */
    this.cursor = event ?? cursor ?? lastEvent(recording, at, server);
    /** Its index, once the moments are sorted. */
    this.i = 0;
    this.fault = kind === "crashed" || kind === "fault" || kind === "restarted";
    /** @type {Place} */
    this.located = undefined;
    /** @type {string} What a search looks through, once one has. */
    this.searchable = undefined;
  }

  /** Most moments are never read, so their text is made on demand. */
  get text() {
    return (this.said ??= describeMoment(this));
  }

  /** The name that precedes the text. Empty if the text is a whole sentence. */
  get who() {
    if (this.kind === "step") return `step ${this.step + 1} of ${this.recording.story.steps.length}:`;
    if (this.kind === "violation") return "violation:";
    if (this.kind === "verdict") return "FAIL";
    return this.operation?.client ?? (this.server === undefined ? "" : this.recording.name(this.server));
  }

  get sentence() {
    return `${this.who} ${this.text}`.trim();
  }

  /** `true` for a heartbeat or its reply, unless the network lost, delayed or copied it. */
  get isRoutine() {
    const { message } = this;
    return !!message?.beat && message.fate !== "lost" && message.fate !== "late" && this.kind !== "copy";
  }

  /** `true` if it summarizes other moments, or has a tab of its own. The list of events then has it only in a search. */
  get isSummary() {
    return this.kind === "step" || this.kind === "links" || this.kind === "jump" || this.kind === "field" || this.kind === "waits";
  }

  get isWrong() {
    if (this.kind === "step") return !!this.recording.story.steps[this.step].wrong || confirmsStaleRead(this);
    return this.kind === "violation" || this.kind === "verdict" || (this.kind === "returns" && this.operation.mark === "culprit");
  }

  /** `true` for a step at which a task began a wait that still blocked its server when the run ended. */
  get isStuck() {
    return this.kind === "step" && isStuckStep(this.recording.run, this.recording.story.steps[this.step]);
  }

  get place() {
    return (this.located ??= locate(this));
  }
}

/**
 * Returns all moments of a recording, in order.
 * @param {Recording} recording
 * @returns {Moment[]}
 */
function collectMoments(recording) {
  /** @type {Moment[]} */
  const moments = [];
  /** @type {Add} */
  const add = (at, kind, about) => {
    moments.push(new Moment(recording, at, kind, about));
  };
  addEvents(recording, add);
  addMessages(recording, add);
  addRows(recording, add);
  addStory(recording, add);
  addDetails(recording, add);
  // The sort is stable, so an event precedes what follows from it.
  moments.sort((a, b) => a.at - b.at || a.cursor - b.cursor);
  moments.forEach((moment, i) => (moment.i = i));
  return moments;
}

/** @typedef {(at: number, kind: string, about: ConstructorParameters<typeof Moment>[3]) => void} Add */

/**
 * @param {Recording} recording
 * @param {Add} add
 */
function addEvents({ run }, add) {
  const started = new Set();
  for (let event = 0; event < run.events.length; event++) {
    const { at, server, what } = run.events[event];
    let kind = kindOfEvent(run.events[event]);
    // The outages summarize links, and the test logs the others as faults.
    if (kind === "link" || kind === "killed" || kind === "paused" || kind === "resumed") continue;
    // The harness notes for itself what a failure is about.
    if (kind === "log" && what.log.topic === "subject") continue;
    if (kind === "started" && started.has(server)) kind = "restarted";
    if (kind === "started") started.add(server);
    add(at, kind, { server, event });
  }
}

/**
 * A request is a moment when it is sent, and a reply when it arrives. An unusual message is one at both ends.
 * @param {Recording} recording
 * @param {Add} add
 */
function addMessages({ run, messages }, add) {
  // An arrival precedes the events of its microsecond, since it may have caused them.
  const before = (/** @type {number} */ at) => partition(run.events, isAfter(at - 1)) - 1;
  for (const message of messages) {
    const { from, to, reply, sent, arrived, fate, copies } = message;
    if (!reply || fate !== "usual" || arrived === undefined) add(sent, "sends", { server: from, message });
    if (arrived !== undefined && (reply || fate === "late")) add(arrived, "receives", { server: to, message, cursor: before(arrived) });
    for (const at of copies) add(at, "copy", { server: to, message, cursor: before(at) });
  }
}

/**
 * Adds what the rows above the servers show.
 * @param {Recording} recording
 * @param {Add} add
 */
function addRows({ run, tracks, outages, jumps }, add) {
  for (const operation of run.operations) {
    add(operation.from, "calls", { operation, text: `calls ${operation.call}` });
    const text = `returns from ${operation.call}${operation.answer ? ` → ${operation.answer}` : ""}`;
    if (operation.to !== undefined) add(operation.to, "returns", { operation, text });
  }
  for (const { from, what, ok } of run.checks) add(from, "check", { text: `the test expects: ${what} ${ok ? "✓" : "✕"}` });
  for (const track of tracks) {
    if (track.name === HAPPENED) continue;
    const { name, server, spans, markers } = track;
    for (const { from, label } of spans) add(from, "span", { server, track, text: `${name}: ${label}` });
    for (const { at, text } of markers) add(at, "marker", { server, track, text: `${name}: ${text}` });
  }
  for (const { from } of outages) add(from, "links", {});
  for (const jump of jumps) add(jump.to, "jump", { text: describeJump(jump) });
}

/**
 * @param {Recording} recording
 * @param {Add} add
 */
function addStory({ run, story, blocked }, add) {
  /** @param {Step} step */
  const about = ({ server, event, call, operation, text }) => (
    { server: server ?? undefined, cursor: event ?? undefined, call: call ?? undefined, operation: run.operations[operation], text });
  for (const finding of story.findings) add(finding.at, "violation", { ...about(finding), finding });
  for (let step = 0; step < story.steps.length; step++) add(story.steps[step].at, "step", { ...about(story.steps[step]), step });
  if (!run.verdict) return;
  const { at, title, observed } = run.verdict;
  const stuck = blocked[0] ?? story.steps.find((/** @type {Step} */ step) => isStuckStep(run, step));
  add(at, "verdict", { server: stuck?.server ?? story.subject.servers.at(-1), cursor: partition(run.events, isAfter(at)) - 1, text: `${title}: ${observed}` });
}

/**
 * @param {Recording["run"]} run
 * @param {Step} step
 */
function isStuckStep({ events }, { event, wrong }) {
  return !!wrong && events[event]?.what.log?.topic === BLOCKED;
}

/**
 * Adds the changes of the servers' own fields, and the tasks that were waiting at the end.
 * @param {Recording} recording
 * @param {Add} add
 */
function addDetails({ run, fields, waiting }, add) {
  for (const field of fields) for (const { at } of field.changes) add(at, "field", { server: field.server, field });
  for (const task of waiting) add(run.end, "waits", { server: task.server, text: `${task.task} ${describeTask(task, waiting).join(", and ")}` });
}

/** @param {number} t */
function isAfter(t) {
  return (/** @type {{at: number}} */ item) => item.at > t;
}

/**
 * Returns the last event that precedes something that a server did at time `t`. If it crashes in that microsecond, it
 * acted first.
 * @param {Recording} recording
 * @param {number} t
 * @param {number} [server]
 */
function lastEvent({ run: { events } }, t, server) {
  const last = partition(events, isAfter(t)) - 1;
  for (let i = last; i >= 0 && events[i].at === t; i--) {
    if (events[i].what === "crashed" && events[i].server === server) return i - 1;
  }
  return last;
}

/**
 * Returns whether a step is the reply that ended the wait of a stale read, although its request is older than the read.
 * @param {Moment} step
 */
function confirmsStaleRead({ recording: { run, culprit, moments }, at, call }) {
  const { from, request, reply } = run.calls[call] ?? {};
  // Without an extension, a read waits for its log entry and not for a reply.
  if (!run.extensions?.length || !culprit?.reads || reply?.arrived !== at || !(request.sent < culprit.from && culprit.from < at)) return false;
  /** @type {Place} */
  const answer = moments.find((/** @type {Moment} */ m) => m.operation === culprit).place;
  const answered = run.calls[answer.call]?.reply?.sent ?? culprit.to;
  return answer.server === from && at <= answered && answered < at + AT_ONCE;
}

/** @param {Moment} moment */
function describeMoment({ recording, at, kind, server, event, message, field }) {
  if (field) return describeField(field, at);
  if (kind === "links") return `links down: ${recording.outages.findLast(({ from }) => from <= at).text}`;
  if (kind === "started") return "starts";
  if (kind === "restarted") return "restarts from its disk";
  if (!message) return describe(recording.run.events[event]) + (kind === "state" && recording.states.isDerived(server) ? " (derived)" : "");

  const what = `${message.reply ? "the reply to " : ""}${recording.methodOf(message)}`;
  const contents = recording.brief(message) && `: ${recording.brief(message)}`;
  if (kind === "sends") {
    const fate = message.fate in FATES ? `, which is ${FATES[message.fate]}` : "";
    return `sends ${what} to ${recording.name(message.to)}${fate}${contents}`;
  }
  const delay = kind === "receives" && message.fate === "late" ? `, delayed by ${span(at - message.sent)}` : "";
  return `receives ${kind === "copy" ? "a copy of " : ""}${what} from ${recording.name(message.from)}${delay}${contents}`;
}

/**
 * Describes the journey of a request or a reply.
 * @param {{sent: number, arrived?: number, fate?: string, bytes: number}} leg
 */
function describeLeg({ sent, arrived, fate, bytes }) {
  const arrival = arrived === undefined ? "did not arrive" : `arrived ${seconds(arrived)}, after ${span(arrived - sent)}`;
  return `sent ${seconds(sent)}, ${fate in FATES ? `${FATES[fate]}, ` : ""}${arrival}, ${number(bytes)} byte${bytes === 1 ? "" : "s"}`;
}

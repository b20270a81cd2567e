// @ts-check
// The panel with the servers' own fields, as their `Debug` prints them.

/* global $, AT_ONCE, link, make, matching, partition, plain, seconds */
/* exported describeField, drawFields, indexFields, whyNoFields */

/** @typedef {{ after: number, at: number, term: number | null, value: string | null }} FieldChange */

/**
 * @typedef {object} Field
 * @property {string} node
 * @property {number} server
 * @property {string} name
 * @property {boolean} isOfService
 * @property {FieldChange[]} changes
 * @property {number} [until] The time after which it could not be read again.
 */

/** The number of earlier and of later changes that are listed for the chosen field. */
const NEARBY_CHANGES = 3;

/**
 * Returns the fields of a run's servers.
 * @param {{fields?: Field[], peers: string[], servers: number}} run
 * @returns {Field[]}
 */
function indexFields({ fields = [], peers, servers }) {
  const end = fields.reduce((latest, { changes }) => Math.max(latest, changes.at(-1)?.at ?? 0), 0);
  return fields.filter(({ node }) => peers.slice(0, servers).includes(node)).map((field) => {
    const server = peers.indexOf(field.node), last = field.changes.at(-1);
    // A field that could not be read at the end of the run is recorded as gone. Its last value is more useful.
    const unread = last?.value === null && last.after < last.at && last.at === end && { changes: field.changes.slice(0, -1), until: last.after };
    return { ...field, server, isOfService: /^service\b/.test(field.name), ...unread };
  });
}

/**
 * Returns a field's latest change at a time, the changes around it, and its position among them.
 * @param {Field} field
 * @param {number} t
 */
function fieldAt({ changes }, t) {
  const n = partition(changes, (/** @type {FieldChange} */ change) => change.at > t) - 1;
  return { n, previous: changes[n - 1], latest: changes[n], next: changes[n + 1] };
}

/**
 * Describes a field's change.
 * @param {Field} field
 * @param {number} at
 */
function describeField(field, at) {
  const { after, value } = fieldAt(field, at).latest;
  return `${field.name} ${value === null ? "is gone" : `= ${value}`}${at - after < 1000 ? "" : ` (changed after ${seconds(after)})`}`;
}

/**
 * Returns the time until which some fields are known, from `t` on. Samples of a large state are skipped, and a lock can
 * hide it. In such a gap, even a field without a recorded change may have changed and changed back.
 * @param {Field[]} fields
 * @param {number} t
 */
function sampledUntil(fields, t) {
  return fields.reduce((until, field) => Math.min(until, fieldAt(field, t).next?.after ?? field.until ?? Infinity), Infinity);
}

/**
 * Returns the change that ended the last gap in the samples of a server's fields, up to a time. A shorter gap than
 * `AT_ONCE` is a single step, during which the server held its lock.
 * @param {Field[]} fields
 * @param {number} t
 * @returns {FieldChange | undefined}
 */
function lastGap(fields, t) {
  const ends = fields.map(({ changes }) => changes.findLast(({ after, at }) => at <= t && at - after > AT_ONCE)).filter(Boolean);
  return ends.sort((a, b) => a.at - b.at).at(-1);
}

/**
 * Says why a run has no fields with state, and how to get them. Returns an empty text if it has some.
 * @param {Recording} recording
 */
function whyNoFields({ run, fields, isRaft }) {
  if (fields.length) return run.fields_note ?? "";
  if (!isRaft) return "This run has no fields: only Labs 3 to 6 record them.";
  if (!run.verdict) return "This run has no fields, because it passed. Only a failed run records them.";
  const unknown = "The replay that reads them was not made, or it crashed. Rerun the test with cargo test, and check that your Debug does not call itself.";
  return `This run has no fields. ${run.fields_note ?? unknown}`;
}

/** @param {Field} field */
function isConstant({ changes }) {
  return changes.every(({ value }) => value === null || value === changes[0].value);
}

/**
 * Returns a function that finds the word by which the report names a field, as `matchIndex` names
 * `followers[S2].match_index`. That can also be the key under which a service has it.
 * @param {App} app
 */
function namedByReport({ recording: { run, culprit } }) {
  const letters = (/** @type {string} */ name) => name.toLowerCase().replaceAll("_", "");
  const text = `${run.verdict?.observed} ${run.verdict?.hint}`;
  // Single words, such as `term` and `log`, are in every report.
  const names = new Set(text.match(/\b[a-z]+(?:[A-Z_][a-z]+)+\b/g)?.map(letters));
  const key = culprit && `[${JSON.stringify(culprit.key)}]`;
  return (/** @type {Field} */ { name }) => name.split(/\W+/).find((part) => names.has(letters(part))) ?? (key && name.includes(key) ? key : undefined);
}

/**
 * Formats the date of a change as the report does: as an interval, unless it is known to a millisecond.
 * @param {FieldChange} change
 */
function dateOfChange({ after, at, term }) {
  const truncated = (/** @type {number} */ t) => seconds(t - t % 1000, 3);
  return `${at - after < 1000 ? "" : truncated(after).replace(" s", "-")}${truncated(at)}${term === null ? "" : ` T${term}`}`;
}

/**
 * Formats when a field last changed. In a later gap it may have changed and changed back, so the date is only the earliest
 * possible one. A date in an earlier term would suggest a stale field, so it becomes an interval that reaches the gap.
 * @param {FieldChange} change
 * @param {FieldChange} [gap] See `lastGap`.
 */
function dateOfValue(change, gap) {
  if (change.value === null || !(gap?.at > change.at)) return dateOfChange(change);
  if (gap.term === change.term) return `≥${dateOfChange({ ...change, at: change.after })}`;
  const times = dateOfChange({ ...gap, after: change.after, term: null });
  return change.term === null || gap.term === null ? times : `${times} T${change.term}-T${gap.term}`;
}

/** @type {number} The server whose fields were last listed first. */
let listedServer;

/** @type {{id: string, top: number}} The row that was clicked, and its place in the window. The next frame keeps it there. */
let clickedRow;

/** @type {(field: Field) => string} */
const idOfRow = ({ node, name }) => `${node} ${name}`;

/** @type {(id: string) => HTMLElement} */
const rowWithId = (id) => $("fields").querySelector(`[data-field="${CSS.escape(id)}"]`);

/**
 * Returns a link in a field's rows. `role` lets it keep the keyboard's focus.
 * @param {Field} field
 * @param {string} text
 * @param {string} role
 * @param {() => void} follow
 */
function fieldLink(field, text, role, follow) {
  const id = idOfRow(field);
  const a = link(text, () => {
    clickedRow = { id, top: rowWithId(id).getBoundingClientRect().top };
    follow();
  });
  a.dataset.focus = `${id} ${role}`;
  return a;
}

/**
 * Returns a link that selects a change.
 * @param {App} app
 * @param {Field} field
 * @param {FieldChange} change
 * @param {string} text
 * @param {string} role
 */
function linkToChange(app, field, change, text, role) {
  if (!change) return make("span", "none", text);
  const a = fieldLink(field, text, role, () => app.stop(app.recording.moments.findLast((m) => m.field === field && m.at === change.at)));
  a.setAttribute("aria-label", `${role} change of ${field.name}`);
  return a;
}

/**
 * Returns the rows of a field: its value at the cursor and, if it is chosen, the changes around that.
 * @param {App} app
 * @param {Field} field
 * @param {boolean} isNamed
 * @param {{until: number, gap?: FieldChange}} samples See `sampledUntil` and `lastGap`.
 */
function fieldRows(app, field, isNamed, { until, gap }) {
  const { n, previous, latest, next } = fieldAt(field, app.t);
  const isChosen = field.name === app.field;
  const name = fieldLink(field, "", "name", () => {
    app.field = isChosen ? null : field.name;
    app.show();
  });
  // A name wraps between its parts and, only if a part is too long, between that part's words.
  const words = (/** @type {string} */ part) => part.split(/(?<=_)|(?=\[)/).flatMap((word) => [word, make("wbr")]);
  name.append(...field.name.split(/(?<=\.)/).map((part) => make("span", "", ...words(part))));
  name.setAttribute("aria-expanded", String(isChosen));
  const known = Math.max(until, latest?.at);
  const doubt = known < app.t ? make("div", "hint", `last seen at ${seconds(known, 3)}`) : "";
  const back = linkToChange(app, field, latest?.at < app.t ? latest : previous, "◀", "previous");
  const forward = linkToChange(app, field, next, "▶", "next");
  const date = make("td", "when", latest ? dateOfValue(latest, gap) : "");
  if (latest?.value) date.title = `unchanged in every sample since ${seconds(latest.at)}`;
  const rows = [make("tr", isNamed ? "field named" : "field",
    make("th", "", name),
    make("td", latest?.at === app.t ? "changed" : "", make("div", isChosen ? "" : "clamped", latest?.value ?? "(none)"), doubt),
    date,
    make("td", "steps", back, forward))];
  rows[0].dataset.field = idOfRow(field);
  if (!isChosen || field.server !== app.server) return rows;

  for (const change of field.changes.slice(Math.max(0, n - NEARBY_CHANGES), n + NEARBY_CHANGES + 1)) {
    const observed = linkToChange(app, field, change, dateOfChange(change), seconds(change.at));
    rows.push(make("tr", change === latest ? "change" : "change hint", make("td"), make("td", "", make("div", "clamped", change.value ?? "(none)")), make("td", "when", observed)));
  }
  return rows;
}

/**
 * Returns a table with some of a server's fields.
 * @param {App} app
 * @param {number} server
 * @param {string} heading
 * @param {Field[]} fields
 * @param {(field: Field) => string | undefined} wordOf See `namedByReport`.
 */
function fieldTable(app, server, heading, fields, wordOf) {
  const all = app.recording.fields.filter((field) => field.server === server), gap = lastGap(all, app.t);
  // Raft and its service have separate locks.
  const [ofRaft, ofService] = [false, true].map((layer) => sampledUntil(all.filter((field) => field.isOfService === layer), app.t));
  const rows = fields.flatMap((field) => fieldRows(app, field, !!wordOf(field), { until: field.isOfService ? ofService : ofRaft, gap }));
  const columns = make("colgroup", "", ...["name", "value", "when", "steps"].map((name) => make("col", name)));
  return make("table", "facts fields mono", make("caption", "", `${app.recording.name(server)}: ${heading}`), columns, ...rows);
}

/**
 * Lists the fields of every server in the selected server's group, beginning with that server. If the report names a
 * field that only other servers have, theirs come even before that.
 * @param {App} app
 */
function drawFields(app) {
  const { recording } = app;
  const panel = $("fields");
  if (!recording.fields.length) return panel.replaceChildren(make("p", "advice", whyNoFields(recording)));
  const focus = panel.contains(document.activeElement) ? document.activeElement.getAttribute("data-focus") : undefined;
  /** @type {number[]} */
  const members = app.group.members;
  const valueOf = (/** @type {Field} */ field) => fieldAt(field, app.t).latest?.value;
  // The clicked row stays, even if its field is not chosen any more.
  const isKept = (/** @type {Field} */ field) => field.name === app.field || idOfRow(field) === clickedRow?.id;
  const wordOf = namedByReport(app), ofGroup = recording.fields.filter((field) => members.includes(field.server));
  // If nobody has a named field any more, as after its leader has stepped down, the last ones stay.
  const shownWords = new Set(ofGroup.filter(valueOf).map(wordOf));
  const isMissed = (/** @type {Field} */ field) => wordOf(field) && !shownWords.has(wordOf(field)) && fieldAt(field, app.t).latest;
  const present = ofGroup.filter((field) => valueOf(field) || isKept(field) || isMissed(field));
  const found = matching(present, app.query, (field) => plain(`${field.node} ${field.name} ${valueOf(field) ?? ""}`));
  // A search for something else must not empty the tab.
  const listed = found.length ? present.filter((field) => isKept(field) || found.includes(field)) : present;
  // A service's fields are few, and matter more unless Raft has broken a rule.
  const blamesRaft = !!recording.story.blamed && recording.story.blamed.rule !== "clients";
  const rank = (/** @type {Field} */ field) => (wordOf(field) ? 0 : 1 + 2 * Number(field.isOfService === blamesRaft) + Number(isConstant(field)));

  const ownWords = new Set(listed.filter((field) => field.server === app.server).map(wordOf));
  const raised = listed.filter((field) => wordOf(field) && !ownWords.has(wordOf(field)));
  const tables = [...Map.groupBy(raised, ({ server }) => server)].map(([server, own]) => fieldTable(app, server, "the fields that the report names", own, wordOf));
  for (const server of members.toSorted((a, b) => Number(b === app.server) - Number(a === app.server))) {
    const own = listed.filter((field) => field.server === server), rest = own.filter((field) => !raised.includes(field));
    if (own.length && !rest.length) continue;
    const lack = present.some((field) => field.server === server) ? "no field matches the search" : "no fields at this moment";
    tables.push(fieldTable(app, server, own.length ? "each value, and when it last changed" : lack, rest.sort((a, b) => rank(a) - rank(b)), wordOf));
  }
  const notes = [
    whyNoFields(recording),
    app.query.trim() && (found.length ? "Only the fields that match the search are listed (Esc)." : "No field matches the search, so all are listed."),
    listed.some(wordOf) && "The report names the marked fields.",
    lastGap(ofGroup, app.t) && "An interval or ≥ allows for skipped samples, in which a value may have changed and changed back.",
  ];
  const content = make("div", "", make("p", "hint", notes.filter(Boolean).join(" ")), ...tables);
  panel.replaceChildren(content);
  if (listedServer !== app.server) panel.scrollTop = 0;
  listedServer = app.server;

  const focused = [...panel.querySelectorAll("a")].find((a) => a.dataset.focus === focus);
  focused?.focus({ preventScroll: true });
  if (clickedRow) keepInPlace(panel, content, rowWithId(clickedRow.id), clickedRow.top);
  else (focused ?? panel.querySelector("[aria-expanded=true]"))?.scrollIntoView({ block: "nearest" });
  clickedRow = undefined;
}

/**
 * Scrolls a row back to its place, after those above it have changed. Adds room if the panel cannot scroll that far.
 * @param {HTMLElement} panel
 * @param {HTMLElement} content
 * @param {HTMLElement} row
 * @param {number} top
 */
function keepInPlace(panel, content, row, top) {
  const scroll = panel.scrollTop + row.getBoundingClientRect().top - top;
  content.style.paddingTop = `${Math.max(0, -scroll)}px`;
  content.style.minHeight = `${scroll + panel.clientHeight}px`;
  panel.scrollTop = scroll;
}

// @ts-check
// The panel with the servers' own fields, as their `Debug` prints them.

/* global $, link, make, partition, seconds */
/* exported drawFields */

/** @typedef {{ after: number, at: number, term: number | null, value: string | null }} FieldChange */
/** @typedef {{ node: string, name: string, changes: FieldChange[] }} Field */

/** The number of earlier and of later changes that are listed for the chosen field. */
const NEARBY_CHANGES = 3;

/**
 * Returns a field's latest change at a time, the changes around it, and its position among them.
 * @param {Field} field
 * @param {number} t
 */
function fieldAt({ changes }, t) {
  const n = partition(changes, (/** @type {FieldChange} */ change) => change.at > t) - 1;
  return { n, previous: changes[n - 1], latest: changes[n], next: changes[n + 1] };
}

/** @param {Field} field */
function isConstant({ changes }) {
  return changes.every(({ value }) => value === null || value === changes[0].value);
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
 * Returns a link that moves the cursor to a change, and chooses its field. `role` lets it keep the keyboard's focus.
 * @param {App} app
 * @param {number} server
 * @param {Field} field
 * @param {FieldChange} change
 * @param {string} text
 * @param {string} role
 */
function linkToChange(app, server, field, change, text, role) {
  if (!change) return make("span", "hint", text);
  const a = link(text, () => {
    app.field = field.name;
    app.goTime(change.at);
    app.choose(server);
  });
  a.dataset.focus = `${field.node} ${field.name} ${role}`;
  a.setAttribute("aria-label", `${role} change of ${field.name}`);
  return a;
}

/**
 * Returns the rows of a field: its value at the cursor and, if it is chosen, the changes around that.
 * @param {App} app
 * @param {number} server
 * @param {Field} field
 */
function fieldRows(app, server, field) {
  const { n, previous, latest, next } = fieldAt(field, app.t);
  const isChosen = field.name === app.field;
  const value = latest?.value ?? "(none)";
  if (!isChosen && (!latest?.value || !`${field.name} ${value}`.toLowerCase().includes(app.query.toLowerCase()))) return [];

  const name = link(field.name, () => {
    app.field = isChosen ? null : field.name;
    app.show();
  });
  name.dataset.focus = `${field.node} ${field.name}`;
  name.setAttribute("aria-expanded", String(isChosen));
  // Samples of a large state are skipped, and a lock can hide it.
  const doubt = next?.after < app.t ? make("div", "hint", `last seen at ${seconds(next.after, 3)}`) : "";
  const back = linkToChange(app, server, field, latest?.at < app.t ? latest : previous, "◀", "previous");
  const forward = linkToChange(app, server, field, next, "▶", "next");
  const rows = [make("tr", "field",
    make("th", "", name),
    make("td", latest?.at === app.t ? "changed" : "", value, doubt),
    make("td", "when", latest ? `${dateOfChange(latest)} ` : "", back, " ", forward))];
  if (!isChosen || server !== app.server) return rows;

  for (const change of field.changes.slice(Math.max(0, n - NEARBY_CHANGES), n + NEARBY_CHANGES + 1)) {
    const date = linkToChange(app, server, field, change, dateOfChange(change), seconds(change.at));
    rows.push(make("tr", change === latest ? "change" : "change hint", make("td"), make("td", "", change.value ?? "(none)"), make("td", "when", date)));
  }
  return rows;
}

/**
 * Lists the fields of every server in the selected server's group, beginning with that server.
 * @param {App} app
 */
function drawFields(app) {
  /** @type {{ fields?: Field[], peers: string[] }} */
  const { fields, peers } = app.recording.run;
  const panel = $("fields");
  if (!fields?.length) {
    const advice = "No fields were recorded. A failed test records what the Debug of your Raft and your service prints, unless it panics, waits, takes too long or prints too much.";
    return panel.replaceChildren(make("p", "hint", advice));
  }
  const focus = panel.contains(document.activeElement) ? document.activeElement.getAttribute("data-focus") : undefined;
  /** @type {number[]} */
  const members = app.group.members;
  const sections = members.toSorted((a, b) => Number(b === app.server) - Number(a === app.server)).map((server) => {
    const node = peers[server];
    // Fields that never change come last.
    const own = fields.filter((field) => field.node === node).sort((a, b) => Number(isConstant(a)) - Number(isConstant(b)));
    const rows = own.flatMap((field) => fieldRows(app, server, field));
    const heading = make("caption", "", `${node}: ${rows.length ? "each value, and its last observed change" : "no fields here"}`);
    return make("table", "facts fields mono", heading, ...rows);
  });
  panel.replaceChildren(...sections);
  const focused = [...panel.querySelectorAll("a")].find((a) => a.dataset.focus === focus);
  if (focused) focused.focus();
  else panel.querySelector("[aria-expanded=true]")?.scrollIntoView({ block: "nearest" });
}

// Checks everything that the page concludes from a recording. `run.mjs` runs these tests on fresh and stored recordings.
//
// | where         | statements                                                                           | checked by     |
// | ------------- | ------------------------------------------------------------------------------------ | -------------- |
// | state panel   | up or down; "at the cursor", "last seen at", "next seen at", "not recorded"; each    | panels.mjs     |
// |               | value in memory and on disk; "differs"; a change; the last save and request; a lock  |                |
// | logs panel    | each entry and snapshot; committed, applied; the first conflict, and each mark of    | panels.mjs     |
// |               | one; "empty"; a disk that differs; match/next and its leader; when a log was seen;   |                |
// |               | where the selected server's log first differs from each other one                    |                |
// | labels, ring  | role, term, last index and commit index; how many are up; the messages in flight     | panels.mjs     |
// | status line   | the words for a change of state; "restarts"                                          | panels.mjs     |
// | rules tab     | each tick; each reason for no tick; that every violation is listed                   | rules.mjs      |
// | lanes         | each band's role and term; links down; no majority; heartbeats; idle periods         | this file      |
// | lanes         | the marks of commits, applies and snapshots; a green row of rules                    | this file      |
// | header        | the numbers of servers and calls                                                     | this file      |
// | fields tab    | each value and its date; "last seen at"; that the report names it                    | this file      |
// | locks tab     | who holds the lock that a task waits for; since when a server is stuck               | this file      |
// | why, search   | a step's server and message; a reply that confirms a read; the number of results     | selection.mjs  |
// | comparison    | the first difference                                                                 | compare.mjs    |
//
// The checks of the panels and the rules reject any sentence that they do not know.

/* global app, colours */

import assert from "node:assert/strict";
import { checkPanels } from "./panels.mjs";
import { conditionAt, contentsOf, gapInSamples, isLocked, readRecording, seconds } from "./recording.mjs";
import { checkRules } from "./rules.mjs";

async function checkBands(tab, { servers }) {
  const bands = await tab.evaluate(() => app.recording.states.bands);
  servers.forEach((server, n) => {
    for (const { from, to, term, role } of bands[n].filter(({ from, to }) => from < to)) {
      const during = server.history.filter(({ at }, n, all) => from < at && at < to && all[n + 1]?.at !== at);
      for (const { up, memory } of [conditionAt(server, from), ...during]) assert.deepEqual([up, memory.term, memory.role], [true, term, role], `${server.name} from ${from}`);
      assert.ok(server.isDerived || !(isLocked(server, from) || isLocked(server, to - 1)), `${server.name} cannot be read from ${from} to ${to}`);
    }
  });
}

async function checkMarks(tab, { run, servers }) {
  const { marks, isGreen } = await tab.evaluate(() => {
    const { lanes, recording } = app, c = { setLineDash() {} }, strokes = [];
    lanes.draw_rules.call({ __proto__: lanes, c, text() {}, line: () => strokes.push(c.strokeStyle) }, { y: 0, h: 16 });
    return { marks: recording.states.tracks.map(({ marks }) => marks.map(({ at, kind, index }) => `${at} ${kind} ${index}`)), isGreen: strokes[0] === colours.good };
  });
  assert.ok(!isGreen || !run.gaps.some((gap) => gap.includes("no rules were checked")), "the row of rules is green");
  servers.forEach(({ events, history }, n) => {
    const truths = new Set(events.flatMap(({ at, what }, i) => [
      `${at} commit ${history[i + 1].memory.commit}`, `${at} applied ${what.applied?.index}`, `${at} snapshot ${(what.installed ?? what.snapshot)?.index}`]));
    assert.deepEqual(marks[n].filter((mark) => !truths.has(mark)), []);
  });
}

async function checkOutages(tab, { groups, servers }) {
  const outages = await tab.evaluate(() => app.recording.outages.map((outage) => (
    { from: outage.from, to: outage.to, text: outage.text, amber: [...Array(app.recording.servers).keys()].filter((s) => outage.cutsOff(s)) })));
  const changes = groups.flatMap(({ run, servers }) => run.events.filter(({ what }) => what.link?.to !== undefined).map(({ at, server, what: { link } }) => (
    { at, up: link.up, name: `${servers[server].name}→${servers[link.to].name}`, isLoop: server === link.to }))).filter(({ isLoop }) => !isLoop);
  for (const { from, to, text, amber } of outages) {
    const named = text.split(" ").flatMap((word) => {
      const [, a, sign, b] = word.match(/(.*)([→↔])(.*)/);
      const others = b === "all" ? servers.find(({ name }) => name === a).group.servers.map(({ name }) => name).filter((name) => name !== a) : [b];
      return others.flatMap((other) => (sign === "↔" ? [`${a}→${other}`, `${other}→${a}`] : `${a}→${other}`));
    });
    for (const t of [from, to - 1]) {
      const last = new Map(changes.filter(({ at }) => at <= t).map(({ name, up }) => [name, up]));
      assert.deepEqual(new Set(named), new Set(last.keys().filter((name) => !last.get(name))), `at ${t}`);
    }
    for (const { name, group } of amber.map((n) => servers[n])) {
      const reachable = group.servers.filter((other) => !named.includes(`${name}→${other.name}`) && !named.includes(`${other.name}→${name}`));
      assert.ok(2 * reachable.length <= group.servers.length, `${name} has a majority at ${from}`);
    }
  }
}

async function checkQuiet(tab, { groups }) {
  const { beats, folds } = await tab.evaluate(() => ({ beats: app.recording.messages.filter((m) => m.beat && !m.reply).length, folds: app.view.axis.all }));
  const calls = groups.flatMap(({ run }) => run.calls.map((call) => (
    { ...call, isBeat: run.methods[call.method] === "Raft.AppendEntries" && contentsOf(run, call.request)?.entries.length === 0 })));
  assert.equal(beats, calls.filter(({ isBeat }) => isBeat).length);
  const changes = groups.flatMap(({ run }) => run.events.filter(({ what }) => what.state || what.saved || what.applied || what.fault || what === "crashed"));
  const busy = [...calls.filter(({ isBeat }) => !isBeat).map(({ request }) => request.sent), ...changes.map(({ at }) => at)];
  assert.deepEqual(folds.filter(({ from, to }) => busy.some((at) => from < at && at < to)), []);
}

async function checkHeader(tab, { groups, servers }) {
  const calls = groups.flatMap(({ run }) => run.calls).length.toLocaleString("en");
  assert.match(await tab.textContent("#run"), new RegExp(` ${servers.length} servers?, ${calls} calls`));
}

async function checkFields(tab, { run, servers }) {
  if (!run.fields) return;
  const times = [...new Set(run.fields.flatMap(({ changes }) => changes.map(({ at }) => at)))].sort((a, b) => a - b);
  const sample = [...times.filter((_, n) => n % Math.ceil(times.length / 8) === 0), run.verdict.at];
  const shown = JSON.parse(await tab.evaluate((sample) => JSON.stringify(sample.map((t) => {
    app.goTime(t);
    app.openTab("fields");
    app.draw();
    return [...document.querySelectorAll("#fields table")].map((table) => ({
      node: table.caption.textContent.split(":")[0],
      rows: [...table.querySelectorAll(".field")].map(({ cells: [name, value, date], classList }) => (
        [name.textContent, value.firstChild.textContent, value.childNodes[1]?.textContent ?? "", date.textContent, classList.contains("named")])),
    }));
  })), sample));
  const report = `${run.verdict.observed} ${run.verdict.hint}`.toLowerCase().replaceAll("_", "");
  const key = run.operations.find(({ mark }) => mark === "culprit")?.key;
  const milliseconds = (t) => (Math.floor(t / 1000) / 1000).toFixed(3);
  sample.forEach((t, n) => Map.groupBy(shown[n], ({ node }) => node).forEach((tables, node) => {
    const rows = tables.flatMap(({ rows }) => rows);
    const server = servers.find(({ name }) => name === node), gaps = [gapInSamples(server, t), gapInSamples(server, t, true)];
    const skipped = server.fields.flatMap(({ changes }) => changes).filter((it) => it.at <= t && it.at - it.after > 100 && !(it.value === null && it.at === times.at(-1)));
    const gap = skipped.sort((a, b) => a.at - b.at).at(-1);
    for (const { name, changes } of server.fields) {
      const about = `${node}'s ${name} at ${t}`, latest = changes.findLast(({ at }) => at <= t);
      const [, value, doubt, date, isNamed] = rows.find(([other]) => other === name) ?? [];
      if (!latest?.value && (value ?? "(none)") === "(none)") continue;
      const known = changes.findLast(({ at, value }) => at <= t && value !== null), { at, term } = known;
      const until = Math.max(at, gaps[Number(name.startsWith("service"))]);
      assert.equal(value, known.value, about);
      assert.equal(doubt, until < t ? `last seen at ${(until / 1e6).toFixed(3)} s` : "", about);
      assert.ok(latest.value || doubt, about);
      // A field may have changed and changed back in any gap, so its date must be open or reach to the last one.
      const isOpen = gap?.at > at && gap.term === term;
      assert.equal(date.startsWith("≥"), isOpen, `${about}: ${date}`);
      const end = isOpen ? { at: known.after, term } : gap?.at > at ? gap : known, terms = [...new Set([term, end.term])];
      assert.ok(date.endsWith(`${milliseconds(end.at)} s${terms.includes(null) ? "" : ` T${terms.join("-T")}`}`), `${about}: ${date}`);
      assert.ok(end.at - known.after < 1000 || date.startsWith(`${milliseconds(known.after)}-`), `${about}: ${date}`);
      assert.ok(!isNamed || name.includes(`"${key}"`) || name.toLowerCase().replaceAll("_", "").split(/\W/).some((part) => part && report.includes(part)), about);
    }
  }));
}

async function checkLocks(tab, { servers }) {
  if (await tab.isHidden("[data-tab=locks]")) return;
  const rows = await tab.evaluate(() => {
    app.openTab("locks");
    app.draw();
    return [...document.querySelectorAll("#locks li")].map((row) => [row.firstChild.textContent, row.lastChild.textContent]);
  });
  for (const [who, wait] of rows) {
    if (who.startsWith("stuck")) {
      const isIt = (name) => ({ at, what }) => who === `stuck since ${seconds(at)}` && wait === `on ${name}, ${what.log?.text}`;
      assert.ok(servers.some(({ name, events }) => events.some(isIt(name))), `${who} ${wait}`);
      continue;
    }
    const { id, group } = servers.find(({ name }) => who.startsWith(`${name} `));
    const [, lock, named] = wait.match(/for the lock taken at (\S+?)(?:, held by (.*))?$/) ?? [];
    const holders = group.run.waiting.filter(({ server, holds }) => server === id && holds.includes(lock)).map(({ task }) => task);
    assert.deepEqual(new Set(named?.split(" or ")), new Set(holders), `${who} ${wait}`);
  }
}

async function checkCitedOperations(tab, { run, story }) {
  const marked = run.operations.keys().filter((n) => run.verdict && run.operations[n].mark);
  assert.deepEqual([...marked.filter((n) => !story.steps.some(({ operation }) => operation === n))], []);
}

/** Returns the tests for the page in a file. */
export function statements(path) {
  const recording = readRecording(path);
  const checks = {
    "the panels, the labels and the status line are true": checkPanels,
    "the rules tab is true": checkRules,
    "each band has its server's role and term": checkBands,
    "the marks on the lanes, and the colour of the row of rules, are true": checkMarks,
    "the links that are shown as down are down": checkOutages,
    "heartbeats have no entries, and nothing else happens in an idle period": checkQuiet,
    "the header counts the servers and the calls": checkHeader,
    "the fields tab is true": checkFields,
    "each lock has its holder": checkLocks,
    "every operation of a contradiction is a step": checkCitedOperations,
  };
  return Object.fromEntries(Object.entries(checks).map(([title, check]) => [title, (tab) => check(tab, recording)]));
}

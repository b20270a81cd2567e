// Checks what the page says about the servers at the cursor, at every event of a short run and a sample of a long one.

/* global $, app, drawLogs, drawNode, drawState, underWay */

import assert from "node:assert/strict";
import { conditionAt, gapInSamples, isLocked, lastIndex, seconds, termOf } from "./recording.mjs";

/** Selects one moment after another, and returns what the page shows. It runs in the page. */
function readPanels() {
  const { recording, lanes } = app, { events, peers } = recording.run;
  const sample = (list, all, some) => list.filter((_, n) => list.length <= all || n % Math.ceil(list.length / some) === 0);
  const kinds = Object.groupBy(recording.moments, (m) => (m.event !== undefined ? "events" : m.kind === "field" ? "fields" : m.message ? "messages" : "others"));
  const moments = [sample(kinds.events ?? [], 300, 120), ...[kinds.fields, kinds.messages, kinds.others].map((list) => sample(list ?? [], 20, 20))].flat();
  const own = Object.groupBy(events.keys(), (n) => events[n].server);
  const texts = (parent, selector) => [...parent.querySelectorAll(selector)].map((element) => element.textContent);
  const cells = (row) => [...row.cells].map(({ className, textContent, title, firstChild }) => (
    { kinds: className.split(" "), text: textContent, title, was: firstChild?.className === "was" ? firstChild.textContent : "" }));
  const written = (draw) => {
    const all = [];
    draw((text) => all.push(text));
    return all.join(" ");
  };
  const label = (draw, row) => written((name) => lanes[draw].call({ __proto__: lanes, name }, { y: 0, h: 50, ...row }));
  return moments.map((moment) => {
    app.stop(moment);
    drawState(app);
    drawLogs(app);
    const { members } = app.group, cursor = app.cursorEvent(recording);
    const grid = $("logs").hidden ? [] : [...$("logs").querySelectorAll("tr")];
    return {
      t: app.t, server: peers[app.server], status: app.status, event: moment.event === undefined ? undefined : events[moment.event],
      counts: members.map((s) => (own[s]?.findLastIndex((n) => n <= cursor) ?? -1) + 1),
      title: $("state").querySelector("small").textContent, notes: texts($("state"), "p"), facts: [...$("state").querySelectorAll("table > tr")].map(cells),
      logNotes: texts($("logs"), "small, p"), grid: grid.map(cells), dots: grid.map((row) => [...row.cells].map((cell) => !!cell.querySelector(".applied"))),
      lanes: members.map((server) => label("drawServerName", { server, name: "S0" })), group: label("drawGroupName", { group: app.group }),
      ring: members.map((s) => written((fillText) => drawNode(new Proxy({}, { get: (_, name) => (name === "fillText" ? fillText : () => {}) }), app, s, cursor, [0, 0]))),
      flying: underWay(recording, app.t).filter((m) => !m.sign && members.includes(m.reply ? m.from : m.to)).length,
    };
  });
}

const entry = (state, index, none) => (index ? `T${termOf(state, index)}:i${index}` : none);
const who = (id) => (id < 0 ? "–" : `S${id}`);
const ROWS = {
  role: (state) => state.role,
  term: (state) => `T${state.term}`,
  vote: (state) => who(state.vote),
  leader: (state) => who(state.leader),
  "log ends": (state) => entry(state, lastIndex(state), "empty"),
  snapshot: (state) => entry(state, state.base, "–"),
  commit: (state) => `i${state.commit}`,
  applied: (state) => `i${state.applied}`,
  "match/next": (state) => state.followers.map(([id, next, match]) => `S${id} ${match}/${next}`).join(", "),
};
const SAVED = ["term", "vote", "log ends", "snapshot"];

/** The reference's fields are read after each of its steps, so they are a second witness of its memory. */
const FIELDS = {
  current_term: (state) => `T${state.term}`,
  role: (state) => state.role[0].toUpperCase() + state.role.slice(1),
  voted_for: (state) => (state.vote < 0 ? "None" : `Some(S${state.vote})`),
  commit_index: (state) => `i${state.commit}`,
  last_applied: (state) => `i${state.applied}`,
};

function checkAgainstFields(server, state, t) {
  if (gapInSamples(server, t) < t) return;
  const matches = state.followers.map(([id, , match]) => [`role.followers[S${id}].match_index`, () => `i${match}`]);
  for (const [name, show] of [...Object.entries(FIELDS), ...matches]) {
    const changes = server.fields.find((field) => field.name === name)?.changes ?? [], n = changes.findLastIndex(({ at }) => at <= t);
    if (changes[n]?.value && !(changes[n + 1]?.after <= t)) assert.equal(show(state), changes[n].value.split(" ")[0], `${server.name}'s ${name} at ${t}`);
  }
}

/** Checks the words that date a server's state, and returns the state that they stand for. */
function stateFor(words, server, count, t) {
  const now = server.history[count], later = server.history.slice(count + 1).filter(({ starts }) => starts === now.starts);
  if (words.includes("not recorded")) return assert.ok(!now.isRead, "a state was recorded");
  const { gaps, calls } = server.group.run;
  assert.ok(now.isRead || !gaps.some((gap) => gap.includes("only its faults")) || t >= calls[0]?.request.sent, "nothing was recorded yet");
  if (server.isDerived) return now.memory;

  const [, when, time] = words.match(/(last|next) seen at ([\d.]+) s/) ?? [], at = Math.round(time * 1e6);
  if (when === "next") {
    const next = later.find(({ memory }) => memory !== now.memory);
    assert.equal(next.seen, at);
    // The fields, once the step at the cursor has ended, must confirm that this is not the result of a later step.
    checkAgainstFields(server, next.memory, Math.min(at, t + 100));
    return next.memory;
  }
  if (when === "last") {
    assert.ok(now.seen <= at && at <= t && !isLocked(server, at), `${server.name} was not seen at ${at}`);
    if (conditionAt(server, at).memory === now.memory) checkAgainstFields(server, now.memory, at);
    return now.memory;
  }
  assert.ok(!isLocked(server, t), `${server.name} cannot be read`);
  assert.ok(!(now.disk?.term > now.memory.term && now.save.at > now.seen), `${server.name} has saved a newer term`);
  if (now.up && later[0]?.at !== t) checkAgainstFields(server, now.memory, t);
  return now.memory;
}

function checkState({ t, title, facts, notes }, server, count) {
  const now = server.history[count], { run, isRaft } = server.group;
  assert.equal(title.startsWith("is down"), !now.up && title !== "has no view");
  if (title === "has no view") assert.ok(!server.events.some(({ what }) => what.state));
  const state = isRaft && title !== "has no view" && stateFor(title, server, count, t);
  assert.equal(facts.length > 0, !!state);
  const isCurrent = !title.includes(" seen at ");
  for (const [{ text: name }, memory, disk] of facts) {
    const show = ROWS[name], before = title.includes("next seen") ? now.memory : now.former;
    assert.equal(memory.text, memory.was + show(state), name);
    if (memory.was) assert.ok(memory.was === show(before) && memory.was !== show(state) && (now.seen === t || before === now.memory), `${name} has not just changed`);
    const saved = now.disk && !server.isDerived && SAVED.includes(name) ? show(now.disk) : "";
    if (disk) assert.equal(disk.text, saved + (saved && isCurrent && saved !== show(state) ? " (differs)" : ""), name);
  }

  const arrivals = run.calls.filter(({ to }) => to === server.id).flatMap(({ from, request, copies = [] }) => [request.arrived, ...copies].map((at) => ({ from, at })));
  const last = Math.max(...arrivals.filter(({ at }) => at <= t).map(({ at }) => at));
  const isLastRequest = (note) => {
    const [, amount, unit, from] = note.match(/^Last request: ([\d.]+) (µs|ms|s) ago, from (.*)\.$/) ?? [];
    const isSender = (arrival) => arrival.at === last && from.endsWith(run.peers[arrival.from]);
    return !!from && Math.abs(amount * { µs: 1, ms: 1e3, s: 1e6 }[unit] - (t - last)) <= (t - last) / 20 && arrivals.some(isSender);
  };
  const lock = server.events.find(({ at, what }) => at <= t && t <= what.closed?.until);
  const truths = [
    "Its real state may be newer. Implement Raft::view to see that, and its log.",
    !now.disk && "The contents of its disk at this moment are not known.",
    now.save && `Last saved ${now.save.bytes.toLocaleString("en")} bytes at ${seconds(now.save.at)}.`,
    last < 0 && "No request to it has been recorded yet.",
    lock && `Raft::view has found its lock held since ${seconds(lock.at)}.`,
  ];
  assert.deepEqual(notes.filter((note) => !truths.includes(note) && !isLastRequest(note)), []);
}

function checkLogs({ t, server: selected, counts, logNotes, grid: [head, ...rows], dots: [, ...dots] }, { servers }) {
  if (!head) return;
  const dating = (id) => logNotes.join(" ").match(new RegExp(`S${id}: .*?(?: s|moment)\\.`))?.[0] ?? "";
  const shown = servers.filter(({ id }) => rows.some(([{ text }]) => text.match(/^S\d+/)?.[0] === `S${id}`));
  const logs = new Map(shown.map((server) => [server.id, stateFor(dating(server.id), server, counts[server.id], t)]));
  const all = [...logs.values()].filter(Boolean), top = Math.max(0, ...all.map(lastIndex));
  const termsAt = (index) => new Set(all.map((log) => termOf(log, index)).filter(Boolean));
  const conflict = Array.from({ length: top + 1 }, (_, index) => index).find((index) => termsAt(index).size > 1);

  const own = logs.get(servers.find(({ name }) => name === selected).id);
  const differences = [...logs].filter(([, log]) => own && log).flatMap(([id, log]) => {
    const differs = (index) => [own, log].filter((it) => index > lastIndex(it)).length === 1 || !!(termOf(own, index) - termOf(log, index));
    const index = Array.from({ length: top }, (_, n) => n + 1).find(differs);
    return index ? { index, words: `S${id} i${index}${index <= Math.max(own.base, log.base) ? " or earlier" : ""}` } : [];
  });
  const stated = logNotes.find((note) => note.includes(" first differs ")) ?? "";
  const places = [...stated.matchAll(/from (.*?) at (.*?)[;.]/g)].flatMap(([, names, place]) => names.split(", ").map((name) => `${name} ${place}`));
  assert.deepEqual(places.sort(), differences.map(({ words }) => words).sort());

  const isTrue = (note) => note === stated || note === `${seconds(t)}${conflict ? `, first conflict at i${conflict}` : ""}` || note.startsWith("Number and colour")
    || (note === "All logs are empty." && !top) || note === shown.map(({ id }) => dating(id)).filter(Boolean).join(" ");
  assert.deepEqual(logNotes.filter((note) => !isTrue(note)), [], `the first conflict is at i${conflict}`);
  const columns = head.map(({ text }) => Number(text));
  for (const index of [conflict, top, ...differences.map(({ index }) => index)].filter(Boolean)) assert.ok(columns.includes(index), `i${index} is not shown`);
  columns.forEach((index, n) => assert.ok(!index || index === columns[n - 1] + 1 || head[n - 1].text === "…", "a gap is not marked"));

  const leader = logs.get(Number(head.at(-1).text.match(/^S(\d+)'s match/)?.[1]));
  assert.ok(head.at(-1).text.includes("match") ? leader?.role === "leader" : true, "the column match/next names no leader");
  let id;
  rows.forEach((row, r) => {
    const isDisk = row[0].text === "on its disk";
    if (!isDisk) id = Number(row[0].text.match(/\d+/));
    const { up, disk } = servers[id].history[counts[id]], log = isDisk ? disk : logs.get(id);
    if (!log) return;
    if (!isDisk) {
      assert.equal(row[0].text.replace("?", ""), `S${id}${up ? { leader: "●", candidate: "◐", follower: "○" }[log.role] : "✝"} T${log.term}`);
      const [, next, match] = leader?.followers.find(([follower]) => follower === id) ?? [];
      if (leader) assert.equal(row[head.length - 1]?.text, next === undefined ? undefined : `${match}/${next}`);
      const differs = !!disk && String([disk.base, disk.terms.slice(disk.base + 1)]) !== String([log.base, log.terms.slice(log.base + 1)]);
      assert.equal(rows[r + 1]?.[0].text === "on its disk", differs);
    }
    columns.forEach((index, n) => {
      if (!index) return;
      const { text, kinds, title } = row[n], term = termOf(log, index), isEntry = !!term && index > log.base;
      assert.deepEqual([text, kinds.includes("snap")], [String((isDisk && !isEntry ? "" : term) ?? ""), index <= log.base]);
      if (isDisk || !isEntry) return;
      const rivals = all.filter((other) => (termOf(other, index) ?? term) !== term);
      const isBroken = index <= log.commit && rivals.some(({ commit }) => index <= commit);
      const marks = [...["committed", "broken", "clash"].map((kind) => kinds.includes(kind)), dots[r][n]];
      assert.deepEqual(marks, [index <= log.commit, isBroken, rivals.length > 0 && !isBroken, index <= log.applied], `S${id} at i${index}`);
      const [, other, theirs] = title.match(/S(\d+) has T(\d+) here/) ?? [];
      if (title) assert.equal(termOf(logs.get(Number(other)), index), Number(theirs));
    });
  });
}

/** Checks the labels beside the lanes and in the ring. */
function checkLabels({ t, counts, lanes, ring, group, flying, logNotes }, { run, servers, isRaft }) {
  const conditions = servers.map(({ history }, id) => history[counts[id]]);
  assert.ok(group.endsWith(` ${conditions.filter(({ up }) => up).length}/${servers.length} up`), group);
  const legs = run.calls.flatMap(({ request, reply, copies = [] }) => [request, reply, ...copies.map((arrived) => ({ ...request, arrived }))]);
  assert.equal(flying, legs.filter((leg) => leg?.sent <= t && t < leg.arrived).length);
  for (const server of servers) {
    const { id, isDerived, history } = server, { up, memory } = conditions[id];
    assert.deepEqual([lanes[id].endsWith("down"), ring[id].endsWith("down")], [!up, !up]);
    if (!up || !isRaft || lanes[id] === `S${id}`) continue;
    if (lanes[id].endsWith("not seen")) {
      assert.match(ring[id], /\?$/);
      continue;
    }
    assert.ok(isDerived || !isLocked(server, t), `${server.name} cannot be read`);
    const state = logNotes.some((note) => note.includes(`S${id}: next seen`)) ? history.slice(counts[id]).find((later) => later.memory !== memory).memory : memory;
    const role = { leader: "● leads", candidate: "◐ asks", follower: "○ follows" }[state.role];
    assert.equal(lanes[id], `S${id} ${role} T${state.term} ${isDerived ? "(derived)" : `i${lastIndex(state)} c${state.commit}`}`);
    assert.equal(ring[id], `S${id} ${isDerived ? "≈" : ""}T${state.term} ${role.replace(" follows", "")}`);
  }
}

/** Checks the status line of a change of state, and of a start. */
function checkSentence({ status, event }, { history }, count) {
  const { memory, former, starts } = history[count];
  if (event?.what === "started") assert.equal(status.includes("restarts"), starts > 1);
  if (!event?.what.state) return;
  const truths = [
    `T${memory.term}`, { leader: "leads", candidate: "asks for votes", follower: "follows" }[memory.role],
    memory.leader < 0 ? "knows no leader" : `its leader is S${memory.leader}`, memory.vote < 0 ? "no vote" : `vote for S${memory.vote}`,
    `snapshot up to ${entry(memory, memory.base)}`, `log to ${entry(memory, lastIndex(memory))}`,
    lastIndex(memory) < lastIndex(former) && `log cut after i${lastIndex(memory)}`, `commit i${memory.commit}`, `applied i${memory.applied}`,
    memory.followers.length ? `match ${memory.followers.map(([id, , match]) => `S${id}:${match}`).join(" ")}` : "has no followers",
  ];
  assert.deepEqual(status.replace(/^\S+ s +\S+ | \(derived\)$/g, "").split(", ").filter((part) => !truths.includes(part)), []);
}

/** Fails with the first false statement of each kind. */
export async function checkPanels(tab, { servers }) {
  const wrong = new Map();
  // One string is much faster to transfer than many objects.
  for (const shown of JSON.parse(await tab.evaluate(`JSON.stringify((${readPanels})())`))) {
    const server = servers.find(({ name }) => name === shown.server), count = shown.counts[server.id];
    const checks = {
      state: () => checkState(shown, server, count), logs: () => checkLogs(shown, server.group),
      labels: () => checkLabels(shown, server.group), status: () => checkSentence(shown, server, count),
    };
    for (const [panel, check] of Object.entries(checks)) {
      try {
        check();
      } catch (error) {
        const kind = `${panel} ${error.stack.match(/panels\.mjs:\d+/)}`;
        if (!wrong.has(kind)) wrong.set(kind, `${panel}, at "${shown.status.slice(0, 70)}": ${error.message.replace(/\s+/g, " ")} ${JSON.stringify(error.actual) ?? error.stack}`);
      }
    }
  }
  assert.ok(!wrong.size, [...wrong.values()].join("\n"));
}

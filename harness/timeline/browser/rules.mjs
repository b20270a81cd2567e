// Checks every tick in the *rules* tab, by searching the recording for a counterexample.

/* global app */

import assert from "node:assert/strict";
import { conditionAt, contentsOf, holds, lastIndex, termOf } from "./recording.mjs";

const range = (from, to) => Array.from({ length: Math.max(0, to - from + 1) }, (_, n) => from + n);
const isElection = ({ old, now }) => now.role === "leader" && (old.role !== "leader" || old.term !== now.term);
const isLeadersCommit = ({ old, now }) => now.role === "leader" && now.commit > old.commit && now.commit > now.base;
const stores = ({ memory, disk }, index, term) => holds(memory, index, term) || holds(disk, index, term);
const isMajority = (some, all) => 2 * some.length > all.length;

/** Returns whether two pairs have the same key and different values. */
const disagree = (pairs) => [...Map.groupBy(pairs, ([key]) => key).values()].some((same) => same.some(([, value]) => value !== same[0][1]));

/** Returns what the rules look at in a group: its changes of state with everyone's condition, its applies and its calls. */
function factsOf({ run, servers }) {
  const counts = servers.map(() => 0), changes = [], applies = [], lastApplied = [];
  for (const { server, what } of run.events.filter(({ server }) => servers[server])) {
    const before = servers[server].history[counts[server]++];
    const all = () => servers.map(({ history }, id) => history[counts[id]]);
    const isRestored = before.starts > 1 && !before.isRead;
    if (what.state) changes.push({ server, by: what.state, old: before.memory, now: all()[server].memory, all: all(), isRestored });
    if (what.applied) applies.push({ ...what.applied, previous: lastApplied[server] });
    if (what === "started" || what.applied) lastApplied[server] = what.applied?.index;
    if (what.installed) lastApplied[server] = Math.max(lastApplied[server] ?? 0, what.installed.index);
  }
  const calls = (method) => run.calls.filter((call) => run.methods[call.method].endsWith(method) && servers[call.from]).map((call) => (
    { ...call, asked: contentsOf(run, call.request) ?? {}, told: (call.reply && contentsOf(run, call.reply)) ?? {} }));
  const requests = calls("RequestVote").filter(({ asked }) => asked.term && !asked.pre_vote && !asked.pre);
  const grants = requests.filter(({ told }) => told.vote_granted ?? told.granted);
  const accepted = calls("AppendEntries").filter(({ told }) => told.success || told.outcome === "Accepted");
  return { servers, changes, applies, requests, grants, accepted };
}

/** For each rule that can have a tick, a part of its text and whether a group has broken it. */
const IS_BROKEN = {
  "at most one leader": ({ changes }) => disagree(changes.filter(isElection).map(({ now, server }) => [now.term, server])),
  "a leader only appends": ({ changes }) => changes.some(({ old, now, by }) => by.log && old.role === "leader" && now.role === "leader"
    && old.term === now.term && range(now.base, lastIndex(old)).some((i) => termOf(old, i) !== termOf(now, i))),
  "logs with the same entry": ({ changes }) => disagree(changes.flatMap(({ now, by }) => (
    range((by.log?.[0] ?? Infinity) + 1, lastIndex(now)).map((i) => [`${i} ${termOf(now, i)}`, termOf(now, i - 1)])))),
  "a new leader has all entries": ({ changes }) => changes.some((election, n) => isElection(election) && changes.slice(0, n).some(({ by, now }) => (
    by.commit && now.term < election.now.term && termOf(now, now.commit) && !holds(election.now, now.commit, termOf(now, now.commit))))),
  "all servers apply the same": ({ applies }) => disagree(applies.map(({ index, term, command }) => [index, `${term} ${command}`])),
  "do not go back": ({ changes }) => changes.some(({ old, now }) => now.term < old.term || now.commit < old.commit),
  "one vote in a term": ({ requests, grants }) => disagree([
    ...requests.map(({ from, asked }) => [`${from} ${asked.term}`, from]), ...grants.map(({ from, to, asked }) => [`${to} ${asked.term}`, from])]),
  "a leader has a majority": ({ changes, grants, servers }) => changes.filter(isElection).some(({ server, now }) => (
    !isMajority(servers.filter(({ id }) => id === server || grants.some(({ from, to, asked }) => from === server && to === id && asked.term === now.term)), servers))),
  "while a server campaigns": ({ changes }) => changes.some(({ old, now, all, isRestored }) => {
    const candidate = all[now.vote]?.memory;
    if (isRestored || (old.vote === now.vote && old.term === now.term) || candidate?.role !== "candidate" || candidate.term !== now.term) return false;
    return (now.terms.at(-1) - candidate.terms.at(-1) || lastIndex(now) - lastIndex(candidate)) > 0;
  }),
  "an entry is on a majority": ({ changes }) => changes.filter(isLeadersCommit).some(({ now, all }) => (
    !isMajority(all.filter((server) => stores(server, now.commit, termOf(now, now.commit))), all))),
  "only of entries from its own term": ({ changes }) => changes.filter(isLeadersCommit).some(({ now }) => termOf(now, now.commit) < now.term),
  "saved before a reply": ({ servers, grants, accepted }) => {
    const lacks = (has) => (call) => {
      const { disk } = conditionAt(servers[call.to], call.reply.sent);
      return !disk || disk.term < call.asked.term || (disk.term === call.asked.term && !has(disk, call));
    };
    const hasEntries = (disk, { asked: { entries = [], prev, prev_log = prev } }) => !entries.length || holds(disk, prev_log.index + entries.length, entries.at(-1).term);
    return grants.some(lacks((disk, { from }) => disk.vote === from)) || accepted.some(lacks(hasEntries));
  },
  "applies each index once": ({ applies }) => applies.some(({ index, previous }) => previous !== undefined && index !== previous + 1),
  "a new matchIndex": ({ changes }) => changes.some(({ old, now, all }) => now.role === "leader" && now.followers.some(([id, , match]) => {
    const isNew = !old.followers.some(([other, , before]) => other === id && before === match);
    return isNew && match >= now.base && all[id].memory.term <= now.term && !stores(all[id], match, termOf(now, match));
  })),
  "a snapshot replaces": ({ changes }) => changes.some(({ old, now, by }) => by.base && (now.base < old.base
    || (termOf(old, now.base) === termOf(now, now.base) && lastIndex(now) < lastIndex(old)))),
  "each operation appears": (_, { operations }) => operations.some(({ from, to, point }) => to !== undefined && !(from <= point && point <= to)),
};

/** The rules that some of the stored runs are known to break. */
const COUNTEREXAMPLES = {
  "second-vote": ["at most one leader", "one vote in a term", "saved before a reply"],
  "figure-8": ["a new leader has all entries", "all servers apply the same", "only of entries from its own term"],
  "match-index": ["an entry is on a majority", "a new matchIndex"],
  "stale-read": ["each operation appears"],
};

/** Returns the rules that the recording shows to be broken. */
function brokenRules({ run, groups }) {
  const facts = groups.filter(({ isRaft }) => isRaft).map(factsOf);
  return Object.keys(IS_BROKEN).filter((rule) => facts.some((group) => IS_BROKEN[rule](group, run)));
}

export async function checkRules(tab, recording) {
  if (await tab.isHidden("[data-tab=rules]")) return;
  const rows = await tab.evaluate(() => {
    app.openTab("rules");
    app.draw();
    return [...document.querySelectorAll("#rules li")].map((row) => row.textContent);
  });
  const ticked = rows.filter((row) => row.startsWith("✓"));
  assert.deepEqual(brokenRules(recording).filter((rule) => ticked.some((row) => row.includes(rule))), [], "a broken rule has a tick");
  assert.deepEqual(ticked.filter((row) => !Object.keys(IS_BROKEN).some((rule) => row.includes(rule))), [], "this test cannot check a tick");

  // A search that can find nothing would confirm any tick.
  const known = COUNTEREXAMPLES[recording.name] ?? [];
  assert.deepEqual(known.filter((rule) => !brokenRules(recording).includes(rule)), [], "a known counterexample is overlooked");

  // The violations themselves are validated by `make truth` and `make false-positives`.
  const findings = [recording.story, ...recording.story.groups ?? []].flatMap((story) => story?.findings ?? []);
  assert.deepEqual(findings.filter(({ text }) => !rows.some((row) => row.endsWith(text))), []);

  const runs = recording.groups.map(({ run }) => run), events = runs.flatMap(({ events }) => events.map(({ what }) => what));
  const never = (has) => !events.some((what) => what.state && has(what.state));
  const reasons = {
    "needs Raft::view": runs.some(({ derived }) => derived),
    "a lock hid a server's state": events.some(({ closed }) => closed),
    "the fields of the messages are not recognized": [recording.story, ...recording.story.groups ?? []].some((story) => story && !story.has_known_messages),
    "no leader": never(({ role }) => role === "leader"),
    "no votes": never(({ vote }) => vote >= 0),
    "only one term": never(({ term }) => term > 1),
    "no entries": never(({ log }) => log?.[1].length),
    "nothing is committed": never(({ commit }) => commit),
    "nothing is applied": !events.some(({ applied }) => applied),
    "Raft::view shows no followers": never(({ followers }) => followers?.length),
    "no save could be read": !events.some(({ saved }) => saved?.disk),
    "some saves were not read": events.some(({ saved }) => saved && !saved.disk),
    "no log is compacted": never(({ base }) => base?.[0]),
    "no clients": !recording.run.operations.length,
    "no valid order of the operations is known": recording.run.operations.some(({ mark, point }) => mark || point === undefined),
    "nothing is checked after kill": events.includes("killed"),
    "no rules were checked": recording.run.gaps.some((gap) => gap.includes("no rules were checked")),
    "an extension of Raft may break it": runs.some(({ extensions }) => extensions),
  };
  const isTrue = (row) => Object.entries(reasons).some(([reason, holds]) => holds && row.endsWith(`: ${reason}`));
  assert.deepEqual(rows.filter((row) => row.startsWith("–") && !isTrue(row)), []);
}

// Writes variants of the recorded runs, for cases that no test produces quickly: `node variants.mjs <folder>`.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";

const read = (name) => JSON.parse(readFileSync(new URL(`runs/${name}.json`, import.meta.url), "utf8"));
const write = (name, run) => writeFileSync(join(process.argv[2], `${name}.json`), JSON.stringify(run));

/// Repeats a run until it has at least this many requests and replies.
function repeated(run, messages) {
  const times = Math.ceil(messages / (run.calls.length + run.calls.filter((call) => call.reply).length));
  const shifted = (list, move) => [...Array(times).keys()].flatMap((n) => list.map((item) => move(item, n * run.end)));
  const leg = (m, by) => m && { ...m, sent: m.sent + by, arrived: m.arrived && m.arrived + by };
  return {
    ...run, end: run.end * times, verdict: null, risk: undefined,
    events: shifted(run.events, (event, by) => ({ ...event, at: event.at + by })),
    checks: shifted(run.checks, (check, by) => ({ ...check, from: check.from + by, to: check.to + by })),
    calls: shifted(run.calls, (call, by) => ({
      ...call, request: leg(call.request, by), reply: leg(call.reply, by), copies: call.copies?.map((at) => at + by),
    })),
  };
}

/// Adds servers that have the same events as S0, and no messages.
function widened(run, servers) {
  const added = [...Array(servers).keys()].slice(run.servers);
  run.peers.splice(run.servers, 0, ...added.map((server) => `S${server}`));
  for (const call of run.calls) if (call.from >= run.servers) call.from += added.length;
  const events = run.events.flatMap((event) => (event.server === 0 ? [0, ...added].map((server) => ({ ...event, server })) : event));
  return { ...run, servers, events };
}

/// Makes the operation that does not fit last 1 ms, and the test notice it much later.
function withShortCulprit(run) {
  const culprit = run.operations.find((op) => op.mark === "culprit");
  culprit.from = culprit.to - 1000;
  run.verdict.at = run.end += 8e6;
  return run;
}

/// Makes each of the two tasks that hold a lock wait for the other's.
function withCycle(run) {
  const [one, other] = run.waiting.filter((task) => task.holds?.length);
  [one.wants, other.wants] = [other.holds[0], one.holds[0]];
  return run;
}

/// Leaves out what a long run does not record: all but its faults and its end, where each server's state is read anew.
function partial(run) {
  const begins = run.calls[run.calls.length >> 1].request.sent;
  const events = run.events.flatMap((event) => {
    const { at, what } = event;
    if (what.saved) return [];
    return at >= begins || typeof what === "string" || what.link || what.fault ? event : what.state ? { ...event, at: begins } : [];
  });
  const gap = "This run is long, so only its faults and its end were recorded, and no rules were checked. LAB_TRACE=always records all of it.";
  return { ...run, gaps: [gap], events: events.sort((a, b) => a.at - b.at), calls: run.calls.slice(run.calls.length >> 1) };
}

/// Gives each server long fields of Raft, and after those the fields of a key/value service.
function withServiceFields(run) {
  const bytes = `[${Array(60).fill(255).join(", ")}]`;
  const values = { snapshot: bytes, "log.entries": bytes, "service.last_seq[1]": "7", 'service.data["k"]': '"value"' };
  const changes = (value) => [{ after: 0, at: 0, term: 0, value: "()" }, { after: 5e5, at: 5e5, term: 1, value }];
  const fields = run.peers.slice(0, run.servers).flatMap((node) => Object.entries(values).map(([name, value]) => ({ node, name, changes: changes(value) })));
  return { ...run, fields };
}

/// Makes the first eight operations part of the contradiction, which is more than the report's events have room for.
function withOldEvidence(run) {
  return { ...run, operations: run.operations.map((operation, n) => (n < 8 ? { ...operation, mark: "against" } : operation)) };
}

write("old-evidence", withOldEvidence(read("executed-twice")));
write("service-fields", withServiceFields(read("executed-twice")));
write("partial", partial(read("stale-read")));
write("deadlock", withCycle(read("deadlock")));
const vote = read("vote-lost-in-a-crash");
write("long", repeated(vote, 10_000));
write("longest", repeated({ ...vote, events: vote.events.filter(({ what }) => what === "started" || what.state?.role) }, 100_000));
write("derived", { ...vote, derived: [0, 1, 2], risk: undefined });
write("nine-servers", { ...widened(withShortCulprit(read("executed-twice")), 9), risk: vote.risk });

/// Returns two rounds of two-phase commit, in which S2 crashes between its vote and the decision. Nothing in it is Raft's.
function twoPhaseCommit() {
  const run = {
    version: 2, test: "commit::a_participant_crashes", title: "a participant crashes", seed: "0x1", servers: 3, end: 30e3,
    peers: ["S0", "S1", "S2", "C0"], methods: ["Coordinator.Transfer", "Participant.Vote", "Participant.AppendDecision"],
    events: [0, 1, 2].map((server) => ({ at: 0, server, what: "started" })), calls: [], contents: [], operations: [],
  };
  const leg = (sent, content) => ({ sent, arrived: sent + 900, bytes: 20, content: run.contents.push(JSON.stringify(content)) - 1 });
  const call = (from, to, method, sent, request, replied, reply) => run.calls.push({ from, to, method, request: leg(sent, request), reply: leg(replied, reply) });
  for (const [id, at] of [[1, 2e3], [2, 16e3]]) {
    call(3, 0, 0, at, { amount: 5 }, at + 8e3, { committed: true });
    for (const server of [1, 2]) {
      call(0, server, 1, at + 700 + 300 * server, { id }, at + 2e3 + 300 * server, { yes: true });
      call(0, server, 2, at + 4e3 + 300 * server, { id }, at + 6e3 + 300 * server, {});
      run.events.push({ at: at + 2e3 + 200 * server, server, what: { saved: { bytes: 16, snapshot: 0 } } });
    }
    run.events.push({ at: at + 4e3, server: 0, what: { log: { topic: "vote", text: `all have voted for ${id}` } } });
    run.operations.push({ client: "C0", key: "a", call: "transfer 5", answer: "committed", from: at, to: at + 9e3, mark: id > 1 ? "culprit" : "against" });
  }
  run.events.push({ at: 19.5e3, server: 2, what: "crashed" }, { at: 20.5e3, server: 2, what: "started" });
  run.events.sort((a, b) => a.at - b.at);
  run.verdict = { kind: "safety", title: "money is lost", expected: "all commit", observed: "S2 has not committed 2", hint: "", rerun: "cargo test", at: 28e3 };
  return run;
}

/// Returns eight groups, of which only G3 has the failure of this run, and twelve shards that move between them.
function sharded(run) {
  const quiet = { ...run, verdict: null, risk: undefined, checks: [], waiting: [] };
  const until = run.end / 2;
  const early = { ...quiet, events: run.events.filter(({ at }) => at < until), calls: run.calls.filter(({ request }) => request.sent < until) };
  const member = { name: "member", server: 1, spans: [{ from: 0, to: until, label: "learner" }, { from: until, label: "voter" }] };
  const groups = [1, 2, 3, 4, 5, 6, 7, 8].map((n) => ({ name: `G${n}`, run: n === 3 ? { ...run, tracks: [member] } : early }));
  const tracks = [...Array(12).keys()].map((n) => {
    const at = Math.round((run.end * (n + 1)) / 14), owner = `G${(n % 7) + 2}`;
    return { name: `shard ${n}`, spans: [{ from: 0, to: at, label: "G1" }, { from: at + 9e4, label: owner }], markers: [{ at, text: `frozen for ${owner}` }] };
  });
  const operations = [...Array(100).keys()].map((n) => ({ client: `C${n}`, key: "a", call: "get a", from: n * 8e4, to: n * 8e4 + 1e5 }));
  return { ...quiet, version: 2, verdict: run.verdict, servers: 0, peers: [], events: [], calls: [], groups, tracks, operations };
}

write("two-phase-commit", twoPhaseCommit());
write("eight-groups", sharded(vote));

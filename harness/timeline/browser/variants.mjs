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

const vote = read("vote-lost-in-a-crash");
write("long", repeated(vote, 10_000));
write("longest", repeated({ ...vote, events: vote.events.filter(({ what }) => what === "started" || what.state?.role) }, 100_000));
write("derived", { ...vote, derived: [0, 1, 2], risk: undefined });
write("nine-servers", { ...widened(withShortCulprit(read("executed-twice")), 9), risk: vote.risk });

// --- the tasks that were waiting when the run failed, and their locks ----------------------------------

/// Returns the waiting tasks that a verdict names. labrt describes each on a line of its own.
function blockedTasks(verdict) {
  const tasks = (verdict?.observed ?? "").split("\n").flatMap((line) => {
    const [, task, node, rest] = line.match(/task (#\d+.*?) \((\w+), spawned at .*?\) (.*)/) ?? [];
    const wait = rest?.match(/^waits at (?<at>\S+) for (?<what>.*)/) ?? rest?.match(/^has waited for (?<what>.*) since .*?, at (?<at>[^,]*)/);
    if (!wait) return [];
    const holds = [...rest.matchAll(/holds(?: the lock|,) taken at ([^,]*)/g)].map(([, at]) => `the lock taken at ${at}`);
    return [{ node, task, ...wait.groups, holds }];
  });
  // In a cycle, each task waits for a lock that the next one holds.
  tasks.forEach(({ what }, i) => what.startsWith("the lock taken") && tasks[(i + 1) % tasks.length].holds.push(what));
  return tasks;
}

function drawLocks({ recording }) {
  const { blocked, run } = recording;
  const others = (run.waiting ?? []).map((task) => ({ ...task, node: recording.name(task.server), holds: [] }))
    .filter(({ node, at }) => !blocked.some((task) => task.node === node && task.at === at));
  const table = make("table", "facts", make("tr", "", ...["task", "holds", "waits for", "at"].map((name) => make("th", "", name))));
  for (const { node, task, holds, what, at } of [...blocked, ...others]) {
    const cells = [`${node} ${task}`, holds.join(", "), what, at];
    table.append(make("tr", holds.length ? "holder" : "", ...cells.map((text) => make("td", "", text))));
  }
  $("locks").replaceChildren(table, make("p", "hint", "Tasks that were waiting when the run ended. An idle task normally waits for a condition variable or a message."));
}

/// Marks the periods in which a server held its lock, and the lines at which its tasks are deadlocked.
function drawHeldLocks(lanes, server, y) {
  const { c, view, recording } = lanes;
  const style = { colour: colours.bad, back: colours["bad-back"], rank: RANK.event };
  const lines = recording.blocked.filter((task) => task.node === recording.name(server) && task.holds.length);
  if (lines.length) {
    const x = view.x(recording.run.verdict.at) - 8;
    const text = lines.map(({ task, at }) => `${task} waits at ${at}`).join("; ");
    lanes.text(text, x, y, { ...style, size: 12, bold: true, align: "right", max: x - LEFT });
  }
  c.strokeStyle = colours.bad;
  for (const { from, to } of recording.states.tracks[server].locked) {
    const [a, b] = lanes.extent(from, to);
    if (b - a < 3) continue;
    c.strokeRect(a, y - 11, b - a, 22);
    lanes.text("lock held", (a + b) / 2, y, { ...style, align: "center", max: b - a - 8 });
  }
}

// --- the tasks that were waiting when the run failed, and their locks ----------------------------------

/// Returns the tasks that were waiting when the run ended, with a count for equal ones. Those that hold locks come first.
function waitingTasks(run) {
  const tasks = new Map();
  for (const task of run.waiting ?? []) {
    const key = JSON.stringify(task);
    tasks.set(key, { ...task, count: (tasks.get(key)?.count ?? 0) + 1 });
  }
  return [...tasks.values()].sort((a, b) => b.holds.length - a.holds.length);
}

/// Returns the tasks that hold a lock, if the run is stuck because of one. If the holder is unknown, returns a waiter.
function blockingTasks(run, tasks) {
  const holders = tasks.filter((task) => task.holds.length), { kind, at } = run.verdict ?? {};
  if (kind === "deadlock") return holders;
  const isStillBlocked = [run, ...(run.groups ?? []).map((group) => group.run)].some((part) => part.blocking_lock?.until >= at);
  if (!isStillBlocked || (kind !== "liveness" && kind !== "budget")) return [];
  const wanted = holders.filter(({ server, holds }) => tasks.some((other) => other.server === server && holds.includes(other.wants)));
  return wanted.length ? wanted : tasks.filter((task) => task.wants).slice(0, 1);
}

function describeTask({ server, holds, wants, what, at }, tasks) {
  const holders = tasks.filter((other) => other.server === server && other.holds.includes(wants)).map((other) => other.task);
  const wanted = wants ? `the lock taken at ${wants}${holders.length ? `, held by ${holders.join(" or ")}` : ""}` : what;
  return [...holds.map((line) => `holds the lock taken at ${line}`), `waits at ${at} for ${wanted}`];
}

/// Returns the waits that block a server, unless the holder of a lock explains them.
function unexplainedWaits({ blocked, stuck }) {
  return blocked.length ? [] : stuck;
}

function drawLocks({ recording }) {
  const stuck = unexplainedWaits(recording).map(({ at, text }) => make("li", "task holder", make("span", "who", `stuck since ${seconds(at)}`), make("div", "", text)));
  const list = make("ul", "list");
  for (const waiting of recording.waiting) {
    const { server, task, count, holds } = waiting, lines = describeTask(waiting, recording.waiting);
    const name = make("span", "who", `${recording.name(server)} ${task}${count > 1 ? ` ×${count}` : ""}`);
    list.append(make("li", holds.length ? "task holder" : "task", name, ...lines.map((line) => make("div", "", line))));
  }
  $("locks").replaceChildren(make("ul", "list", ...stuck), make("p", "hint", "All tasks that were waiting when the run ended. An idle task normally waits for a condition variable or a message."), list);
}

/// Marks the periods in which a server held its lock or was stuck, and the lines at which its tasks are deadlocked.
function drawHeldLocks(lanes, server, y) {
  const { c, view, recording } = lanes;
  const style = { colour: colours.bad, back: colours["bad-back"], rank: RANK.event };
  const lines = recording.blocked.filter((task) => task.server === server);
  if (lines.length) {
    const x = view.x(recording.run.verdict.at) - 8;
    const text = lines.map(({ task, at }) => `${task} waits at ${at}`).join("; ");
    lanes.text(text, x, y, { ...style, size: 12, bold: true, align: "right", max: x - LEFT });
  }
  c.strokeStyle = colours.bad;
  const wait = unexplainedWaits(recording).find((step) => step.server === server);
  const stuck = wait ? [{ from: wait.at, to: recording.end, text: `stuck since ${seconds(wait.at)}` }] : [];
  for (const { from, to, text = "lock held" } of [...stuck, ...recording.states.tracks[server].locked]) {
    const [a, b] = lanes.extent(from, to);
    if (b - a < 3) continue;
    c.strokeRect(a, y - 11, b - a, 22);
    lanes.text(text, (a + b) / 2, y, { ...style, align: "center", max: b - a - 8 });
  }
}

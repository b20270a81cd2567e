// --- text: the server at the cursor, and the selected message ------------------------------------------

function drawState(app) {
  const { recording, server } = app;
  const section = $("state");
  section.replaceChildren();
  const event = app.cursorEvent(recording);
  const { states } = recording;
  const title = make("h2", "", `${recording.name(server)} `);
  section.append(title);
  if (!recording.servers) return;
  if (!app.group.isRaft) {
    title.append(make("small", "", states.isUp(server, event) ? "is up" : "is down"));
    const { lines } = states.tracks[server];
    const before = partition(lines, (line) => line.event > event);
    for (const { at, text } of lines.slice(Math.max(0, before - 3), before)) section.append(make("div", "", `${seconds(at, 3)}  ${text}`));
  } else if (states.isDerived(server)) {
    title.append(make("small", "", `${states.isUp(server, event) ? "" : "is down; "}derived from its messages`));
    const seen = sight(app, recording, server);
    if (seen.kind !== "none") section.append(factsOf(seen, null, true));
    section.append(make("p", "hint", "Its real state may be newer. Implement Raft::view to see that, and its log."));
  } else if (!states.isKnown(server)) title.append(make("small", "", "has no view"));
  else {
    const seen = sight(app, recording, server);
    const when = describeSighting(seen);
    title.append(make("small", seen.isOutdated ? "outdated" : "", states.isUp(server, event) ? when : `is down; ${seen.kind === "current" ? "this was its last state" : when}`));
    const disk = states.hasDisk(server, event) ? states.at(server, event, "disk") : null;
    if (seen.kind !== "none") section.append(factsOf(seen, disk));
    if (seen.lockedSince) section.append(make("p", "hint", `Raft::view has found its lock held since ${seconds(seen.lockedSince)}.`));
    if (!disk) section.append(make("p", "hint", "The contents of its disk at this moment are not known."));
  }
  for (const track of recording.tracks.filter((track) => track.server === server)) {
    title.after(make("div", "", `${track.name}: ${recording.spanAt(track, app.t)?.label ?? "–"}`));
  }
  const saves = states.tracks[server].saves;
  const saved = saves[partition(saves, (s) => s.event > event) - 1];
  if (saved) section.append(make("p", "hint", `Last saved ${number(saved.bytes)} bytes at ${seconds(saved.at)}.`));
  section.append(make("p", "hint", heard(recording, server, app.t)));
}

function factsOf({ kind, state: now, before }, disk, isDerived = false) {
  const table = make("table", "facts");
  table.append(make("thead", "", make("tr", "", make("th", "", ""), make("th", "", isDerived ? "derived" : kind === "earlier" ? "last seen" : "in memory"), make("th", "", disk ? "on disk" : ""))));
  const who = (server) => (server < 0 ? "–" : `S${server}`);
  const end = (state) => {
    const { index, term } = lastOf(state);
    return index ? `T${term}:i${index}` : "empty";
  };
  const rows = [
    ["role", (s) => s.role, false], ["term", (s) => `T${s.term}`, true], ["vote", (s) => who(s.vote), true],
    ["leader", (s) => who(s.leader), false], ["log ends", end, true],
    ["snapshot", (s) => (s.base[0] ? `T${s.base[1]}:i${s.base[0]}` : "–"), true],
    ["commit", (s) => `i${s.commit}`, false], ["applied", (s) => `i${s.applied}`, false],
  ];
  for (const [name, show, kept] of rows) {
    const [old, value] = [show(before), show(now)];
    if (isDerived && name !== "role" && value === show(emptyState())) continue; // no message has revealed it
    const cell = make("td", old !== value ? "changed" : "");
    if (old !== value) cell.append(make("span", "was", old));
    cell.append(value);
    const stored = disk && kept ? show(disk) : "";
    const unsaved = disk && kept && kind === "current" && stored !== value;
    table.append(make("tr", "", make("th", "", name), cell, make("td", unsaved ? "unsaved" : "", stored + (unsaved ? " (differs)" : ""))));
  }
  if (now.role === "leader" && now.followers.length) {
    const cell = make("td", "", now.followers.map(([s, next, match]) => `S${s} ${match}/${next}`).join(", "));
    cell.colSpan = 2;
    table.append(make("tr", "", make("th", "", "match/next"), cell));
  }
  return table;
}

/// Describes when the server last received a request: the only visible sign of its election timer.
function heard(recording, server, t) {
  const last = lastHeard(recording, server, t);
  return last ? `Last request: ${span(t - last.at)} ago, from ${recording.name(last.from)}.` : "No request to it has been recorded yet.";
}

function lastHeard(recording, server, t) {
  const requests = recording.requestsTo(server);
  return requests[partition(requests, ({ at }) => at > t) - 1];
}

function drawMessage({ recording, call: n }) {
  const box = $("message"), call = recording.run.calls[n];
  box.hidden = !call;
  if (!call || box.dataset.call === String(n)) return; // keeps its scroll position
  box.dataset.call = n;
  box.replaceChildren(make("h2", "", `${recording.method(call)} `, make("small", "", `${recording.name(call.from)} to ${recording.name(call.to)}`)));
  const leg = (name, part) => {
    box.append(make("div", part?.fate ? "unusual" : "", make("b", "", `${name}: `), part ? describeLeg(part) : "none"));
    if (part) box.append(make("pre", "mono", pretty(recording.content(part))));
  };
  leg("request", call.request);
  if (call.copies?.length) box.append(make("div", "unusual", `a copy of the request arrived ${call.copies.map((at) => seconds(at)).join(", ")}`));
  leg("reply", call.reply);
}

function pretty(text) {
  if (text === undefined) return "(contents not recorded)";
  return text.replace(/"(\w+)":/g, "$1: ").replace(/,/g, ", ");
}

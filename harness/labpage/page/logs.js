// --- the logs at the cursor, as a grid ---------------------------------------------------------------

/// The width of an entry, and of everything else in a row.
const GRID = { cell: 25, rest: 200 };

/// Makes the panel as wide as the longest log of the run needs, so that its width does not change with the cursor.
function sizeLogs({ states }) {
  const known = states.tracks.filter((_, s) => states.isKnown(s));
  const longer = (most, { by }) => (by?.log ? Math.max(most, by.log[0] + by.log[1].length) : most);
  const longest = known.reduce((most, track) => track.memory.reduce(longer, most), 4);
  $("logs").hidden = !known.length;
  $("logs").style.flexBasis = `min(48%, ${GRID.rest + GRID.cell * longest}px)`;
}

/// Returns how many indexes fit side by side, if none is larger than `top`.
function columnsThatFit(top) {
  return Math.max(4, Math.floor(($("logs").offsetWidth - GRID.rest) / (top < 1000 ? GRID.cell : 32)));
}

function drawLogs(app) {
  const { recording } = app;
  const event = app.cursorEvent(recording);
  const section = $("logs");
  if (section.hidden) return;
  const { scrollLeft, scrollTop } = section, hadFocus = section.querySelector("button:focus");
  section.replaceChildren();
  const known = app.group.members.filter((s) => recording.states.isKnown(s));
  if (!known.length) return;
  section.append(make("h2", "", `logs${app.group.name && ` of ${app.group.name}`} at the cursor `, make("small", "", seconds(app.t))));
  const states = known.map((s) => ({
    s, up: recording.states.isUp(s, event), memory: recording.states.at(s, event),
    disk: recording.states.hasDisk(s, event) ? recording.states.at(s, event, "disk") : null,
  }));
  if (states.every((e) => lastOf(e.memory).index === 0)) section.append(make("p", "hint", "All logs are empty."));
  const columns = indexes(app, states);
  const table = make("table", "grid");
  const head = make("tr", "");
  head.append(make("th", "", ""));
  if (columns.hidden) head.append(make("th", "", "…"));
  columns.list.forEach((i) => head.append(make("th", "", String(i))));
  table.append(make("thead", "", head));
  const body = make("tbody");
  const leader = states.filter((e) => e.up && e.memory.role === "leader").sort((a, b) => b.memory.term - a.memory.term)[0];
  if (leader?.memory.followers.length) head.append(make("th", "", "match/next"));
  for (const entry of states) {
    const row = memoryRow(app, entry, columns, states);
    const [, next, match] = leader?.memory.followers.find(([s]) => s === entry.s - app.group.first) ?? [];
    if (next !== undefined) row.append(make("td", "", `${match}/${next}`));
    body.append(row);
    if (entry.disk && !sameLog(entry.disk, entry.memory)) body.append(diskRow(recording, entry, columns));
  }
  table.append(body);
  section.append(table);
  if (columns.hidden) section.append(make("p", "hint", `… stands for i1 to i${columns.list[0] - 1}${columns.same ? ", which are the same on all servers" : ""}.`));
  section.append(make("p", "hint", "Number and colour: the entry's term. Bar below: committed. Dot: applied. Dashed: differs from another log. Thick red: differs where both have committed."));
  section.scrollTo(scrollLeft, scrollTop);
  showRow(section, section.querySelector("tr:has([aria-pressed=true])"));
  if (hadFocus) section.querySelector("[aria-pressed=true]")?.focus();
}

/// Returns the indexes to show: those at the end of the logs, or around the one that the verdict names.
function indexes(app, states) {
  const lasts = states.map((e) => lastOf(e.memory).index);
  const top = Math.max(1, ...lasts);
  const room = columnsThatFit(top);
  let to = top;
  const named = app.story.subject.index;
  if (named !== null && named !== undefined && named <= top) to = Math.min(top, named + Math.floor(room / 3));
  const from = Math.max(1, to - room + 1);
  const list = [];
  for (let i = from; i <= to; i++) list.push(i);
  const same = from > 1 && states.every((e) => termAt(e.memory, from - 1) === undefined || termAt(e.memory, from - 1) === termAt(states[0].memory, from - 1));
  return { list, hidden: from > 1, same };
}

function sameLog(a, b) {
  return a.base[0] === b.base[0] && a.log.length === b.log.length && a.log.every((term, i) => term === b.log[i]);
}

function memoryRow(app, { s, up, memory }, columns, states) {
  const row = make("tr");
  const button = make("button", "", `S${s - app.group.first}`);
  button.setAttribute("aria-pressed", String(s === app.server));
  button.addEventListener("click", () => app.choose(s));
  const role = up ? { leader: "●", candidate: "◐", follower: "○" }[memory.role] : "✝";
  row.append(make("th", "", button, `${role} T${memory.term}`));
  if (columns.hidden) row.append(make("td", "", ""));
  for (const i of columns.list) {
    const term = termAt(memory, i);
    const td = make("td");
    if (i <= memory.base[0]) {
      td.className = "cell snap";
      td.textContent = i === memory.base[0] ? String(memory.base[1]) : "";
      td.title = `in the snapshot up to T${memory.base[1]}:i${memory.base[0]}`;
    } else if (term !== undefined) {
      fillCell(td, app.recording, term);
      td.classList.toggle("committed", i <= memory.commit);
      const other = states.find((e) => e.s !== s && termAt(e.memory, i) !== undefined && termAt(e.memory, i) !== term && i > e.memory.base[0]);
      if (other) {
        const rival = states.find((e) => e.s !== s && i <= e.memory.commit && termAt(e.memory, i) !== undefined && termAt(e.memory, i) !== term);
        td.classList.add(rival && i <= memory.commit ? "broken" : "clash");
        td.title = `${app.recording.name((rival ?? other).s)} has T${termAt((rival ?? other).memory, i)} here`;
      }
      if (i === app.story.subject.index) td.classList.add("named");
      if (i <= memory.applied) td.append(make("span", "applied"));
    }
    row.append(td);
  }
  return row;
}

function diskRow(recording, { disk }, columns) {
  const row = make("tr", "disk");
  row.append(make("th", "", "on its disk"));
  if (columns.hidden) row.append(make("td", "", ""));
  for (const i of columns.list) {
    const term = termAt(disk, i);
    const td = make("td");
    if (i <= disk.base[0]) td.className = "cell snap";
    else if (term !== undefined) fillCell(td, recording, term);
    row.append(td);
  }
  return row;
}

function fillCell(td, { terms }, term) {
  td.className = "cell";
  td.textContent = String(term);
  td.style.background = terms.colour(term);
  td.style.color = terms.ink(term);
}

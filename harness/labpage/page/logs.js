// --- the logs at the cursor, as a grid ---------------------------------------------------------------

/// The width of an entry, and of everything else in a row.
const GRID = { cell: 25, rest: 205 };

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
  const states = known.map((s) => {
    const seen = sight(app, recording, s), disk = recording.states.hasDisk(s, event) ? recording.states.at(s, event, "disk") : null;
    return { s, name: `S${s - app.group.first}`, up: recording.states.isUp(s, event), seen, memory: seen.state, disk };
  });
  const conflicts = firstConflicts(states), [conflict] = conflicts;
  section.append(make("h2", "", `logs${app.group.name && ` of ${app.group.name}`} `, make("small", "", `${seconds(app.t)}${conflict ? `, first conflict at i${conflict}` : ""}`)));
  const unseen = states.filter(({ seen }) => seen.kind !== "current");
  if (!unseen.length && states.every((e) => lastOf(e.memory).index === 0)) section.append(make("p", "hint", "All logs are empty."));
  const differences = firstDifferences(app.server, states), columns = indexes(app, states, conflicts, differences);
  const head = make("tr", "", make("th"), ...columns.map((i) => make("th", i ? "" : "gap", i ? String(i) : "…")));
  const body = make("tbody");
  const leaders = states.filter((e) => e.up && e.memory.role === "leader").sort((a, b) => b.memory.term - a.memory.term);
  const leader = leaders.find((e) => e.s === app.server) ?? leaders[0];
  if (leader?.memory.followers.length) head.append(make("th", "", `${leader.name}'s match/next`));
  for (const entry of states) {
    const row = memoryRow(app, entry, columns, states);
    const [, next, match] = leader?.memory.followers.find(([s]) => s === entry.s - app.group.first) ?? [];
    if (next !== undefined) row.append(make("td", "", `${match}/${next}`));
    body.append(row);
    if (entry.disk && !sameLog(entry.disk, entry.memory)) body.append(diskRow(recording, entry, columns));
  }
  section.append(make("table", "grid", make("thead", "", head), body));
  if (differences.length) section.append(make("p", "hint", describeDifferences(`S${app.server - app.group.first}`, differences)));
  if (unseen.length) section.append(make("p", "hint", unseen.map(({ name, seen }) => `${name}: ${describeSighting(seen)}.`).join(" ")));
  section.append(make("p", "hint", "Number and colour: the entry's term. Bar below: committed. Dot: applied. Dashed: differs from another log. Thick red: differs where both have committed."));
  section.scrollTo(scrollLeft, scrollTop);
  showRow(section, section.querySelector("tr:has([aria-pressed=true])"));
  if (hadFocus) section.querySelector("[aria-pressed=true]")?.focus();
}

/// Returns the first index at which two logs have different terms, if there is one.
function firstConflict(a, b) {
  const end = Math.min(lastOf(a).index, lastOf(b).index);
  for (let i = Math.max(1, a.base[0], b.base[0]); i <= end; i++) if (termAt(a, i) !== termAt(b, i)) return i;
}

/// Returns the first conflict of each pair of logs, in order.
function firstConflicts(states) {
  const conflicts = states.flatMap(({ memory: a }, n) => states.slice(n + 1).flatMap(({ memory: b }) => firstConflict(a, b) ?? []));
  return conflicts.sort((a, b) => a - b);
}

/// Returns where a server's log first differs from each other one: at a conflict, or else after the end of the shorter.
function firstDifferences(server, states) {
  const recorded = states.filter(({ seen }) => seen.kind !== "none"), own = recorded.find(({ s }) => s === server)?.memory;
  if (!own) return [];
  return recorded.flatMap(({ name, memory }) => {
    const ends = [own, memory].map((log) => lastOf(log).index);
    const index = firstConflict(own, memory) ?? (ends[0] !== ends[1] && Math.min(...ends) + 1);
    return index ? { name, index, isInSnapshot: index <= Math.max(own.base[0], memory.base[0]) } : [];
  });
}

/// A snapshot hides the entries before it, so the logs may differ earlier than they are seen to.
function describeDifferences(own, differences) {
  const places = Map.groupBy(differences, ({ index, isInSnapshot }) => `i${index}${isInSnapshot ? " or earlier" : ""}`);
  return `${own} first differs ${[...places].map(([place, others]) => `from ${others.map(({ name }) => name).join(", ")} at ${place}`).join("; ")}.`;
}

/// Returns the indexes to show, with 0 for each gap. Those where the logs diverge or end come before any others.
function indexes(app, states, conflicts, differences) {
  const [own, ...lasts] = [states.find((e) => e.s === app.server) ?? states[0], ...states].map((e) => lastOf(e.memory).index);
  const saved = states.flatMap(({ disk }) => (disk ? lastOf(disk).index : []));
  const top = Math.max(1, ...lasts, ...saved), room = columnsThatFit(top);
  const named = app.story.subject.index, focus = named && named <= top ? named : top;
  const around = [...Array(room).keys()].flatMap((distance) => [focus - distance, focus + distance]);
  const withGaps = (list) => list.toSorted((a, b) => a - b).flatMap((i, n, sorted) => (i - (sorted[n - 1] ?? 0) > 1 ? [0, i] : i));
  // These are shown even if the panel then has to scroll.
  const shown = [...new Set([conflicts[0] ?? top, focus, top, ...differences.map(({ index }) => index)])];
  for (const i of [own, ...lasts, ...conflicts, conflicts[0] - 1, ...saved, ...around]) {
    // A gap is half as wide as an entry.
    if (!shown.includes(i) && i >= 1 && i <= top && (withGaps([...shown, i]).length + shown.length + 1) / 2 <= room) shown.push(i);
  }
  return withGaps(shown);
}

function sameLog(a, b) {
  return a.base[0] === b.base[0] && a.log.length === b.log.length && a.log.every((term, i) => term === b.log[i]);
}

function memoryRow(app, { s, name, up, seen, memory }, columns, states) {
  const row = make("tr");
  const button = make("button", "", name);
  button.setAttribute("aria-pressed", String(s === app.server));
  button.addEventListener("click", () => app.choose(s));
  const role = up ? { leader: "●", candidate: "◐", follower: "○" }[memory.role] : "✝";
  row.append(make("th", "", button, seen.kind === "none" ? "?" : `${role} T${memory.term}${seen.isOutdated ? "?" : ""}`));
  for (const i of columns) {
    const term = i ? termAt(memory, i) : undefined;
    const td = make("td");
    if (i && i <= memory.base[0]) {
      td.className = "cell snap";
      td.textContent = i === memory.base[0] ? String(memory.base[1]) : "";
      td.title = `in the snapshot up to T${memory.base[1]}:i${memory.base[0]}`;
    } else if (term !== undefined) {
      fillCell(td, app.recording, term);
      td.classList.toggle("committed", i <= memory.commit);
      const other = states.find((e) => e.s !== s && termAt(e.memory, i) !== undefined && termAt(e.memory, i) !== term);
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
  for (const i of columns) {
    const term = i ? termAt(disk, i) : undefined;
    const td = make("td");
    if (i && i <= disk.base[0]) td.className = "cell snap";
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

/// The height of a server's lane. Below `full`, its contents shrink.
const LANE = { least: 27, full: 54, most: 84 };
/// The heights of a track, and of a group's own row.
const ROW = { track: 14, group: 18 };

/// Returns the rows from top to bottom. Together they are at most `room` pixels high, unless lanes would be unreadable.
function layOut(recording, keyOnly, unfolded, room) {
  const rows = [];
  let y = 0;
  const add = (kind, h, name, more = {}) => {
    rows.push({ kind, y, h, name, ...more });
    y += h;
  };
  add("axis", 22, "time");
  if (recording.samples.length) add("risk", 44, "chance of\nthis failure");
  if (recording.run.checks.length) add("checks", 20, "test");
  if (recording.isRaft) add("rules", 16, "rules");
  if (recording.faults.length) add("faults", 18, "faults");
  if (recording.outages.length) add("links", 16, "links down");
  const tracksOf = (server) => recording.tracks.filter((track) => track.server === server);
  const addTracks = (server) => tracksOf(server).forEach((track) => add("track", ROW.track, track.name, { track }));
  addTracks(undefined);
  const shown = recording.run.operations.filter((op) => keyOnly === null || op.key === keyOnly);
  // A client without operations still needs a row for its messages.
  const callers = keyOnly === null ? recording.run.peers.slice(recording.servers).filter((name) => !rows.some((row) => row.name === name)) : [];
  const clients = [...new Set([...shown.map((op) => op.client), ...callers])].sort((a, b) => a.localeCompare(b, "en", { numeric: true }));
  const folding = recording.groups.filter((group) => recording.hasGroups && group.members.length > 1);
  const isOpen = (group) => !folding.includes(group) || unfolded.has(group.name);
  const servers = recording.groups.filter(isOpen).flatMap((group) => group.members);
  const legend = 20;
  const fixed = legend + folding.length * ROW.group + servers.flatMap(tracksOf).length * ROW.track;
  const marked = new Set(shown.filter((op) => op.mark).map((op) => op.client));
  const shares = shareRows(recording, clients, marked);
  const each = clamp((room - y - fixed - servers.length * 40) / shares.length, Math.min(5, 60 / shares.length), recording.isRaft ? 17 : 30);
  for (const names of shares) {
    const [client] = names;
    const height = Math.max(each, client === recording.culprit?.client ? 17 : marked.has(client) ? Math.min(68 / marked.size, 17) : 0);
    const operations = shown.filter((op) => names.includes(op.client));
    add("client", height, names.length > 1 ? `${client} and ${names.length - 1} more` : client, { operations, names });
  }
  const lane = clamp(Math.floor((room - y - fixed) / servers.length), LANE.least, LANE.most);
  const scale = Math.min(1, lane / LANE.full);
  for (const group of recording.groups) {
    if (folding.includes(group)) add("group", ROW.group, group.name, { group, isOpen: isOpen(group), scale: 0 });
    for (const server of isOpen(group) ? group.members : []) {
      add("server", lane, recording.name(server), { server, scale });
      addTracks(server);
    }
  }
  add("legend", legend, recording.isRaft ? "terms" : "signs");
  return rows;
}

/// Returns the names of the clients in each row. If there are many, those that are not active at the same time share one.
function shareRows(recording, clients, marked) {
  if (clients.length <= 10) return clients.map((client) => [client]);
  const rows = [];
  const period = (client) => recording.activity.get(client) ?? { from: 0, to: 0 };
  for (const client of clients.toSorted((a, b) => period(a).from - period(b).from)) {
    const free = rows.find((row) => !marked.has(client) && !marked.has(row[0]) && period(row.at(-1)).to < period(client).from);
    if (free) free.push(client);
    else rows.push([client]);
  }
  return rows;
}

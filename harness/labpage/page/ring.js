// --- the cluster as a ring, with messages in flight --------------------------------------------------

/// An arc is full when the last request was this long ago; the usual election timeouts are above it.
const SILENCE = 400e3;

function drawRing(app) {
  const canvas = $("circle");
  const { recording } = app;
  $("arcs").hidden = !app.group.isRaft;
  const ratio = devicePixelRatio || 1;
  const [width, height] = [canvas.clientWidth, canvas.clientHeight];
  if (!width || !height) return;
  canvas.width = width * ratio;
  canvas.height = height * ratio;
  const c = canvas.getContext("2d");
  c.setTransform(ratio, 0, 0, ratio, 0, 0);
  c.clearRect(0, 0, width, height);
  c.textBaseline = "middle";
  c.textAlign = "center";
  const radius = Math.min(width * 0.42, height * 0.5) - 42;
  const shown = recording.isRaft || recording.hasGroups ? app.group.members : [...recording.run.peers.keys()];
  const place = (peer) => {
    const angle = (shown.indexOf(peer) / shown.length) * 2 * Math.PI - Math.PI / 2;
    return [width / 2 + radius * Math.cos(angle), height / 2 + radius * Math.sin(angle)];
  };
  const event = app.cursorEvent(recording);
  drawCuts(c, app, shown, place);
  for (const s of shown) (app.group.isRaft ? drawNode : drawPlainNode)(c, app, s, event, place(s));
  for (const m of underWay(recording, app.t)) {
    if (!shown.includes(m.from) || !shown.includes(m.to)) continue;
    const [x1, y1] = place(m.from), [x2, y2] = place(m.to);
    const part = 0.12 + 0.76 * m.part;
    const [x, y] = [x1 + (x2 - x1) * part, y1 + (y2 - y1) * part];
    c.fillStyle = c.strokeStyle = colours[m.kind];
    c.setLineDash(m.reply ? [3, 3] : []);
    c.beginPath();
    c.moveTo(x1 + (x2 - x1) * 0.12, y1 + (y2 - y1) * 0.12);
    c.lineTo(x, y);
    c.stroke();
    c.setLineDash([]);
    c.beginPath();
    c.arc(x, y, m.beat ? 3 : 6, 0, 7);
    m.reply ? c.stroke() : c.fill();
    if (m.sign) c.fillText(m.sign, x, y - 11);
  }
}

function drawPlainNode(c, { recording }, peer, event, [x, y]) {
  const up = peer >= recording.servers || recording.states.isUp(peer, event);
  c.beginPath();
  c.arc(x, y, 20, 0, 7);
  c.fillStyle = up ? colours.line : colours.soft;
  c.fill();
  c.fillStyle = colours.text;
  c.font = "bold 13px system-ui";
  c.fillText(recording.name(peer) + (up ? "" : " ✝"), x, y);
}

function drawNode(c, app, s, event, [x, y]) {
  const { states, terms } = app.recording;
  const up = states.isUp(s, event);
  const { state, kind, isOutdated } = sight(app, app.recording, s);
  c.beginPath();
  c.arc(x, y, 20, 0, 7);
  c.fillStyle = up ? terms.colour(state.term) : colours.soft;
  c.fill();
  c.lineWidth = s === app.server ? 3 : 1;
  c.strokeStyle = up && state.role === "leader" ? colours.text : colours.dim;
  c.setLineDash(up ? [] : [3, 3]);
  c.stroke();
  c.setLineDash([]);
  const heard = up && lastHeard(app.recording, s, app.t);
  if (up && state.role !== "leader") {
    const part = heard ? Math.min(1, (app.t - heard.at) / SILENCE) : Math.min(1, app.t / SILENCE);
    c.beginPath();
    c.lineWidth = 4;
    c.strokeStyle = part >= 1 ? colours.bad : colours.warn;
    c.arc(x, y, 26, -Math.PI / 2, -Math.PI / 2 + part * 2 * Math.PI);
    c.stroke();
  }
  c.lineWidth = 1;
  c.fillStyle = up && state.term ? terms.ink(state.term) : colours.text;
  c.font = "bold 13px system-ui";
  c.fillText(`S${s - app.group.first}`, x, y - 4);
  c.font = "10px system-ui";
  c.fillText(up ? kind === "none" ? "?" : `${states.isDerived(s) ? "≈" : ""}T${state.term}${isOutdated ? "?" : ""}` : "down", x, y + 9);
  c.fillStyle = colours.text;
  if (up && kind !== "none" && !isOutdated && (states.isKnown(s) || states.isDerived(s))) c.fillText({ leader: "● leads", candidate: "◐ asks", follower: "○" }[state.role], x, y + 36);
}

/// Draws the links that are down at the cursor.
function drawCuts(c, app, shown, place) {
  c.strokeStyle = colours.warn;
  c.setLineDash([2, 6]);
  for (const link of app.recording.outageAt(app.t)?.links ?? []) {
    if (!link.every((peer) => shown.includes(peer))) continue;
    const [[x1, y1], [x2, y2]] = link.map(place);
    c.beginPath();
    c.moveTo(x1, y1);
    c.lineTo((x1 + x2) / 2, (y1 + y2) / 2);
    c.stroke();
  }
  c.setLineDash([]);
}

/// Returns the messages in flight at a time, with the part of the way that each has covered.
function underWay(recording, t) {
  const list = recording.messages;
  const found = [];
  const last = partition(list, (m) => m.sent > t);
  const reach = Math.min(recording.maxFlight, 6e6);
  for (let i = last - 1; i >= 0 && list[i].sent >= t - reach; i--) {
    const m = list[i];
    for (const arrived of [m.arrived, ...m.copies]) {
      if (arrived !== undefined && arrived > t) found.push({ ...m, part: (t - m.sent) / (arrived - m.sent) });
    }
    const gone = m.arrived === undefined && m.fate !== "usual" && t - m.sent < 2000;
    if (gone) found.push({ ...m, part: Math.min(0.5, (t - m.sent) / 2000), sign: SIGNS[m.fate] });
  }
  return found;
}

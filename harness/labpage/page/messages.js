// --- messages as arrows ------------------------------------------------------------------------------

const SIGNS = { lost: "✕", no_path: "⊘", late: "…", discarded: "○" };

/// Returns whether arrows for these messages would be too dense to follow. At the closest zoom they are always drawn.
function areTooMany(messages, view) {
  return messages.length > (view.width - LEFT) / 6 && view.to - view.from > 2000;
}

function visibleMessages(lanes) {
  const { recording, view, app } = lanes;
  const [from, to] = [view.firstTime, view.lastTime];
  // Messages sent long before may still be in flight. Only late ones are, so 6 s are enough.
  const reach = Math.min(recording.maxFlight, 6e6);
  const list = recording.messages.slice(
    partition(recording.messages, (m) => m.sent >= from - reach), partition(recording.messages, (m) => m.sent > to));
  return list.filter((m) => (app.beats || !m.beat) && (m.lastArrival ?? m.sent + 1000) >= from
    && lanes.middle[m.from] !== undefined && lanes.middle[m.to] !== undefined
    && !(lanes.rowOf[m.from].group && lanes.rowOf[m.from] === lanes.rowOf[m.to]));
}

function drawMessages(lanes) {
  const { c, app } = lanes;
  if (lanes.isOverview) drawDensity(lanes);
  else {
    if (!app.beats) drawBeats(lanes);
    c.globalAlpha = lanes.steps ? 0.13 : lanes.messages.length > 100 ? 0.45 : 0.85;
    for (const m of lanes.messages) arrow(lanes, m);
    c.globalAlpha = lanes.dim;
    if (!lanes.recording.isRaft && lanes.messages.length <= 60) lanes.messages.forEach((m) => labelMessage(lanes, m));
    c.globalAlpha = 1;
  }
}

/// Writes a request's method and contents, or a reply's contents, beside the middle of its arrow.
function labelMessage(lanes, m) {
  const { view, recording } = lanes;
  if (m.arrived === undefined) return;
  const text = (m.reply ? "" : `${recording.methodOf(m)} `) + recording.brief(m);
  // The last stretch of an arrow between a client and a server is below the rows of other clients.
  const [low, high] = [m.from, m.to].sort((a, b) => lanes.middle[b] - lanes.middle[a]);
  const y = lanes.middle[low] - Math.min((lanes.middle[low] - lanes.middle[high]) / 2, m.reply ? 23 : 35);
  const part = (y - lanes.middle[m.from]) / (lanes.middle[m.to] - lanes.middle[m.from]) || 0;
  const x = view.x(m.sent) + part * (view.x(m.arrived) - view.x(m.sent));
  lanes.text(text, x + 5, y, { size: 10, colour: colours[m.kind], back: colours.back, max: 190, pinned: true, rank: RANK.detail });
}

/// Draws heartbeats as dots, on the lane of the server that receives each.
function drawBeats(lanes) {
  const { c, view, recording } = lanes;
  const [from, to] = [view.firstTime, view.lastTime];
  const list = recording.byArrival;
  const isSpaced = spacing(4);
  c.fillStyle = colours.append;
  c.globalAlpha = lanes.steps ? 0.2 : 0.75;
  for (let i = partition(list, (m) => m.arrived >= from); i < list.length && list[i].arrived <= to; i++) {
    const m = list[i];
    if (!m.beat || m.reply || lanes.rowOf[m.to]?.kind !== "server") continue;
    const x = view.x(m.arrived);
    if (isSpaced(m.to, x)) lanes.dot(x, lanes.middle[m.to] + 22 * lanes.rowOf[m.to].scale, 1.4);
  }
  c.globalAlpha = 1;
}

/// Draws a histogram of the messages that each server sends, below its band.
function drawDensity(lanes) {
  const { c, view, recording } = lanes;
  const width = 5, columns = new Map();
  let most = 1;
  for (const m of lanes.messages) {
    const x = Math.floor(view.x(m.sent) / width) * width, key = x * recording.servers + m.from;
    if (x < LEFT || lanes.rowOf[m.from].kind !== "server") continue;
    if (!columns.has(key)) columns.set(key, { x, server: m.from, sent: 0, arrived: 0 });
    const column = columns.get(key);
    most = Math.max(most, ++column.sent);
    if (m.arrived !== undefined) column.arrived++;
  }
  for (const { x, server, sent, arrived } of columns.values()) {
    const row = lanes.rowOf[server], top = lanes.middle[server] + Math.max(8, 12 * row.scale);
    const h = Math.max(1.5, (row.y + row.h - top - 1) * Math.sqrt(sent / most));
    c.globalAlpha = 0.4 * lanes.dim;
    c.fillStyle = colours.dim;
    c.fillRect(x, top, width - 1, h);
    c.globalAlpha = 0.8 * lanes.dim;
    c.fillStyle = colours.append;
    c.fillRect(x, top, width - 1, (h * arrived) / sent);
  }
  c.globalAlpha = 1;
}

function arrow(lanes, m, { bold = false, width = 1.1 } = {}) {
  const { c, view } = lanes;
  const x1 = view.x(m.sent), y1 = lanes.middle[m.from], y2 = lanes.middle[m.to];
  if (y1 === undefined || y2 === undefined) return; // a client that is not shown
  c.save();
  c.strokeStyle = c.fillStyle = colours[m.kind];
  c.lineWidth = width;
  if (bold) c.globalAlpha = 1;
  c.setLineDash(m.reply ? [4, 3] : []);
  const end = (arrived) => {
    const x2 = view.x(arrived);
    lanes.line(x1, y1, x2, y2);
    head(c, x1, y1, x2, y2, bold ? 8 : 5);
  };
  if (m.arrived !== undefined) {
    if (m.fate === "late") c.setLineDash([1, 3]);
    end(m.arrived);
  } else {
    const sign = SIGNS[m.fate] ?? "›", [x2, y] = placeOfSign(lanes, m);
    lanes.line(x1, y1, x2, y);
    c.setLineDash([]);
    lanes.text(sign, x2, y, { align: "center", size: bold ? 14 : 11, bold: true, colour: m.fate === "usual" ? colours.dim : colours.bad, rank: bold ? RANK.failure : RANK.usual });
  }
  c.setLineDash([1, 3]);
  m.copies.forEach((arrived) => {
    end(arrived);
    lanes.text("×2", view.x(arrived) + 3, y2 + (y1 < y2 ? -9 : 9), { size: 10, colour: colours.warn, rank: RANK.detail });
  });
  c.restore();
}

/// The arrow of a message that did not arrive ends about halfway, with a sign for what happened to it.
function placeOfSign({ view, middle }, m) {
  const x = view.x(m.sent), y = middle[m.from];
  return [x + clamp(view.x(m.sent + 800) - x, 4, 14), y + (middle[m.to] - y) * (m.fate === "no_path" ? 0.22 : 0.45)];
}

function head(c, x1, y1, x2, y2, size) {
  const angle = Math.atan2(y2 - y1, x2 - x1);
  c.beginPath();
  c.moveTo(x2, y2);
  c.lineTo(x2 - size * Math.cos(angle - 0.4), y2 - size * Math.sin(angle - 0.4));
  c.lineTo(x2 - size * Math.cos(angle + 0.4), y2 - size * Math.sin(angle + 0.4));
  c.fill();
}

/// Returns the message near a point of the picture, if there is one.
function messageAt(lanes, x, y) {
  let best = null, least = 6;
  if (lanes.isOverview) return null;
  // A sign is drawn on top of the arrows that pass it.
  for (const m of lanes.messages.filter((m) => m.arrived === undefined)) {
    const [signX, signY] = placeOfSign(lanes, m), distance = Math.hypot(x - signX, y - signY);
    if (distance < least) [best, least] = [m, distance];
  }
  if (best) return best;
  for (const m of lanes.messages) {
    for (const arrived of [m.arrived, ...m.copies]) {
      const x1 = lanes.view.x(m.sent), y1 = lanes.middle[m.from];
      const [x2, y2] = arrived === undefined ? placeOfSign(lanes, m) : [lanes.view.x(arrived), lanes.middle[m.to]];
      const length = (x2 - x1) ** 2 + (y2 - y1) ** 2 || 1;
      const part = Math.max(0, Math.min(1, ((x - x1) * (x2 - x1) + (y - y1) * (y2 - y1)) / length));
      const distance = Math.hypot(x - x1 - part * (x2 - x1), y - y1 - part * (y2 - y1));
      if (distance < least) [best, least] = [m, distance];
    }
  }
  return best;
}

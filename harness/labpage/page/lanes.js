// --- the rows of the picture ------------------------------------------------------------------------

const LEFT = 112;
/// The height of a band in a lane of full size.
const BAND = { leader: 20, candidate: 14, follower: 6 };

class Lanes {
  constructor(app, recording, canvas) {
    this.app = app;
    this.recording = recording;
    this.canvas = canvas;
    this.view = app.view;
    this.key = null;
    const names = recording.hasGroups ? recording.groups.map((group) => group.name) : [];
    this.palette = new LabelScale(names, recording.tracks.flatMap(({ spans }) => spans.map((span) => span.label)));
  }

  /// Returns the selected moment, if it is one of this run.
  get selected() {
    return this === this.app.lanes ? this.app.selected : null;
  }

  arrange(room) {
    this.view.width = this.canvas.clientWidth - 12;
    this.rows = layOut(this, room);
    this.bottom = this.rows.at(-1).y;
    this.height = Math.ceil(this.bottom + this.rows.at(-1).h);
    const groupRow = (peer) => this.rows.find((row) => row.group?.members.includes(peer));
    this.rowOf = this.recording.run.peers.map((name, peer) => this.rows.findLast((row) => row.name === name || row.names?.includes(name)) ?? groupRow(peer));
    this.middle = this.rowOf.map((row) => row && row.y + row.h / 2);
  }

  draw(room) {
    this.arrange(room);
    const { app, canvas, view } = this;
    const ratio = devicePixelRatio || 1;
    const width = canvas.clientWidth;
    if (canvas.width !== Math.round(width * ratio) || canvas.height !== Math.round(this.height * ratio)) {
      canvas.width = Math.round(width * ratio);
      canvas.height = Math.round(this.height * ratio);
      canvas.style.height = this.height + "px";
    }
    const c = canvas.getContext("2d");
    c.setTransform(ratio, 0, 0, ratio, 0, 0);
    c.fillStyle = colours.back;
    c.fillRect(0, 0, width, this.height);
    c.textBaseline = "middle";
    this.c = c;
    this.steps = this === app.lanes && app.why && app.story.steps.length ? this.recording.steps : null;
    this.labels = new Labels(c, width);
    this.messages = visibleMessages(this);
    this.isOverview = areTooMany(this.messages, view);
    this.drawBackground();
    for (const row of this.rows) this["draw_" + row.kind](row);
    drawMessages(this);
    this.drawCursor();
    this.badges = drawBadges(this);
    this.drawNames();
    this.labels.draw();
    drawHalo(this);
  }

  get dim() {
    return this.steps ? 0.28 : 1;
  }

  /// Returns the left and right edge of the visible part of a period, which is drawn at least `least` pixels wide.
  /// If none of it is visible, the right edge is not right of the left one.
  extent(from, to, least = 0) {
    const a = this.view.x(from);
    return [Math.round(Math.max(LEFT, a)), Math.round(Math.min(this.view.width, Math.max(this.view.x(to), a + least)))];
  }

  /// Shades folded periods, and the lanes of servers that cannot reach a majority.
  drawBackground() {
    const { c, view } = this;
    c.fillStyle = colours.soft;
    for (const { from, to } of view.axis.folds) {
      const [a, b] = this.extent(from, to);
      if (b - a < 4) continue;
      c.fillRect(a, 0, b - a, this.bottom);
      this.text(`${span(to - from)} idle`, (a + b) / 2, 9, { align: "center", size: 10, colour: colours.dim, max: b - a, short: "", rank: RANK.detail });
    }
    c.fillStyle = colours["warn-back"];
    for (const outage of this.recording.outages) {
      const [a, b] = this.extent(outage.from, outage.to);
      if (b <= a) continue;
      for (const row of this.rows) if (row.kind === "server" && outage.cutsOff(row.server)) c.fillRect(a, row.y + 1, b - a, row.h - 2);
    }
  }

  draw_risk(row) {
    drawRisk(this, row);
  }

  draw_more(row) {
    this.text(row.note, LEFT + 4, row.y + row.h / 2, { size: 10, colour: colours.dim, max: this.view.width - LEFT - 8, pinned: true });
  }

  draw_axis(row) {
    const { c, view } = this;
    const step = tickStep(view.to - view.from, view.width - LEFT);
    const last = view.lastTime;
    c.lineWidth = 1;
    const first = Math.max(0, Math.floor(view.firstTime / step) * step);
    const inFold = (t) => t > view.axis.folds[partition(view.axis.folds, (fold) => fold.to > t)]?.from;
    let ticks = [];
    for (let t = first, n = 0; t <= last && n < 20000; n++) {
      if (view.x(t) >= LEFT && !inFold(t)) ticks.push(t);
      t += step;
      const fold = view.axis.folds[partition(view.axis.folds, (f) => f.to > t)];
      if (fold && t > fold.from) t = Math.ceil(fold.to / step) * step;
    }
    // Folds can hide the round times. Other times at even distances are better than none.
    const isSparse = ticks.length < 3, unit = 10 ** Math.floor(Math.log10(isSparse ? Math.max(1, step / 100) : step));
    if (isSparse) ticks = [0.1, 0.3, 0.5, 0.7, 0.9].map((part) => Math.round(view.t(LEFT + part * (view.width - LEFT)) / unit) * unit).filter((t) => t >= 0);
    const digits = (most) => clamp(most - Math.round(Math.log10(unit)), 0, most);
    c.strokeStyle = colours.line;
    for (const t of ticks) {
      const x = view.x(t);
      this.line(x, 16, x, this.bottom);
      this.text(t >= 1e6 || unit >= 1e5 ? seconds(t, digits(6)) : `${(t / 1e3).toFixed(digits(3))} ms`, x + 3, row.y + 9, { colour: colours.dim });
    }
  }

  draw_checks(row) {
    const { c } = this;
    for (const check of this.recording.run.checks) {
      const [a, b] = this.extent(check.from, check.to, 3);
      if (b <= a) continue;
      c.globalAlpha = this.dim;
      c.fillStyle = check.ok ? colours.soft : colours["bad-back"];
      c.strokeStyle = check.ok ? colours.line : colours.bad;
      c.fillRect(a, row.y + 2, b - a, row.h - 4);
      c.strokeRect(a + 0.5, row.y + 2.5, b - a - 1, row.h - 5);
      const text = (check.ok ? "✓ " : "✕ ") + check.what;
      if (b - a > 30) this.text(text, a + 4, row.y + row.h / 2, { max: b - a - 6, colour: check.ok ? colours.text : colours.bad });
      c.globalAlpha = 1;
    }
  }

  draw_rules(row) {
    const { c, view } = this;
    const { findings, is_checked } = this.recording.story;
    const y = row.y + row.h / 2;
    const first = findings.length ? view.x(findings[0].at) : view.x(this.recording.end);
    c.lineWidth = 3;
    c.strokeStyle = is_checked ? colours.good : colours.line;
    this.line(LEFT, y, clamp(first, LEFT, view.width), y);
    if (findings.length) {
      c.strokeStyle = colours.bad;
      c.setLineDash([3, 3]);
      this.line(clamp(first, LEFT, view.width), y, clamp(view.x(this.recording.end), LEFT, view.width), y);
      c.setLineDash([]);
    }
    c.lineWidth = 1;
    for (const finding of findings) {
      const x = view.x(finding.at);
      if (x < LEFT || x > view.width) continue;
      this.text("▼", x, y, { align: "center", size: 13, colour: colours.bad });
    }
    const verdict = this.recording.run.verdict;
    if (verdict) {
      const x = view.x(verdict.at);
      if (x >= LEFT) this.text("✕", x, y, { align: "center", size: 15, colour: colours.bad, bold: true, rank: RANK.failure });
    }
  }

  draw_faults(row) {
    const { c, view } = this;
    c.globalAlpha = this.dim;
    c.fillStyle = colours.warn;
    const together = [];
    this.onScreen(this.recording.faults).forEach((fault, i, faults) => {
      together.push(fault);
      const x = view.x(fault.at), next = faults[i + 1] ? view.x(faults[i + 1].at) : view.width;
      if (faults[i + 1] && Math.floor(next) === Math.floor(x)) return;
      c.fillRect(x - 0.5, row.y + 3, 1.5, row.h - 6);
      const sentences = together.splice(0).slice(0, 12).map((each) => each.sentence);
      if (next - x > 30) this.text(sentences.join("; "), x + 4, row.y + row.h / 2, { colour: colours.warn, max: next - x - 7 });
    });
    c.globalAlpha = 1;
  }

  draw_links(row) {
    const { c } = this;
    c.fillStyle = colours["warn-back"];
    for (const outage of this.recording.outages) {
      const [a, b] = this.extent(outage.from, outage.to);
      if (b <= a) continue;
      c.fillRect(a, row.y + 1, Math.max(1, b - a - 1), row.h - 2);
      if (b - a > 40) this.text(outage.text, a + 3, row.y + row.h / 2, { colour: colours.warn, max: b - a - 6 });
    }
  }

  draw_client(row) {
    // Marked operations come last, so that nothing covers them.
    for (const op of row.operations) if (!op.mark) this.drawOperation(row, op);
    for (const op of row.operations) if (op.mark) this.drawOperation(row, op);
  }

  drawOperation(row, op) {
    const { c, view } = this;
    const [a, b] = this.extent(op.from, op.to ?? this.recording.end, op.mark ? 6 : 3);
    if (b <= a) return;
    const tone = op.mark === "culprit" ? "bad" : "warn";
    const [edge, back] = op.mark ? [colours[tone], colours[tone + "-back"]] : [colours.client, colours.soft];
    const h = Math.max(2, row.h - 3), y = row.y + row.h / 2, isWide = b - a > 7;
    c.globalAlpha = op.mark ? 1 : this.dim;
    c.fillStyle = isWide ? back : edge;
    c.fillRect(a, row.y + 1, b - a, h);
    if (isWide) {
      c.strokeStyle = edge;
      c.setLineDash(op.to === undefined ? [4, 3] : []);
      c.strokeRect(a + 0.5, row.y + 1.5, b - a - 1, h - 1);
      c.setLineDash([]);
      c.fillStyle = colours.client;
      if (op.point !== undefined) c.fillRect(view.x(op.point) - 1, row.y + 1, 2.5, h);
    }
    const sign = op.mark === "culprit" ? "✕ " : op.mark ? "! " : "";
    const text = sign + op.call + (op.answer ? " → " + op.answer : op.to === undefined ? " …" : "");
    if (op.mark === "culprit" && b - a < 70) {
      this.text(text, b + 6, y, { max: Math.min(200, view.width - b), bold: true, colour: edge, back: colours.back, rank: RANK.event });
    } else if (isWide && row.h > 13) this.text(text, a + 4, y, { max: b - a - 6, bold: !!op.mark });
    c.globalAlpha = 1;
  }

  draw_track(row) {
    const { c, view, recording } = this;
    const y = row.y + row.h / 2;
    c.globalAlpha = this.steps ? 0.55 : 1;
    for (const { from, to, label } of row.track.spans) {
      const [a, b] = this.extent(from, to ?? recording.end, 2);
      if (b <= a) continue;
      c.fillStyle = this.palette.colour(label);
      c.fillRect(a, row.y + 1, Math.max(1, b - a - 1), row.h - 2);
      this.text(label, a + 6, y + 0.5, { size: 10, colour: "#000", max: b - a - 8, short: label.split(" ")[0] });
    }
    this.onScreen(row.track.markers.toSorted((a, b) => a.at - b.at)).forEach(({ at, text }, i, markers) => {
      const x = view.x(at), next = markers[i + 1] ? view.x(markers[i + 1].at) : view.width;
      const span = recording.spanAt(row.track, at);
      c.fillStyle = colours.text;
      c.fillRect(x - 0.5, row.y, 1.5, row.h);
      this.dot(x, y, 2.5);
      const room = Math.min(next, span ? view.x(span.to ?? recording.end) : next) - x - 8;
      this.text(text, x + 6, y + 0.5, { size: 10, colour: span ? "#000" : colours.text, max: room, pinned: true, rank: RANK.detail });
    });
    c.globalAlpha = 1;
  }

  /// Draws a folded group as one lane: its leaders, and the crashes and restarts of all its servers.
  draw_group(row) {
    const { c, view, recording } = this;
    const { first, members, isRaft } = row.group;
    const y = row.y + row.h / 2;
    c.strokeStyle = colours.line;
    this.line(LEFT, y, view.width, y);
    if (row.isOpen) return;
    const leaders = members.flatMap((s) => recording.states.bands[s].filter((band) => band.role === "leader").map((band) => ({ ...band, s })));
    for (const { from, to, term, s } of isRaft ? leaders.sort((a, b) => a.term - b.term) : []) {
      const [a, b] = this.extent(from, to, 2);
      if (b <= a) continue;
      c.fillStyle = recording.terms.colour(term);
      c.fillRect(a, row.y + 3, Math.max(1, b - a - 1), row.h - 6);
      this.text(`S${s - first} leads T${term}`, a + 4, y + 0.5, { size: 10, colour: recording.terms.ink(term), max: b - a - 8, short: `S${s - first}` });
    }
    for (const s of members) this.drawLives(s, y);
  }

  draw_server(row) {
    const { c, view, recording } = this;
    const y = row.y + row.h / 2, s = row.server;
    c.strokeStyle = colours.line;
    c.setLineDash([2, 4]);
    this.line(LEFT, y, view.width, y);
    c.setLineDash([]);
    for (const band of recording.states.bands[s]) this.drawBand(row, y, band);
    c.globalAlpha = this.steps ? 0.55 : 1;
    this.drawTicks(row, y);
    c.globalAlpha = 1;
    this.drawLives(s, y - (row.scale > 0.8 ? 16 : 0));
    if (!recording.groupOf[s].isRaft) this.drawLines(row, y);
    drawHeldLocks(this, s, y);
  }

  drawLives(server, y) {
    // A crash is a little left of its time and a restart right of it, because one often follows the other immediately.
    const lives = this.onScreen(this.recording.states.tracks[server].life.slice(1));
    for (const { at, up } of lives.length < 60 ? lives : []) {
      const style = { align: up ? "left" : "right", size: 14, bold: true, colour: up ? colours.good : colours.bad, rank: RANK.event };
      this.text(up ? "↑" : "✝", this.view.x(at) + (up ? 1.5 : -1.5), y, style);
    }
  }

  /// Draws a server's log lines as dots above its band, with as much of their text as fits.
  drawLines(row, y) {
    const { c, view } = this;
    const isSpaced = spacing(3);
    c.fillStyle = colours.text;
    this.onScreen(this.recording.states.tracks[row.server].lines).forEach(({ at, text }, i, lines) => {
      const x = view.x(at), next = lines[i + 1] ? view.x(lines[i + 1].at) : view.width;
      if (isSpaced("line", x)) this.dot(x, y - 9, 1.5);
      if (next - x > 60) this.text(text, x + 5, y - 10, { size: 10, max: next - x - 9, rank: RANK.detail });
    });
  }

  drawBand(row, y, { from, to, term, role }) {
    const { c } = this;
    const { terms, states } = this.recording;
    const [a, b] = this.extent(from, to, role === "leader" ? 2 : 0);
    if (b <= a) return;
    const h = BAND[role] * Math.max(0.75, row.scale), back = terms.colour(term);
    c.fillStyle = back;
    if (b - a < 4) return c.fillRect(a, y - h / 2, b - a, h);
    c.fillRect(a, y - h / 2, b - a - 1, h); // the gap separates terms of similar colours
    if (role === "candidate") this.hatch(a, y - h / 2, b - a, h);
    if (role === "leader") {
      c.strokeStyle = colours.text;
      c.strokeRect(a + 0.5, y - h / 2 + 0.5, b - a - 1, h - 1);
    }
    const short = `${states.isDerived(row.server) ? "≈" : ""}T${term}`;
    const style = { short, max: b - a - 8, colour: terms.ink(term), back };
    if (role === "leader") this.text(`${short} leads`, a + 4, y + 0.5, { ...style, bold: true });
    else if (term && b - a > 44) this.text(role === "candidate" ? `${short} asks` : short, a + 3, y + 0.5, { ...style, size: 10 });
  }

  /// Returns those items of a list, sorted by `at`, that are on screen.
  onScreen(list) {
    const { firstTime, lastTime } = this.view;
    return list.slice(partition(list, (e) => e.at >= firstTime), partition(list, (e) => e.at > lastTime));
  }

  /// Draws saves below the band, and commits, applies and snapshots above it. An overview has only some commits.
  drawTicks(row, y) {
    const { c, view, recording, isOverview } = this;
    const track = recording.states.tracks[row.server];
    const offset = Math.max(8, 11 * row.scale);
    const above = row.h < LANE.least ? y - 3 : y - offset - 5; // or it would be on the lane of another server
    const isSpaced = spacing(isOverview ? 90 : 4);
    for (const { at, kind, index } of this.onScreen(track.marks)) {
      const x = view.x(at);
      if (isOverview && kind !== "commit" || !isSpaced(kind, x)) continue;
      c.fillStyle = colours.text;
      if (kind === "applied") this.dot(x, y - offset + 1, 1.5);
      else if (kind === "snapshot") this.text("◆", x - 4, above, { size: 10, colour: colours.install });
      else this.text(`▲${index}`, x - 4, above, { size: 10, colour: colours.good, rank: RANK.detail });
    }
    if (isOverview) return;
    c.fillStyle = colours.dim;
    for (const { at } of this.onScreen(track.saves)) c.fillRect(view.x(at) - 0.5, y + offset + 1, 1.5, 6 * row.scale);
  }

  draw_legend(row) {
    const { c } = this;
    const { terms, states, outages, groups, isRaft } = this.recording;
    const y = row.y + row.h / 2, colour = colours.dim, swatches = isRaft ? Math.min(terms.last, 12) : 0, each = 72 / swatches;
    for (let n = 0; n < swatches; n++) {
      c.fillStyle = terms.colour(1 + Math.round((n * (terms.last - 1)) / Math.max(1, swatches - 1)));
      c.fillRect(LEFT + 24 + n * each, y - 5, each - 1, 10);
    }
    if (isRaft) this.text("T1", LEFT + 4, y, { colour });
    if (terms.last > 1) this.text(`T${terms.last}`, LEFT + 100, y, { colour });
    const notes = [
      states.derived.size && "≈ derived from messages",
      this.isOverview ? `bars: messages sent${this.app.beats || !isRaft ? "" : " (without heartbeats)"}, grey if undelivered; zoom in for arrows` : "solid: request, dashed: reply",
      outages.length && groups.some((group) => group.hasMajority) && "amber: cannot reach a majority",
      isRaft ? "▲ commit" : "dot above: log line  ·  tick below: save", "✝ crash", "↑ restart",
      this.rows.some((other) => other.group) && "▸ click a group to unfold it",
    ];
    const x = LEFT + (isRaft ? 150 : 4);
    this.text(notes.filter(Boolean).join("  ·  "), x, y, { colour, max: this.view.width - x });
  }

  hatch(x, y, w, h) {
    const { c } = this;
    c.save();
    c.beginPath();
    c.rect(x, y, w, h);
    c.clip();
    c.strokeStyle = colours.back;
    c.lineWidth = 1.5;
    for (let i = -h; i < w; i += 6) this.line(x + i, y + h, x + i + h, y);
    c.restore();
  }

  drawNames() {
    const { c } = this;
    c.fillStyle = colours.back;
    c.fillRect(0, 0, LEFT, this.height);
    for (const row of this.rows) {
      if (row.kind === "server") this.drawServerName(row);
      else if (row.kind === "group") this.drawGroupName(row);
      else if (row.track?.server !== undefined) this.name(row.name, 20, row.y + row.h / 2, { size: 10 });
      else {
        row.name.split("\n").forEach((line, n, { length }) => this.name(line, 8, row.y + row.h / 2 + 13 * (n - (length - 1) / 2)));
      }
    }
    c.strokeStyle = colours.line;
    this.line(LEFT - 0.5, 0, LEFT - 0.5, this.height);
  }

  drawGroupName(row) {
    const { app, c } = this;
    const { name, members } = row.group;
    const y = row.y + row.h / 2, event = app.cursorEvent(this.recording);
    c.fillStyle = colours.text;
    if (!row.isOpen && members.includes(app.server)) c.fillRect(0, row.y + 1, 4, row.h - 2);
    this.name(`${row.isOpen ? "▾" : "▸"} ${name || "servers"}`, 10, y, { size: 12, bold: true, colour: "#000", back: this.palette.colour(name) });
    const up = members.filter((s) => this.recording.states.isUp(s, event)).length;
    this.name(`${up}/${members.length} up`, LEFT - 4, y, { align: "right", max: LEFT, colour: up < members.length ? colours.bad : colours.dim });
  }

  drawServerName(row) {
    const { app, c } = this;
    const { states } = this.recording;
    const y = row.y + row.h / 2, s = row.server;
    const event = app.cursorEvent(this.recording);
    c.fillStyle = colours.text;
    if (s === app.server) c.fillRect(0, row.y + 1, 4, row.h - 2);
    // Below the row of its group, a server's name need not repeat the group's.
    const { first, members } = this.recording.groupOf[s];
    const name = members.length > 1 ? `S${s - first}` : row.name;
    const hasTwoLines = row.h >= LANE.least, top = hasTwoLines ? y - 6 : y;
    this.name(name, 8, top, { size: 13, bold: true, colour: colours.text });
    const x = 18 + 8 * name.length;
    if (!states.isUp(s, event)) return this.name("down", x, top, { colour: colours.bad });
    if (!states.isDerived(s) && !states.isKnown(s)) return;
    const { state, kind, isOutdated } = sight(app, this.recording, s);
    if (kind === "none" || isOutdated) return this.name("not seen", x, top);
    this.name({ leader: "● leads", candidate: "◐ asks", follower: "○ follows" }[state.role], x, top, { colour: colours.text });
    if (!hasTwoLines) return;
    const facts = states.isDerived(s) ? "(derived)" : `i${lastOf(state).index} c${state.commit}`;
    this.name(`T${state.term} ${facts}`, 8, y + 7);
  }

  /// Adds a label to the column of names.
  name(text, x, y, options) {
    this.labels.add(text, x, y, { colour: colours.dim, max: LEFT - x - 2, rank: RANK.selected, ...options });
  }

  drawCursor() {
    const { c, view, app, recording } = this;
    const verdict = recording.run.verdict;
    if (verdict) {
      const x = view.x(verdict.at);
      if (x >= LEFT && x <= view.width) {
        c.strokeStyle = colours.bad;
        c.setLineDash([5, 4]);
        this.line(x, 22, x, this.bottom);
        c.setLineDash([]);
      }
    }
    app.comparison?.drawMark(this);
    const x = view.x(app.t);
    if (x < LEFT || x > view.width) return;
    c.strokeStyle = colours.text;
    c.lineWidth = 1.5;
    this.line(x, 16, x, this.bottom);
    c.lineWidth = 1;
    c.fillStyle = colours.text;
    c.beginPath();
    c.moveTo(x - 5, 15);
    c.lineTo(x + 5, 15);
    c.lineTo(x, 22);
    c.fill();
  }

  line(x1, y1, x2, y2) {
    const { c } = this;
    c.beginPath();
    c.moveTo(x1, y1);
    c.lineTo(x2, y2);
    c.stroke();
  }

  dot(x, y, radius) {
    const { c } = this;
    c.beginPath();
    c.arc(x, y, radius, 0, 7);
    c.fill();
  }

  text(text, x, y, options) {
    if (x >= LEFT) this.labels.add(text, x, y, options);
  }
}

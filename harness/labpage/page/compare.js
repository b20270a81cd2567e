// --- this run beside another one ------------------------------------------------------------------------

/// Returns what happened in a run, in a form in which it can be compared with another run.
function tokens(recording) {
  const list = [];
  recording.run.events.forEach((event, i) => {
    const kind = kindOfEvent(event);
    if (kind === "log" || kind === "saved" || kind === "test") return;
    const text = kind === "link" ? JSON.stringify(event.what) : describe(event);
    list.push({ at: event.at, server: event.server, event: i, key: `${event.server} ${text}`, text });
  });
  recording.messages.forEach((m) => {
    if (m.reply && m.arrived === undefined) return;
    const name = recording.method(recording.run.calls[m.call]);
    const text = `${m.reply ? "reply to " : ""}${name} ${recording.name(m.from)} to ${recording.name(m.to)}: ${recording.brief(m)}`;
    list.push({ at: m.sent, server: m.from, key: `${text} ${m.fate}`, text });
  });
  return list.sort((a, b) => a.at - b.at || (a.event ?? 1e9) - (b.event ?? 1e9));
}

class Comparison {
  constructor(one, other) {
    this.other = other;
    this.sameSeed = one.run.seed === other.run.seed && one.run.test === other.run.test;
    const [a, b] = [tokens(one), tokens(other)];
    // With the same seed, even the times are equal up to the first difference; otherwise, times are not compared.
    const key = (token) => (this.sameSeed ? token.at + " " : "") + token.key;
    let n = 0;
    while (n < a.length && n < b.length && key(a[n]) === key(b[n])) n++;
    this.equal = n;
    this.here = a[n];
    this.there = b[n];
  }

  get sentence() {
    if (!this.here && !this.there) return "Both runs are the same.";
    const show = (token, of) => (token ? `${of} ${token.server !== undefined ? this.other.name(token.server) + " " : ""}${token.text} (${seconds(token.at)})` : `${of} nothing more`);
    const note = this.sameSeed ? "" : " The seeds differ, so times are not compared, and the first difference may not matter.";
    return `After ${number(this.equal)} equal events: ${show(this.here, "this run:")}; ${show(this.there, "the other:")}.${note}`;
  }

  drawMark(lanes) {
    const token = lanes.recording === this.other ? this.there : this.here;
    if (!token) return;
    const x = lanes.view.x(token.at);
    if (x < LEFT) return;
    const { c } = lanes;
    c.strokeStyle = colours.mark;
    c.lineWidth = 2;
    lanes.line(x, 20, x, lanes.bottom);
    c.lineWidth = 1;
    lanes.text("first difference", x - 4, lanes.bottom - 7, { align: "right", rank: RANK.failure, colour: colours.mark, bold: true });
  }
}

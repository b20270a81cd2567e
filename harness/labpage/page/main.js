// --- the page's state, and what changes it -----------------------------------------------------------------

class App {
  constructor({ run: whole, story: told, other }) {
    const { run, story, groups } = joinGroups(whole, told);
    this.recording = new Recording({ run, groups });
    this.story = story;
    this.comparison = other ? new Comparison(other, told.comparison) : null;
    this.otherRecording = this.comparison?.other ?? null;
    const busy = new Float64Array(this.recording.busyTimes().concat(this.otherRecording?.busyTimes() ?? [])).sort();
    const axis = new Axis(busy, Math.max(...this.allRecordings().map((r) => r.end)));
    this.view = new View(axis, LEFT);
    this.lanes = new Lanes(this, this.recording, $("lanes"));
    this.all = [this.lanes];
    this.t = run.verdict?.at ?? 0;
    this.moment = 0;
    this.exact = null;
    const { groupOf } = this.recording, blamed = groupOf[story.subject.servers[0]];
    const wrong = story.findings.find(({ server }) => groupOf[server] && (!blamed || groupOf[server] === blamed)); // not a client
    const { culprit, run: { calls, peers } } = this.recording;
    const answers = calls.filter((call) => peers[call.from] === culprit?.client && call.reply?.arrived <= culprit.to);
    const answering = answers.sort((a, b) => a.reply.arrived - b.reply.arrived).at(-1)?.to;
    const suspect = this.recording.blocked[0]?.server ?? wrong?.server ?? story.subject.servers.at(-1) ?? answering;
    this.server = suspect ?? groups.find((group) => group.isRaft)?.first ?? 0;
    this.unfolded = new Set(suspect === undefined || !this.recording.hasGroups ? [] : [this.group.name]);
    this.call = null;
    this.why = false;
    this.step = -1;
    this.jump = -1;
    this.beats = false;
    this.query = "";
    this.tab = "events";
    this.playing = null;
    if (other) this.addOther();
  }

  /// Returns the group of the selected server.
  get group() {
    return this.recording.groupOf[this.server] ?? this.recording.groups[0];
  }

  allRecordings() {
    return this.otherRecording ? [this.recording, this.otherRecording] : [this.recording];
  }

  addOther() {
    const { run } = this.otherRecording;
    const canvas = make("canvas");
    canvas.setAttribute("role", "img");
    canvas.setAttribute("aria-label", "the other run");
    canvas.style.cssText = "display:block;width:100%;cursor:crosshair";
    const outcome = run.verdict ? `FAIL ${run.verdict.title}` : "passed";
    $("stage").append(make("p", "hint", `the other run: ${run.test} seed ${run.seed}, ${outcome}`), canvas);
    this.recording.terms = this.otherRecording.terms = new TermScale(this.allRecordings().flatMap((r) => r.states.bands.flat()));
    this.all.push(new Lanes(this, this.otherRecording, canvas));
  }

  storyOf(recording) {
    return recording === this.recording ? this.story : this.comparison.story;
  }

  /// Returns the number of the last event that has happened at the cursor.
  cursorEvent(recording) {
    if (recording === this.recording && this.exact !== null) return this.exact;
    return partition(recording.run.events, (event) => event.at > this.t) - 1;
  }

  // --- moving the cursor ---

  goTime(t, reveal = true) {
    this.t = Math.max(0, Math.min(t, this.view.axis.end));
    this.exact = null;
    this.moment = Math.max(0, partition(this.recording.moments, (m) => m.at > this.t) - 1);
    if (reveal) this.view.reveal(this.t);
    this.show();
  }

  stop(moment, reveal = true) {
    this.t = moment.at;
    this.exact = moment.event ?? null;
    this.moment = moment.i;
    this.call = moment.call ?? null;
    if (moment.server !== undefined && moment.server < this.recording.servers) this.server = moment.server;
    if (reveal) this.view.reveal(this.t);
    this.show();
  }

  walk(list, by) {
    if (!list?.length) return;
    const i = partition(list, (m) => m.i >= this.moment);
    const on = list[i]?.i === this.moment;
    const next = by > 0 ? list[on ? i + 1 : i] : list[i - 1];
    if (next) this.stop(next);
  }

  walkFindings(by) {
    const { findings } = this.story;
    const list = by > 0 ? findings : [...findings].reverse();
    const next = list.find((f) => (by > 0 ? f.at > this.t : f.at < this.t)) ?? list[0];
    if (next) this.goEvent(next.event, next.at, next.server);
  }

  goEvent(event, at, server) {
    this.t = at;
    const moment = this.recording.moments.find((m) => m.event === event);
    this.exact = event;
    this.moment = moment ? moment.i : Math.max(0, partition(this.recording.moments, (m) => m.at > at) - 1);
    if (server < this.recording.servers) this.server = server; // and not a client
    this.call = null;
    this.near(at);
    this.show();
  }

  /// Shows a time at a scale at which single messages can be told apart.
  near(t) {
    if (this.view.to - this.view.from > 400e3) this.view.frame(t - 60e3, t + 15e3);
    else this.view.reveal(t);
    while (areTooMany(visibleMessages(this.lanes), this.view)) this.view.zoom(1.5, this.view.x(t));
  }

  /// Shows the operation that does not fit, and those marked ones that are near enough to leave it a readable width.
  frameCulprit(culprit) {
    const { axis } = this.view;
    const to = culprit.to ?? this.recording.end, length = Math.max(to - culprit.from, 500);
    const near = this.recording.run.operations.filter((op) => op.mark && axis.toU(to) - axis.toU(op.from) < 100 * length);
    const from = Math.min(culprit.from - 3 * length, ...near.map((op) => op.from));
    this.view.frame(from, to + (to - from) / 10);
  }

  /// Moves the cursor to the moment at which the first leader is elected; to the end if there is none, or
  /// if there are several groups.
  goFirstElection() {
    const { moments, run, end } = this.recording;
    const elected = moments.find((m) => run.events[m.event]?.what.state?.role === "leader");
    if (elected && !this.recording.hasGroups) this.stop(elected);
    else this.goTime(end);
  }

  /// Goes to a jump in the chance of this failure. After the last one, it starts again with the first.
  goJump(n) {
    const { jumps } = this.recording;
    if (!jumps.length) return;
    this.jump = n % jumps.length;
    const { from, to } = jumps[this.jump], context = Math.max(to - from, 2e3);
    this.view.frame(from - context, to + context);
    this.call = null;
    this.goTime(to);
    this.openTab("events");
  }

  goVerdict() {
    const { verdict } = this.recording.run;
    // A history is checked at the end of the run, which can be long after the operation that does not fit.
    const at = this.recording.culprit?.to ?? verdict?.at ?? this.story.findings[0]?.at;
    if (at === undefined) return;
    this.call = null;
    // If something did not happen, show the whole time in which the test waited for it.
    const failed = this.recording.run.checks.find((check) => !check.ok);
    if (verdict?.kind === "liveness" && failed) this.view.frame(failed.from, at);
    else if (this.recording.culprit) this.frameCulprit(this.recording.culprit);
    else this.near(at);
    this.goTime(at);
  }

  /// Shows the span that the report quotes, and the cursor.
  frameQuoted() {
    const times = this.recording.run.tracks?.find((track) => track.name === "happened")?.markers.map((marker) => marker.at);
    if (times?.length) this.view.frame(Math.min(this.t, ...times), Math.max(this.t, ...times));
  }

  goDifference() {
    const at = this.comparison?.at;
    if (at === undefined) return;
    this.near(at);
    this.goTime(at);
  }

  toggleWhy() {
    this.why = !this.why;
    if (this.why) {
      this.openTab("steps");
      const { steps } = this.story;
      if (steps.length) {
        this.view.frame(steps[0].at, steps.at(-1).at);
        const wrong = steps.findIndex((step) => step.wrong);
        return this.goStep(wrong < 0 ? steps.length - 1 : wrong);
      }
    }
    this.show();
  }

  goStep(n) {
    const step = this.story.steps[n];
    if (!step) return;
    this.step = n;
    this.t = step.at;
    this.exact = step.event;
    this.call = step.call;
    if (step.server < this.recording.servers) this.server = step.server;
    this.moment = Math.max(0, partition(this.recording.moments, (m) => m.at > step.at) - 1);
    this.view.reveal(step.at);
    this.show();
  }

  choose(server) {
    this.server = server;
    if (this.recording.hasGroups) this.unfolded.add(this.group.name);
    this.show();
  }

  toggleGroup(group) {
    if (this.unfolded.delete(group.name)) this.show();
    else this.choose(group.members.includes(this.server) ? this.server : group.first);
  }

  /// Folds all groups, and unfolds the next or the previous one.
  walkGroups(by) {
    const { groups } = this.recording;
    this.unfolded.clear();
    this.choose(groups.at((groups.indexOf(this.group) + by) % groups.length).first);
  }

  // --- switches ---

  toggle(name) {
    this[name] = !this[name];
    this.show();
  }

  toggleFolds() {
    const [from, to] = [this.view.firstTime, this.view.lastTime];
    this.view.axis.fold(!this.view.axis.folded);
    this.view.set(this.view.axis.toU(from), this.view.axis.toU(to));
    this.show();
  }

  openTab(name) {
    this.tab = name;
    document.querySelectorAll("[data-tab]").forEach((b) => b.setAttribute("aria-selected", String(b.dataset.tab === name)));
    for (const tab of document.querySelectorAll(".tab")) tab.hidden = tab.id !== name;
    this.show();
  }

  togglePlay() {
    if (this.playing) {
      cancelAnimationFrame(this.playing);
      this.playing = null;
      return this.show();
    }
    if (this.tab !== "ring") this.openTab("ring");
    let last = performance.now();
    const step = (now) => {
      // Folded stretches pass quickly, because they are narrow.
      const u = this.view.axis.toU(this.t) + (now - last) * 1000 * Number($("speed").value);
      last = now;
      if (u >= this.view.axis.length) return this.togglePlay();
      this.playing = requestAnimationFrame(step);
      this.goTime(this.view.axis.toT(u));
    };
    this.playing = requestAnimationFrame(step);
  }

  zoomAt() {
    const x = this.view.x(this.t);
    return x > LEFT && x < this.view.width ? x : (LEFT + this.view.width) / 2;
  }

  // --- drawing ---

  show() {
    if (this.scheduled) return;
    this.scheduled = true;
    requestAnimationFrame(() => {
      this.scheduled = false;
      this.draw();
    });
  }

  /// Returns the height that is left for the lanes of each run, if the panels get what they need.
  get room() {
    const panels = $("logs").hidden ? 210 : Math.max(245, 70 + 20 * Math.max(...this.recording.groups.map((group) => group.members.length)));
    const caption = $("stage").querySelector(".hint")?.offsetHeight ?? 0;
    return (innerHeight - $("stage").offsetTop - caption - $("now").offsetHeight - panels) / this.all.length;
  }

  draw() {
    const { room } = this;
    for (const lanes of this.all) lanes.draw(room);
    drawMap(this);
    const moment = this.recording.moments[this.moment];
    $("now").textContent = `${seconds(this.t)}   ${moment ? (moment.at === this.t ? "" : "after: ") + this.recording.sentence(moment) : ""}`;
    $("why").setAttribute("aria-pressed", String(this.why));
    $("beats").setAttribute("aria-pressed", String(this.beats));
    $("folds").setAttribute("aria-pressed", String(this.view.axis.folded));
    $("play").setAttribute("aria-pressed", String(!!this.playing));
    drawLogs(this);
    drawState(this);
    ({ events: drawEvents, steps: drawSteps, rules: drawRules, locks: drawLocks, ring: drawRing })[this.tab](this);
    writeFragment(this);
    document.documentElement.dataset.ready = "yes";
  }
}

async function start() {
  readColours();
  const app = new App(await unpack($("data").textContent));
  $("data").remove(); // frees its memory
  window.app = app; // for tests and the browser's console
  tellVerdict(app);
  const keys = [...new Set(app.recording.run.operations.map((op) => op.key))];
  if (keys.length) {
    $("keychoice").hidden = false;
    $("key").append(new Option("all", ""), ...keys.map((key) => new Option(key, "=" + key)));
    const { culprit } = app.recording;
    if (culprit && keys.length > 1) {
      $("key").value = "=" + culprit.key;
      app.lanes.key = culprit.key;
    }
  }
  listen(app);
  sizeLogs(app.recording);
  app.lanes.arrange(app.room);
  app.openTab(app.recording.blocked.length ? "locks" : app.recording.run.verdict && (app.recording.isRaft || app.story.steps.length) ? "steps" : "events");
  if (!readFragment(app)) {
    const { mistake } = app.story;
    if (app.comparison) app.goDifference();
    else if (mistake) app.goEvent(mistake.event, mistake.at, mistake.server);
    else if (app.recording.run.verdict) app.goVerdict();
    else app.goFirstElection();
    if (!app.comparison) app.frameQuoted();
  }
}

start().catch((error) => {
  document.body.prepend(make("p", "", `This page could not be drawn: ${error}`));
  throw error;
});

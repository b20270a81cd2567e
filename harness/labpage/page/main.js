// --- the page's state, and what changes it -----------------------------------------------------------------

class App {
  constructor({ run: whole, story: told, other }) {
    const { run, story, groups } = joinGroups(whole, told);
    this.recording = new Recording({ run, story, groups });
    this.story = story;
    this.comparison = other ? new Comparison(other, told.comparison) : null;
    this.otherRecording = this.comparison?.other ?? null;
    const busy = new Float64Array(this.recording.busyTimes().concat(this.otherRecording?.busyTimes() ?? [])).sort();
    const axis = new Axis(busy, Math.max(...this.allRecordings().map((r) => r.end)));
    this.view = new View(axis, LEFT);
    this.lanes = new Lanes(this, this.recording, $("lanes"));
    this.all = [this.lanes];
    this.t = run.verdict?.at ?? 0;
    this.selected = null;
    const { groupOf } = this.recording, blamed = groupOf[story.subject.servers[0]];
    const wrong = story.findings.find(({ server }) => groupOf[server] && (!blamed || groupOf[server] === blamed)); // not a client
    const answering = this.recording.steps.find((step) => step.isWrong && step.operation)?.place.server;
    const suspect = (this.recording.blocked[0] ?? this.recording.stuck[0] ?? wrong)?.server ?? story.subject.servers.at(-1) ?? answering;
    this.server = suspect ?? groups.find((group) => group.isRaft)?.first ?? 0;
    this.unfolded = new Set(suspect === undefined || !this.recording.hasGroups ? [] : [this.group.name]);
    this.visited = this.unfolded.size ? this.group.name : null; // the group that is unfolded only while it is selected
    this.why = false;
    this.allRows = false;
    this.wholeReport = innerHeight >= 800 || !!other;
    // What the next frame scrolls the lanes to. A position comes first.
    this.scrollTop = null;
    this.scrollTo = "selection";
    this.jump = -1;
    this.beats = false;
    this.query = "";
    this.tab = "events";
    /** @type {string} The name of the field whose changes are listed. */
    this.field = null;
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

  /// Returns the index of the selected moment or, without one, of the last moment before the cursor.
  get moment() {
    return this.selected?.i ?? partition(this.recording.moments, (m) => m.at > this.t) - 1;
  }

  get step() {
    return this.selected?.step ?? -1;
  }

  get call() {
    return this.selected?.place.call ?? null;
  }

  /// Returns the step that the header blames: the cause of the failure, else the operation that failed, else a violation.
  get blamed() {
    const { blamed } = this.story;
    const wrong = this.recording.steps.filter((step) => step.isWrong && !step.isStuck);
    return wrong.find(({ at, text }) => at === blamed?.at && text === blamed.text) ?? wrong.find((step) => step.operation) ?? wrong[0];
  }

  /// Returns the step at which *why* starts.
  get firstStep() {
    const { steps, blocked: [holder], stuck: [wait] } = this.recording;
    return (holder && steps.findLast((step) => step.place.server === holder.server)) ?? wait ?? this.blamed ?? steps.at(-1);
  }

  /// Returns the number of the last event that has happened at the cursor.
  cursorEvent(recording) {
    if (recording === this.recording && this.selected) return this.selected.cursor;
    return partition(recording.run.events, (event) => event.at > this.t) - 1;
  }

  /// Returns whether the list of events has a moment.
  isListed(moment) {
    return !moment.isSummary && (this.beats || !moment.isRoutine);
  }

  // --- moving the cursor ---

  /// Moves the cursor to a time, and selects nothing. See `View.reveal` for `margin`.
  goTime(t, margin) {
    this.t = Math.round(clamp(t, 0, this.view.axis.end));
    this.selected = null;
    this.view.reveal(this.t, margin);
    this.show();
  }

  /// Selects a moment, and brings it into view.
  stop(moment, margin) {
    if (this.playing) this.togglePlay(); // its next frame would end the selection
    this.t = moment.at;
    this.selected = moment;
    this.server = moment.place.server ?? this.server;
    this.field = moment.field?.name ?? this.field;
    if (moment.kind === "step") {
      this.why = true;
      frameStep(this.view, this.recording.steps, moment);
    }
    if (moment.place.server !== undefined && this.recording.hasGroups && !this.unfolded.has(this.group.name)) {
      this.unfolded.delete(this.visited);
      this.unfolded.add(this.visited = this.group.name);
    }
    this.view.reveal(this.t, margin);
    this.reveal();
  }

  /// Selects the next or the previous of some moments.
  walk(list, by, wraps = false) {
    const { moment, selected } = this;
    const next = by > 0 ? list.find((m) => m.i > moment) : list.findLast((m) => m.i <= moment && m !== selected);
    const target = next ?? (wraps ? list.at(by > 0 ? 0 : -1) : undefined);
    if (target) this.stop(target);
  }

  walkFindings(by) {
    this.walk(this.recording.violations, by, true);
    if (this.selected?.finding) this.near(this.t);
  }

  walkSteps(by) {
    if (!this.why) this.openTab("steps");
    const { steps } = this.recording, { finding } = this.selected ?? {};
    // A violation is also a step, and others can precede that in the same microsecond.
    const twin = steps.find(({ at, text }) => at === finding?.at && text === finding.text);
    if (twin) this.goStep(by > 0 ? twin.step : Math.max(0, twin.step - 1));
    else if (this.step < 0) this.walk(steps, by);
    else this.goStep(this.step + by);
  }

  /// Selects the violation at an event or, if there is none, the event itself.
  goEvent(event, at, server) {
    const { violations, moments } = this.recording;
    const moment = violations.find((m) => m.at === at && m.cursor === event && m.server === server) ?? moments.find((m) => m.event === event);
    if (moment) this.stop(moment);
    else this.goTime(at);
    if (server < this.recording.servers) this.choose(server); // and not a client
    this.near(at);
  }

  /// Selects what a clause of a sentence says happened in a period: the moment that has the most words in common with them.
  goQuoted(from, to, clause, sentence) {
    const stems = (text) => new Set(text.toLowerCase().match(/\w*\d\w*|\w{4,}/g)?.map((word) => (/\d/.test(word) ? word : word.slice(0, 4))));
    const shared = (m, text) => stems(m.sentence).intersection(stems(text)).size;
    const fit = (m) => 2 * shared(m, clause) + shared(m, sentence) + (m.kind === "step" ? 0.5 : 0);
    const during = this.recording.moments.filter((m) => from <= m.at && m.at <= to && (m.kind === "step" || !m.isSummary));
    // The verdict is the sentence itself.
    const best = during.filter((m) => m.kind !== "verdict").sort((a, b) => fit(b) - fit(a) || b.i - a.i)[0] ?? during[0];
    if (best) this.stop(best);
    else this.goTime(to);
    this.near(this.t);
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
    this.stop(this.recording.moments.find((m) => m.kind === "jump" && m.at === to));
    this.openTab("events");
  }

  goVerdict() {
    const { run: { verdict }, culprit, moments, violations } = this.recording;
    // A history is checked at the end of the run, which can be long after the operation that does not fit.
    const moment = moments.find((m) => m.kind === "returns" && m.operation === culprit) ?? moments.find((m) => m.kind === "verdict") ?? violations[0];
    if (!moment) return;
    const { at } = moment;
    // If something did not happen, show the whole time in which the test waited for it.
    const failed = this.recording.run.checks.find((check) => !check.ok);
    if (verdict?.kind === "liveness" && failed) this.view.frame(failed.from, at);
    else if (this.recording.culprit) this.frameCulprit(this.recording.culprit);
    else this.near(at);
    this.stop(moment);
  }

  /// Selects the start of a wait that never ends, with room for what follows it.
  goStuck(wait) {
    this.stop(wait);
    this.why = false; // so that `w` opens the steps
    this.near(wait.at);
    this.view.reveal(wait.at, 0.5);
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
    const later = Math.max(this.comparison.here?.at ?? at, this.comparison.there?.at ?? at);
    if (later > this.view.lastTime) this.view.frame(at, later);
    this.goTime(at);
  }

  toggleWhy() {
    const { steps } = this.recording;
    this.why = !this.why;
    if (!this.why) return this.show();
    this.openTab("steps");
    if (!steps.length) return;
    this.view.frame(steps[0].at, steps.at(-1).at);
    this.stop(this.firstStep);
  }

  goStep(n) {
    if (this.recording.steps[n]) this.stop(this.recording.steps[n]);
  }

  choose(server) {
    this.server = server;
    if (this.recording.hasGroups) this.unfolded.add(this.group.name);
    this.reveal("server");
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
    if (name === "beats") this.show();
    else this.reveal();
  }

  toggleFolds() {
    const [from, to] = [this.view.firstTime, this.view.lastTime];
    this.view.axis.fold(!this.view.axis.folded);
    this.view.set(this.view.axis.toU(from), this.view.axis.toU(to));
    this.show();
  }

  openTab(name) {
    if (![...document.querySelectorAll("[data-tab]")].some((button) => button.dataset.tab === name && !button.hidden)) return;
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

  /// Draws, and scrolls the lanes to the "selection" or to the selected "server".
  reveal(what = "selection") {
    this.scrollTo = what;
    this.show();
  }

  /// Returns the height that is left for the lanes of each run.
  get room() {
    const caption = $("stage").querySelector(".hint")?.offsetHeight ?? 0;
    return Math.floor(($("stage").clientHeight - 2 * caption) / this.all.length);
  }

  /// Returns the text of the status line.
  get status() {
    if (this.selected) return `${seconds(this.t)}   ${this.selected.sentence}`;
    const { moment } = this;
    const last = this.recording.moments.findLast((m) => m.i <= moment && this.isListed(m));
    return `${seconds(this.t)}   ${last ? `after: ${last.sentence}` : ""}`;
  }

  drawLanes() {
    const { room, scrollTop, scrollTo } = this;
    for (const lanes of this.all) lanes.draw(room);
    if (scrollTop !== null) $("stage").scrollTop = scrollTop;
    else if (scrollTo) revealRows(this.lanes, scrollTo === "selection" ? this.selected : null);
    this.scrollTop = this.scrollTo = null;
    // A copy of the axis stays in place when the lanes scroll.
    const ruler = $("ruler"), { canvas, rows } = this.lanes;
    ruler.width = canvas.width;
    ruler.height = Math.round(rows[0].h * (devicePixelRatio || 1));
    ruler.getContext("2d").drawImage(canvas, 0, 0);
  }

  draw() {
    $("report").parentElement.classList.toggle("brief", !this.wholeReport);
    $("more").setAttribute("aria-pressed", String(this.wholeReport));
    // The panels describe only this run, and take the room that the other run's lanes need.
    $("panels").hidden = !!this.comparison && !this.selected;
    if ($("search").value !== this.query) $("search").value = this.query;
    $("key").value = this.lanes.key === null ? "" : "=" + this.lanes.key;
    this.drawLanes();
    drawMap(this);
    $("now").textContent = this.status;
    $("now").classList.toggle("wrong", !!this.selected?.isWrong);
    $("why").setAttribute("aria-pressed", String(this.why));
    $("beats").setAttribute("aria-pressed", String(this.beats));
    $("folds").setAttribute("aria-pressed", String(this.view.axis.folded));
    $("play").setAttribute("aria-pressed", String(!!this.playing));
    drawLogs(this);
    drawState(this);
    drawMessage(this);
    ({ events: drawEvents, steps: drawSteps, rules: drawRules, fields: drawFields, locks: drawLocks, ring: drawRing })[this.tab](this);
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
  const { keys, culprit, blocked, stuck } = app.recording;
  if (keys.length) {
    $("keychoice").hidden = false;
    $("key").append(new Option("all", ""), ...keys.map((key) => new Option(key, "=" + key)));
    if (culprit && keys.length > 1) app.lanes.key = culprit.key;
  }
  listen(app);
  sizeLogs(app.recording);
  app.lanes.arrange(app.room);
  app.openTab(blocked.length || stuck.length ? "locks" : app.recording.run.verdict && (app.recording.isRaft || app.story.steps.length) ? "steps" : "events");
  if (!readFragment(app)) {
    const { mistake } = app.story;
    if (app.comparison) return app.goDifference();
    // The quoted span would reach to the end of the run, which can be minutes later.
    if (stuck.length && !blocked.length) return app.goStuck(stuck[0]);
    if (mistake && !blocked.length) {
      app.stop(app.recording.violations.find(({ finding }) => finding === mistake));
      app.near(mistake.at);
    } else if (app.recording.run.verdict) app.goVerdict();
    else app.goFirstElection();
    app.frameQuoted();
  }
}

start().catch((error) => {
  document.body.prepend(make("p", "", `This page could not be drawn: ${error}`));
  throw error;
});

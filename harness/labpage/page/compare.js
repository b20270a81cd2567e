// --- this run beside another one ------------------------------------------------------------------------

class Comparison {
  /// `compared` has the other run's analysis and the first difference, which `timeline compare` also prints.
  constructor(other, compared) {
    const { run, story, groups } = joinGroups(other, compared.other);
    this.other = new Recording({ run, story, groups });
    this.story = story;
    this.summary = compared.first.summary;
    [this.here, this.there] = compared.first.next;
  }

  /// Returns the time at which the runs begin to differ, if they do.
  get at() {
    const times = [this.here, this.there].filter(Boolean).map(({ at }) => at);
    return times.length ? Math.min(...times) : undefined;
  }

  /// Puts both runs' outcomes and their first difference in the header, and folds this run's own report away below them.
  tell(app) {
    const row = (name, cell) => make("tr", "", make("th", "", name), ...app.all.map((lanes) => make("td", "", ...cell(lanes))));
    const table = make("table", "compared",
      row("outcome", (lanes) => this.outcome(lanes)),
      row("violations", (lanes) => this.violations(app, lanes)));
    if (this.at !== undefined) {
      table.append(row("differs", (lanes) => {
        const next = this.nextIn(lanes);
        return [next ? this.linkTo(app, lanes, next) : "has ended"];
      }));
    }
    const report = [...$("report").children];
    const last = make("td", "", this.summary);
    last.colSpan = 2;
    table.append(make("tr", "", make("th", "", "compared"), last));
    $("report").replaceChildren(table);
    if (report.length) $("report").append(make("details", "", make("summary", "", "this run's report"), ...report));
  }

  outcome({ recording }) {
    const { verdict } = recording.run;
    const name = recording === this.other ? "the other run: " : "this run: ";
    return [make("b", "", name), make("span", verdict ? "failed" : "", verdict ? `FAIL ${verdict.title}` : "passed")];
  }

  /// Lists a run's violations. The one that could have caused its failure comes first, and the rest are folded away.
  violations(app, lanes) {
    const { findings, mistake, is_checked } = app.storyOf(lanes.recording);
    if (!findings.length) return [lanes.recording.isRaft && is_checked ? "none found" : "no rules are checked"];
    const first = findings.find(({ at, text }) => at === mistake?.at && text === mistake.text) ?? findings[0];
    const rest = findings.filter((finding) => finding !== first).map((finding) => make("div", "", this.linkTo(app, lanes, finding)));
    const more = rest.length ? [make("details", "", make("summary", "", `${rest.length} more`), ...rest)] : [];
    return [this.linkTo(app, lanes, first), ...more];
  }

  linkTo(app, lanes, { at, text, event, server }) {
    return link(`${seconds(at)} ${text}`, () => {
      if (lanes === app.lanes && event !== undefined) app.goEvent(event, at, server);
      else {
        app.near(at);
        app.goTime(at);
      }
      // The other run's caption says which run this is, so it is shown too.
      (lanes === app.lanes ? lanes.canvas : lanes.canvas.previousElementSibling).scrollIntoView({ block: "start" });
    });
  }

  nextIn(lanes) {
    return lanes.recording === this.other ? this.there : this.here;
  }

  drawMark(lanes) {
    const token = this.nextIn(lanes);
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

// --- the verdict, and the steps that led to it ---------------------------------------------------------

function tellVerdict(app) {
  const { run, groups, hasGroups, isRaft } = app.recording;
  const { verdict } = run;
  $("verdict").textContent = verdict ? "FAIL" : "passed";
  $("verdict").classList.toggle("bad", !!verdict);
  $("what").textContent = verdict ? verdict.title : run.title;
  $("run").textContent = `${run.test}  seed ${run.seed}  ${hasGroups ? `${groups.length} groups, ` : ""}${run.servers} server${run.servers === 1 ? "" : "s"}, ${number(run.calls.length)} calls, ${seconds(run.end, 1)}`;
  if (verdict) {
    const list = make("dl");
    const line = (name, text, className) => {
      if (!text) return;
      const dd = make("dd", className);
      // A later hint matters as much as the first, so none is folded away.
      const [first, ...rest] = name === "hint" ? [text] : text.split("\n");
      linked(app, dd, first);
      if (rest.length) {
        const more = make("details", "", make("summary", "", `${rest.length} more line${rest.length > 1 ? "s" : ""}`));
        const lines = make("div");
        linked(app, lines, rest.join("\n"));
        more.append(lines);
        more.open = verdict.kind === "deadlock" && !app.recording.blocked.length; // otherwise the tab "locks" has them
        dd.append(more);
      }
      list.append(make("dt", "", name), dd);
    };
    line("observed", verdict.observed, "happened");
    const first = app.story.mistake ?? app.story.findings[0];
    if (first) {
      const go = () => app.goEvent(first.event, first.at, first.server);
      list.append(make("dt", "", app.story.mistake ? "earlier" : "first violation"), make("dd", "", link(`${first.text}, at ${seconds(first.at)}`, go)));
    }
    app.recording.jumps.forEach((jump, n) => {
      list.append(make("dt", "", n ? "and" : "lost"), make("dd", "", link(describeJump(jump), () => app.goJump(n))));
    });
    line("expected", verdict.expected);
    line("hint", verdict.hint);
    const label = verdict.rerun.includes("LAB_REPLAY=") ? "replay" : "rerun"; // as in the terminal
    list.append(make("dt", "", label), make("dd", "", make("code", "", verdict.rerun)));
    $("report").append(list);
  }
  app.comparison?.tell(app);
  for (const id of ["go", "why"]) $(id).disabled = !verdict && !app.story.findings.length;
  $("lost").hidden = !app.recording.jumps.length;
  document.querySelector("[data-tab=locks]").hidden = !verdict || !run.waiting?.length;
  $("beats").hidden = document.querySelector("[data-tab=rules]").hidden = !isRaft;
  if (hasGroups) $("side").style.setProperty("--who", "3.6rem");
  run.gaps.forEach((gap) => $("gaps").append(make("li", "", gap)));
}

/// Adds a text to an element, with links for the times and servers in it.
function linked(app, element, text) {
  let last = 0;
  for (const found of text.matchAll(/(\d+\.\d{3,6}) s\b|\b(?:\w+\.)?S(\d+)\b/g)) {
    element.append(text.slice(last, found.index));
    const [words, time, number] = found;
    // Without the name of its group, a server is one of the group that the failure is about.
    const named = app.recording.run.peers.indexOf(words);
    const server = named >= 0 ? named : app.recording.groupOf[app.story.subject.servers[0]]?.members[number];
    if (time !== undefined) element.append(link(words, () => app.goTime(Number(time) * 1e6 + 999)));
    else element.append(server < app.recording.servers ? link(words, () => app.choose(server)) : words);
    last = found.index + found[0].length;
  }
  element.append(text.slice(last));
}

function drawSteps(app) {
  const { steps } = app.story;
  const tab = $("steps");
  const list = make("ul", "list");
  steps.forEach((step, n) => {
    const row = make("li", step.wrong ? "wrong" : "", make("time", "", seconds(step.at)), make("span", "who", String(n + 1)), make("span", "", (step.wrong ? "✕ " : "") + step.text));
    if (n === app.step) {
      row.classList.add("here");
      row.setAttribute("aria-current", "true");
    }
    row.addEventListener("click", () => app.goStep(n));
    list.append(row);
  });
  tab.replaceChildren();
  if (steps.length) tab.append(make("p", "hint", "The steps that the report quotes, oldest first. Violations are red. j and k move between steps."), list);
  else tab.append(make("p", "hint", app.recording.run.verdict ? (app.recording.isRaft ? "No violation was found. " : "") + "Go to the failure (v), and look at the row of the test and at the events before it; or compare this run with one that passes." : "The run passed."));
  list.querySelector(".here")?.scrollIntoView({ block: "nearest" });
}

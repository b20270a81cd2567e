// --- the verdict, and the steps that led to it ---------------------------------------------------------

function tellVerdict(app) {
  const { run, groups, hasGroups, isRaft, stuck } = app.recording;
  const { verdict } = run;
  $("verdict").textContent = verdict ? "FAIL" : "passed";
  $("verdict").classList.toggle("bad", !!verdict);
  $("what").textContent = verdict ? verdict.title : run.title;
  $("run").textContent = `${run.test}  seed ${run.seed}  ${hasGroups ? `${groups.length} groups, ` : ""}${run.servers} server${run.servers === 1 ? "" : "s"}, ${number(run.calls.length)} calls, ${seconds(run.end, 1)}`;
  if (verdict) {
    const list = make("dl");
    const add = (name, dd, isExtra) => {
      const dt = make("dt", "", name);
      for (const part of [dt, dd]) part.classList.toggle("extra", isExtra);
      list.append(dt, dd);
    };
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
      add(name, dd, name !== "observed");
    };
    line("observed", verdict.observed, "happened");
    if (stuck.length) add("stuck", make("dd", "", link(`since ${seconds(stuck[0].at)}  ${stuck[0].text}`, () => (app.openTab("locks"), app.goStuck(stuck[0])))), false);
    const { blamed } = app;
    const linkTo = (moment) => make("dd", "", link(`${seconds(moment.at)}  ${moment.text}`, () => (app.openTab(moment.finding ? "rules" : "steps"), app.stop(moment), app.near(moment.at))));
    if (blamed) add(app.story.mistake ? "earlier" : blamed.operation ? "operation" : "violation", linkTo(blamed), false);
    // A violation that cannot have caused this failure is still a bug.
    const [first] = app.recording.violations;
    if (first && !app.story.blamed && blamed?.text !== first.text) add("also broken", linkTo(first), false);
    app.recording.jumps.forEach((jump, n) => {
      add(n ? "and" : "lost", make("dd", "", link(describeJump(jump), () => app.goJump(n))), true);
    });
    line("expected", verdict.expected);
    line("hint", verdict.hint);
    const label = verdict.rerun.includes("LAB_REPLAY=") ? "replay" : "rerun"; // as in the terminal
    add(label, make("dd", "", make("code", "", verdict.rerun)), true);
    $("report").append(list);
  }
  app.comparison?.tell(app);
  for (const id of ["go", "why"]) $(id).disabled = !verdict && !app.story.findings.length;
  $("lost").hidden = !app.recording.jumps.length;
  document.querySelector("[data-tab=locks]").hidden = !verdict || !run.waiting?.length && !stuck.length;
  $("beats").hidden = document.querySelector("[data-tab=rules]").hidden = !isRaft;
  $("more").hidden = !!app.comparison;
  // Every Raft run has the note on timers, so it need not take a line of a small window.
  run.gaps.forEach((gap) => $("gaps").append(make("li", gap.startsWith("Election timers") ? "extra" : "", gap)));
}

/// Adds a text to an element, with links for the times and servers in it.
function linked(app, element, text) {
  let last = 0, clause = 0;
  for (const found of text.matchAll(/(\d+\.\d{3,6}) s\b|\b(?:\w+\.)?S(\d+)\b/g)) {
    element.append(text.slice(last, found.index));
    const [words, time, number] = found;
    // Without the name of its group, a server is one of the group that the failure is about.
    const named = app.recording.run.peers.indexOf(words);
    const server = named >= 0 ? named : app.recording.groupOf[app.story.subject.servers[0]]?.members[number];
    if (time !== undefined) {
      // A time is cut off after its last digit.
      const from = Math.round(time * 1e6), to = from + 10 ** (6 - time.split(".")[1].length) - 1;
      const before = text.slice(clause, found.index);
      element.append(link(words, () => app.goQuoted(from, to, before, text)));
      clause = found.index + words.length;
    } else element.append(server < app.recording.servers ? link(words, () => app.choose(server)) : words);
    last = found.index + found[0].length;
  }
  element.append(text.slice(last));
}

/// A track's marker has room for only the beginning of a call. Returns a row with the rest, in which only strings are cut.
function cutContents({ recording, text, place }) {
  const call = recording.run.calls[place.call];
  if (!call || !place.track || !text.includes("...")) return [];
  const contents = [call.request, call.reply].map((leg) => recording.content(leg)).filter(Boolean).map(pretty).join(" → ");
  return [make("li", "contents hint", contents.replace(/"(?:[^"\\]|\\.)*"/g, (string) => (string.length > 14 ? `${string.slice(0, 9)}…"` : string)))];
}

function drawSteps(app) {
  const { steps, run: { verdict }, isRaft } = app.recording;
  const tab = $("steps");
  const list = make("ul", "list", ...steps.flatMap((step) => [momentRow(app, step, `${step.step + 1}${step.isWrong ? " ✕" : ""}`), ...cutContents(step)]));
  if (steps.length) tab.replaceChildren(make("p", "hint", "The steps that the report quotes, oldest first. Wrong ones are red. j and k move between steps."), list);
  else tab.replaceChildren(make("p", "hint", verdict ? (isRaft && app.story.is_checked ? "No violation was found. " : "") + "Go to the failure (v), and look at the row of the test and at the events before it; or compare this run with one that passes." : "The run passed."));
  if (verdict?.hint && !app.wholeReport) tab.prepend(make("p", "advice", make("b", "", "hint "), verdict.hint));
  showRow(tab, list.querySelector(".here"));
}

// --- keyboard ---------------------------------------------------------------------------------------------

function actions(app) {
  const { view } = app;
  const redraw = () => app.show();
  const listed = () => app.recording.moments.filter((m) => app.isListed(m));
  const own = () => listed().filter((m) => m.server === app.server);
  return {
    v: () => app.goVerdict(), w: () => app.toggleWhy(), j: () => app.walkSteps(1), k: () => app.walkSteps(-1),
    n: () => app.walk(listed(), 1), p: () => app.walk(listed(), -1), "]": () => app.walk(own(), 1), "[": () => app.walk(own(), -1),
    f: () => app.walk(app.recording.faults, 1), F: () => app.walk(app.recording.faults, -1),
    x: () => app.walkFindings(1), X: () => app.walkFindings(-1), d: () => app.goDifference(), l: () => app.goJump(app.jump + 1),
    "+": () => (view.zoom(1.7, app.zoomAt()), redraw()), "=": () => (view.zoom(1.7, app.zoomAt()), redraw()),
    "-": () => (view.zoom(1 / 1.7, app.zoomAt()), redraw()), 0: () => (view.set(0, view.axis.length), redraw()),
    ArrowLeft: () => (view.pan(-0.15), redraw()), ArrowRight: () => (view.pan(0.15), redraw()),
    h: () => app.toggle("beats"), z: () => app.toggleFolds(), " ": () => app.togglePlay(), r: () => app.openTab("ring"),
    g: () => app.walkGroups(1), G: () => app.walkGroups(-1), u: () => app.toggleGroup(app.group),
    "/": () => $("search").focus(), "?": () => toggleHelp(app),
    a: () => app.toggle("allRows"), m: () => app.toggle("wholeReport"),
    Escape: () => { app.why = false; app.query = ""; app.goTime(app.t, 0); },
  };
}

function listen(app) {
  const act = actions(app);
  addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if ($("keys").open) {
      if (event.key === "?") $("keys").close();
      return; // the browser closes it on Escape
    }
    const typing = /^(INPUT|SELECT)$/.test(event.target.tagName);
    if (typing) {
      if (event.key !== "Escape") return;
      if (event.target === $("search")) app.query = event.target.value = "";
      event.target.blur();
      app.show();
      return;
    }
    // Space and Enter press the button that has the focus, as usual.
    if (/^(BUTTON|SUMMARY)$/.test(event.target.tagName) && (event.key === " " || event.key === "Enter")) return;
    if (/^[1-9]$/.test(event.key) && Number(event.key) <= app.group.members.length) app.choose(app.group.members[event.key - 1]);
    else if (act[event.key]) act[event.key]();
    else return;
    event.preventDefault();
  });
  // A control that kept the focus after a click would get the keys that are meant for the page, such as Space.
  addEventListener("click", (event) => event.detail && event.target.closest("button, summary, a")?.blur());
  for (const select of document.querySelectorAll("select")) {
    let byPointer = false;
    select.addEventListener("pointerdown", () => (byPointer = true));
    select.addEventListener("blur", () => (byPointer = false));
    select.addEventListener("change", () => byPointer && select.blur());
  }
  document.querySelectorAll("[data-key]").forEach((button) => button.addEventListener("click", () => act[button.dataset.key]()));
  document.querySelectorAll("[data-tab]").forEach((button) => button.addEventListener("click", () => app.openTab(button.dataset.tab)));
  $("theme").addEventListener("click", () => {
    const root = document.documentElement;
    const dark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
    root.dataset.theme = dark ? "light" : "dark";
    readColours();
    app.show();
  });
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => (readColours(), app.show()));
  $("search").addEventListener("input", (event) => {
    app.query = event.target.value;
    if (app.tab !== "fields") app.openTab("events");
    app.show();
  });
  $("search").addEventListener("keydown", (event) => {
    if (event.key === "Enter") goMatch(app, event.shiftKey ? -1 : 1);
  });
  $("key").addEventListener("change", (event) => {
    app.lanes.key = event.target.value === "" ? null : event.target.value.slice(1);
    app.show();
  });
  listenToMouse(app);
  $("report").addEventListener("toggle", () => app.show(), true);
  addEventListener("resize", () => app.reveal());
  $("stage").addEventListener("scroll", () => writeFragment(app));
  addEventListener("hashchange", () => readFragment(app));
}

function writeFragment(app) {
  if (app.playing) return;
  const { view } = app;
  const parts = [`t=${Math.round(app.t)}`, `s=${app.server}`, `view=${Math.max(0, Math.round(view.firstTime))}-${Math.round(view.lastTime)}`];
  if (app.exact !== null) parts.push(`event=${app.exact}`);
  if (app.call !== null) parts.push(`call=${app.call}`);
  if (app.why) parts.push("why");
  if (app.unfolded.size) parts.push(`open=${[...app.unfolded].map(encodeURIComponent)}`);
  app.fragment = "#" + parts.join("&");
  history.replaceState(null, "", app.fragment);
}

function readFragment(app) {
  if (!location.hash || location.hash === app.fragment) return false;
  const parts = new Map(location.hash.slice(1).split("&").map((part) => part.split("=")));
  const whole = (name) => (/^\d+$/.test(parts.get(name) ?? "") ? Number(parts.get(name)) : null);
  if (whole("t") === null) return false;
  const [from, to] = (parts.get("view") ?? "").split("-").map(Number);
  if (to > from) app.view.set(app.view.axis.toU(from), app.view.axis.toU(to));
  app.server = Math.min(whole("s") ?? 0, app.recording.servers - 1);
  const open = parts.get("open")?.split(",") ?? [];
  app.unfolded = new Set(app.recording.groups.map((group) => group.name).filter((name) => open.includes(encodeURIComponent(name))));
  app.why = parts.has("why");
  if (app.why) app.openTab("steps");
  const call = whole("call");
  app.goTime(whole("t"));
  app.call = call !== null && call < app.recording.run.calls.length ? call : null;
  const event = whole("event");
  if (event !== null && event < app.recording.run.events.length) app.exact = event;
  return true;
}

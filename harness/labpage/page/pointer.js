function click(app, lanes, x, y) {
  const row = lanes.rows.find((r) => y >= r.y && y < r.y + r.h);
  if (x < LEFT) return row?.group ? app.toggleGroup(row.group) : row?.kind === "server" && app.choose(row.server);
  if (lanes.recording === app.recording) {
    const message = messageAt(lanes, x, y);
    if (message) {
      app.call = message.call;
      app.server = message.from < lanes.recording.servers ? message.from : message.to;
      return app.goTime(message.sent, false);
    }
    const t = app.view.t(x);
    const own = row?.kind === "server" ? lanes.recording.momentsOf(row.server) : lanes.recording.moments;
    if (row?.kind === "server") app.server = row.server;
    const i = partition(own, (m) => m.at > t);
    const near = [own[i - 1], own[i]].filter((m) => m && Math.abs(app.view.x(m.at) - x) < 7)[0];
    app.call = null;
    if (near) return app.stop(near, false);
  }
  app.goTime(app.view.t(x), false);
}

function hover(app, lanes, x, y) {
  const tip = $("tip");
  const message = x > LEFT ? messageAt(lanes, x, y) : null;
  const row = lanes.rows.find((r) => y >= r.y && y < r.y + r.h);
  let text = "";
  if (message) {
    const name = lanes.recording.method(lanes.recording.run.calls[message.call]);
    const fate = { lost: ", lost", no_path: ", no path", late: ", held back", discarded: ", discarded" }[message.fate] ?? "";
    text = `${message.reply ? "reply to " : ""}${name}, ${lanes.recording.name(message.from)} to ${lanes.recording.name(message.to)}${fate}: ${lanes.recording.brief(message)}`;
  } else if (row?.kind === "rules") {
    const finding = app.storyOf(lanes.recording).findings.find((f) => Math.abs(app.view.x(f.at) - x) < 7);
    text = finding?.text ?? "";
  } else if (row?.kind === "links") {
    text = lanes.recording.outageAt(app.view.t(x))?.text ?? "";
  } else if (row?.kind === "faults") {
    const near = lanes.recording.faults.filter((fault) => Math.abs(app.view.x(fault.at) - x) < 4);
    text = near.slice(0, 12).map((fault) => lanes.recording.sentence(fault)).join("; ");
  } else if (row?.kind === "track") {
    const near = row.track.markers.filter((marker) => Math.abs(app.view.x(marker.at) - x) < 5).slice(0, 12);
    const said = [lanes.recording.spanAt(row.track, app.view.t(x))?.label, ...near.map((marker) => marker.text)].filter(Boolean);
    text = [row.name, said.join("; ")].filter(Boolean).join(": ");
  } else if (row?.kind === "server" && !lanes.recording.groupOf[row.server].isRaft) {
    const near = lanes.recording.states.tracks[row.server].lines.filter((line) => Math.abs(app.view.x(line.at) - x) < 4);
    text = near.slice(0, 12).map((line) => line.text).join("; ");
  } else if (row?.kind === "risk") {
    text = describeSample(lanes, x);
  } else if (row?.kind === "client") {
    const [from, to] = [app.view.t(x - 3), app.view.t(x)];
    const op = row.operations.findLast((o) => o.from <= to && from <= (o.to ?? lanes.recording.end));
    text = op ? `${op.client}: ${op.call}${op.answer ? " → " + op.answer : ""}` : "";
  } else if (row?.kind === "checks") {
    const t = app.view.t(x);
    text = lanes.recording.run.checks.filter((k) => k.from <= t && t <= k.to).map((k) => (k.ok ? "✓ " : "✕ ") + k.what).join("; ");
  }
  tip.hidden = !text;
  tip.textContent = text;
  const stage = $("stage").getBoundingClientRect(), own = lanes.canvas.getBoundingClientRect();
  tip.style.left = Math.max(0, Math.min(x + 14, app.view.width - 320)) + "px";
  tip.style.top = own.top - stage.top + $("stage").scrollTop + y + 16 + "px";
}

function listenToMouse(app) {
  for (const lanes of app.all) listenOn(app, lanes);
  const map = $("map");
  const jump = (event) => {
    const u = (event.offsetX / map.clientWidth) * app.view.axis.length;
    const half = (app.view.to - app.view.from) / 2;
    app.view.set(u - half, u + half);
    app.show();
  };
  map.addEventListener("pointerdown", (event) => {
    map.setPointerCapture(event.pointerId);
    jump(event);
  });
  map.addEventListener("pointermove", (event) => event.buttons && jump(event));
}

function listenOn(app, lanes) {
  const { view } = app;
  const { canvas } = lanes;
  let drag = null;
  canvas.addEventListener("wheel", (event) => {
    if (event.ctrlKey || event.metaKey) view.zoom(Math.exp(-event.deltaY / 250), event.offsetX);
    else if (Math.abs(event.deltaX) > Math.abs(event.deltaY) || event.shiftKey) view.pan((event.deltaX || event.deltaY) / 1200);
    else return;
    event.preventDefault();
    app.show();
  }, { passive: false });
  canvas.addEventListener("pointerdown", (event) => {
    if (event.button !== 0) return;
    drag = { x: event.clientX, from: view.from, to: view.to, moved: false };
    canvas.setPointerCapture(event.pointerId);
  });
  canvas.addEventListener("pointermove", (event) => {
    if (!drag) return hover(app, lanes, event.offsetX, event.offsetY);
    const dx = event.clientX - drag.x;
    if (Math.abs(dx) > 4) drag.moved = true;
    if (drag.moved) {
      const by = (dx / (view.width - view.left)) * (drag.to - drag.from);
      view.set(drag.from - by, drag.to - by);
      app.show();
    }
  });
  canvas.addEventListener("pointerup", (event) => {
    if (drag && !drag.moved) click(app, lanes, event.offsetX, event.offsetY);
    drag = null;
  });
  canvas.addEventListener("pointerleave", () => ($("tip").hidden = true));
}

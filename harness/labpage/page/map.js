// @ts-check
// The overview of the whole run: terms, faults, violations, and the part that is on screen.

/* global $, colours */
/* exported drawMap */

/** @param {App} app */
function drawMap(app) {
  const canvas = /** @type {HTMLCanvasElement} */ ($("map"));
  const ratio = devicePixelRatio || 1;
  const [width, height] = [canvas.clientWidth, 30];
  canvas.width = width * ratio;
  canvas.height = height * ratio;
  const c = canvas.getContext("2d");
  c.setTransform(ratio, 0, 0, ratio, 0, 0);
  const { recording, view } = app;
  const x = (/** @type {number} */ t) => (view.axis.toU(t) / view.axis.length) * width;
  const each = 22 / recording.servers;
  for (let s = 0; s < recording.servers; s++) {
    for (const band of recording.states.bands[s]) {
      const a = Math.round(x(band.from)), b = Math.round(x(band.to));
      if (a === b) continue;
      c.globalAlpha = band.role === "leader" ? 1 : 0.3;
      c.fillStyle = recording.terms.colour(band.term);
      c.fillRect(a, 4 + s * each, b - a, Math.max(1, each - 1));
    }
  }
  c.globalAlpha = 1;
  c.fillStyle = colours.warn;
  for (const at of new Set(recording.faults.map((fault) => Math.round(x(fault.at))))) c.fillRect(at, 26, 1, 4);
  c.fillStyle = colours.bad;
  for (const finding of app.story.findings) c.fillRect(x(finding.at) - 1, 0, 2.5, 30);
  if (recording.run.verdict) c.fillRect(x(recording.run.verdict.at) - 1, 0, 2.5, 30);
  c.strokeStyle = colours.text;
  c.lineWidth = 1.5;
  const [a, b] = [(view.from / view.axis.length) * width, (view.to / view.axis.length) * width];
  c.strokeRect(a + 0.75, 1, Math.max(3, b - a - 1.5), 28);
  c.fillStyle = colours.text;
  c.fillRect(x(app.t) - 0.5, 0, 1.5, 30);
}

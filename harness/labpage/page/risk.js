// --- the chance of this failure over time, and the moments at which it jumps ---------------------------

function describeJump({ from, to, before, after, what }) {
  const digits = to - from < 1000 ? 6 : 3;
  return `from ${seconds(from, digits)} to ${seconds(to, digits)}, the chance of this failure rose from ${before} % to ${after} %: ${what}`;
}

/// Describes the sample that is nearest to `x`.
function describeSample({ recording, view }, x) {
  const distance = (sample) => Math.abs(view.x(sample.at) - x);
  const { at, runs, failures } = recording.samples.reduce((a, b) => (distance(b) < distance(a) ? b : a));
  return `Of ${runs} runs that equal this one until ${seconds(at)} and then continue at random, ${failures} fail in the same way.`;
}

/// Draws the samples as dots, joined by straight lines.
function drawRisk(lanes, row) {
  const { c, view, recording } = lanes;
  const y = (chance) => row.y + row.h - 6 - chance * (row.h - 12);
  c.strokeStyle = colours.line;
  for (const chance of [0, 1]) {
    lanes.line(LEFT, y(chance), view.width, y(chance));
    lanes.name(`${chance * 100} %`, LEFT - 4, y(chance), { size: 10, align: "right", max: LEFT });
  }
  const points = recording.samples.map(({ at, runs, failures }) => [view.x(at), y(failures / runs)]);
  c.strokeStyle = c.fillStyle = colours.bad;
  c.beginPath();
  for (const point of points) c.lineTo(...point);
  c.stroke();
  c.lineTo(points.at(-1)[0], y(0));
  c.lineTo(points[0][0], y(0));
  c.globalAlpha = 0.15;
  c.fill();
  c.globalAlpha = 1;
  for (const point of points) lanes.dot(...point, 2);
  for (const jump of recording.jumps) drawJump(lanes, row, jump);
}

/// Marks a jump in the strip and across all rows below it.
function drawJump(lanes, row, jump) {
  const { c } = lanes;
  const [a, b] = lanes.extent(jump.from, jump.to, 4);
  if (b <= a) return;
  c.globalAlpha = b - a > 12 ? 0.1 : 0.4;
  c.fillRect(a, row.y, b - a, lanes.bottom - row.y);
  c.globalAlpha = 1;
  const [x, align] = a > LEFT + 160 ? [a - 5, "right"] : [a + 9, "left"];
  lanes.text(`${jump.before} % → ${jump.after} %`, x, row.y + 8, { align, bold: true, colour: colours.bad, back: colours.back });
}

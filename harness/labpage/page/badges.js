function drawBadges(lanes) {
  if (!lanes.steps) return;
  const { c, view, recording } = lanes;
  lanes.steps.forEach((step) => {
    const call = recording.run.calls[step.call];
    for (const reply of [false, true]) {
      const leg = reply ? call?.reply : call?.request;
      if (leg?.arrived === undefined) continue;
      const [from, to] = reply ? [call.to, call.from] : [call.from, call.to];
      arrow(lanes, { from, to, sent: leg.sent, arrived: leg.arrived, fate: "usual", reply, kind: kindOf(recording.method(call)), copies: [] }, { bold: true });
    }
  });
  const places = spread(lanes.steps.map((step) => ({ x: view.x(step.at), y: lanes.middle[step.server] })), view.width);
  lanes.steps.forEach((step, n) => {
    const { x, y, numberX } = places[n];
    if (numberX === undefined) return;
    const back = step.wrong ? colours.bad : colours.mark;
    c.fillStyle = back;
    lanes.dot(x, y, 4); // remains if there is no room for the number
    const rank = n === lanes.app.step ? RANK.selected : step.wrong ? RANK.failure : RANK.event;
    lanes.text(String(n + 1), numberX, y + 0.5, { align: "center", size: 12, bold: true, colour: colours.back, back, rank });
  });
}

/// Gives each visible step a place for its number. Steps of one lane that share an instant stand side by side, in order.
function spread(places, width) {
  const ROOM = 24;
  const visible = places.filter(({ x, y }) => x >= LEFT && x <= width && y !== undefined);
  for (const y of new Set(visible.map((place) => place.y))) {
    const lane = visible.filter((place) => place.y === y);
    let previous = -Infinity;
    for (const place of lane) previous = place.numberX = Math.max(place.x, previous + ROOM);
    // The last steps are often at the right edge.
    let next = width + ROOM / 2;
    for (const place of lane.reverse()) next = place.numberX = Math.min(place.numberX, next - ROOM);
  }
  return places;
}

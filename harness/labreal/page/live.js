// Draws the states that `page.rs` sends. Elements are created once, so that an update cannot swallow a click.

const byId = (id) => document.getElementById(id);
const termColour = (term) => `oklch(0.8 0.12 ${90 + 40 * term})`;
const callColour = (method) => ["vote", "append", "install"].find((word) => method.toLowerCase().includes(word)) ?? "client";
let previous, drawnLogs;

function shape(name, attributes) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  return byId("cluster").appendChild(element);
}

function build(servers) {
  const places = servers.map((_, n) => (2 * Math.PI * n) / servers.length).map((a) => [130 * Math.sin(a), -130 * Math.cos(a)]);
  places.forEach(([x, y], from) => {
    places.forEach(([toX, toY], to) => {
      if (from === to) return;
      const length = Math.hypot(toX - x, toY - y);
      const [dx, dy] = [(toX - x) / length, (toY - y) / length];
      shape("line", {
        id: `link-${from}-${to}`, class: "link", tabindex: 0, role: "button", "aria-label": `link from S${from} to S${to}`,
        x1: x + 30 * dx - 8 * dy, y1: y + 30 * dy + 8 * dx, x2: toX - 44 * dx - 8 * dy, y2: toY - 44 * dy + 8 * dx,
      });
    });
    shape("circle", { id: `circle-${from}`, class: "server", cx: x, cy: y, r: 24 });
    shape("text", { x, y }).textContent = `S${from}`;
    byId("servers").insertRow().innerHTML = `<th>S${from}<td class=role><td><td>${"<button></button>".repeat(4)}<td>`;
  });
}

function roleOf({ addresses, paused, status }) {
  if (!addresses) return "down";
  if (paused) return "paused";
  return status.leads ? "leader" : status.campaigns ? "candidate" : "follower";
}

function drawServer(server, n, { links }) {
  const { term, commit, last } = server.status;
  const role = roleOf(server), down = role === "down", row = byId("servers").rows[n];
  row.dataset.role = row.cells[1].textContent = role;
  row.cells[2].textContent = down ? "" : `T${term}`;
  row.cells[4].textContent = down ? "" : `${commit} of ${last}`;
  const isolated = links[n].every(({ link }, to) => to === n || link !== "Up");
  [down ? "restart" : "kill", server.paused ? "resume" : "pause", isolated ? "rejoin" : "isolate", "write"].forEach((verb, place) => {
    const button = row.cells[3].children[place];
    if (button.textContent !== verb) button.textContent = verb;
    button.dataset.action = `${verb}/${n}`;
    button.disabled = down && place % 2 === 1;
  });
  Object.assign(byId(`circle-${n}`).style, {
    fill: termColour(term), strokeWidth: role === "leader" ? 5 : 1, opacity: down || server.paused ? 0.25 : 1,
  });
}

/// Draws the ends of the logs. All begin at the same index, so that they can be compared.
function drawLogs(servers) {
  const first = Math.max(1, ...servers.map(({ status }) => status.last - 19));
  const indexes = Array.from({ length: 20 }, (_, place) => first + place);
  const labels = indexes.map((index, place) => `<span class=index>${place % 5 === 0 ? index : ""}</span>`);
  const rows = servers.map(({ status: { commit, last, tail } }, n) => {
    const entries = indexes.filter((index) => index <= last).map((index) => {
      const term = tail.at(index - last - 1);
      const style = `background: ${term ? termColour(term) : "var(--line)"}; opacity: ${index <= commit ? 1 : 0.4}`;
      return `<span class=entry title="index ${index}" style="${style}">${term ?? "·"}</span>`;
    });
    return `<b>S${n}</b>${entries.join("")}`;
  });
  const html = `<b>index</b>${labels.join("")}${rows.join("")}`;
  // Only on a change, so that a tooltip stays.
  if (html !== drawnLogs) byId("log-rows").innerHTML = drawnLogs = html;
}

/// Sends a dot along a link for each method that was called since the last state. Returns the calls in flight.
function drawLink({ link, calls }, from, to) {
  const line = byId(`link-${from}-${to}`);
  line.dataset.action = `${link === "Up" ? "cut" : "repair"}/${from}/${to}`;
  const end = (n) => ({ transform: `translate(${line.getAttribute("x" + n)}px, ${line.getAttribute("y" + n)}px)` });
  return Object.entries(calls).flatMap(([method, [begun, ended]]) => {
    if (link === "Up" && method !== "handshake" && !document.hidden && begun > (previous?.links[from][to].calls[method]?.[0] ?? 0)) {
      const dot = shape("circle", { r: 4, fill: `var(--${callColour(method)})`, "pointer-events": "none" });
      dot.animate([end(1), end(2)], 300).onfinish = () => dot.remove();
    }
    return begun > ended ? [`S${from} → S${to}: ${begun - ended} ${method} in flight`] : [];
  });
}

function headline(text, bad) {
  if (byId("verdict").textContent !== text) byId("verdict").textContent = text;
  byId("verdict").classList.toggle("bad", bad);
}

const events = new EventSource("events");
events.onerror = () => headline("the cluster has stopped", true);
events.onmessage = ({ data }) => {
  const state = JSON.parse(data);
  if (!previous) build(state.servers);
  state.servers.forEach((server, n) => drawServer(server, n, state));
  drawLogs(state.servers);
  const flight = state.links.map((row, from) => row.map((link, to) => (from === to ? [] : drawLink(link, from, to))));
  byId("flight").textContent = flight.flat(2).join("\n");
  const leaders = state.servers.flatMap((server, n) => (roleOf(server) === "leader" ? [`S${n} leads T${server.status.term}`] : []));
  headline(leaders.join(", ") || "no leader", !leaders.length);
  previous = state;
};

async function act({ target }) {
  if (!target.dataset.action) return;
  byId("run").textContent = target.dataset.action.startsWith("write") ? "writing ..." : "";
  const response = await fetch(target.dataset.action, { method: "POST" });
  byId("run").textContent = await response.text();
}
document.addEventListener("click", act);
byId("cluster").addEventListener("keydown", (event) => event.key === "Enter" && act(event));

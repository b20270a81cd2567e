// Draws the states that `page.rs` sends. Elements are created once, so that an update cannot swallow a click.

const byId = (id) => document.getElementById(id);
const termColour = (term) => `oklch(0.8 0.12 ${90 + 40 * term})`;
const callColour = (method) => ["vote", "append", "install"].find((word) => method.toLowerCase().includes(word)) ?? "client";
const RUNNING = ["leader", "candidate", "follower"];
/// States arrive ten times a second. After this many milliseconds without one, the last is no longer shown as current.
const SILENCE = 3000;
const RESULTS = 6;
let previous, drawnLogs, watchdog;

function shape(name, attributes) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  return byId("cluster").appendChild(element);
}

function build(servers) {
  const places = servers.map((_, n) => (2 * Math.PI * n) / servers.length).map((a) => [130 * Math.sin(a), -130 * Math.cos(a)]);
  // Thick arrows are easier to click, but many of them would merge.
  const thickness = servers.length > 5 ? 3 : 7, side = thickness + 1, head = 30 + 2 * thickness;
  places.forEach(([x, y], from) => {
    places.forEach(([toX, toY], to) => {
      if (from === to) return;
      const length = Math.hypot(toX - x, toY - y);
      const [dx, dy] = [(toX - x) / length, (toY - y) / length];
      const id = `link-${from}-${to}`, line = {
        x1: x + 30 * dx - side * dy, y1: y + 30 * dy + side * dx, x2: toX - head * dx - side * dy, y2: toY - head * dy + side * dx,
        "stroke-width": thickness,
      };
      // The gaps of a dashed line take no clicks, so an invisible line lies under it.
      shape("line", { ...line, class: "underlay", "data-link": id });
      shape("line", { ...line, id, class: "link", tabindex: 0, role: "button", "aria-label": `link from S${from} to S${to}` });
    });
    shape("circle", { id: `circle-${from}`, class: "server", cx: x, cy: y, r: 24 });
    shape("text", { x, y }).textContent = `S${from}`;
    byId("servers").insertRow().innerHTML = `<th>S${from}<td class=role><td><td>${"<button></button>".repeat(5)}<td>`;
  });
}

function roleOf({ addresses, paused, status, lost }) {
  if (lost) return lost;
  if (!addresses) return "down";
  if (paused) return "paused";
  return status.leads ? "leader" : status.campaigns ? "candidate" : "follower";
}

/// Returns a server's status or, if it is down, the last one that it reported.
function statusOf({ addresses, status, last_status }) {
  return addresses || status.term ? status : last_status;
}

function drawServer(server, n, { isolated }) {
  const { term, commit, last } = statusOf(server);
  const role = roleOf(server), down = !server.addresses, row = byId("servers").rows[n], circle = byId(`circle-${n}`);
  row.cells[1].textContent = role;
  row.cells[2].textContent = `T${term}`;
  row.cells[4].textContent = `${commit} of ${last}`;
  const verbs = [down ? "restart" : "kill", server.paused ? "resume" : "pause", isolated.includes(n) ? "rejoin" : "isolate", "write", "read"];
  verbs.forEach((verb, place) => {
    const button = row.cells[3].children[place];
    if (button.textContent !== verb) button.textContent = verb;
    button.dataset.action = `${verb}/${n}`;
    button.disabled = !!server.lost || down && ["pause", "resume", "write", "read"].includes(verb);
  });
  circle.style.setProperty("--of", termColour(term));
  for (const element of [row, circle]) {
    element.dataset.role = role;
    element.classList.toggle("halted", !RUNNING.includes(role));
  }
}

/// Draws the ends of the logs. All begin at the same index, so that they can be compared.
function drawLogs(servers) {
  const first = Math.max(1, ...servers.map((server) => statusOf(server).last - 19));
  const indexes = Array.from({ length: 20 }, (_, place) => first + place);
  const labels = indexes.map((index, place) => `<span class=index>${place % 5 === 0 ? index : ""}</span>`);
  const rows = servers.map((server, n) => {
    const { commit, last, tail } = statusOf(server);
    const entries = indexes.filter((index) => index <= last).map((index) => {
      const term = tail.at(index - last - 1);
      const kind = !term ? "compacted" : index <= commit ? "" : "uncommitted";
      return `<span class="entry ${kind}" title="index ${index}" style="--of: ${termColour(term ?? 0)}">${term ?? "·"}</span>`;
    });
    const note = `<span class=note>${last ? `← ends at index ${last}` : "no entries reported"}</span>`;
    return `<b class="${RUNNING.includes(roleOf(server)) ? "" : "halted"}">S${n}</b>${entries.join("") || note}`;
  });
  const html = `<b>index</b>${labels.join("")}${rows.join("")}`;
  // Only on a change, so that a tooltip stays.
  if (html !== drawnLogs) byId("log-rows").innerHTML = drawnLogs = html;
}

/// Sends a dot along a link for each method that was called since the last state. Returns the calls in flight.
function drawLink({ link, calls }, from, to, { isolated, servers }) {
  const line = byId(`link-${from}-${to}`);
  const apart = [from, to].find((n) => isolated.includes(n));
  const isUp = link === "Up" && apart === undefined;
  line.classList.toggle("cut", !isUp);
  if (apart === undefined && !servers[from].lost) line.dataset.action = `${isUp ? "cut" : "repair"}/${from}/${to}`;
  else delete line.dataset.action;
  line.dataset.obstacle = apart === undefined || servers[from].lost ? "" : `S${apart} is isolated: rejoin it to repair its links`;
  const end = (n) => ({ transform: `translate(${line.getAttribute("x" + n)}px, ${line.getAttribute("y" + n)}px)` });
  return Object.entries(calls).flatMap(([method, [begun, ended]]) => {
    if (isUp && method !== "handshake" && !document.hidden && begun > (previous?.links[from][to].calls[method]?.[0] ?? 0)) {
      const dot = shape("circle", { r: 4, fill: `var(--${callColour(method)})`, "pointer-events": "none" });
      dot.animate([end(1), end(2)], 300).onfinish = () => dot.remove();
    }
    // The proxy holds a call until its receiver answers, even if the caller has died.
    return begun > ended && servers[from].addresses ? [`S${from} → S${to}: ${begun - ended} ${method}`] : [];
  });
}

function headline(text, bad) {
  if (byId("verdict").textContent !== text) byId("verdict").textContent = text;
  byId("verdict").classList.toggle("bad", bad);
}

function draw(state) {
  state.servers.forEach((server, n) => drawServer(server, n, state));
  drawLogs(state.servers);
  const flight = state.links.map((row, from) => row.map((link, to) => (from === to ? [] : drawLink(link, from, to, state))));
  byId("flight").textContent = flight.flat(2).join("\n") || "none";
  const exits = state.servers.flatMap(({ exit }) => exit ?? []).join("\n");
  // Only on a change, so that the text can be selected.
  if (byId("exits").textContent !== exits) byId("exits").textContent = exits;
}

/// Shows that no more states arrive. The logs stay, but the roles and the calls are no longer true.
function loseCluster(role, text) {
  clearTimeout(watchdog);
  headline(text, true);
  byId("heal").disabled = true;
  byId("run").textContent = "";
  if (!previous) return;
  draw({
    ...previous,
    servers: previous.servers.map((server) => ({ ...server, lost: role })),
    links: previous.links.map((row) => row.map((link) => ({ ...link, calls: {} }))),
  });
}

const events = new EventSource("events");
events.onerror = () => loseCluster("stopped", "the cluster has stopped");
events.onmessage = ({ data }) => {
  const state = JSON.parse(data);
  if (!previous) build(state.servers);
  draw(state);
  const leaders = state.servers.flatMap((server, n) => (roleOf(server) === "leader" ? [`S${n} leads T${server.status.term}`] : []));
  headline(leaders.join(", ") || "no leader", !leaders.length);
  byId("heal").disabled = false;
  previous = state;
  clearTimeout(watchdog);
  watchdog = setTimeout(() => loseCluster("unknown", "raftd does not answer"), SILENCE);
};

/// Performs an action, and returns the message to show.
async function post(action) {
  try {
    return await (await fetch(action, { method: "POST" })).text();
  } catch {
    return `${action.replaceAll("/", " S")}: no reply, because the cluster has stopped`;
  }
}

async function act({ target, detail }) {
  const { action, obstacle } = (byId(target.dataset.link) ?? target).dataset;
  if (obstacle) byId("run").textContent = obstacle;
  if (!action) return;
  const [verb, server] = action.split("/");
  if (verb === "write" || verb === "read") {
    // Each command has a separate line, so that a late reply cannot replace a newer one.
    const line = document.createElement("li");
    line.textContent = `${verb} through S${server} ...`;
    byId("results").prepend(line);
    byId("results").children[RESULTS]?.remove();
    line.textContent = await post(action);
  } else if (detail < 2) {
    // The first click of a double click turns a control into its opposite, so the second would undo it.
    byId("run").textContent = await post(action);
  }
}
document.addEventListener("click", act);
document.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" && event.key !== " ") return;
  const isLink = event.target.matches(".link");
  // A key that is held down would switch a fault on and off.
  if (isLink || event.repeat && event.target.matches("button")) event.preventDefault();
  if (isLink && !event.repeat) act(event);
});

// --- the run, indexed for fast access --------------------------------------------------------------

/// Returns a run and its story with the servers of all groups numbered in one sequence, followed by the clients.
/// Numbers within a server's state, such as its vote, remain those of its group.
function joinGroups(whole, story = { findings: [], steps: [], subject: { servers: [] } }) {
  const isRaft = (run) => !!run.derived?.length || run.events.some(({ what }) => what.state);
  const outline = (name, run, first) => ({
    name, first, members: [...Array(run.servers).keys()].map((s) => first + s), isRaft: isRaft(run),
    hasMajority: isRaft(run) && !run.extensions?.includes("membership"),
  });
  if (!whole.groups?.length) return { run: whole, story: { ...story, ...blameIn(story, story.findings) }, groups: [outline("", whole, 0)] };

  const peers = [], groups = [];
  for (const { name, run } of whole.groups) {
    groups.push(outline(name, run, peers.length));
    peers.push(...groups.at(-1).members.map((_, s) => (name ? `${name}.S${s}` : `S${s}`)));
  }
  const lists = { events: [], calls: [], methods: [], contents: [], gaps: [], derived: [], waiting: [], tracks: [] };
  const run = { ...whole, ...lists, servers: peers.length, peers };
  const joined = { ...story, findings: [], steps: [] }, movers = new Map();
  const parts = [{ part: whole, told: story }, ...whole.groups.map((group, n) => ({ part: group.run, told: story.groups?.[n], group: groups[n] }))];
  for (const { part, told, group } of parts) {
    const numbers = [...group?.members ?? []];
    for (const name of part.peers.slice(numbers.length)) numbers.push(peers.includes(name) ? peers.indexOf(name) : peers.push(name) - 1);
    const moved = (item) => ({ ...item, server: numbers[item.server] });
    const events = part.events.map(moved);
    for (const event of events) if (event.what.link?.to !== undefined) event.what = { link: { ...event.what.link, to: numbers[event.what.link.to] } };
    // Until the events are sorted, a step holds its event itself.
    const calls = run.calls.length;
    const move = (item) => ({ ...moved(item), event: events[item.event], call: (item.call ?? null) === null ? null : calls + item.call });
    const step = (item) => ({ ...move(item), text: group.name ? `${group.name}: ${item.text}` : item.text });
    movers.set(group?.name, move);
    if (group && told) {
      const findings = told.findings.map(step);
      joined.findings.push(...findings);
      joined.steps.push(...told.steps.map(step));
      joined.has_known_messages &&= told.has_known_messages;
      if (findings[told.cause]) Object.assign(joined, blameIn(told, findings));
    }
    if (told?.unchecked?.length) joined.unchecked = told.unchecked;
    if (group && told?.subject.servers.length) joined.subject = { ...told.subject, servers: told.subject.servers.map((s) => numbers[s]) };

    const leg = (m) => m && { ...m, content: m.content === undefined ? undefined : run.contents.length + m.content };
    run.calls = run.calls.concat(part.calls.map((call) => ({
      ...call, from: numbers[call.from], to: numbers[call.to], method: run.methods.length + call.method, request: leg(call.request), reply: leg(call.reply),
    })));
    run.events = run.events.concat(events.filter(({ what }) => !(group && what.fault))); // each group has a copy of every fault
    for (const list of ["methods", "contents"]) run[list] = run[list].concat(part[list]);
    for (const list of ["waiting", "tracks"]) run[list].push(...(part[list] ?? []).map(moved));
    run.derived.push(...(part.derived ?? []).map((s) => numbers[s]));
    run.gaps.push(...part.gaps.filter((gap) => !run.gaps.includes(gap)));
  }
  // The whole run's steps use the numbers of the group that they are about.
  joined.steps.unshift(...story.steps.map((step) => (movers.get(step.group ?? "") ?? movers.get(undefined))(step)));
  const byTime = (a, b) => a.at - b.at;
  const places = new Map(run.events.sort(byTime).map((event, i) => [event, i]));
  for (const list of [joined.findings, joined.steps]) for (const item of list.sort(byTime)) item.event = places.get(item.event) ?? null;
  return { run, story: joined, groups };
}

/// Returns the violation that could have caused the failure, and the same again as `mistake` if the page opens there.
function blameIn({ cause, opens_at_cause }, findings) {
  return { blamed: findings[cause], mistake: opens_at_cause ? findings[cause] : undefined };
}

/// A recorded run, with everything that the page derives from it.
class Recording {
  constructor({ run, story, groups }) {
    this.run = run;
    this.story = story;
    this.servers = run.servers;
    this.groups = groups;
    this.groupOf = groups.flatMap((group) => group.members.map(() => group));
    this.hasGroups = !!run.groups?.length;
    this.isRaft = groups.some((group) => group.isRaft);
    this.tracks = run.tracks ?? [];
    this.end = Math.max(run.end, 1);
    this.messages = this.flatten();
    this.byArrival = this.messages.filter((m) => m.arrived !== undefined).sort((a, b) => a.arrived - b.arrived);
    this.states = new States(run);
    this.terms = new TermScale(this.states.bands.flat());
    this.outages = this.collectOutages();
    this.activity = this.collectActivity();
    this.culprit = run.operations.find((op) => op.mark === "culprit");
    this.waiting = run.verdict ? waitingTasks(run) : [];
    this.blocked = blockingTasks(run, this.waiting);
    this.fields = indexFields(run);
    // Of a long run, only the faults and the end are recorded.
    this.begins = run.gaps.some((gap) => gap.startsWith("This run is long")) ? this.messages[0]?.sent ?? this.end : 0;
    this.byServer = [...Array(run.servers)].map(() => ({}));
    this.samples = (run.risk?.samples ?? []).filter((sample) => sample.runs > 0);
    this.jumps = run.risk?.jumps ?? [];
    this.keys = [...new Set(run.operations.map((op) => op.key))];
    this.subjects = new Set(run.events.filter(({ what }) => what.log?.topic === "subject").map(({ what }) => what.log.text));
    this.moments = collectMoments(this);
    this.steps = this.moments.filter((m) => m.kind === "step").sort((a, b) => a.step - b.step);
    this.stuck = this.steps.filter((step) => step.isStuck);
    this.violations = this.moments.filter((m) => m.kind === "violation");
    this.faults = this.moments.filter((m) => m.fault);
    this.maxFlight = this.messages.reduce((most, m) => Math.max(most, (m.lastArrival ?? m.sent) - m.sent), 0);
  }

  name(peer) {
    return this.run.peers[peer] ?? "?";
  }

  method(call) {
    return this.run.methods[call.method] ?? "?";
  }

  content(leg) {
    return leg && leg.content !== undefined ? this.run.contents[leg.content] : undefined;
  }

  sentBy(server) {
    return (this.byServer[server].sent ??= this.messages.filter((m) => m.from === server));
  }

  /// Returns the arrivals of requests and of their copies at a server, in order.
  requestsTo(server) {
    return (this.byServer[server].requests ??= this.messages.filter((m) => m.to === server && !m.reply)
      .flatMap(({ from, arrived, copies }) => (arrived === undefined ? copies : [arrived, ...copies]).map((at) => ({ from, at })))
      .sort((a, b) => a.at - b.at));
  }

  /// Returns the times at which a server logged, saved or changed a field, in order.
  activeTimes(server) {
    const { lines, saves } = this.states.tracks[server];
    const changes = () => this.fields.flatMap((field) => (field.server === server && !field.isOfService ? field.changes : []));
    return (this.byServer[server].active ??= Float64Array.from(lines.concat(saves, changes()), ({ at }) => at).sort());
  }

  /// Returns all requests and replies as one list, ordered by when they were sent.
  flatten() {
    const { run } = this;
    const least = new Map();
    run.calls.forEach((call) => {
      least.set(call.method, Math.min(least.get(call.method) ?? Infinity, call.request.bytes));
    });
    const messages = [], kinds = run.methods.map(kindOf);
    run.calls.forEach((call, i) => {
      const text = this.content(call.request);
      // The name of a method only has a meaning in Raft.
      const kind = this.groupOf[call.to]?.isRaft ? kinds[call.method] : call.from < this.servers ? "append" : "client";
      const appends = kind === "append" && this.groupOf[call.to]?.isRaft && this.groupOf[call.from] === this.groupOf[call.to];
      const empty = text === undefined ? call.request.bytes === least.get(call.method) : !/\[[^\]]/.test(text);
      const beat = appends && empty;
      const add = (leg, from, to, reply) => {
        const copies = reply ? [] : call.copies ?? [];
        const lastArrival = copies.length ? Math.max(leg.arrived ?? 0, ...copies) : leg.arrived;
        messages.push({
          call: i, from, to, reply, beat, sent: leg.sent, arrived: leg.arrived, fate: leg.fate ?? "usual",
          copies, lastArrival, kind,
        });
      };
      add(call.request, call.from, call.to, false);
      if (call.reply) add(call.reply, call.to, call.from, true);
    });
    return messages.sort((a, b) => a.sent - b.sent);
  }

  /// Returns the periods after the start in which links were down. A new one begins whenever a link changes.
  collectOutages() {
    const down = new Map(), outages = [];
    // (Strings have a method named `link`.)
    const changes = this.run.events.filter(({ what }) => typeof what !== "string" && what.link);
    changes.forEach(({ at, server, what: { link } }, i) => {
      if (link.up) down.delete(`${server} ${link.to}`);
      else if (server !== link.to) down.set(`${server} ${link.to}`, [server, link.to]);
      const to = changes[i + 1]?.at ?? this.end;
      if (down.size && to > Math.max(at, 1000)) outages.push(new Outage(at, to, [...down.values()], this));
    });
    return outages;
  }

  /// Returns for each client the period from its first operation or call to its last one.
  collectActivity() {
    const periods = new Map();
    const add = (name, from, to) => {
      const known = periods.get(name) ?? { from, to };
      periods.set(name, { from: Math.min(known.from, from), to: Math.max(known.to, to) });
    };
    for (const { client, from, to } of this.run.operations) add(client, from, to ?? this.end);
    for (const { from, request } of this.run.calls) if (from >= this.servers) add(this.name(from), request.sent, request.sent);
    return periods;
  }

  /// Returns the times that must not be folded away.
  busyTimes() {
    const busy = this.moments.filter((m) => !m.message?.beat && m.kind !== "check" && !m.field).map((m) => m.at);
    return busy.concat(this.jumps.map((jump) => jump.from), this.run.checks.filter((check) => !check.ok).map((check) => check.to));
  }

  outageAt(t) {
    return this.outages.find(({ from, to }) => from <= t && (t < to || to === this.end));
  }

  /// Returns the span of a track at a time, if there is one.
  spanAt({ spans }, t) {
    return spans.findLast(({ from, to }) => from <= t && t <= (to ?? this.end));
  }

  /// Returns the name of a message's method, without that of its service.
  methodOf(m) {
    return this.method(this.run.calls[m.call]).replace(/^\w+\./, "");
  }

  /// Returns a message's contents in short form, without JSON's punctuation.
  brief(m) {
    const call = this.run.calls[m.call];
    const text = this.content(m.reply ? call.reply : call.request);
    if (text === undefined) return "";
    const short = text.replace(/"(\w+)":/g, "$1 ").replace(/[{}"]/g, "").replace(/,/g, ", ");
    return short.length > 150 ? short.slice(0, 150) + "…" : short;
  }
}

/// A period in which the same links were down. A link is a pair of servers: sender and receiver.
class Outage {
  constructor(from, to, links, recording) {
    this.from = from;
    this.to = to;
    this.links = links;
    this.recording = recording;
  }

  /// Returns whether a server cannot exchange messages with a majority of its group.
  cutsOff(server) {
    const { members, hasMajority } = this.recording.groupOf[server];
    const unreachable = new Set();
    for (const link of this.links) if (link.includes(server)) unreachable.add(link[0] === server ? link[1] : link[0]);
    return hasMajority && 2 * members.filter((s) => unreachable.has(s)).length >= members.length;
  }

  get text() {
    const { groupOf, servers } = this.recording;
    const name = (peer) => this.recording.name(peer);
    const isDown = (from, to) => this.links.some(([a, b]) => a === from && b === to);
    const isIsolated = (s) => groupOf[s].members.length > 1 && groupOf[s].members.every((other) => other === s || isDown(s, other) && isDown(other, s));
    const isolated = [...Array(servers).keys()].filter(isIsolated);
    const rest = this.links.filter(([a, b]) => !isolated.includes(a) && !isolated.includes(b) && (a < b || !isDown(b, a)));
    return [...isolated.map((s) => `${name(s)}↔all`), ...rest.map(([a, b]) => `${name(a)}${isDown(b, a) ? "↔" : "→"}${name(b)}`).sort()].join(" ");
  }
}

function kindOf(method) {
  if (/vote/i.test(method)) return "vote";
  if (/append/i.test(method)) return "append";
  if (/snapshot|install/i.test(method)) return "install";
  return "client";
}

function kindOfEvent(event) {
  if (typeof event.what === "string") return event.what;
  for (const kind in event.what) return kind;
}

/// Describes an event in words.
function describe(event) {
  const what = event.what;
  if (what === "crashed") return "crashes";
  if (what === "refused") return "refuses a command, although it leads";
  if (what.state) return describeChange(what.state);
  if (what.applied) return `applies T${what.applied.term}:i${what.applied.index} ${what.applied.command}`;
  if (what.closed) return `cannot be read until ${seconds(what.closed.until)}, because its lock is held`;
  if (what.installed) return `delivers a snapshot up to T${what.installed.term}:i${what.installed.index} to its service`;
  if (what.snapshot) return `is given a snapshot up to i${what.snapshot.index} by its service`;
  if (what.command) return `accepts ${what.command.command} as T${what.command.term}:i${what.command.index}`;
  if (what.fault) return what.fault;
  if (what.test) return what.test;
  if (what.log) return (what.log.topic && `[${what.log.topic}] `) + what.log.text;
  if (what.saved) {
    const disk = what.saved.disk && Object.keys(what.saved.disk).length && describeChange(what.saved.disk);
    return `saves ${number(what.saved.bytes)} bytes` + (disk ? `: ${disk}` : "");
  }
  return kindOfEvent(event);
}

function describeChange(change) {
  const parts = [];
  if (change.term !== undefined) parts.push(`T${change.term}`);
  if (change.role) parts.push({ leader: "leads", candidate: "asks for votes", follower: "follows" }[change.role]);
  if (change.leader !== undefined && change.leader >= 0) parts.push(`its leader is S${change.leader}`);
  if (change.vote !== undefined) parts.push(change.vote < 0 ? "no vote" : `vote for S${change.vote}`);
  if (change.base) parts.push(`snapshot up to T${change.base[1]}:i${change.base[0]}`);
  if (change.log) {
    const [kept, terms] = change.log;
    parts.push(terms.length ? `log to T${terms[terms.length - 1]}:i${kept + terms.length}` : `log cut after i${kept}`);
  }
  if (change.commit !== undefined) parts.push(`commit i${change.commit}`);
  if (change.applied !== undefined) parts.push(`applied i${change.applied}`);
  if (!parts.length && change.followers) {
    if (!change.followers.length) return "has no followers";
    parts.push("match " + change.followers.map(([s, next, match]) => `S${s}:${match}`).join(" "));
  }
  return parts.join(", ") || "knows no leader";
}

// @ts-check
// The tab that lists Raft's rules: the broken ones, those that held, and those that this run says nothing about.

/* global $, make, momentRow, showRow */
/* exported drawRules */

/** What a run can lack, with the reason that is shown. */
const LACKS = {
  view: "needs Raft::view",
  unlocked: "a lock hid a server's state",
  messages: "the fields of the messages are not recognized",
  leader: "no leader",
  vote: "no votes",
  terms: "only one term",
  entry: "no entries",
  commit: "nothing is committed",
  apply: "nothing is applied",
  followers: "Raft::view shows no followers",
  disk: "no save could be read",
  saves: "some saves were not read",
  snapshot: "no log is compacted",
  clients: "no clients",
  order: "no valid order of the operations is known",
  alive: "nothing is checked after kill",
};

/** @typedef {keyof typeof LACKS} Need */

/**
 * A text claims no more than is checked: `browser/rules.mjs` verifies each tick. The rules without needs have
 * exceptions that depend on timing or on the design. They never get a tick, and are listed only if they are broken.
 * @type {[rule: string, text: string, needs?: Need[]][]}
 */
const RULES = [
  ["election_safety", "at most one leader in a term (5.2)", ["view", "leader"]],
  ["leader_append_only", "a leader only appends to its log (5.3)", ["view", "entry"]],
  ["log_matching", "logs with the same entry are equal up to it (5.3)", ["view", "entry"]],
  ["leader_completeness", "a new leader has all entries that were committed before (5.4)", ["view", "commit", "terms"]],
  ["state_machine_safety", "all servers apply the same entry at an index (5.4.3)", ["apply"]],
  ["only_forward", "a running server's term and commit index do not go back", ["view"]],
  ["one_vote", "one vote in a term (5.2)", ["view", "messages", "vote"]],
  ["majority", "a leader has a majority of votes (5.2)", ["view", "leader", "vote"]],
  ["better_log", "while a server campaigns, its log is at least as up-to-date as its voters' (5.4.1)", ["view", "vote", "entry"]],
  ["stored", "an entry is on a majority when a leader commits it (5.3)", ["view", "commit"]],
  ["own_term", "a leader counts replicas only of entries from its own term (5.4.2)", ["view", "commit"]],
  ["persistence", "votes and entries are saved before a reply confirms them (Figure 2)", ["view", "messages", "disk", "saves"]],
  ["in_order", "a running server applies each index once, in order (5.3)", ["apply"]],
  ["followers", "a new matchIndex agrees with the follower's log (5.3)", ["view", "entry", "followers"]],
  ["compaction", "a snapshot replaces exactly what it includes (7)", ["view", "snapshot"]],
  ["clients", "each operation appears to take effect once, between its call and its return (8)", ["clients", "order"]],
  ["old_leader", "leaders of older terms are rejected (5.1)"],
  ["newer_term", "a server that learns of a newer term enters it (5.1)"],
  ["consistency", "entries are appended after the one they follow (5.3)"],
  ["elections", "no election begins right after a heartbeat or a vote (5.2)"],
  ["speech", "heartbeats are sent in time"],
];

/**
 * Returns which of the rules' needs a run meets.
 * @param {Recording} recording
 * @returns {Record<Need, boolean>}
 */
function evidenceIn({ run, story, states, groups }) {
  /** @type {{state?: Record<string, any>, saved?: {disk?: object}, applied?: object, closed?: object}[]} */
  const events = run.events.map((/** @type {{what: object}} */ { what }) => what);
  const changes = events.map(({ state }) => state).filter(Boolean);
  /** @type {Operation[]} */
  const operations = run.operations;
  /** @type {number[]} */
  const servers = groups.flatMap((/** @type {{members: number[]}} */ { members }) => members);
  return {
    view: !states.derived.size && servers.some((server) => states.isKnown(server)),
    unlocked: !events.some(({ closed }) => closed),
    messages: story.has_known_messages,
    leader: changes.some(({ role }) => role === "leader"),
    vote: changes.some(({ vote }) => vote >= 0),
    terms: changes.some(({ term }) => term > 1),
    entry: changes.some(({ log }) => log?.[1].length),
    commit: changes.some(({ commit }) => commit > 0),
    apply: events.some(({ applied }) => applied),
    followers: changes.some(({ followers }) => followers?.length),
    disk: events.some(({ saved }) => saved?.disk),
    saves: events.every(({ saved }) => !saved || saved.disk),
    snapshot: changes.some(({ base }) => base?.[0] > 0),
    clients: operations.length > 0,
    order: operations.some((op) => op.point !== undefined) && operations.every((op) => !op.mark && (op.to === undefined || op.point !== undefined)),
    alive: !events.map(String).includes("killed"),
  };
}

/** @type {Record<Need, boolean>} It does not change, and takes a pass over the run. */
let evidence;

/**
 * Returns why nothing can be said about a rule, or `undefined` if it was checked.
 * @param {Recording} recording
 * @param {string} rule
 * @param {Need[]} needs
 */
function whyUnchecked(recording, rule, needs) {
  const { story } = recording;
  if (!story.is_checked) return "no rules were checked";
  if (story.unchecked.includes(rule)) return "an extension of Raft may break it";
  evidence ??= evidenceIn(recording);
  /** @type {Need[]} */
  const implied = needs.includes("view") ? ["unlocked", "alive"] : ["alive"];
  return LACKS[[...needs, ...implied].find((need) => !evidence[need])];
}

/** @param {App} app */
function drawRules(app) {
  const { recording } = app;
  const texts = new Map(RULES.map(([rule, text]) => [rule, text]));
  const broken = Map.groupBy(recording.violations, ({ finding }) => finding.rule);
  /** @type {(className: string, sign: string, ...text: (string | HTMLElement)[]) => HTMLElement} */
  const ruleRow = (className, sign, ...text) => make("li", `rule ${className}`, make("span", "who", sign), " ", ...text);

  const list = make("ul", "list");
  for (const [rule, violations] of broken) {
    list.append(ruleRow("wrong", "✕", texts.get(rule) ?? rule), ...violations.map((violation) => momentRow(app, violation, "")));
  }
  const others = RULES.filter(([rule, , needs]) => needs && !broken.has(rule)).map(([rule, text, needs]) => ({ text, reason: whyUnchecked(recording, rule, needs) }));
  for (const { text, reason } of others) if (!reason) list.append(ruleRow("", "✓", text));
  for (const { text, reason } of others) if (reason) list.append(ruleRow("unchecked", "–", `${text}: `, make("i", "", reason)));

  const tab = $("rules");
  tab.replaceChildren(list, make("p", "hint", "✕ broken, ✓ held in the recording, – this run does not show. x and X move between violations."));
  showRow(tab, list.querySelector(".here"));
}

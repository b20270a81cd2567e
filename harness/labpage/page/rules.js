const RULES = [
  ["election_safety", "at most one leader in a term (5.2)"], ["leader_append_only", "a leader only appends to its log (5.3)"],
  ["log_matching", "logs with the same entry are equal up to it (5.3)"], ["leader_completeness", "a leader has all committed entries (5.4)"],
  ["state_machine_safety", "all servers apply the same entry at an index (5.4.3)"], ["only_forward", "terms and commit indexes do not go back"],
  ["one_vote", "one vote in a term (5.2)"], ["majority", "a leader has a majority of votes (5.2)"],
  ["better_log", "votes go to logs that are at least as up-to-date (5.4.1)"], ["stored", "committed entries are on a majority (5.3)"],
  ["own_term", "a leader counts replicas only of entries from its own term (5.4.2)"], ["persistence", "state is saved before a message depends on it (Figure 2)"],
  ["in_order", "each index is applied once, in order (5.3)"], ["old_leader", "leaders of older terms are rejected (5.1)"],
  ["newer_term", "a server that learns of a newer term enters it (5.1)"], ["consistency", "entries are appended after the one they follow (5.3)"],
  ["followers", "matchIndex agrees with the follower's log (5.3)"],
  ["compaction", "a snapshot replaces exactly what it includes (7)"], ["elections", "no election begins right after a heartbeat or a vote (5.2; checked if the run was too slow)"],
  ["speech", "heartbeats are sent in time (checked if the run was too slow)"],
  ["clients", "each operation is executed once, before it is answered (8)"],
];

function drawRules(app) {
  const { findings } = app.story;
  const list = make("ul", "list");
  for (const [rule, text] of RULES) {
    const broken = findings.filter((f) => f.rule === rule);
    const state = broken.length ? "✕" : app.story.unchecked?.includes(rule) ? "–" : app.recording.states.isKnown(app.group.first) ? "✓" : "?";
    list.append(make("li", broken.length ? "wrong" : "", make("time", "", ""), make("span", "who", state), make("span", "", text)));
    for (const finding of broken) {
      const row = make("li", "", make("time", "", seconds(finding.at)), make("span", "who", app.recording.name(finding.server)), make("span", "", finding.text));
      row.addEventListener("click", () => app.goEvent(finding.event, finding.at, finding.server));
      list.append(row);
    }
  }
  $("rules").replaceChildren(list, make("p", "hint", "Checked at every message, on the states that Raft::view returns. ? means that there is no view."
    + (app.story.unchecked?.length ? " – means that the rule does not apply to this extension of Raft." : "")));
}

// @ts-check
// The dialog that lists the keys and explains the signs.

/* global $, make */
/* exported toggleHelp */

const HELP = [
  ["v", "go to the verdict"], ["w", "why: the steps that led to it"],
  ["j, k", "next, previous step of why"], ["n, p", "next, previous event"],
  ["], [", "next, previous event of the selected server"], ["f, F", "next, previous fault or crash"],
  ["1 … 9", "select S0 … S8"], ["l", "the next jump in the chance of this failure"],
  ["/", "search events, messages, fields and locks"], ["Enter, Shift+Enter", "next, previous match"],
  ["+, -, 0", "zoom in, out, all"], ["Ctrl+wheel", "zoom at the pointer"],
  ["←, →, drag, Shift+wheel", "move in time"], ["wheel", "scroll the lanes"],
  ["click", "select a message, an event or a step"], ["z", "fold or unfold idle periods"],
  ["a", "show all rows, or fold unrelated ones"], ["m", "show more or less of the report"],
  ["space", "play"], ["r", "the ring"],
  ["d", "first difference, when two runs are compared"], ["Esc", "clear the selection and the search"], ["?", "this list"],
];
const RAFT_HELP = [["x, X", "next, previous violation"], ["h", "show heartbeats as arrows and events"]];
const GROUP_HELP = [["g, G", "unfold the next, previous group"], ["u", "fold or unfold the selected group"]];

const LEGEND = "Lanes: colour and number are the term, and later terms are darker; a thick band is a leader, a hatched one a candidate, a thin one a follower. "
  + "✝ crash, ↑ restart. Ticks below: saves. Above: ▲ commit, • apply, ◆ snapshot. Dots below: heartbeats. "
  + "Violet votes, blue appends, teal snapshots, green clients. ";
const PLAIN_LEGEND = "Lanes: a grey band is a server that is up. ✝ crash, ↑ restart. Ticks below: saves. Dots above: log lines. "
  + "Blue messages are between servers, green ones are of clients. ";
const TRACK_LEGEND = " Coloured rows are added by the lab; point at a bar or a mark to read it.";
const COMMON_LEGEND = "Arrows: solid requests, dashed replies; ✕ lost, ⊘ no path, … held back, ○ discarded because the caller had given up, ×2 a second copy. "
  + "Grey parts are folded idle periods. A ring marks the selected event, and an outlined badge the selected step. "
  + "Click that badge to reach the steps that it covers. "
  + "Chance of this failure: how many runs fail in the same way if they equal this one up to that time and then continue at random.";

/** @param {App} app */
function toggleHelp(app) {
  const dialog = /** @type {HTMLDialogElement} */ ($("keys"));
  if (dialog.open) return dialog.close();
  const list = make("dl");
  const { isRaft, hasGroups, tracks } = app.recording;
  const signs = (isRaft ? LEGEND : PLAIN_LEGEND) + COMMON_LEGEND + (tracks.length ? TRACK_LEGEND : "");
  [...HELP, ...isRaft ? RAFT_HELP : [], ...hasGroups ? GROUP_HELP : []].forEach(([key, text]) => list.append(make("dt", "", key), make("dd", "", text)));
  dialog.replaceChildren(make("h2", "", "Keys"), list, make("h2", "", "Signs"), make("p", "", signs));
  dialog.showModal();
  dialog.addEventListener("click", () => dialog.close(), { once: true });
}

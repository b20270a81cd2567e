// @ts-check
// The list of events, and the search.

/* global $, describeLeg, link, make, number, partition, seconds, whyNoFields */
/* exported drawEvents, goMatch, matching, momentRow, plain, showRow */

/** How many events are listed before the cursor, and after it. */
const AROUND = { events: 25, matches: 100 };

/**
 * The page prints a field as `term 3`, `term: 3` or `term = 3`, depending on its room, and a hint calls `match_index`
 * `matchIndex`. A search ignores these differences.
 * @param {string} text
 */
function plain(text) {
  return text.toLowerCase().replaceAll("_", "").replace(/[\s{}":,;=]+/g, " ");
}

/**
 * Returns a test for whether a `plain` text has all words of a query, in any order.
 * @param {string} query
 * @param {boolean} bindsValues
 */
function matcher(query, bindsValues) {
  /** @type {string[]} */
  const terms = [];
  for (const word of query.split(/\s+/).map((word) => plain(word).trim()).filter(Boolean)) {
    // A bare value belongs to the name before it. Nearly every message has some 3, or some `false`.
    terms.push(bindsValues && terms.length && /^(\d+|true|false)$/.test(word) ? `${terms.pop()} ${word}` : word);
  }
  // T1 is not T12, but a time may lack its last digits.
  const patterns = terms.map((term) => new RegExp(
    `${/^\d/.test(term) ? "(?<!\\d)" : ""}${term.replace(/[^\w ]/g, "\\$&")}${/(?<![\d.])\d+$/.test(term) ? "(?!\\d)" : ""}`));
  return (/** @type {string} */ text) => patterns.every((pattern) => pattern.test(text));
}

/**
 * Returns the items that have all words of a query. If some have each value right after its name, returns only those.
 * @template T
 * @param {T[]} items
 * @param {string} query
 * @param {(item: T) => string} textOf Returns a `plain` text.
 */
function matching(items, query, textOf) {
  const [hasWords, hasValues] = [matcher(query, false), matcher(query, true)];
  const found = items.filter((item) => hasWords(textOf(item))), exact = found.filter((item) => hasValues(textOf(item)));
  return exact.length ? exact : found;
}

/**
 * Returns whether a moment has everything that a query quotes, with the quotes. The command `"2"` is not any 2.
 * @param {Moment} moment
 * @param {string} query
 */
function hasQuotations(moment, query) {
  const quotations = query.toLowerCase().match(/"\w+"/g) ?? [];
  return quotations.every((quotation) => printed(moment).toLowerCase().includes(quotation));
}

/**
 * Returns everything that the page prints about a moment.
 * @param {Moment} moment
 */
function printed({ recording, at, sentence, message, server, event }) {
  const line = `${seconds(at)} ${sentence}`;
  const change = recording.run.events[event]?.what.state;
  if (change?.role || change?.term) return [line, ...bandLabels(recording, server, event)].join(" | ");
  if (!message) return line;
  const call = recording.run.calls[message.call];
  const leg = message.reply ? call.reply : call.request;
  const ends = `${recording.method(call)} ${recording.name(message.from)} to ${recording.name(message.to)}`;
  return `${line} | ${ends} | ${message.reply ? "reply" : "request"} ${describeLeg(leg)} | ${recording.content(leg) ?? ""}`;
}

/**
 * Returns the labels of the band that an event begins: on its server's lane, and on that of its folded group.
 * @param {Recording} recording
 * @param {number} server
 * @param {number} event
 */
function bandLabels(recording, server, event) {
  const { term, role } = recording.states.at(server, event);
  if (role === "leader") return [`T${term} leads`, `${recording.name(server)} leads T${term}`];
  return role === "candidate" ? [`T${term} asks`] : [];
}

/** @type {{query: string, found: Moment[]}} */
let lastSearch = { query: "", found: [] };

/**
 * Returns the moments that match the search, including hidden heartbeats.
 * @param {App} app
 */
function search({ recording, query }) {
  if (query !== lastSearch.query) {
    const similar = matching(recording.moments, query, (m) => (m.searchable ??= plain(printed(m))));
    lastSearch = { query, found: similar.filter((m) => hasQuotations(m, query)) };
  }
  return lastSearch.found;
}

/**
 * Returns the matches to list. Heartbeats would bury the others, so they count only if shown, or if nothing else matches.
 * @param {App} app
 */
function matches(app) {
  const all = search(app);
  const notable = all.filter((m) => app.beats || !m.isRoutine);
  return notable.length ? notable : all;
}

/**
 * Goes to the next or the previous match, and wraps around.
 * @param {App} app
 * @param {1 | -1} by
 */
function goMatch(app, by) {
  if (!app.query.trim() || !matches(app).length) return;
  if (app.tab === "fields" && !matches(app).some((m) => m.field)) app.openTab("events");
  app.walk(matches(app), by, true);
  app.near(app.t);
}

/** @param {App} app */
function drawEvents(app) {
  const isSearch = !!app.query.trim();
  const { selected } = app;
  const all = isSearch ? matches(app) : app.recording.moments.filter((m) => m === selected || app.isListed(m));
  const after = partition(all, (/** @type {Moment} */ m) => m.i > app.moment);
  const around = isSearch ? AROUND.matches : AROUND.events;
  const [first, end] = [Math.max(0, after - around), Math.min(all.length, after + around)];
  const list = make("ul", "list", ...all.slice(first, end).map((moment) => momentRow(app, moment)));
  /** @type {(count: number, text: string, next: Moment) => HTMLElement[]} */
  const more = (count, text, next) => (count ? [make("p", "hint", link(`${number(count)} ${text}`, () => app.stop(next)))] : []);

  const tab = $("events");
  tab.replaceChildren(...more(first, "earlier", all[first - 1]), list, ...more(all.length - end, "later", all[end]));
  if (isSearch) tab.prepend(make("p", "hint found", countMatches(app, all)));
  const nearest = list.children[Math.max(0, after - 1 - first)];
  if (nearest) tab.scrollTop = nearest.offsetTop + (nearest.offsetHeight - tab.clientHeight) / 2;
}

/**
 * @param {App} app
 * @param {Moment[]} listed
 */
function countMatches(app, listed) {
  if (!listed.length) return `Nothing found. ${whyNoFields(app.recording)}`.trim();
  const position = listed.indexOf(app.selected) + 1;
  const hidden = search(app).length - listed.length;
  const count = `${position ? `${number(position)} of ` : ""}${number(listed.length)} found`;
  return `${count}${hidden ? `, and ${number(hidden)} among heartbeats (h)` : ""}. Enter goes to the next.`;
}

/**
 * Returns a row for any list of moments.
 * @param {App} app
 * @param {Moment} moment
 * @param {string} [who] What precedes the text.
 */
function momentRow(app, moment, who = moment.who) {
  const parts = [make("time", "", seconds(moment.at)), " ", make("span", "who", who), " ", make("span", "", moment.text)];
  const row = make("li", moment.isWrong ? "wrong" : "", ...parts);
  if (moment === app.selected) {
    row.classList.add("here");
    row.setAttribute("aria-current", "true");
  }
  row.addEventListener("click", () => app.stop(moment));
  return row;
}

/**
 * Scrolls a panel as little as possible to show an element. Unlike `scrollIntoView`, it never scrolls the page.
 * @param {HTMLElement} panel
 * @param {Element | null} element
 */
function showRow(panel, element) {
  if (!element) return;
  const [outer, inner] = [panel.getBoundingClientRect(), element.getBoundingClientRect()];
  const below = Math.max(0, inner.bottom + 4 - (outer.top + panel.clientHeight));
  panel.scrollTop += Math.min(below, inner.top - outer.top - 4);
}

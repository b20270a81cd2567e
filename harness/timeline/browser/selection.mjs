// Tests of what the page selects, says and brings into view. `run.mjs` runs them on fresh recordings of Labs 3 to 6.

/* global $, actions, app, LEFT, readFragment, rowOfMoment, search, writeFragment */

import assert from "node:assert/strict";

async function press(tab, ...keys) {
  for (const key of keys) {
    await tab.keyboard.press(key);
    await tab.evaluate(() => app.scheduled && new Promise(requestAnimationFrame));
  }
}

/** Opens the page anew, at an address. */
async function reopen(tab, hash = "") {
  const [url] = tab.url().split("#");
  await tab.goto("about:blank");
  await tab.goto(url + hash);
  await tab.waitForFunction(() => document.documentElement.dataset.ready === "yes");
}

/** Returns what a reader sees. It runs in the page. */
function seen() {
  const text = (id) => ($(id).hidden ? "" : $(id).textContent);
  return {
    panels: ["now", "state", "logs", "message", app.tab].map(text),
    controls: [...document.querySelectorAll("[aria-pressed=true], [aria-selected=true]")].map((button) => button.textContent),
    filters: [$("search").value, $("key").value],
    rows: app.lanes.rows.map((row) => row.name),
    scroll: Math.round($("stage").scrollTop),
    view: [app.view.firstTime, app.view.lastTime].map((t) => Math.round(t) + 0),
  };
}

/** Returns whether all of an element is in the window, and no panel cuts it off. */
const isWhollyVisible = (locator) => locator.evaluate((element) => new Promise((done) => {
  new IntersectionObserver(([entry]) => done(entry.intersectionRatio > 0.99)).observe(element);
}));

/** Selects each step, and returns what the page then shows. */
const eachStep = (tab) => tab.evaluate(() => app.story.steps.map(({ text, at, server, event }, n) => {
  app.goStep(n);
  app.draw();
  const { lanes, view, selected, recording } = app;
  const { scrollTop, clientHeight } = $("stage");
  const isInView = (row) => row.y >= scrollTop + lanes.rows[0].h - 1 && row.y + row.h <= scrollTop + clientHeight + 1;
  const isOn = ({ y, h }, badge) => badge.y >= y && badge.y < y + h;
  const row = rowOfMoment(lanes, selected);
  const offsets = lanes.badges.flatMap((badge) => badge.steps.map((step) => Math.abs(view.x(step.at) - badge.x)));
  const own = lanes.badges.filter((badge) => badge.steps.includes(selected));
  return {
    text, status: $("now").textContent, listed: $("steps").querySelector(".here")?.textContent,
    actor: server !== null && server < recording.servers ? recording.name(server) : null, panel: $("state").querySelector("h2").textContent,
    event, cursor: app.cursorEvent(recording), row: row.name, isInView: isInView(row),
    isGroupInView: lanes.rows.filter((other) => app.group.members.includes(other.server)).every(isInView),
    badges: own.map((badge) => [badge.text, Math.round(Math.abs(badge.x - view.x(at)))]), furthest: Math.max(...offsets),
    strays: lanes.badges.filter((badge) => !isOn(rowOfMoment(lanes, badge.steps[0]), badge)).length,
    message: $("message").hidden ? "" : $("message").textContent,
  };
}));

/** Tests for any failure. */
export const blame = {
  async "w starts at the step that the header blames, and the failed operation is a step"(tab) {
    await press(tab, "Escape", "w");
    const { blamed, status, hasCulprit } = await tab.evaluate(() => ({
      blamed: [...document.querySelectorAll("#report dt")].find((dt) => /^(earlier|violation|operation)$/.test(dt.textContent))?.nextSibling.textContent,
      status: $("now").textContent,
      hasCulprit: !app.recording.culprit || app.recording.steps.some((step) => step.operation === app.recording.culprit && step.isWrong),
    }));
    assert.equal(status.replace(/ step \d+ of \d+: /, ""), blamed);
    assert.ok(hasCulprit);
    await press(tab, "Escape");
  },
};

/** Tests for every fresh recording. */
export const selection = {
  async "the address reopens every event of a short run, and a sample of a long one"(tab) {
    const wrong = await tab.evaluate(() => {
      const { moments } = app.recording;
      const stride = Math.ceil(moments.length / 600);
      const shown = () => JSON.stringify([app.status, app.server, app.call, app.cursorEvent(app.recording)]);
      // Without drawing, which is nearly all of the cost. The next test draws.
      return moments.filter((moment) => moment.i % stride === 0).filter((moment) => {
        app.stop(moment);
        writeFragment(app);
        const before = shown();
        app.goTime(0);
        app.server = 0;
        return !readFragment(app) || app.selected !== moment || shown() !== before;
      }).map((moment) => moment.sentence);
    });
    assert.deepEqual(wrong, []);
  },
  async "for every step, the status line, the panels and the badge show that step"(tab) {
    await tab.evaluate(() => app.openTab("steps"));
    const steps = await eachStep(tab);
    steps.forEach((step, n) => {
      const about = JSON.stringify(step);
      assert.ok(step.status.endsWith(`step ${n + 1} of ${steps.length}: ${step.text}`) && step.listed.endsWith(step.text), about);
      assert.ok(step.actor === null || step.panel.startsWith(`${step.actor} `), about);
      assert.ok(step.event === null || step.event === step.cursor, about);
      assert.deepEqual(step.badges, [[String(n + 1), 0]], about);
      assert.ok(step.isInView && step.furthest < 30 && !step.strays, about);
    });
  },
  async "the steps are in the order of their events"(tab) {
    const events = await tab.evaluate(() => app.story.steps.map(({ event }) => event).filter((event) => event !== null));
    assert.deepEqual(events, events.toSorted((a, b) => a - b));
  },
  async "search finds the label of every candidate and leader"(tab) {
    const missing = await tab.evaluate(() => {
      const { recording } = app;
      const labels = recording.states.bands.flatMap((bands, server) => bands.flatMap(({ term, role }) => (
        { leader: [`T${term} leads`, `${recording.name(server)} leads T${term}`], candidate: [`T${term} asks`], follower: [] }[role])));
      return labels.filter((query) => !search({ recording, query }).length);
    });
    assert.deepEqual(missing, []);
  },
  async "an arrival precedes what its receiver does in that microsecond"(tab) {
    const late = await tab.evaluate(() => app.recording.moments.filter(({ kind, at, server }, i, all) => {
      const earlier = all.slice(Math.max(0, i - 20), i).filter((m) => m.at === at && m.server === server);
      return (kind === "receives" || kind === "copy") && earlier.some((m) => m.event !== undefined);
    }).map((moment) => moment.sentence));
    assert.deepEqual(late, []);
  },
  async "the list of steps and its hint are not cut off at the side"(tab) {
    await tab.click("[data-tab=steps]");
    await press(tab, "Shift");
    assert.ok(await tab.locator("#steps").evaluate((steps) => steps.scrollWidth <= steps.clientWidth));
  },
  async "a new tab restores the whole view"(tab) {
    await reopen(tab);
    await press(tab, "w", "k", "h", "z", "m", "a", "+", "2");
    await tab.fill("#search", "S1 a&b=c#");
    await tab.click("[data-tab=rules]");
    await press(tab, "Shift");
    const before = await tab.evaluate(seen);
    await reopen(tab, await tab.evaluate(() => location.hash));
    assert.deepEqual(await tab.evaluate(seen), before);
    await reopen(tab);
  },
  async "x names every violation, and the broken rules come first"(tab) {
    const { said, findings } = await tab.evaluate(() => {
      app.goTime(0);
      const { findings } = app.story;
      return { findings, said: findings.map(() => (actions(app).x(), app.status.split("violation: ")[1])) };
    });
    assert.deepEqual(said.sort(), findings.map(({ text }) => text).sort());
    await tab.click("[data-tab=rules]");
    await press(tab, "Shift");
    const signs = (await tab.locator("#rules .rule .who").allTextContents()).join("");
    assert.match(signs, new RegExp(`^✕{${new Set(findings.map(({ rule }) => rule)).size}}✓*–*$`));
  },
  async "every row has a name, and no event is a note of the harness or a first start as a fault"(tab) {
    const { unnamed, notes, faults } = await tab.evaluate(() => {
      const c = app.lanes.canvas.getContext("2d"), names = [];
      c.fillText = (_, x, y) => x < LEFT && names.push(y);
      app.draw();
      delete c.fillText;
      const { moments, states } = app.recording;
      return {
        unnamed: app.lanes.rows.filter((row) => !names.some((y) => y > row.y && y < row.y + row.h)),
        notes: moments.filter((m) => m.text.includes("[subject]")).length,
        faults: app.recording.faults.filter((m) => m.event !== undefined && m.event === states.tracks[m.server]?.life[0]?.event).length,
      };
    });
    assert.deepEqual([unnamed, notes, faults], [[], 0, 0]);
  },
  async "a message's contents and the whole ring are in the window"(tab) {
    await tab.evaluate(() => app.stop(app.recording.moments.findLast((m) => m.message?.reply)));
    await press(tab, "r");
    for (const part of ["#circle", "#message pre >> nth=0", "#message pre >> nth=1"]) assert.ok(await isWhollyVisible(tab.locator(part)), part);
    assert.ok((await tab.locator("#circle").boundingBox()).height > 180);
    await press(tab, "Escape");
  },
};

const found = async (tab, query) => {
  await tab.fill("#search", query);
  await press(tab, "Shift");
  return parseInt((await tab.textContent("#events .found")).replace(/^[\d,]+ of /, "").replaceAll(",", "")) || 0;
};

/** Tests for a long run on an unreliable network, with crashes. */
export const searching = {
  async "lost and delayed requests and replies are events"(tab) {
    for (const [fate, words] of [["lost", "which is lost"], ["late", "which is held back"]]) {
      const counts = await tab.evaluate((fate) => ["request", "reply"].map((leg) => app.recording.run.calls.filter((call) => call[leg]?.fate === fate).length), fate);
      assert.ok(counts[1] > 0, `no reply is ${fate}`);
      assert.equal(await found(tab, words), counts[0] + counts[1]);
    }
  },
  async "search takes words in any order, and numbers whole"(tab) {
    const [lost, votes] = await tab.evaluate(() => {
      const { calls, methods } = app.recording.run;
      const isVote = ({ method, from, to }) => methods[method].endsWith("RequestVote") && (from === 2 || to === 2);
      return [calls.filter(({ reply }) => reply?.fate === "lost").length, calls.filter(isVote).length];
    });
    for (const query of ["lost reply", "reply lost"]) assert.equal(await found(tab, query), lost);
    for (const query of ["S2 candidate_id RequestVote", "RequestVote candidate_id sends S2"]) assert.ok(await found(tab, query) >= votes);
    assert.equal(await found(tab, "sends S2 candidate_id"), votes);
    assert.ok(await found(tab, "i1 applies"));
    assert.deepEqual((await tab.locator("#events li").allTextContents()).filter((row) => !row.includes(":i1 ")), []);
  },
  async "a click on the sign of a lost message selects that message"(tab) {
    await reopen(tab);
    for (const n of [0, 3, 6, 9, 12]) {
      const { x, y, call } = await tab.evaluate((n) => {
        const { message } = app.recording.moments.filter((m) => m.message?.reply && m.message.fate === "lost" && !m.message.beat)[n];
        app.goTime(message.sent);
        app.view.frame(message.sent - 20e3, message.sent + 20e3);
        app.draw();
        // Where the sign is drawn, whatever the page thinks a click would hit.
        const signs = app.lanes.labels.waiting.filter(({ text }) => text === "✕");
        const distance = ({ x, y }) => Math.hypot(x - app.view.x(message.sent), y - (app.lanes.middle[message.from] + app.lanes.middle[message.to]) / 2);
        const [{ x, y }] = signs.sort((a, b) => distance(a) - distance(b));
        return { x, y, call: message.call };
      }, n);
      await tab.click("#lanes", { position: { x, y } });
      assert.equal(await tab.evaluate(() => app.call), call);
    }
  },
  async "search finds what the status line and the message panel print"(tab) {
    const printed = await tab.evaluate(() => [...Map.groupBy(app.recording.moments, (m) => m.kind).values()].map(([moment]) => {
      app.stop(moment);
      return app.status;
    }));
    await tab.evaluate(() => (app.stop(app.recording.moments.findLast((m) => m.message && !m.isRoutine)), app.draw()));
    for (const text of [...printed, await tab.textContent("#message pre")]) assert.ok(await found(tab, text.replaceAll("\n", " ")), text);
  },
  async "Enter wraps around, and Escape brings the whole list back"(tab) {
    const crash = await tab.evaluate(() => app.recording.moments.find((m) => m.kind === "crashed").sentence);
    const count = await found(tab, crash);
    await tab.evaluate(() => app.goTime(app.recording.end));
    await press(tab, "Enter");
    assert.match(await tab.textContent("#events .found"), new RegExp(`^1 of ${count} found`));
    assert.ok((await tab.textContent("#now")).includes(crash));
    await press(tab, "Shift+Enter");
    assert.match(await tab.textContent("#events .found"), new RegExp(`^${count} of ${count} found`));
    await press(tab, "Escape");
    assert.equal(await tab.inputValue("#search"), "");
    assert.ok((await tab.locator("#events li").allTextContents()).some((row) => !row.includes(crash)));
  },
  async "a rule without data has no tick"(tab) {
    await tab.click("[data-tab=rules]");
    await press(tab, "Shift");
    const rules = await tab.textContent("#rules");
    for (const rule of [/✓ at most one leader/, /– each operation [^:]*: no clients/, /– a snapshot [^:]*: no log is compacted/]) assert.match(rules, rule);
  },
  async "Space plays after a click on a button"(tab) {
    await tab.evaluate(() => app.goTime(0));
    await tab.click("#beats");
    await press(tab, " ");
    assert.deepEqual(await tab.evaluate(() => [app.beats, !!app.playing]), [true, true]);
    await press(tab, " ", "h");
  },
  async "selecting an event ends the playback"(tab) {
    await tab.evaluate(() => app.goTime(0));
    await press(tab, " ", "f");
    assert.deepEqual(await tab.evaluate(() => [!!app.playing, app.selected?.fault]), [false, true]);
  },
  async "an address that does not fit the run still opens"(tab) {
    await reopen(tab, "#t=5000&moment=99999999&s=99&view=9_x&tab=nothing&key=none&open=%&y=-1");
    assert.match(await tab.textContent("#now"), /^0.005000 s/);
  },
};

/** Tests for the mutant that commits an entry of an old term. */
export const oldTerms = {
  async "the first j goes to the wrong step at which the page has opened"(tab) {
    await reopen(tab);
    const [, violation] = (await tab.textContent("#now")).split("violation: ");
    await press(tab, "j");
    assert.ok((await tab.textContent("#steps .here")).endsWith(violation));
  },
  async "a violation has no message only because it mentions the receiver"(tab) {
    const { message } = (await eachStep(tab)).find((step) => /without T\d+:i\d+, which S\d had committed/.test(step.text));
    assert.equal(message, "");
  },
  async "search finds a leader by the label of its lane"(tab) {
    const terms = await tab.evaluate(() => app.recording.terms.led);
    assert.ok(terms.length);
    for (const term of terms) assert.ok(await found(tab, `T${term} leads`), `T${term}`);
  },
  async "search finds a quoted command, and not every digit like it"(tab) {
    await found(tab, '"2"');
    const rows = await tab.locator("#events li").allTextContents();
    assert.ok(rows.some((row) => row.includes('accepts "2"')));
    assert.deepEqual(rows.filter((row) => !row.includes('"2"') && !/ (sends|receives) /.test(row)), []);
    await press(tab, "Escape");
  },
};

/** Tests for the mutant that does not save its vote. */
export const votes = {
  async "a violation by a message shows that message"(tab) {
    const { text, message } = (await eachStep(tab)).find((step) => / sends a request to S\d while /.test(step.text));
    const [, from, to] = text.match(/^(S\d) sends a request to (S\d)/);
    assert.ok(message.includes(`RequestVote ${from} to ${to}`), message);
  },
};

/** Tests for the mutant whose repeated Install overwrites a shard. */
export const shards = {
  async "the Install that overwrote the shard is marked on its group, with its request"(tab) {
    const steps = await eachStep(tab);
    const { text, row, panel, message, isGroupInView } = steps.findLast((step) => /gets a copy of \w+'s Shard.Install/.test(step.text));
    const [, group, sender, shard] = text.match(/^(G\d+) gets a copy of (\w+)'s .*?shard:(\d+)/);
    assert.ok(panel.startsWith(`${group}.S`) && panel.startsWith(row) && isGroupInView, `${row}; ${panel}`);
    assert.match(message, new RegExp(`Install tester as ${sender} to ${row}.*shard: ${shard},`));
  },
  async "a step whose call is cut short is followed by all of its fields"(tab) {
    const rows = await tab.locator("#steps li").allTextContents();
    const cut = rows.findIndex((row) => /Shard.Install: .*\.\.\./.test(row));
    assert.ok(cut >= 0);
    assert.match(rows[cut + 1], /^\{shard: \d+, .*version: \d+\}\}\} → /);
  },
  async "the get that the test observed is a step, and clicks on the selected badge reach it"(tab) {
    await reopen(tab);
    await press(tab, "w");
    const [, time] = (await tab.textContent("#report")).match(/found v\d+ \(at ([\d.]+ s)/);
    const visited = [];
    for (let clicks = 0; clicks < 3; clicks++) {
      const [{ x, y }] = await tab.evaluate(() => app.lanes.badges.filter(({ steps }) => steps.includes(app.selected)).map(({ x, y }) => ({ x, y })));
      await tab.click("#lanes", { position: { x, y } });
      await press(tab, "Shift");
      visited.push(await tab.textContent("#now"));
    }
    assert.ok(visited.some((status) => status.includes(": get(") && status.endsWith(`at ${time}`)), visited.join("\n"));
    await press(tab, "Escape");
  },
  async "the panic of a group's server is marked on its lane"(tab) {
    const [marked, panicked] = await tab.evaluate(() => {
      const { recording, lanes, server } = app;
      const text = `a server panicked: task #1 'call' (${recording.name(server)}, spawned at raft.rs:1), at 0.000 s: overflow`;
      const verdict = recording.moments.find((moment) => moment.kind === "verdict");
      return [rowOfMoment(lanes, new verdict.constructor(recording, 0, "verdict", { text })).name, lanes.rowOf[server].name];
    });
    assert.equal(marked, panicked);
  },
  async "a shows the rows that were folded"(tab) {
    const rows = () => tab.evaluate(() => app.lanes.rows.filter((row) => row.name.startsWith("shard ")).length);
    assert.equal(await rows(), 1);
    await press(tab, "a");
    assert.equal(await rows(), 12);
  },
};

/** Tests for the mutant that answers a read without confirming it. */
export const reads = {
  async "w starts at the read, on its server"(tab) {
    await reopen(tab);
    await press(tab, "w");
    const [, server] = (await tab.textContent("#steps .here.wrong")).match(/on (S\d): read_index/);
    assert.ok((await tab.textContent("#state h2")).startsWith(server));
  },
};

/** Tests for a leader that lets a reply to an old request confirm a read. */
export const oldReplies = {
  async "the old reply is a wrong step, with its message"(tab) {
    await press(tab, "w");
    await tab.locator("#steps .wrong", { hasText: "late reply" }).first().click();
    await press(tab, "Shift");
    const [, leader, follower] = (await tab.textContent("#now")).match(/(S\d) gets a late reply .* from (S\d)/);
    const message = await tab.textContent("#message"), read = await tab.evaluate(() => app.recording.culprit.from);
    assert.ok(message.includes(`AppendEntries ${leader} to ${follower}`) && message.match(/request: sent ([\d.]+)/)[1] * 1e6 < read, message);
    assert.deepEqual((await tab.locator("#steps .wrong").allTextContents()).filter((step) => !/late reply|read_index/.test(step)), []);
  },
};

/** Tests for the mutant that keeps its lock while it applies. */
export const locks = {
  async "it opens on the server that is stuck, and w starts there"(tab) {
    await reopen(tab);
    const stuck = await tab.evaluate(() => `S${app.recording.run.events.find(({ what }) => what.closed).server}`);
    assert.match(await tab.textContent("#state h2"), new RegExp(`^${stuck} last seen at`));
    await press(tab, "w");
    assert.match(await tab.textContent("#now"), new RegExp(`on ${stuck}, a task waits`));
  },
  async "a task that waits for a lock names it"(tab) {
    await tab.click("[data-tab=locks]");
    await press(tab, "Shift");
    const [, lock] = (await tab.textContent("#locks")).match(/for the lock taken at (\S+\.rs:\d+)/);
    assert.ok((await tab.textContent("#report")).includes(`the lock taken at ${lock}`), lock);
  },
};

/** Tests for an event loop that sends on `apply` while `snapshot` waits for it. */
export const channels = {
  async "it opens where the first server got stuck, and marks its two waits"(tab) {
    await reopen(tab);
    const [server, since] = await tab.evaluate(() => {
      const { server, at } = app.recording.run.events.find(({ what }) => what.log?.topic === "blocked server");
      return [`S${server}`, `${(at / 1e6).toFixed(6)} s`];
    });
    assert.ok((await tab.textContent("#state h2")).startsWith(server));
    assert.ok((await tab.textContent("#now")).startsWith(since));
    assert.ok((await tab.innerText("#report")).includes(`since ${since}`));
    const marked = await tab.locator("#locks .holder:visible").allTextContents();
    assert.equal(marked.length, 2);
    assert.match(marked[0], new RegExp(`^stuck since ${since}on ${server}, nobody reads`));
    assert.match(marked[1], new RegExp(`^stuck since .*on ${server}, the task .* waits for a receiver`));

    await press(tab, "w");
    assert.match(await tab.textContent("#steps .here.wrong"), /nobody reads/);
    assert.equal(await tab.locator("#steps .wrong").count(), 2);
    await press(tab, "1", "v");
    assert.ok((await tab.textContent("#state h2")).startsWith(server));
  },
  async "the fields tab says why there are none, and how to get them"(tab) {
    await tab.click("[data-tab=fields]");
    await press(tab, "Shift");
    assert.match(await tab.textContent("#fields"), /Your Debug prints nothing that changes.*no usable view.*event-loops\.md$/);
  },
};

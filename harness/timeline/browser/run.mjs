// Opens pages in headless Chromium and uses them as students and staff would: `node run.mjs <folder of pages>`.
//
// Each page is made by the timeline's own binary, by a test that failed, or by `grade`; see `pages.sh`.
// With PAINT=9, it only measures the first paint of 10,000 messages, nine times.

import assert from "node:assert/strict";
import { readdirSync, existsSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";
import { fields, guiltyField, noFields, serviceFields, stuck } from "./fields.mjs";
import { blame, channels, locks, oldReplies, oldTerms, reads, searching, selection, shards, votes } from "./selection.mjs";
import { statements } from "./statements.mjs";

const [folder, pictures] = process.argv.slice(2);
const root = new URL("../../../", import.meta.url);
const executablePath = process.env.CHROMIUM ?? "/usr/bin/chromium";
if (!existsSync(executablePath)) fail(`no browser at ${executablePath}: apt-get install chromium, or set CHROMIUM`);
if (!folder || !existsSync(folder)) fail("give the folder with the pages");
const pages = readdirSync(folder).filter((name) => name.endsWith(".html")).sort();
if (!pages.length) fail(`no pages in ${folder}`);
if (pictures) mkdirSync(pictures, { recursive: true });

function fail(text) {
  console.error(`browser tests: ${text}`);
  process.exit(1);
}

const browser = await chromium.launch({
  executablePath,
  args: ["--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking"],
});

const context = await browser.newContext({ viewport: { width: 1366, height: 650 } });
context.setDefaultTimeout(120_000);

/// Errors of the current page, and its requests to a network.
const problems = [];
context.on("console", (message) => message.type() === "error" && problems.push(message.text()));
context.on("weberror", (error) => problems.push(error.error().stack));
context.on("request", (request) => /^https?:/.test(request.url()) && problems.push(`it asks for ${request.url()}`));

async function open(tab, name, hash = "") {
  await tab.goto(pathToFileURL(join(folder, name)).href + hash);
  await tab.waitForFunction(() => document.documentElement.dataset.ready === "yes");
}

/// Opens a page in a new tab, and returns the CPU time of its main thread until the run is drawn, in milliseconds.
async function firstPaint(name) {
  const tab = await context.newPage();
  const devtools = await context.newCDPSession(tab);
  await devtools.send("Performance.enable", { timeDomain: "threadTicks" });
  await tab.goto(pathToFileURL(join(folder, name)).href);
  // Not `waitForFunction`: its script would run on the same thread, and be counted.
  await tab.evaluate(() => document.documentElement.dataset.ready
    ?? new Promise((done) => new MutationObserver(() => done()).observe(document.documentElement, { attributes: true })));
  const { metrics } = await devtools.send("Performance.getMetrics");
  await tab.close();
  return Math.round(1000 * metrics.find((metric) => metric.name === "TaskDuration").value);
}

/// Returns the page's state.
const state = (tab) => tab.evaluate(() => ({
  t: app.t, moment: app.moment, server: app.server, why: app.why, step: app.step, call: app.call, beats: app.beats,
  from: app.view.firstTime, to: app.view.lastTime, tab: app.tab, playing: !!app.playing,
  failedAt: app.recording.culprit?.to ?? app.recording.run.verdict?.at,
  verdict: app.recording.run.verdict, findings: app.story.findings, steps: app.story.steps,
  calls: app.recording.run.calls.length, moments: app.recording.moments.length, faults: app.recording.faults.length,
}));

async function press(tab, key) {
  await tab.keyboard.press(key);
  await tab.evaluate(() => app.scheduled && new Promise(requestAnimationFrame));
  return state(tab);
}

/// Returns how many different colours are on a canvas, about.
const colourful = (tab, id) => tab.evaluate((id) => {
  const canvas = document.getElementById(id);
  const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
  const seen = new Set();
  for (let i = 0; i < data.length; i += 40) seen.add((data[i] >> 4) * 256 + (data[i + 1] >> 4) * 16 + (data[i + 2] >> 4));
  return seen.size;
}, id);

/// Draws the lanes at a zoom level, and returns the text and the inked area of everything that is written on them.
const writings = (tab, zoom) => tab.evaluate((zoom) => {
  const boxes = [], c = app.lanes.canvas.getContext("2d");
  c.fillText = (text, x, y) => {
    const ink = c.measureText(text);
    boxes.push({
      text, left: x - ink.actualBoundingBoxLeft, right: x + ink.actualBoundingBoxRight,
      top: y - ink.actualBoundingBoxAscent, bottom: y + ink.actualBoundingBoxDescent,
    });
  };
  app.view.set(0, app.view.axis.length);
  app.view.zoom(zoom, app.zoomAt());
  app.lanes.draw(app.room);
  delete c.fillText;
  return boxes;
}, zoom);

/// Returns whether two boxes overlap by more than the pixel that rounding can add.
const overlap = (a, b) => Math.min(a.right, b.right) - Math.max(a.left, b.left) > 1 && Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > 1;

function assertApart(boxes) {
  boxes.forEach((a, i) => boxes.slice(0, i).forEach((b) => overlap(a, b) && assert.fail(`"${a.text}" overlaps "${b.text}"`)));
}

/// Tests for every page.
const common = {
  async "opens, and says what went wrong first"(tab) {
    const now = await state(tab);
    const chip = await tab.textContent("#verdict");
    assert.equal(chip, now.verdict ? "FAIL" : "passed");
    if (now.verdict) {
      assert.equal(await tab.textContent("#what"), now.verdict.title);
      assert.ok((await tab.textContent("#report")).includes(now.verdict.observed.split("\n")[0]));
      // A page with two runs opens where they begin to differ.
      const difference = await tab.evaluate(() => app.comparison?.at);
      const mistake = await tab.evaluate(() => (app.recording.blocked.length ? undefined : (app.recording.stuck[0] ?? app.story.mistake)?.at));
      assert.equal(now.t, difference ?? mistake ?? now.failedAt);
      if (difference !== undefined) assert.ok((await tab.textContent("#report")).includes("equal events"));
    } else assert.match(await tab.textContent("#now"), /S\d .*leads/, "it does not open at the first election");
    assert.ok((await colourful(tab, "lanes")) > 6, "the lanes are empty");
  },
  async "the file is small enough"(tab, name) {
    const { calls } = await state(tab);
    const { size } = statSync(join(folder, name));
    if (calls <= 10_000) assert.ok(size <= 2_000_000, `${size} bytes for ${calls} calls`);
  },
  async "the page fits the window, and the selected server is in view"(tab) {
    const { overflow, top, bottom } = await tab.evaluate(() => {
      const { y, h } = app.lanes.rowOf[app.server], { scrollTop, clientHeight } = $("stage");
      return { overflow: document.documentElement.scrollHeight - innerHeight, top: y - scrollTop, bottom: scrollTop + clientHeight - y - h };
    });
    assert.ok(overflow === 0 && top >= 21 && bottom >= -1, JSON.stringify({ overflow, top, bottom }));
  },
  async "no labels overlap at three zoom levels"(tab) {
    const last = await tab.evaluate(() => `S${app.group.members.length - 1}`);
    for (const zoom of [1, 12, 150]) {
      const boxes = await writings(tab, zoom);
      assert.ok(boxes.some(({ text }) => text === last), `${last} has no name`);
      assertApart(boxes);
    }
  },
  async "the time axis has a label in every view"(tab) {
    const bare = await tab.evaluate(() => {
      const { lanes, view } = app, { length } = view.axis;
      return [1, 3, 10, 40].flatMap((parts) => [...Array(parts).keys()].filter((n) => {
        const labels = [];
        view.set((n * length) / parts, ((n + 1) * length) / parts);
        lanes.draw_axis.call({ __proto__: lanes, text: (text) => labels.push(text), line() {} }, lanes.rows[0]);
        return !labels.length;
      }).map((n) => `part ${n + 1} of ${parts}`));
    });
    assert.deepEqual(bare, []);
  },
  // In one task, because nearly all the cost of a key is in painting the next frame.
  async "no key causes an error"(tab) {
    await tab.evaluate(() => {
      for (const key of [..."vwjkwnp][fFxXdlhzr+-zh0gGuuaamm", "Escape"]) {
        actions(app)[key]();
        app.draw();
      }
    });
  },
};

/// Tests of the controls that depend on the contents of a run.
const navigation = {
  async "go there moves the cursor to the verdict"(tab) {
    const { verdict } = await state(tab);
    if (!verdict) return;
    await press(tab, "0");
    await tab.click("#stage");
    await tab.click("#go");
    const now = await press(tab, "Escape");
    assert.equal(now.t, now.failedAt);
    assert.ok(now.from <= now.t && now.t <= now.to, "the cursor is out of sight");
  },
  async "why shows the steps, and j and k go along"(tab) {
    const before = await state(tab);
    if (!before.verdict) return;
    let now = await press(tab, "w");
    assert.ok(now.why && now.tab === "steps");
    if (before.steps.length > 1) {
      if (!before.steps.some((step) => step.wrong)) assert.equal(now.step, before.steps.length - 1);
      else assert.equal(await tab.locator("#steps .here.wrong").count(), 1);
      now = await press(tab, "k");
      now = await press(tab, "j");
      assert.equal(now.t, before.steps[now.step].at);
    }
    now = await press(tab, "w");
    assert.ok(!now.why);
  },
  async "keys step through events, servers, faults and findings"(tab) {
    await press(tab, "0");
    const first = await press(tab, "p");
    const next = await press(tab, "n");
    assert.ok(next.moment > first.moment && next.t >= first.t);
    await press(tab, "1");
    const own = await press(tab, "[");
    assert.equal(own.server, 0);
    if (own.faults > 1) {
      await tab.evaluate(() => app.goTime(0));
      const fault = await press(tab, "f");
      assert.ok(fault.t >= 0);
      assert.ok(await tab.evaluate(() => app.recording.moments[app.moment].fault));
    }
    if (own.findings.length) {
      const found = await press(tab, "x");
      assert.ok(found.findings.some((finding) => finding.at === found.t));
    }
  },
  async "zoom, pan, folding and heartbeats change the picture"(tab) {
    const whole = await press(tab, "0");
    await press(tab, "v");
    const near = await press(tab, "+");
    assert.ok(near.to - near.from < whole.to - whole.from);
    const right = await press(tab, "ArrowLeft");
    assert.ok(right.from < near.from);
    await press(tab, "z");
    assert.equal(await tab.getAttribute("#folds", "aria-pressed"), "false");
    await press(tab, "z");
    assert.ok((await press(tab, "h")).beats);
    assert.ok(!(await press(tab, "h")).beats);
    await press(tab, "0");
  },
  async "search finds, and goes there"(tab) {
    await press(tab, "/");
    await tab.keyboard.type("term");
    await press(tab, "Enter");
    assert.match(await tab.textContent("#events .here"), /term/);
    await press(tab, "Escape");
  },
  async "a click on a message shows what is in it"(tab) {
    await press(tab, "v");
    for (let n = 0; n < 12; n++) {
      if (await tab.evaluate(() => !app.lanes.isOverview)) break;
      await press(tab, "+");
    }
    const place = await tab.evaluate(() => {
      const { lanes, view } = app;
      const shown = visibleMessages(lanes).filter((m) => m.arrived !== undefined && view.x(m.sent) > 120);
      const m = shown.at(-1);
      if (!m) return null;
      const box = lanes.canvas.getBoundingClientRect(), stage = document.getElementById("stage").getBoundingClientRect();
      const y = (lanes.middle[m.from] + lanes.middle[m.to]) / 2 + box.top;
      return y < stage.bottom && y > stage.top + 22 ? { x: (view.x(m.sent) + view.x(m.arrived)) / 2 + box.left, y } : null;
    });
    if (!place) return;
    await tab.mouse.click(place.x, place.y);
    const now = await press(tab, "Shift");
    assert.notEqual(now.call, null, "no message chosen");
    assert.ok((await tab.textContent("#message")).includes("request: sent"));
  },
};

/// Tests of the controls that work alike for all runs.
const controls = {
  async "playing moves the cursor, and the ring is drawn"(tab) {
    await press(tab, "0");
    await tab.evaluate(() => (document.activeElement.blur(), app.goTime(0)));
    await press(tab, " ");
    await tab.waitForFunction(() => app.t > 0);
    await tab.evaluate(() => app.playing && app.togglePlay()); // on a busy machine, it may have reached the end
    assert.ok((await colourful(tab, "circle")) > 2, "the ring is empty");
  },
  async "the address leads back to this moment"(tab, name) {
    await tab.evaluate(() => document.activeElement.blur());
    await press(tab, "v");
    const here = await press(tab, "p");
    const hash = await tab.evaluate(() => location.hash);
    await tab.goto("about:blank");
    await open(tab, name, hash);
    const there = await state(tab);
    assert.deepEqual([there.t, there.server], [here.t, here.server]);
  },
  async "light and dark"(tab) {
    const back = () => tab.evaluate(() => getComputedStyle(document.body).backgroundColor);
    const before = await back();
    await tab.click("#theme");
    assert.notEqual(await back(), before);
    await tab.click("#theme");
    assert.equal(await back(), before);
  },
  async "help lists the keys, and Escape closes it"(tab) {
    await tab.evaluate(() => document.activeElement.blur());
    await press(tab, "?");
    assert.ok((await tab.textContent("#keys")).includes("next, previous event"));
    await press(tab, "Escape");
    assert.ok(!(await tab.evaluate(() => document.getElementById("keys").open)));
  },
};

const accessibility = {
  async "a screen reader has a name in words for every control and picture"(tab) {
    const devtools = await context.newCDPSession(tab);
    const { nodes } = await devtools.send("Accessibility.getFullAXTree");
    await devtools.detach();
    const named = nodes.filter((node) => /^(button|link|tab|tabpanel|combobox|searchbox|image|Canvas)$/.test(node.role?.value));
    assert.ok(named.length > 20);
    for (const { role, name } of named) assert.match(name.value, /[a-z]/i, `a ${role.value} is named "${name.value}"`);
  },
  async "Tab reaches every control"(tab) {
    const count = await tab.evaluate(() => {
      const all = [...document.querySelectorAll("a, button:enabled, select, input, summary, #stage")].filter((e) => e.checkVisibility());
      window.unreached = new Set(all);
      addEventListener("focusin", (event) => unreached.delete(event.target));
      all[0].focus();
      return all.length;
    });
    for (let n = 0; n < count + 1; n++) await tab.keyboard.press("Tab"); // a panel that scrolls is a stop as well
    assert.deepEqual(await tab.evaluate(() => (document.activeElement.blur(), [...unreached].map((e) => e.outerHTML))), []);
  },
};

const texts = async (tab) => (await writings(tab, 1)).map(({ text }) => text).join(" ");

const serverRows = (tab) => tab.evaluate(() => app.lanes.rows.filter((row) => row.kind === "server").map((row) => row.name));

/// Further tests, by page.
const special = {
  "R50-commit-old-term.html": { ...selection, ...blame, ...oldTerms },
  "R73-apply-under-lock.html": locks,
  "lock-held-in-a-call.html": stuck,
  "channel-deadlock.html": channels,
  "match-index.html": guiltyField,
  "service-fields.html": serviceFields,
  "old-reply.html": oldReplies,
  "R80-vote-not-saved.html": { ...selection, ...blame, ...navigation, ...controls, ...accessibility, ...votes },
  "R99-install-older.html": { ...selection, ...blame },
  "K05-dedupe-not-replicated.html": { ...selection, ...blame, ...navigation, ...accessibility },
  "S08-repeated-install-overwrites.html": { ...selection, ...blame, ...shards },
  "X15-read-without-confirmation.html": { ...selection, ...blame, ...reads },
  "figure_8_unreliable.html": { ...selection, ...navigation, ...searching, ...noFields },
  "vote-lost-in-a-crash.html": {
    ...blame, // its first violation is harmless
    async "the chance of the failure is drawn, and l goes to its jumps"(tab) {
      assert.match(await texts(tab), /100 %.*chance of this failure.*40 % → 100 %/);
      await press(tab, "m");
      await tab.locator("#report").getByText("from 8.940 s to 8.943 s, the chance of this failure rose from 40 % to 100 %: S1 asks for votes in T9").press("Enter");
      assert.equal((await state(tab)).t, 8943340);
      const { t, from, to } = await press(tab, "l");
      assert.ok(t === 8934702 && from < t && t < to && to - from < 10e3);
    },
  },
  "fails_on_purpose.html": {
    "lists the fields of every server, and steps through their changes": fields,
    async "opens on the span that its report quotes, and lists those steps"(tab, name) {
      await open(tab, name);
      const report = readFileSync(join(folder, "failed.txt"), "utf8");
      const quoted = [...report.matchAll(/^  (?:happened| {8}) +(\d+\.\d{3}) s {2}(.*)/gm)];
      assert.ok(quoted.length > 2, report);
      const { t, from, to, steps } = await state(tab);
      const first = Math.round(quoted[0][1] * 1e6), last = Math.max(t, Math.round(quoted.at(-1)[1] * 1e6));
      const margin = (last - first) / 2;
      assert.ok(first - margin <= from && from < first + 1000, `it opens from ${from}, and the report begins at ${first}`);
      assert.ok(last <= to && to <= last + margin, `it opens until ${to}, and the report ends at ${last}`);
      const listed = steps.filter((step) => !step.wrong);
      assert.deepEqual(listed.map((step, n) => step.text.slice(0, quoted[n]?.[2].length)), quoted.map((line) => line[2]));
    },
  },
  "many_elections.html": {
    async "later terms are darker"(tab) {
      const greys = await tab.evaluate(() => app.recording.terms.led.map((term) => {
        const c = new OffscreenCanvas(1, 1).getContext("2d");
        c.fillStyle = app.recording.terms.colour(term);
        c.fillRect(0, 0, 1, 1);
        const [red, green, blue] = [...c.getImageData(0, 0, 1, 1).data].map((value) => (value / 255) ** 2.2);
        return 0.21 * red + 0.72 * green + 0.07 * blue;
      }));
      assert.ok(greys.length > 3 && greys.slice(1).every((grey, i) => grey < greys[i]), String(greys));
    },
  },
  "deadlock.html": {
    async "shows who holds which lock, and where it waits"(tab, name) {
      await open(tab, name);
      const [timer, applier] = await tab.locator("#locks .holder:visible").allTextContents();
      assert.match(applier, /S1 applier.*raft.rs:208.*raft.rs:210 for the lock taken at raft.src.raft.rs:170, held by timer/);
      assert.match(timer, /S1 timer.*raft.rs:170.*raft.rs:171 for the lock taken at raft.src.raft.rs:208, held by applier/);
      assert.match(await texts(tab), /applier waits at raft.src.raft.rs:210/);
    },
  },
  "derived.html": {
    async "derived states are marked"(tab) {
      assert.match(await texts(tab), /\(derived\).*≈T/);
      assert.match(await tab.textContent("#state"), /derived from its messages/);
    },
    async "there is no curve if the run has none"(tab) {
      assert.doesNotMatch(await texts(tab), /chance/);
      assert.ok(await tab.isHidden("#lost"));
    },
  },
  "two-phase-commit.html": {
    async "has messages with their contents, log lines and operations, and no word of Raft"(tab, name) {
      await open(tab, name);
      const drawn = await texts(tab);
      for (const text of ["Vote id 1", "AppendDecision id 1", "all have voted", "transfer 5", "✝"]) assert.ok(drawn.includes(text), text);
      let all = drawn;
      for (const key of "wr?") all += (await press(tab, key), await tab.innerText("body"));
      await press(tab, "Escape");
      assert.doesNotMatch(all, /raft|\bterm|leader|follower|heartbeat|majority|\bT\d/i);
    },
  },
  "eight-groups.html": {
    async "only the group that has failed is unfolded, and its steps are its own"(tab, name) {
      await open(tab, name);
      assert.deepEqual(await serverRows(tab), ["G3.S0", "G3.S1", "G3.S2"]);
      assert.match(await texts(tab), /shard 11.*▸ G1.*▾ G3.*member.*▸ G8/);
      assert.match(await tab.textContent("#logs"), /logs of G3/);
      await press(tab, "w");
      assert.match(await tab.textContent("#state h2"), /^G3\.S/);
      assert.ok(await tab.evaluate(() => app.story.steps.every(({ event, server }) => event === null || app.recording.run.events[event].server === server)));
    },
    async "a click unfolds a group, and the address remembers that"(tab, name) {
      await tab.click("#lanes", { position: { x: 30, y: await tab.evaluate(() => app.lanes.rows.find((row) => row.name === "G1").y + 5) } });
      await press(tab, "Shift");
      const hash = await tab.evaluate(() => location.hash);
      await tab.goto("about:blank");
      await open(tab, name, hash);
      assert.deepEqual(await serverRows(tab), ["G1.S0", "G1.S1", "G1.S2", "G3.S0", "G3.S1", "G3.S2"]);
      await press(tab, "g");
      assert.deepEqual(await serverRows(tab), ["G2.S0", "G2.S1", "G2.S2"]);
    },
    async "clients that follow each other share rows"(tab) {
      assert.deepEqual(await tab.evaluate(() => app.lanes.rows.filter((row) => row.names).map((row) => row.operations.length)), [50, 50]);
    },
    async "a search finds the markers of tracks"(tab) {
      await tab.fill("#search", "shard 4: frozen");
      await press(tab, "Enter");
      assert.match(await tab.textContent("#events"), /shard 4: frozen for G6/);
    },
  },
  "nine-servers.html": {
    async "an operation of 1 ms that does not fit is easy to see"(tab) {
      await press(tab, "v");
      const [a, b] = await tab.evaluate(() => app.lanes.extent(app.recording.culprit.from, app.recording.culprit.to));
      assert.ok(b - a > 20, `it is ${b - a} pixels wide`);
    },
  },
  "long.html": {
    async "messages are bars until the view is zoomed in"(tab) {
      for (const [zoom, bars] of [[1, true], [150, false]]) {
        assert.equal((await writings(tab, zoom)).some(({ text }) => text.includes("zoom in for arrows")), bars);
      }
    },
    // CPU time excludes waiting for a core, but still grows on a slow or shared machine. Where even a run of six calls
    // takes more than a quarter of the limit, the limit grows with it.
    async "10,000 messages are drawn within 300 ms, or four times as long as a tiny run takes"(tab, name) {
      for (let tries = 0; tries < 5; tries++) {
        const [tiny, long] = [await firstPaint("deadlock.html"), await firstPaint(name)];
        console.log(`CPU time until the run is drawn: ${long} ms for 10,000 messages, ${tiny} ms for a tiny run`);
        if (long < Math.max(300, 4 * tiny)) return;
      }
      assert.fail("too slow in all tries");
    },
  },
  "longest.html": { "no key causes an error": (tab) => press(tab, "n") }, // all keys would take several seconds
};

const figures = {
  async "text has at least 12 px, and no label covers another one or the head of an arrow"(tab) {
    const runs = new URL("book/figures/runs/", root);
    await tab.goto("about:blank");
    await tab.setContent(readdirSync(runs).map((name) => readFileSync(new URL(name, runs), "utf8")).join(""));
    const boxes = (selector) => tab.$$eval(selector, (all) => all.map((e) => (
      { ...e.getBoundingClientRect().toJSON(), text: e.outerHTML, size: parseFloat(getComputedStyle(e).fontSize) })));
    for (const { size, text } of await boxes("text")) assert.ok(size >= 12, text);
    const [labels, heads] = [await boxes("rect[style]"), await boxes("path[fill^='#']")];
    assert.ok(labels.length && heads.length);
    for (const head of heads) assertApart([head, ...labels]);
  },
};

/// Tests for the page about a grading. Its class is that of `grade/tests/outputs/invented.rs`.
const grading = {
  async "each name opens its report, whatever its characters"(tab, name) {
    for (const student of ["王小明", "Zoë O'Hara #1", "100% sure? a%20b", "<img src=x onerror=alert(1)>&amp;", 'javascript:alert("x")']) {
      await tab.goto(pathToFileURL(join(folder, name)).href);
      await tab.locator("#students").getByRole("link", { name: student, exact: true }).click();
      await tab.waitForURL(/report.txt$/);
      assert.ok((await tab.locator("body").innerText()).startsWith(`${student}: `), student);
    }
  },
  async "a timeline is a click away"(tab, name) {
    await tab.goto(pathToFileURL(join(folder, name)).href);
    await tab.locator("tr", { hasText: "#1" }).locator(".failed a").first().click();
    await tab.waitForFunction(() => document.documentElement.dataset.ready === "yes");
    await tab.goBack();
  },
  async "a click shows why staff are needed, as text"(tab) {
    const concern = tab.locator("#staff details", { hasText: "4A, 4B: does not compile" });
    assert.ok(await concern.locator("pre").first().isHidden());
    await concern.locator("summary").click();
    assert.match(await concern.locator("pre").first().innerText(), /"<\/pre><script>alert\(1\)<\/script>"/);
    assert.equal(await tab.locator("script, img").count(), 0);
  },
  async "no reason or remedy is cut off"(tab) {
    await tab.setViewportSize({ width: 480, height: 650 });
    await tab.locator("#staff details").evaluateAll((all) => all.forEach((it) => (it.open = true)));
    assert.ok(await tab.locator("#staff .remedy").first().isVisible());
    const cut = (all) => all.filter((it) => it.scrollWidth > it.clientWidth).map((it) => it.textContent);
    assert.deepEqual(await tab.locator("#staff pre, #staff .remedy").evaluateAll(cut), []);
  },
  async "the distribution has every student with points, and tests are ordered by their failures"(tab) {
    const counts = async (selector) => (await tab.locator(selector).allTextContents()).map((text) => parseInt(text));
    const scored = await tab.locator("tbody tr:has(th a) b:not(:empty)").count();
    assert.equal((await counts("#points .count")).reduce((sum, count) => sum + count), scored);
    const failures = await counts("#tests .count");
    assert.ok(failures.length > 12);
    assert.deepEqual(failures, [...failures].sort((a, b) => b - a));
  },
  async "it fits wide and narrow windows, in light and dark"(tab) {
    const backgrounds = new Set();
    for (const [width, colorScheme] of [[1400, "light"], [800, "dark"], [360, "light"]]) {
      await tab.setViewportSize({ width, height: 1600 });
      await tab.emulateMedia({ colorScheme });
      assert.equal(await tab.evaluate(() => document.documentElement.scrollWidth), width);
      backgrounds.add(await tab.evaluate(() => getComputedStyle(document.body).backgroundColor));
      if (pictures) await tab.screenshot({ path: join(pictures, `grading-${width}.png`) });
    }
    assert.equal(backgrounds.size, 2);
  },
};

if (process.env.PAINT) {
  const times = [];
  while (times.length < Number(process.env.PAINT)) times.push(await firstPaint("long.html"));
  times.sort((a, b) => a - b);
  console.log(`CPU time until 10,000 messages are drawn: median ${times[times.length >> 1]} ms of ${times.join(", ")}`);
  await browser.close();
  process.exit(0);
}

let passed = 0, failed = 0;

async function run(tests, tab, name) {
  const quiet = { "the console has no errors": () => assert.deepEqual(problems.splice(0), []) };
  for (const [title, test] of Object.entries({ ...tests, ...quiet })) {
    try {
      await test(tab, name);
      passed += 1;
    } catch (error) {
      failed += 1;
      console.log(`FAIL ${name}: ${title}\n  ${String(error.stack).split("\n").slice(0, 12).join("\n  ")}`);
    }
  }
}

/// The variants whose events were copied or made up, and no run could have.
const INVENTED = ["long.html", "longest.html", "nine-servers.html", "eight-groups.html"];

const tab = await context.newPage();
for (const name of new Set([...pages, ...Object.keys(special)])) {
  await open(tab, name).catch((error) => fail(`${name} does not open: ${problems[0] ?? error}`));
  if (pictures) await tab.screenshot({ path: join(pictures, name.replace(/html$/, "png")) });
  await run({ ...common, ...special[name] }, tab, name);
  if (!INVENTED.includes(name)) await run(statements(join(folder, name)), tab, name);
}
const stored = readdirSync(join(folder, "stored"));
for (const name of stored) {
  const opens = async () => {
    await open(tab, join("stored", name));
    await tab.evaluate(() => app.story.steps.forEach((_, n) => (app.goStep(n), n % 8 || app.draw())));
    assert.ok((await colourful(tab, "lanes")) > 6, "the lanes are empty");
  };
  await run({ "a stored recording opens": opens, ...statements(join(folder, "stored", name)) }, tab, name);
}
await run(figures, tab, "the book's figures");
await run(grading, tab, "grading/index.html");
await browser.close();
console.log(`${pages.length + stored.length + 1} pages: ${passed} tests passed, ${failed} failed`);
process.exit(failed ? 1 : 0);

// Tests the page of `timeline compare` in a laptop's window: `node compare.mjs <timeline> [folder for pictures]`.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { chromium } from "playwright-core";

const [program, pictures] = process.argv.slice(2);
const folder = mkdtempSync(join(tmpdir(), "timeline-compare-"));
const recorded = (name) => fileURLToPath(new URL(`runs/${name}.json`, import.meta.url));
const timeline = (...words) => execFileSync(program, words, { encoding: "utf8" });
const oneLine = (text) => text.replace(/\s+/g, " ");

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: ["--headless", "--no-sandbox", "--disable-gpu", "--no-first-run", "--disable-background-networking"],
});
const tab = await browser.newPage({ viewport: { width: 1366, height: 650 } });
tab.setDefaultTimeout(60_000);
const errors = [];
tab.on("pageerror", (error) => errors.push(error));

/// Compares two runs and opens the page. Returns what the command printed.
async function compare(name, run, other) {
  const page = join(folder, `${name}.html`);
  const printed = timeline("compare", run, other, "--html", page);
  await tab.goto(pathToFileURL(page).href);
  await tab.locator("html[data-ready=yes]").waitFor();
  await picture(name);
  return oneLine(printed);
}

async function picture(name) {
  if (pictures) await tab.screenshot({ path: join(pictures, `compare-${name}.png`) });
}

/// Returns the cell of the header's table for this run (0) or the other (1).
function cell(row, run) {
  return tab.locator(".compared tr", { has: tab.locator("th", { hasText: row }) }).locator("td").nth(run);
}

function violationsOf(run) {
  const story = join(folder, "story.json");
  timeline(run, "--story", story);
  return JSON.parse(readFileSync(story, "utf8")).findings;
}

/// Writes a copy of a run with a change, and returns its path.
function changed(run, change) {
  const copy = JSON.parse(readFileSync(run, "utf8"));
  change(copy);
  writeFileSync(join(folder, "changed.json"), JSON.stringify(copy));
  return join(folder, "changed.json");
}

/// Returns whether the other run's row of rules has a pixel in the colour of a violation, left of the cursor.
function otherRulesAreRed() {
  return tab.evaluate(async () => {
    await new Promise(requestAnimationFrame);
    const { app } = window;
    const { canvas, rows } = app.all[1];
    const { y, h } = rows.find((row) => row.kind === "rules");
    const { data } = canvas.getContext("2d").getImageData(app.view.x(app.t) - 5, y, 4, h);
    return data.some((red, i) => i % 4 === 0 && red > 150 && data[i + 1] < 90 && data[i + 2] < 90);
  });
}

async function twoFailingRunsShowAllTheirViolations() {
  const runs = ["vote-not-saved", "figure-8"].map(recorded);
  const printed = await compare("two-failures", ...runs);
  for (const [n, run] of runs.entries()) {
    const violations = violationsOf(run), shown = await cell("violations", n).textContent();
    for (const { text } of violations) assert.ok(shown.includes(text), text);
    assert.ok(printed.includes(violations[0].text), printed);
    assert.match(await cell("outcome", n).textContent(), /FAIL two/);
    assert.ok(printed.includes(await cell("differs", n).textContent()), printed);
  }
  assert.match(await cell("compared", 0).textContent(), /seeds differ/);
  assert.ok(await tab.locator("#report").evaluate((report) => report.scrollHeight <= report.clientHeight), "the header fits");

  const blamed = cell("violations", 1).locator("a").first();
  await blamed.click();
  assert.equal(await tab.evaluate(() => (window.app.t / 1e6).toFixed(6)), (await blamed.textContent()).split(" ")[0]);
  assert.ok(await otherRulesAreRed(), "the other run's violation is marked");
  const [stage, lanes] = await Promise.all(["#stage", "#lanes ~ canvas"].map((selector) => tab.locator(selector).boundingBox()));
  assert.ok(lanes.y >= stage.y && lanes.y + 100 < stage.y + stage.height, "the other run is brought into view");
  await picture("violation-of-the-other-run");
}

async function aChangedLinkIsDescribedInWords() {
  const run = recorded("figure-8");
  let cut;
  const other = changed(run, ({ events }) => {
    cut = events.find(({ at, what }) => at > 1000 && what.link?.up === false);
    cut.what.link.up = true;
  });
  await compare("one-link", run, other);
  const words = (verb) => `${(cut.at / 1e6).toFixed(6)} s S${cut.server} ${verb} its link to S${cut.what.link.to}`;
  assert.equal(await cell("differs", 0).textContent(), words("loses"));
  assert.equal(await cell("differs", 1).textContent(), words("gains"));
  assert.equal(await tab.evaluate(() => window.app.t), cut.at, "the page opens at the difference");
}

async function bothDifferencesAreInViewIfOneRunActsEarlier() {
  const run = recorded("figure-8");
  const other = changed(run, ({ events }) => {
    events.splice(events.findIndex(({ at }) => at > 1000), 0, { at: 1000, what: { fault: "pause S0" } });
  });
  for (const [name, ...runs] of [["other-is-early", run, other], ["this-is-early", other, run]]) {
    await compare(name, ...runs);
    const [later, from, to] = await tab.evaluate(() => {
      const { comparison: { here, there }, view } = window.app;
      return [Math.max(here.at, there.at), view.firstTime, view.lastTime];
    });
    assert.ok(later > 100e3 && from < 1000 && later < to, `${name}: ${later} is not between ${from} and ${to}`);
  }
}

async function theServersOfBothRunsAreInView() {
  const serversInView = () => tab.evaluate(async () => {
    await new Promise(requestAnimationFrame);
    const stage = document.getElementById("stage").getBoundingClientRect();
    return window.app.all.map(({ canvas, rows }) => {
      const { top } = canvas.getBoundingClientRect();
      return rows.filter(({ kind, y, h }) => kind === "server" && top + y >= stage.top && top + y + h <= stage.bottom).length;
    });
  });
  const run = recorded("figure-8");
  await compare("five-servers", run, changed(run, ({ events }) => events.splice(events.length >> 1)));
  assert.deepEqual(await serversInView(), [5, 5]);
  await tab.keyboard.press("x");
  assert.equal((await serversInView())[0], 5);
  assert.ok(await tab.isVisible("#state"), "a selected event has its panels");
  await tab.keyboard.press("Escape");
  assert.deepEqual(await serversInView(), [5, 5]);
}

async function equalRunsHaveNoDifference() {
  const run = recorded("stale-read");
  assert.match(await compare("equal", run, run), /have the same \d+ events/);
  assert.match(await cell("compared", 0).textContent(), /have the same \d+ events/);
  assert.equal(await cell("differs", 0).count(), 0);
}

try {
  if (pictures) mkdirSync(pictures, { recursive: true });
  const tests = [
    twoFailingRunsShowAllTheirViolations, aChangedLinkIsDescribedInWords, bothDifferencesAreInViewIfOneRunActsEarlier,
    theServersOfBothRunsAreInView, equalRunsHaveNoDifference,
  ];
  for (const test of tests) {
    await test();
    assert.deepEqual(errors, []);
    console.log(`ok ${test.name}`);
  }
} finally {
  await browser.close();
  rmSync(folder, { recursive: true });
}

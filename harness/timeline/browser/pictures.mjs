// Takes the book's pictures: `node pictures.mjs <folder of pages> <folder for pictures>`. `make
// pictures` creates the pages from the recordings in `runs`.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";

const [pages, pictures] = process.argv.slice(2);
mkdirSync(pictures, { recursive: true });

/// The pictures, each with the keys to press; `step` goes to the step of *why* that begins with this text.
const SHOTS = [
  { name: "two-leaders", page: "vote-lost-in-a-crash", keys: ["v"] },
  { name: "vote-lost", page: "vote-lost-in-a-crash", keys: ["w", "v"], step: "S2 replies to S0 while a restart would lose its vote for S0 in T9" },
  { name: "figure-8", page: "figure-8", keys: ["v", "w"] },
  { name: "vote-not-saved", page: "vote-not-saved", keys: ["v", "w"] },
  { name: "stale-read", page: "stale-read", keys: ["v", "w"], step: "S2 answers" },
];

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: ["--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking"],
});
for (const { name, page, keys, step, height = 720 } of SHOTS) {
  const tab = await browser.newPage({ viewport: { width: 1280, height }, colorScheme: "light" });
  await tab.goto(pathToFileURL(join(pages, `${page}.html`)).href);
  await tab.waitForFunction(() => document.documentElement.dataset.ready === "yes", null, { timeout: 60_000 });
  for (const key of keys) {
    await tab.keyboard.press(key);
    await tab.waitForTimeout(80);
  }
  if (step) await tab.evaluate((words) => app.goStep(app.story.steps.findIndex((s) => s.text.startsWith(words))), step);
  await tab.waitForTimeout(250);
  await tab.screenshot({ path: join(pictures, `${name}.png`) });
  await tab.close();
}
await browser.close();

// Tests the live page of a real cluster: `node live.mjs <raftd> <seconds for an election> [picture]`.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { chromium } from "playwright-core";

const [program, within, picture] = process.argv.slice(2);
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: ["--headless", "--no-sandbox", "--disable-gpu", "--no-first-run", "--disable-background-networking"],
});
const data = mkdtempSync(join(tmpdir(), "raftd-page-"));
const raftd = spawn(program, ["cluster", "--page", "--port", "0", "--data", data], { stdio: ["ignore", "pipe", "inherit"] });
const ended = once(raftd, "exit");
try {
  const url = await new Promise((resolve, reject) => {
    createInterface(raftd.stdout).on("line", (line) => line.startsWith("page: ") && resolve(line.slice(6))).on("close", reject);
  });
  assert.equal((await fetch(new URL("/kill/0", url), { method: "POST" })).status, 403);
  assert.equal((await fetch(new URL("/guess/events", url))).status, 403);
  assert.equal((await fetch(`${url}kill/3`, { method: "POST" })).status, 400);

  const tab = await browser.newPage({ viewport: { width: 1500, height: 480 } });
  const errors = [];
  tab.on("pageerror", (error) => errors.push(error));
  tab.setDefaultTimeout(60_000);
  await tab.goto(url);
  const button = (action) => tab.locator(`[data-action="${action}"]`);
  const leaderBut = async (old) => {
    const find = (old) => [...document.querySelectorAll("[data-role=leader] th")].map((th) => th.textContent[1]).find((n) => n !== old);
    return (await tab.waitForFunction(find, old, { polling: 20 })).jsonValue();
  };

  let leader = await leaderBut();
  for (const [fault, repair] of [["kill", "restart"], ["pause", "resume"], ["isolate", "rejoin"]]) {
    const old = leader, began = Date.now();
    await button(`${fault}/${old}`).click();
    leader = await leaderBut(old);
    console.log(`${fault} S${old}: S${leader} leads after ${Date.now() - began} ms`);
    if (fault === "kill") assert.ok(Date.now() - began < 1000 * within);
    await button(`write/${leader}`).click();
    await tab.locator("#run", { hasText: `the write through S${leader}` }).waitFor();
    await tab.locator(".entry").first().waitFor();
    if (picture) await tab.screenshot({ path: picture });
    await button(`${repair}/${old}`).click();
    await tab.locator("[data-role=follower]").nth(1).waitFor();
  }
  await button("cut/0/1").click();
  await button("repair/0/1").waitFor();
  const box = (selector) => tab.locator(selector).boundingBox();
  await tab.setViewportSize({ width: 1366, height: 768 });
  assert.ok((await box("table")).x > (await box("#cluster")).width, "the table is beside the graph");
  await tab.setViewportSize({ width: 800, height: 768 });
  assert.ok(await tab.locator("#live").evaluate((live) => live.scrollWidth <= live.clientWidth), "all fits a narrow window");
  assert.deepEqual(errors, []);
} finally {
  raftd.kill();
  await Promise.all([ended, browser.close()]);
  rmSync(data, { recursive: true });
}

// Tests the live page of a real cluster: `node live.mjs <raftd> <seconds for an election> [picture]`.
// Each picture's name gets a suffix that says what it shows.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, renameSync, rmSync } from "node:fs";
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

/// Returns the lowest contrast ratio between a server's or an entry's label and what is behind it. Runs in the page.
function lowestContrast() {
  const c = document.createElement("canvas").getContext("2d");
  const luminance = (colour) => {
    for (c.fillStyle of [getComputedStyle(document.body).backgroundColor, colour]) c.fillRect(0, 0, 1, 1);
    const [r, g, b] = [...c.getImageData(0, 0, 1, 1).data].map((value) => (value / 255) ** 2.2);
    return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
  };
  const style = getComputedStyle, all = (selector) => [...document.querySelectorAll(selector)];
  if (all(".server, .entry").some((element) => style(element).opacity !== "1")) return 0;
  const pairs = [
    ...all(".server").map((circle) => [style(circle).fill, style(circle.nextSibling).fill]),
    ...all(".entry").map((entry) => [style(entry).backgroundColor, style(entry).color]),
  ];
  return Math.min(...pairs.map((pair) => pair.map(luminance)).map(([a, b]) => Math.max(a / b, b / a)));
}

try {
  const url = await new Promise((resolve, reject) => {
    createInterface(raftd.stdout).on("line", (line) => line.startsWith("page: ") && resolve(line.slice(6))).on("close", reject);
  });
  assert.equal((await fetch(new URL("/kill/0", url), { method: "POST" })).status, 403);
  assert.equal((await fetch(new URL("/guess/events", url))).status, 403);
  assert.equal((await fetch(`${url}kill/3`, { method: "POST" })).status, 400);

  const tab = await browser.newPage({ viewport: { width: 1366, height: 650 } });
  const errors = [];
  tab.on("pageerror", (error) => errors.push(error));
  tab.setDefaultTimeout(60_000);
  await tab.goto(url);
  const button = (action) => tab.locator(`[data-action="${action}"]`);
  const leaderBut = async (old) => {
    const find = (old) => [...document.querySelectorAll("[data-role=leader] th")].map((th) => th.textContent[1]).find((n) => n !== old);
    return (await tab.waitForFunction(find, old, { polling: 20 })).jsonValue();
  };

  const role = (n, name) => tab.locator(`#servers tr:nth-child(${Number(n) + 1})[data-role=${name}]`).waitFor();
  const send = async (verb, n) => {
    await button(`${verb}/${n}`).click();
    return tab.locator("#results li:first-child", { hasText: ":" }).textContent();
  };
  // A command can time out on a busy machine, or just after an election.
  const succeed = async (verb, n) => {
    for (let tries = 0; tries < 30; tries++) {
      const result = await send(verb, n);
      if (result.endsWith(" ms)")) return result;
    }
    assert.fail(`no ${verb} through S${n} succeeds`);
  };
  const logOf = (n) => tab.evaluate((n) => document.getElementById("log-rows").innerHTML.split("<b ")[Number(n) + 1], n);
  const cutLinks = () => tab.locator(".link.cut").evaluateAll((links) => links.map(({ id }) => id.slice(5)));
  const inspect = async (name) => {
    for (const colorScheme of ["dark", "light"]) {
      await tab.emulateMedia({ colorScheme });
      if (picture) await tab.screenshot({ path: picture.replace(/(\.png)?$/, `-${name}-${colorScheme}.png`) });
      assert.ok((await tab.evaluate(lowestContrast)) >= 4.5, `${name}: labels are readable in ${colorScheme} mode`);
    }
    const hidden = await tab.locator("#live").evaluate((live) => [live.scrollWidth - live.clientWidth, live.scrollHeight - live.clientHeight]);
    assert.deepEqual(hidden, [0, 0], `${name}: all fits the window`);
  };

  let leader = await leaderBut();
  assert.match(await succeed("read", leader), /^GET page through S\d: no value/);
  const written = new Set();
  for (const [fault, repair] of [["kill", "restart"], ["pause", "resume"], ["isolate", "rejoin"]]) {
    const old = leader, began = Date.now();
    // The second click lands on the opposite button, and must not end the fault.
    await button(`${fault}/${old}`).click();
    await button(`${repair}/${old}`).hover();
    await tab.mouse.down({ clickCount: 2 });
    await tab.mouse.up({ clickCount: 2 });
    leader = await leaderBut(old);
    console.log(`${fault} S${old}: S${leader} leads after ${Date.now() - began} ms`);
    if (fault === "kill") assert.ok(Date.now() - began < 1000 * within);

    const [, value] = (await succeed("write", leader)).match(/^SET page (\d+) through S\d: OK/);
    assert.ok(!written.has(value), "each write has a new value");
    written.add(value);
    assert.match(await succeed("read", 3 - old - leader), new RegExp(`^GET page through S\\d: ${value} `));
    if (fault === "isolate") assert.match(await send("write", old), /^SET page \d+ through S\d: no reply; it may still take effect/);
    await inspect(fault);
    await button(`${repair}/${old}`).click();
    await tab.locator("[data-role=follower] th").nth(1).waitFor();
  }

  // A killed server keeps its log, also in a page that is opened later, and when the others are far ahead.
  await succeed("read", 0);
  await tab.waitForFunction(() => document.querySelector("#log-rows b:nth-of-type(2) + .entry"));
  await button("kill/0").click();
  await role(0, "down");
  // So does one that ends again before it has reported anything.
  for (const action of ["restart/0", "kill/0"]) await fetch(url + action, { method: "POST" });
  await tab.reload();
  await role(0, "down");
  assert.match(await logOf(0), /class="entry/);
  leader = await leaderBut("0");
  for (let n = 0; n < 22; n++) await succeed("write", leader);
  await tab.locator(".note", { hasText: "ends at index" }).waitFor();
  await inspect("far-behind");
  await button("restart/0").click();

  // Rejoining ends only that server's isolation.
  await button("cut/0/2").click();
  for (const action of ["isolate/0", "isolate/1", "rejoin/0"]) await button(action).click();
  await button("isolate/0").waitFor();
  assert.deepEqual(await cutLinks(), ["0-1", "0-2", "1-0", "1-2", "2-1"]);
  assert.match(await send("write", 1), /no reply/);
  await tab.locator("#link-1-0").press("Enter");
  await tab.locator("#run", { hasText: "S1 is isolated" }).waitFor();
  await inspect("one-rejoined");
  await button("rejoin/1").click();
  await button("isolate/1").waitFor();
  assert.deepEqual(await cutLinks(), ["0-2"]);
  await button("isolate/2").click();
  await button("rejoin/2").waitFor();
  await button("heal").click();
  await button("isolate/2").waitFor();
  assert.deepEqual(await cutLinks(), []);

  // All of a dashed arrow takes clicks.
  await button("cut/0/1").click();
  await button("repair/0/1").waitFor();
  const gap = await tab.locator("#link-0-1").evaluate((line) => {
    const [dash, space] = getComputedStyle(line).strokeDasharray.split(",").map(parseFloat);
    const { x, y } = line.getPointAtLength(3 * (dash + space) - space / 2).matrixTransform(line.getScreenCTM());
    return [x, y];
  });
  await tab.mouse.click(...gap);
  await button("cut/0/1").waitFor({ timeout: 1000 * within });

  const box = (selector) => tab.locator(selector).boundingBox();
  assert.ok((await box("table")).x > (await box("#cluster")).width, "the table is beside the graph");
  await tab.setViewportSize({ width: 800, height: 768 });
  assert.ok(await tab.locator("#live").evaluate((live) => live.scrollWidth <= live.clientWidth), "all fits a narrow window");
  await tab.setViewportSize({ width: 1366, height: 650 });

  // The layout of the largest cluster, from a copied state: nine real servers can overload a small machine.
  const state = await tab.evaluate(() => previous), nine = (item) => Array(9).fill(item);
  const largest = { ...state, servers: nine(state.servers[0]), links: nine(nine(state.links[0][1])) };
  await tab.route("**/events", (route) => route.fulfill({ contentType: "text/event-stream", body: `data: ${JSON.stringify(largest)}\n\n` }));
  await tab.reload();
  await tab.locator("#circle-8").waitFor();
  await inspect("nine-servers");
  await tab.unroute("**/events");
  await tab.reload();
  await leaderBut();

  // As with Ctrl-Z and `fg`.
  raftd.kill("SIGSTOP");
  await role(0, "unknown");
  raftd.kill("SIGCONT");
  leader = await leaderBut();

  // The calls of a killed leader are no longer listed, although a paused follower has not answered them.
  const slow = (Number(leader) + 1) % 3;
  await button(`pause/${slow}`).click();
  await role(slow, "paused");
  // The stop may have caused an election.
  const waiting = () => [...document.querySelectorAll("[data-role=leader] th")].map((th) => th.textContent[1])
    .find((n) => document.getElementById("flight").textContent.includes(`S${n} → S${document.querySelector("[data-role=paused] th").textContent[1]}`));
  leader = await (await tab.waitForFunction(waiting)).jsonValue();
  await tab.locator("#flight", { hasText: "handshake" }).waitFor();
  assert.match(await tab.innerText("aside"), /A handshake opens a connection/);
  await button(`kill/${leader}`).click();
  await role(leader, "down");
  assert.ok(!(await tab.textContent("#flight")).includes(`S${leader} →`));
  // Nor do they return with its next process, which cannot make any while it is isolated.
  for (const action of [`isolate/${leader}`, `restart/${leader}`]) await button(action).click();
  await tab.locator(`#servers tr:nth-child(${Number(leader) + 1}):not(.halted)`).waitFor();
  await tab.locator("#flight", { hasNotText: `S${leader} →` }).waitFor({ timeout: 10_000 });
  await button("heal").click();
  await tab.locator("[data-role=follower] th").nth(1).waitFor();

  // A restart that fails says why, even if no other server is running.
  for (const n of [0, 1, 2]) {
    await button(`kill/${n}`).click();
    await role(n, "down");
  }
  assert.doesNotMatch(await tab.innerText("#live"), /exited/);
  renameSync(join(data, "S1"), join(data, "moved"));
  await button("restart/1").click();
  await tab.getByRole("alert").filter({ hasText: /^S1 exited .*missing or empty/ }).waitFor();
  await inspect("failed-restart");
  rmSync(join(data, "S1"), { recursive: true, force: true });
  renameSync(join(data, "moved"), join(data, "S1"));
  await button("heal").click();
  await tab.locator("#live", { hasNotText: "exited" }).waitFor();
  await tab.locator("[data-role=follower] th").nth(1).waitFor();
  leader = await leaderBut();

  // Stop the cluster while a write and some calls are in flight.
  const follower = (Number(leader) + 1) % 3;
  await button(`pause/${follower}`).click();
  await tab.locator("#flight", { hasText: `→ S${follower}` }).waitFor();
  await button(`write/${follower}`).click();
  raftd.kill("SIGKILL");
  await tab.locator("#verdict", { hasText: "the cluster has stopped" }).waitFor();
  await tab.locator("#results li:first-child", { hasText: "no reply" }).waitFor();
  assert.deepEqual(await tab.locator(".role").allTextContents(), ["stopped", "stopped", "stopped"]);
  assert.equal(await tab.textContent("#flight"), "none");
  assert.equal(await tab.locator("button:enabled, .link[data-action]").count(), 0);
  await inspect("stopped");
  assert.deepEqual(errors, []);
} finally {
  raftd.kill();
  raftd.kill("SIGCONT");
  await Promise.all([ended, browser.close()]);
  rmSync(data, { recursive: true });
}

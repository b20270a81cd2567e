// Tests of the panel with the servers' own fields. `run.mjs` runs them on fresh recordings.

/* global app */

import assert from "node:assert/strict";

const drawn = (tab) => tab.evaluate(() => app.scheduled && new Promise(requestAnimationFrame));

/** Checks that every server's fields are listed, and that the keyboard steps through the changes of one. */
export async function fields(tab) {
  await tab.getByRole("tab", { name: "fields" }).click();
  await drawn(tab);
  assert.equal(await tab.locator("#fields caption").count(), await tab.evaluate(() => app.group.members.length));
  assert.ok(await tab.evaluate(() => document.getElementById("fields").scrollWidth <= document.getElementById("fields").clientWidth));

  const [node] = (await tab.locator("#fields caption").first().textContent()).split(":");
  const { changes } = await tab.evaluate((node) => app.recording.run.fields.find((f) => f.node === node && f.name === "timer_deadline"), node);
  const row = tab.locator("#fields table").first().locator(".field", { hasText: "timer_deadline" });
  const shown = async () => [await tab.evaluate(() => app.t), await row.locator("td").first().textContent()];
  await tab.evaluate((t) => app.goTime(t), changes[0].at);
  await drawn(tab);
  await row.getByLabel("next change").focus();
  assert.ok(changes.length > 2);
  for (const { at, value } of changes.slice(1, 6)) {
    await tab.keyboard.press("Enter");
    await drawn(tab);
    assert.deepEqual(await shown(), [at, value ?? "(none)"]);
  }

  await row.getByLabel("previous change").click();
  await drawn(tab);
  const { at, value } = changes.slice(1, 6).at(-2);
  assert.deepEqual(await shown(), [at, value ?? "(none)"]);

  const before = await tab.locator("#fields").textContent();
  await tab.reload();
  await tab.waitForFunction(() => document.documentElement.dataset.ready === "yes");
  assert.equal(await tab.locator("#fields").textContent(), before);
}

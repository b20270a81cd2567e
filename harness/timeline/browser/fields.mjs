// Tests of the panel with the servers' own fields. `run.mjs` runs them on fresh recordings.

/* global app */

import assert from "node:assert/strict";

const drawn = (tab) => tab.evaluate(() => app.scheduled && new Promise(requestAnimationFrame));

async function reopen(tab) {
  await tab.goto(tab.url().split("#")[0]);
  await tab.waitForFunction(() => document.documentElement.dataset.ready === "yes");
}

/** Types a search, and returns the rows of a tab. */
async function search(tab, name, query, rows) {
  await tab.getByRole("tab", { name }).click();
  await tab.fill("#search", query);
  await drawn(tab);
  return tab.locator(rows).allTextContents();
}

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

/** Tests for a leader that counts an old reply for a follower's `match_index`. */
export const guiltyField = {
  async "the field that the report names is marked and in the window, and no word is split"(tab) {
    await reopen(tab);
    await search(tab, "fields", "", "#fields");
    const { y, height } = await tab.locator("#fields .named", { hasText: "followers[S2].match_index" }).first().boundingBox();
    assert.ok(y + height < 650);
    const split = await tab.locator("#fields th a").evaluateAll((names) => names.flatMap((name) => [...name.children].flatMap((part) => [...part.childNodes])).filter((word) => {
      const range = new Range();
      range.selectNode(word);
      return range.getClientRects().length > 1;
    }).map((word) => word.textContent));
    assert.deepEqual(split, []);
  },
  async "a marked field stays in view after v, and whichever server is selected"(tab) {
    await reopen(tab);
    await search(tab, "fields", "", "#fields");
    await tab.locator("#search").blur();
    for (const key of "v312") {
      await tab.locator("#fields").evaluate((panel, top) => (panel.scrollTop = top), key === "3" ? 500 : 0);
      await tab.keyboard.press(key);
      await drawn(tab);
      const { y, height } = await tab.locator("#fields .named").first().boundingBox();
      assert.ok(y > 0 && y + height < 650, `after ${key}, it is at ${y}`);
    }
    await reopen(tab);
    await search(tab, "fields", "", "#fields");
  },
  async "the hint's spelling finds a field"(tab) {
    const found = await search(tab, "fields", "matchIndex", "#fields .field");
    assert.deepEqual(found, await search(tab, "fields", "match_index", "#fields .field"));
    await search(tab, "fields", "", "#fields");
  },
  async "the buttons stay under the pointer, and the panels and the status line agree with the field"(tab) {
    const name = "role.followers[S2].match_index", row = tab.locator("#fields table").first().locator(".field", { hasText: name });
    for (const [button, values] of [["previous", [3, 2, 1, 0, 0]], ["next", [1, 2, 3, 3]]]) {
      const { x, y } = await row.getByLabel(`${button} change`).boundingBox();
      for (const value of values) {
        await tab.mouse.click(x + 8, y + 6);
        await drawn(tab);
        assert.equal(await row.locator("td").first().textContent(), `i${value}`);
        assert.ok((await tab.textContent("#now")).endsWith(`S1 ${name} = i${value}`));
        assert.match(await tab.textContent("#state"), new RegExp(`S2 ${value}/${value + 1}`));
        assert.equal(await tab.locator("#logs tr:has(button:text('S2')) td").last().textContent(), `${value}/${value + 1}`);
      }
    }
  },
  async "a row of another server stays under the pointer too"(tab) {
    const back = tab.locator('[data-field="S2 election_deadline"]').getByLabel("previous change");
    await back.scrollIntoViewIfNeeded();
    const before = await back.boundingBox();
    await back.click();
    await drawn(tab);
    assert.ok(Math.abs((await back.boundingBox()).y - before.y) < 1);
  },
  async "search finds a field, and a search for something else hides none"(tab) {
    await reopen(tab);
    assert.ok((await search(tab, "events", "i3 match_index", "#events li")).some((row) => row.endsWith("followers[S2].match_index = i3")));
    assert.equal((await search(tab, "fields", "match_index", "#fields .field")).length, 2);
    assert.deepEqual(await search(tab, "fields", "held back", "#fields .field"), await search(tab, "fields", "", "#fields .field"));
  },
  async "a number is found even if it does not follow the word before it"(tab) {
    const found = await search(tab, "fields", "match_index 3", "#fields .field");
    assert.equal(found.length, 1);
    assert.match(found[0], /S2\].match_indexi3/);
    assert.ok((await search(tab, "events", "RequestVote true", "#events li")).length);
  },
  async "Enter leaves the fields tab if only events match"(tab) {
    for (const [query, name] of [["match_index", "fields"], ["RequestVote", "events"]]) {
      await search(tab, "fields", query, "#fields .field");
      await tab.press("#search", "Enter");
      assert.ok(await tab.isVisible(`#${name}`), query);
    }
    await tab.keyboard.press("Escape");
  },
  async "a time in the header selects what happened then"(tab) {
    for (const [n, what] of [[0, /S1 accepts "3" as T1:i3/], [1, /S1 applies T1:i3/]]) {
      await tab.locator("#report .happened a", { hasText: "0.671 s" }).nth(n).click();
      await drawn(tab);
      assert.match(await tab.textContent("#now"), what);
    }
  },
};

/** Tests for a run that passed. */
export const noFields = {
  async "a search for a field says that a passing run has none"(tab) {
    assert.match((await search(tab, "events", "match_index", "#events .found"))[0], /^Nothing found\. .*no fields, because it passed/);
    assert.match((await search(tab, "fields", "", "#fields"))[0], /because it passed/);
  },
};

/** Tests for a service that has lost track of its clients. */
export const serviceFields = {
  async "the failed operation's key comes first, then the service's other fields, and none fills the panel"(tab) {
    await tab.locator("#go").click();
    const [first, second] = await search(tab, "fields", "", "#fields .field");
    assert.match(first, /^service.data\["k"\]/);
    assert.match(second, /^service.last_seq/);
    assert.ok(await tab.locator("#fields .field").evaluateAll((rows) => rows.every((row) => row.offsetHeight < 100)));
  },
};

/** Tests for a run that is stuck because a task waits with its lock held. */
export const stuck = {
  async "it opens on the holder of the lock, with its last known state and fields, and w starts there"(tab) {
    await reopen(tab);
    const [holder] = (await tab.locator("#locks .holder:visible").first().textContent()).split(" ");
    assert.match(await tab.textContent("#state h2"), new RegExp(`^${holder} last seen at`));
    assert.match((await search(tab, "fields", "", "#fields table"))[0], new RegExp(`^${holder}: .*current_termT\\d+last seen at`));
    await tab.locator("#why").click();
    await drawn(tab);
    assert.match(await tab.textContent("#now"), new RegExp(`on ${holder}, a task waits`));
  },
  async "search finds the line at which a task waits"(tab) {
    const { at, task } = await tab.evaluate(() => app.recording.run.waiting.find(({ awaited }) => awaited === "condvar"));
    const rows = await search(tab, "events", at.split("/").at(-1), "#events li");
    assert.ok(rows.some((row) => row.includes(`${task} waits at ${at}`)), String(rows));
    await tab.keyboard.press("Escape");
  },
};

// Reads the built book in headless Chromium: `node book.mjs <folder of the book>`.

/* global app */

import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import { pathToFileURL } from "node:url";
import { chromium } from "playwright-core";

const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium",
  args: ["--headless", "--no-sandbox", "--disable-gpu", "--no-first-run", "--disable-background-networking"],
});
after(() => browser.close());
const tab = await browser.newPage({ viewport: { width: 1366, height: 650 } });
tab.setDefaultTimeout(120_000);
await tab.addInitScript(() => (window.print = () => {}));
const open = (page, hash = "") => tab.goto(pathToFileURL(join(process.argv[2], page)).href + hash);

/** Returns the labels of all figures, each with its contrast ratio against what is painted behind it. It runs in the page. */
function contrasts() {
  const c = new OffscreenCanvas(1, 1).getContext("2d", { willReadFrequently: true });
  const paint = (fillStyle, globalAlpha) => {
    Object.assign(c, { fillStyle, globalAlpha }).fillRect(0, 0, 1, 1);
    return [...c.getImageData(0, 0, 1, 1).data.slice(0, 3)];
  };
  const colourAt = (element, below, box) => {
    const { fill, fillOpacity, opacity } = getComputedStyle(element);
    const [x, y] = [box.x + box.width / 2, box.y + box.height / 2];
    let colour = below;
    if (element.matches("svg, g")) {
      for (const child of element.children) colour = colourAt(child, colour, box);
    } else if (element === box.ink || (fill !== "none" && element.isPointInFill?.({ x, y }))) {
      paint(`rgb(${below})`, 1);
      colour = paint(fill, fillOpacity);
    }
    return colour.map((value, n) => opacity * value + (1 - opacity) * below[n]);
  };
  const luminance = (colour) => {
    const [r, g, b] = colour.map((value) => (value <= 10 ? value / 3294.6 : ((value / 255 + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b + 0.05;
  };
  const page = paint(getComputedStyle(document.documentElement).backgroundColor, 1);
  // A legend is repeated on many pages.
  const figures = new Map([...document.querySelectorAll(".figure svg")].map((svg) => [svg.outerHTML, svg]));
  return [...figures.values()].flatMap((svg) => [...svg.querySelectorAll("text")].map((text) => {
    const { x, y, width, height } = text.getBBox();
    const [back, ink] = [null, text].map((ink) => luminance(colourAt(svg, page, { x, y, width, height, ink })));
    return { text: `"${text.textContent}" in ${svg.querySelector("title")?.textContent}`, ratio: Math.max(back / ink, ink / back) };
  }));
}

for (const language of ["en", "zh"]) {
  test(`${language}: no table is wider than its column`, async () => {
    await open(`${language}/print.html`); // all pages, in the same column
    const tables = await tab.locator("main table").evaluateAll((all) => all.map((table) => (
      { text: table.innerText.slice(0, 80), excess: table.offsetWidth - table.closest(".table-wrapper").clientWidth })));
    assert.ok(tables.length > 50);
    assert.deepEqual(tables.filter(({ excess }) => excess > 0), []);
  });

  test(`${language}: no sample of a passed test is cut off`, async () => {
    await open(`${language}/print.html`);
    const excess = await tab.locator("pre > code", { hasText: "... Passed --" }).evaluateAll((all) => all.map((code) => code.scrollWidth - code.clientWidth));
    assert.ok(excess.length >= 6);
    assert.deepEqual(excess.filter(Boolean), []);
  });

  test(`${language}: the section on fields leads to the page on event loops`, async () => {
    await open(`${language}/debugging/tools.html`);
    assert.equal(await tab.locator("main a[href$='event-loops.html']").count(), 1);
    await tab.click("main a[href$='event-loops.html']");
    assert.match(await tab.innerText("main"), /Arc<Mutex<Node>>/);
  });
}

test("the figures' labels have a contrast of 4.5:1 in every theme", async () => {
  await open("en/print.html");
  for (const theme of ["navy", "coal", "ayu", "light", "rust"]) {
    await tab.evaluate((theme) => document.getElementById(`mdbook-theme-${theme}`).click(), theme);
    assert.ok(await tab.evaluate((theme) => document.documentElement.classList.contains(theme), theme));
    const labels = await tab.evaluate(contrasts);
    assert.ok(labels.length > 300);
    assert.deepEqual(labels.filter(({ ratio }) => !(ratio >= 4.5)).sort((a, b) => a.ratio - b.ratio).slice(0, 3), [], theme);
  }
});

test("Play opens on the moment that its figure shows", async () => {
  await open("en/print.html");
  const figures = await tab.locator("a.play").evaluateAll((links) => links.map(({ href, previousSibling: svg }) => [href, svg.querySelector("title").textContent]));
  assert.ok(figures.length > 15);
  for (const [href, title] of new Map(figures)) {
    await tab.goto("about:blank");
    await tab.goto(href);
    await tab.waitForFunction(() => document.documentElement.dataset.ready === "yes");
    const [, from, to] = href.match(/view=(\d+)\D(\d+)/) ?? [];
    if (from) {
      assert.deepEqual(await tab.evaluate(() => [app.view.firstTime, app.view.lastTime].map(Math.round)), [Number(from), Number(to)], href);
    } else {
      // A figure of logs has a title such as "S0★ T2: 1 2; S1✗ T2: 1 2;".
      const drawn = [...title.matchAll(/S\d(\S?) T\d+:/g)].map(([, sign]) => ({ "★": "●", "?": "◐", "✗": "✝" }[sign] ?? "○"));
      const shown = (await tab.locator("#logs th:has(button)").allTextContents()).map((name) => name[2]);
      assert.deepEqual(shown, drawn, href);
    }
  }
});

test("a reference to a file outside the book keeps its path", async () => {
  await open("en/staff/index.html");
  assert.match(await tab.innerText("main"), /\(grade\/CLASS\.md#[\w-]+\)/);
});

test("the language switch keeps the section", async () => {
  await open("en/debugging/tools.html", "#shrinking");
  await tab.click("#language-switch");
  await tab.waitForURL((url) => decodeURI(url.href).endsWith("/zh/debugging/tools.html#缩减"));
  await tab.locator("main h2").first().evaluate((heading) => heading.scrollIntoView());
  await tab.click("#language-switch");
  await tab.waitForURL(/en\/debugging\/tools.html#the-timeline$/);
});

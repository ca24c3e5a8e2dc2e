// What the specs share: one browser, one server, and the check that every page must pass.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { chromium } from "playwright-core";
import { root, startServer } from "./server.js";

export * from "./server.js";

/** @typedef {import("playwright-core").Page} Page */

const axeSource = readFileSync(new URL(import.meta.resolve("axe-core/axe.min.js")), "utf8");

export const desktop = { width: 1280, height: 800 };
export const phone = { width: 390, height: 780 };

/** The specs share this server, so each uses names of its own. A test that needs an empty or a broken one starts it. */
export const server = await startServer({ disks: 3 });

// The browser can reach only 127.0.0.1.
export const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM,
  args: ["--disable-background-networking", "--no-proxy-server", "--host-resolver-rules=MAP *.web.localhost 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--disable-gpu", "--disable-software-rasterizer"],
});

export async function shutDown() {
  await browser.close();
  server.stop();
}

/**
 * Opens a page of the console, signed in unless as is null. The test fails if a script throws or breaks the content security policy.
 * @param {import("node:test").TestContext} t
 * @param {string} address relative to the console
 * @param {{as?: import("./server.js").Key | null, on?: {url: string}}} options
 */
export async function open(t, address, { as = root, on = server } = {}) {
  const context = await browser.newContext({ baseURL: on.url, viewport: desktop, locale: "en-US", timezoneId: "UTC", reducedMotion: "reduce" });
  const page = await context.newPage();
  /** @type {string[]} */
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (line) => line.text().includes("Content Security Policy") && errors.push(line.text()));
  t.after(async () => {
    await context.close();
    assert.deepEqual(errors, []);
  });
  if (as) {
    const response = await context.request.post("sign-in", { form: { "access-key": as.access, "secret-key": as.secret }, maxRedirects: 0 });
    assert.equal(response.status(), 303, "sign in");
  }
  await page.goto(address);
  return page;
}

/**
 * Checks a page in light on a desktop, and in dark on a phone: axe finds nothing serious, and it is no wider than the screen.
 * @param {Page} page
 * @param {string} name of the screenshots
 */
export async function check(page, name) {
  await page.waitForLoadState();
  if (await page.evaluate("!window.axe")) await page.evaluate(`${axeSource};0`);
  const findings = [];
  for (const [device, size, colorScheme] of /** @type {const} */ ([["phone", phone, "dark"], ["desktop", desktop, "light"]])) {
    await page.setViewportSize(size);
    await page.emulateMedia({ colorScheme });
    if (process.env.SHOTS) await page.screenshot({ path: join(process.env.SHOTS, `${name}-${device}.png`), fullPage: true, caret: "initial" });
    /** @type {import("axe-core").Result[]} */
    const violations = await page.evaluate("axe.run({ resultTypes: ['violations'], iframes: false, preload: false }).then((r) => r.violations)");
    for (const { id, impact, nodes } of violations) {
      if (impact === "serious" || impact === "critical") findings.push(`${device}: ${id}: ${nodes[0].html}: ${nodes[0].failureSummary}`);
    }
    if (await page.evaluate(() => document.documentElement.scrollWidth > innerWidth)) findings.push(`${device}: wider than the screen`);
  }
  assert.ok(findings.length === 0, `${name}:\n${findings.join("\n")}`);
}

/**
 * Returns check for a test that runs as several users. The pages of the others are a part of root's, so they are checked
 * only with SHOTS or LONG_TESTS. Their screenshots have the user in their names.
 * @param {string} who
 * @returns {typeof check}
 */
export function checkAs(who) {
  if (who === "root") return check;
  return async (page, name) => {
    if (process.env.SHOTS || process.env.LONG_TESTS) await check(page, `${name}-as-${who}`);
  };
}

/**
 * Presses Tab until an element has the focus.
 * @param {import("playwright-core").Locator} target
 */
export async function tabTo(target) {
  for (let presses = 0; !(await target.evaluate((e) => e === document.activeElement)); presses++) {
    assert.ok(presses < 100, `the keyboard does not reach ${target}`);
    await target.page().keyboard.press("Tab");
  }
}

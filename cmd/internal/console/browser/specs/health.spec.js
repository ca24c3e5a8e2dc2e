import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { renameSync } from "node:fs";
import { test } from "node:test";
import { jargon } from "../forms.js";
import { check, checkAs, eventually, freeAddresses, open, startServer } from "../rig.js";

/** @typedef {import("../rig.js").Page} Page */

const twoCopies = "All files can be read and written, and have two copies instead of three.";

/** @param {Page} page @param {string} text */
const sees = (page, text) => page.getByText(text).filter({ visible: true }).first().waitFor({ timeout: 90_000 });

/** @param {Page} page */
async function assertNoNews(page) {
  await page.reload();
  assert.equal(await page.locator("#strip, .mark").count(), 0);
  assert.doesNotMatch(await page.title(), /⚠/);
  assert.equal((await page.request.get("strip")).status(), 403);
}

test("a lost directory shows on every page of those who may see the cluster, and on none of a user", async (t) => {
  const on = await startServer({ disks: 3, args: ["--buckets", "photos"] });
  t.after(on.stop);
  await on.cli("status", "--wait", "1m");
  const user = await open(t, "buckets", { on, as: await on.addUser("ann") });
  const page = await open(t, "cluster", { on });
  const percentIn = (/** @type {string} */ text) => Number(/(\d+)%/.exec(text)?.[1]);
  const byDF = percentIn(execFileSync("df", ["-P", on.dir], { encoding: "utf8" }));
  for (const text of [await page.locator(".disk").first().innerText(), await on.cli("status")]) {
    assert.ok(Math.abs(percentIn(text) - byDF) <= 1, `df has ${byDF}%: ${text}`);
  }
  assert.match(await page.locator(".stat").first().innerText(), /^Room for about\s+[1-9][\d.]* [MGT]iB\s+of large files, in 3 copies$/);
  await page.clock.install();
  const firstPoll = page.waitForResponse("**/strip");
  await page.goto("buckets");
  await firstPoll;
  assert.ok(await page.locator("#strip").isHidden(), "directories that share a disk are no news");

  renameSync(on.dirs[2], `${on.dirs[2]}.lost`);
  const news = `Disk ${on.dirs[2]} has failed. ${twoCopies}`;
  await eventually("the open page has the news", async () => {
    await page.clock.fastForward(2000);
    return page.getByText(news).isVisible();
  });
  assert.equal(await page.title(), "⚠ Buckets · Catena");
  assert.ok((await on.cli("status")).startsWith(`${news}\n  Next: Replace the disk.`));
  await check(page, "strip");
  for (const address of ["objects?bucket=photos", "users", "no-such-page"]) {
    await page.goto(address);
    await sees(page, news);
    await page.getByRole("link", { name: "Health has a problem" }).waitFor();
  }
  await assertNoNews(user);
  for (const { who, action, links } of [
    { who: "operator", action: "catena:*", links: ["Replace disk…", "What to do"] },
    { who: "viewer", action: "catena:ViewCluster", links: ["What to do"] },
  ]) {
    const other = await open(t, "buckets", { on, as: await on.addUserWith(who, action) });
    await sees(other, news);
    assert.deepEqual(await other.locator("#strip a").allInnerTexts(), links);
    await checkAs(who)(other, "strip");
  }
  await page.getByRole("link", { name: "Replace disk…" }).click();
  await page.getByRole("heading", { name: `Replace ${on.dirs[2]}` }).waitFor();

  // The page's clock passes 12 seconds, which is less than any request waits.
  await page.goto("cluster");
  process.kill(Number(on.pid), "SIGSTOP");
  await page.clock.runFor(12_000);
  assert.ok(await page.getByText("out of date since").isVisible());
  process.kill(Number(on.pid), "SIGCONT");
  await page.getByText("out of date since").waitFor({ state: "hidden" });
});

test("a killed host is one problem, and two leave the state unknown", async (t) => {
  const addresses = await freeAddresses(3);
  const on = await startServer({ args: ["--host", "h1", "--listen", addresses[0]] });
  t.after(on.stop);
  const join = `${(await on.cli("token", "create")).trim()}@${addresses[0]}`;
  const [h2, h3] = await Promise.all([1, 2].map((i) => startServer({ args: ["--host", `h${i + 1}`, "--listen", addresses[i], "--join", join] })));
  t.after(h2.stop);
  t.after(h3.stop);
  await eventually("three copies", async () => (await on.cli("status", "--wait", "2m")).startsWith("All files can be read and written, and have three copies."));
  await on.s3("PUT", "photos");
  await on.s3("PUT", "photos/before", new Uint8Array(1 << 20));
  const user = await open(t, "buckets", { on, as: await on.addUser("ann") });
  const page = await open(t, "cluster", { on });

  h3.stop();
  const news = `Host h3 is down. ${twoCopies}`;
  await sees(page, news);
  assert.equal(await page.title(), "⚠ Health · Catena");
  assert.ok((await on.s3("GET", "photos/before")).ok);
  await on.s3("PUT", "photos/after", new Uint8Array(1 << 20));
  for (const text of [await page.getByRole("main").innerText(), await on.cli("status")]) {
    assert.ok(text.includes(news) && text.includes(h3.dirs[0]), text);
    assert.match(text, /Next: Start Catena/);
    assert.match(text, /Only if host h3 is lost for good/);
    assert.doesNotMatch(text.replaceAll(/catena (store|node)/g, ""), jargon);
  }
  await check(page, "health-host-down");
  await page.locator("#details summary").click();
  await sees(page, "(h3): absent");
  await page.getByRole("link", { name: "h3", exact: true }).click();
  await sees(page, news);
  await sees(page, "Start Catena");
  await check(page, "host-down");
  await assertNoNews(user);

  h2.stop();
  await page.goto("cluster");
  await sees(page, "Hosts h2 and h3 are down, or cut off from this one. This host cannot tell whether your files are safe");
  await check(page, "health-no-quorum");
});

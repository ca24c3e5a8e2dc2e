import assert from "node:assert/strict";
import { renameSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { jargon } from "../forms.js";
import { check, checkAs, eventually, freeAddresses, open, server, startServer, tabTo } from "../rig.js";

/** @typedef {import("../rig.js").Page} Page */

/** @param {Page} page @param {string | RegExp} text */
const sees = (page, text) => page.getByText(text).filter({ visible: true }).first().waitFor({ timeout: 90_000 });

/** @param {Page} page @param {string[]} names */
async function follow(page, ...names) {
  for (const name of names) await page.getByRole("link", { name }).last().click();
}

/** @param {Page} page @param {string} name */
const press = (page, name) => page.getByRole("button", { name }).click();

/**
 * Fails if a page has the words of the protocol.
 * @param {Page} page
 */
async function assertPlain(page) {
  assert.doesNotMatch(await page.getByRole("main").innerText(), jargon);
}

test("a disk fails while the page is open, and is replaced", async (t) => {
  const on = await startServer({ disks: 3, args: ["--buckets", "photos"] });
  t.after(on.stop);
  await on.s3("PUT", "photos/lake.raw", new Uint8Array(9 << 20));
  const page = await open(t, "cluster", { on });
  await sees(page, "and have three copies");

  renameSync(on.dirs[2], `${on.dirs[2]}.lost`);
  await sees(page, "two copies instead of three");
  await sees(page, "The repair cannot end until");
  await check(page, "health-failing");
  await page.locator("#details summary").click();
  await sees(page, "its directory is gone");
  await page.goto("copies?bucket=photos&key=lake.raw");
  await sees(page, "Some copies are damaged, missing");
  await check(page, "copies-failing");

  await follow(page, "Health", on.dirs[2]);
  await sees(page, "Next: Replace the disk");
  await check(page, "disk-failed");
  await follow(page, "Replace…");
  await page.getByLabel("Directory").fill("relative");
  await press(page, "Replace disk");
  await sees(page, "want an absolute path");
  assert.equal(await page.getByLabel("Directory").inputValue(), "relative");
  await check(page, "replace-refused");
  await on.s3("PUT", "photos/sea.raw", new Uint8Array(32 << 20));
  await on.cli("repair", "set", "--cap", "1MB");
  await page.getByLabel("Directory").fill(join(on.dir, "new"));
  await press(page, "Replace disk");
  await sees(page, "Keep the old disk until the repair has ended");
  await assertPlain(page);
  await follow(page, "Show progress");
  await sees(page, "new is being filled from the others");
  await page.getByRole("progressbar", { name: "Repair" }).waitFor();
  await page.getByRole("link", { name: "being filled" }).waitFor();
  await check(page, "health-repairing");
  await on.cli("repair", "set", "--cap", "none");
  await sees(page, "and have three copies");

  on.stop();
  await sees(page, "out of date");
});

/**
 * Makes each change that can be undone, and undoes it.
 * @param {Page} page
 * @param {import("../rig.js").Server} on
 * @param {typeof check} look
 */
async function drainAndMaintain(page, on, look) {
  const status = async () => JSON.parse(await on.cli("status", "--json"));
  const isDraining = async () => /draining|drained/.test(await on.cli("store", "list"));

  await follow(page, on.dirs[2], "Drain…");
  await sees(page, "Nothing has changed yet");
  await assertPlain(page);
  await look(page, "drain");
  assert.ok(!(await isDraining()));
  await press(page, "Start drain");
  await sees(page, "The drain has begun");
  assert.ok(await isDraining());
  await follow(page, "Use again…");
  await press(page, "Use again");
  await follow(page, "Health", "Plan", "Stop moves…");
  await press(page, "Stop moves");
  await sees(page, "Moves are stopped.");
  assert.deepEqual([await isDraining(), (await status()).paused], [false, true]);
  await follow(page, "Plan", "Resume moves…");
  await press(page, "Resume moves");
  await sees(page, "Moves continue.");

  await page.goto("host?host=alpha");
  await follow(page, "Maintenance…");
  await press(page, "Begin maintenance");
  await sees(page, "so nothing was changed");
  await look(page, "maintain-unsafe");
  await assertPlain(page);
  await page.getByLabel("Accept that requests fail").check();
  await press(page, "Begin maintenance");
  await sees(page, "Maintenance ends");
  await assertPlain(page);
  await look(page, "host");
  await follow(page, "Maintenance…");
  await press(page, "End maintenance");
  await sees(page, "The maintenance has ended");
  assert.doesNotMatch(await on.cli("node", "list"), /maintenance/);
}

test("root and a user with the grant operate two hosts", async (t) => {
  const [first, second] = await freeAddresses(2);
  const on = await startServer({ disks: 3, args: ["--host", "alpha", "--listen", first] });
  t.after(on.stop);
  const token = (await on.cli("token", "create")).trim();
  const other = await startServer({ args: ["--host", "beta", "--listen", second, "--join", `${token}@${first}`] });
  t.after(other.stop);
  const page = await open(t, "cluster", { on });
  await drainAndMaintain(page, on, check);
  const user = await open(t, "cluster", { on, as: await on.addUserWith("operator", "catena:*") });
  await drainAndMaintain(user, on, checkAs("operator"));

  await follow(page, "Live requests");
  await sees(page, "all 2 gateways");
  await other.s3("PUT", "through-beta");
  await sees(page, "through-beta");
  await eventually("the graphs count the other gateway", async () => {
    await user.goto("graphs?period=day");
    return (await user.getByRole("group", { name: "Requests" }).getByRole("definition").last().textContent()) === "1 in all";
  });

  await other.s3("PUT", "through-beta/key", "text");
  await user.goto("copies?bucket=through-beta&key=key");
  await press(user, "Verify now");
  await sees(user, "was just read from the disks");
  await follow(user, "Health", "Scrub now…");
  await press(user, "Start scrub");
  await sees(user, "The scrub has begun");
  await follow(user, other.dirs[0], "Replace…");
  await sees(user, "its files are deleted");
  await user.getByLabel("Directory").fill(join(other.dir, "new"));
  await press(user, "Replace disk");
  await sees(user, `The old disk ${other.dirs[0]} will be drained`);
  await assertPlain(user);

  other.stop();
  await sees(page, "only 1 of 2 gateways: host beta");
});

test("scrub, copies and graphs work with the keyboard alone", async (t) => {
  await server.s3("PUT", "cluster-copies");
  await server.s3("PUT", "cluster-copies/<b>.bin", new Uint8Array(1 << 20));
  const page = await open(t, "cluster");
  await check(page, "health");
  /** @param {"link" | "button"} role @param {string} name @param {string} result */
  const enter = async (role, name, result) => {
    await tabTo(page.getByRole(role, { name }));
    await page.keyboard.press("Enter");
    await sees(page, result);
  };
  await enter("link", "Scrub now…", "on 3 disks is read");
  await check(page, "scrub");
  await enter("button", "Start scrub", "3 of 3 disks verified");

  await enter("link", "Find an object’s copies", "See which hosts");
  await tabTo(page.getByLabel("Bucket", { exact: true }));
  await page.keyboard.type("cluster-copies");
  await page.keyboard.press("Tab");
  await page.keyboard.type("<b>.bin\n");
  await sees(page, "Copies of <b>.bin");
  await enter("button", "Verify now", "was just read from the disks");
  assert.match(await page.locator(".chain").last().innerText(), /Head\s+present.*Middle\s+present.*Tail\s+present/s);
  await check(page, "copies");

  await enter("link", "Graphs", "point at a graph");
  await page.waitForLoadState();
  await tabTo(page.getByRole("group", { name: "Requests" }));
  await page.keyboard.press("ArrowLeft");
  await sees(page, /^at \d+:\d\d\s[AP]M$/);
  await check(page, "graphs");
});

test("the live view filters, explains denials, and ends with the key", async (t) => {
  await server.s3("PUT", "cluster-trace");
  const key = await server.addUserWith("cluster-tracer", "catena:TraceRequests");
  const page = await open(t, "trace?status=slow", { as: key });
  await sees(page, "a class such as 5xx");
  await page.getByLabel("Bucket").fill("cluster-trace");
  await page.getByLabel("Status").fill("errors");
  await press(page, "Filter");
  await sees(page, "Watching the only gateway");
  await check(page, "trace-empty");

  await server.s3("PUT", "cluster-trace/fine", "text");
  await server.s3("GET", "cluster-other/missing");
  await server.s3("GET", "cluster-trace/<img src=x>%0A");
  await fetch(`${server.s3URL}cluster-trace/fine`);
  await sees(page, "no resource policy or ACL allows it");
  await sees(page, "<img src=x>\\n");
  assert.equal(await page.locator("#requests tr").count(), 2);
  await press(page, "Pause");
  await check(page, "trace");
  await server.cli("key", "disable", "cluster-tracer", key.access);
  await press(page, "Resume");
  await page.waitForURL("**/sign-in*");
});

test("a wildcard shows nothing of the cluster, and a viewer changes nothing", async (t) => {
  const page = await open(t, "cluster", { as: await server.addUserWith("cluster-wildcard", "*") });
  for (const address of ["cluster", "graphs", "trace", "copies", "scrub", "plan"]) assert.equal((await page.goto(address))?.status(), 403);
  assert.equal(await page.getByRole("link", { name: /Health|Graphs|Live requests/ }).count(), 0);

  const viewer = await open(t, "report", { as: await server.addUserWith("cluster-viewer", "catena:ViewCluster") });
  await check(viewer, "report");
  const { host, stores } = JSON.parse(await server.cli("status", "--json"));
  for (const address of ["cluster", "plan", `host?host=${host}`, `disk?store=${stores[0].id}`]) {
    assert.ok((await viewer.goto(address))?.ok());
    assert.equal(await viewer.locator("main :is(.button, button)").count(), 0, address);
  }
  for (const address of ["scrub", `replace?store=${stores[0].id}`, "plan?action=stop"]) {
    await viewer.goto(address);
    await sees(viewer, "catena:ManageCluster");
    assert.equal(await viewer.getByRole("main").getByRole("button").count(), 0);
  }
});

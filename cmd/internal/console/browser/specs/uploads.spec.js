import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { press, see } from "../forms.js";
import { startProxy } from "../proxy.js";
import { browser, check, eventually, open, root, server, startServer } from "../rig.js";

const MiB = 1 << 20;

/** Writes a local file, and returns its path. @param {string} name @param {string | Buffer} content */
function localFile(name, content) {
  const path = join(server.dir, "files", name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

/** Drops files as the system does, which alone can drop a folder. @param {import("../rig.js").Page} page @param {string[]} files */
async function drop(page, ...files) {
  const session = await page.context().newCDPSession(page);
  for (const type of /** @type {const} */ (["dragEnter", "dragOver", "drop"])) {
    await session.send("Input.dispatchDragEvent", { type, x: 600, y: 400, data: { items: [], files, dragOperationsMask: 1 } });
  }
}

/** Makes the reading of a dropped folder outlast the upload of a small file. @param {import("../rig.js").Page} page */
function slowDownFolders(page) {
  return page.evaluate(() => {
    const getEntry = DataTransferItem.prototype.webkitGetAsEntry;
    DataTransferItem.prototype.webkitGetAsEntry = function () {
      const entry = /** @type {FileSystemDirectoryEntry} */ (getEntry.call(this));
      if (!entry.isDirectory) return entry;
      const reader = entry.createReader();
      entry.createReader = () => ({ readEntries: (done, fail) => setTimeout(() => reader.readEntries(done, fail), 1000) });
      return entry;
    };
  });
}

/** Limits uploads to some bytes a second, and returns a function that lifts the limit. @param {import("../rig.js").Page} page @param {number} rate */
async function throttle(page, rate) {
  const session = await page.context().newCDPSession(page);
  await session.send("Network.enable");
  /** @param {number} uploadThroughput */
  const limit = (uploadThroughput) => session.send("Network.emulateNetworkConditions", { offline: false, latency: 0, downloadThroughput: -1, uploadThroughput });
  await limit(rate);
  return () => limit(-1);
}

/** Returns the page that covers the one that uploads. @param {import("../rig.js").Page} page */
const covering = (page) => page.frameLocator("body > iframe:not(.loading)");

/** @param {string} path */
const stored = async (path) => (await server.s3("GET", path)).text();

for (const who of ["root", "user"]) {
  const bucket = `uploads-${who}`;
  await server.s3("PUT", bucket);
  const as = who === "root" ? root : await server.addUser(bucket, "--policy", "readwrite", "--bucket", bucket);

  test(`${who} drops a folder, and is asked before a file is replaced`, async (t) => {
    const page = await open(t, `objects?bucket=${bucket}&prefix=in/`, { as });
    localFile("trip/day 1/<b>50%+.txt", "nested");
    const trip = dirname(localFile("trip/nothing.txt", ""));
    mkdirSync(join(trip, "empty"), { recursive: true });
    await slowDownFolders(page);
    await drop(page, trip, localFile("note.txt", "old"));
    await page.getByText("Uploaded 4 files").waitFor();
    await page.locator("body:not([inert])").waitFor(); // the folder is read to its end
    await page.getByRole("link", { name: "trip", exact: true }).waitFor();
    assert.equal(await stored(`${bucket}/in/trip/day%201/%3Cb%3E50%25%2B.txt`), "nested");
    assert.equal(await stored(`${bucket}/in/trip/empty/`), "");

    const [chooser] = await Promise.all([page.waitForEvent("filechooser"), page.getByRole("button", { name: "Upload files" }).press("Enter")]);
    await chooser.setFiles(localFile("note.txt", "new"));
    await page.getByText("An object has this name. Replacing it loses its content.").waitFor();
    assert.equal(await stored(`${bucket}/in/note.txt`), "old");
    await page.getByRole("button", { name: "Replace", exact: true }).click();
    await page.getByText("Uploaded 1 file").waitFor();
    assert.equal(await stored(`${bucket}/in/note.txt`), "new");
  });

  test(`${who} retries and cancels uploads in parts, under the path of a proxy`, async (t) => {
    const proxy = await startProxy(t, server);
    const page = await open(t, `objects?bucket=${bucket}`, { as, on: proxy });
    const content = randomBytes(9 * MiB);
    proxy.fault = (query) => query.get("part") === "2" && (query.get("key") === "film.mp4" ? 413 : "hang");
    await drop(page, localFile("film.mp4", content), localFile("backup.tar", content));
    await page.getByText("A proxy refuses").waitFor();
    if (as === root) await check(page, "uploads");

    /** @type {string[]} */
    const repeated = [];
    proxy.fault = (query) => query.get("key") === "film.mp4" && query.has("part") && repeated.push(...query.getAll("part")) === 1 && 503;
    assert.match(await stored(`${bucket}?uploads`), /backup\.tar/);
    await page.getByRole("listitem").filter({ hasText: "backup.tar" }).getByRole("button", { name: "Cancel" }).click();
    await page.getByRole("button", { name: "Retry", exact: true }).click();
    await page.getByText("Uploaded 1 of 2 files").waitFor();
    assert.deepEqual(repeated, ["2", "2"]);
    await eventually("no part is left", async () => !(await stored(`${bucket}?uploads`)).includes("<Upload>"));
    const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("link", { name: "Download film.mp4" }).click()]);
    assert.ok(content.equals(readFileSync(await download.path())));
  });

  test(`${who} browses while an upload goes on`, async (t) => {
    const page = await open(t, "buckets", { as });
    page.on("dialog", () => assert.fail("the browser asks whether to leave"));
    await press(page, bucket);
    const lift = await throttle(page, 50_000);
    const content = randomBytes(9 * MiB);
    await drop(page, localFile("long.iso", content), localFile("short.txt", "short"));
    await see(page, "Uploading 1 file");
    await see(page, /B\/s · .* left/);

    const shown = covering(page);
    await page.evaluate("history.back()");
    await shown.getByRole("link", { name: bucket, exact: true }).click();
    await page.waitForURL(/objects\?/);
    await Promise.all([page.waitForEvent("download"), shown.getByRole("link", { name: "Download short.txt" }).click()]);
    await shown.getByRole("button", { name: "New folder" }).click();
    await page.keyboard.type("later\n");
    await page.waitForURL(/prefix=later/);
    const [chooser] = await Promise.all([page.waitForEvent("filechooser"), shown.getByRole("button", { name: "Upload files" }).click()]);
    await chooser.setFiles(localFile("second.iso", content));
    await see(page, "Uploading 2 files");
    await shown.getByRole("link", { name: "Settings" }).click();
    await page.waitForURL(/bucket\?/);
    if (as === root) await check(page, "uploads-browsing");
    await page.evaluate("history.back()");
    await shown.getByText("This folder is empty").waitFor();

    await lift();
    await Promise.all([page.waitForEvent("load"), shown.getByRole("link", { name: "second.iso", exact: true }).click()]);
    assert.equal(page.frames().length, 1);
    for (const key of ["long.iso", "later/second.iso"]) {
      assert.ok(content.equals(Buffer.from(await (await server.s3("GET", `${bucket}/${key}`)).arrayBuffer())), key);
    }
  });
}

test("a long rename during an upload outlasts a lost connection, and Back works after it", async (t) => {
  await server.s3("PUT", "uploads-rounds");
  await Promise.all(Array.from({ length: 500 }, (_, i) => server.s3("PUT", `uploads-rounds/old/${i}`, "x")));
  const page = await open(t, "objects?bucket=uploads-rounds");
  await page.route("**/upload?*", () => {}); // it never ends
  await drop(page, localFile("pending.txt", "x"));
  await see(page, "Uploading 1 file");
  await page.getByLabel("Select old").check();
  await page.getByRole("button", { name: "Rename" }).click();
  const shown = covering(page);
  await shown.getByLabel("Name", { exact: true }).fill("new");
  let isCut = true;
  await page.route("**/objects-rename?*", (route) => (isCut && route.request().postData()?.includes("progress=") ? route.abort() : route.continue()));

  // The server pauses after its first copy, until the round is over.
  const started = page.keyboard.press("Enter");
  while (!(await server.s3("HEAD", "uploads-rounds/new/0")).ok) t.signal.throwIfAborted();
  process.kill(Number(server.pid), "SIGSTOP");
  await new Promise((resolve) => setTimeout(resolve, 3100));
  process.kill(Number(server.pid), "SIGCONT");
  await started;

  await shown.getByText("Continue when the server is back").waitFor();
  await check(page, "move-interrupted");
  isCut = false;
  await shown.getByRole("button", { name: "Continue" }).click();
  await shown.getByText("Renamed 500 objects.").waitFor();
  await Promise.all([page.waitForEvent("framedetached"), page.evaluate("history.back()")]);
  await shown.getByRole("link", { name: "new", exact: true }).waitFor();
  await see(page, "Uploading 1 file");
});

test("an upload whose key is revoked says so, and goes on after a sign-in", async (t) => {
  const as = await server.addUser("uploads-revoked", "--policy", "readwrite", "--bucket", "uploads-user");
  const page = await open(t, "objects?bucket=uploads-user", { as });
  await server.cli("user", "disable", "uploads-revoked");
  await drop(page, localFile("late.bin", randomBytes(MiB / 8)));
  await see(page, "your key was revoked");
  assert.equal(await page.getByRole("button", { name: "Retry" }).count(), 0);
  await check(page, "uploads-revoked");
  await page.getByRole("link", { name: "Sign in" }).click();
  await covering(page).locator("[name=access-key]").fill(root.access);
  await page.keyboard.press("Tab");
  await page.keyboard.type(`${root.secret}\n`);
  await covering(page).getByRole("link", { name: "late.bin", exact: true }).waitFor();
});

test("a user who may only write uploads to that bucket, and is told why not to another", async (t) => {
  const as = await server.addUser("uploads-writer", "--policy", "writeonly", "--bucket", "uploads-user");
  const page = await open(t, "objects?bucket=uploads-user", { as });
  const file = localFile("scan.tif", randomBytes(6 * MiB));
  await drop(page, file);
  await page.getByText("Uploaded 1 file").waitFor();
  await page.goto("objects?bucket=uploads-root");
  await drop(page, file);
  await page.getByRole("listitem").getByText(/denied/i).waitFor();
  await check(page, "folder-denied");
});

test("an upload of 2 GiB needs constant memory", { skip: !process.env.LONG_TESTS }, async (t) => {
  const own = await startServer();
  t.after(own.stop);
  await own.s3("PUT", "large");
  const page = await open(t, "objects?bucket=large", { on: own });
  const { processInfo } = await (await browser.newBrowserCDPSession()).send("SystemInfo.getProcessInfo");
  /** @param {(number | undefined)[]} pids */
  const memory = (pids) => pids.flatMap(residentKiB).reduce((sum, n) => sum + n, 0) >> 10;
  const peaks = [];
  for (const size of [256, 2048]) {
    const file = localFile(`zeros-${size}`, "");
    truncateSync(file, size * MiB);
    const peak = { size, server: 0, browser: 0 };
    const sampler = setInterval(() => {
      peak.server = Math.max(peak.server, memory([own.pid]));
      peak.browser = Math.max(peak.browser, memory(processInfo.map((p) => p.id)));
    }, 100).unref();
    await drop(page, file);
    await page.getByRole("link", { name: `Download zeros-${size}` }).waitFor({ timeout: 900_000 });
    clearInterval(sampler);
    peaks.push(peak);
  }
  t.diagnostic(`MiB: ${JSON.stringify(peaks)}`);
  assert.ok(peaks[1].server < peaks[0].server + 128 && peaks[1].browser < peaks[0].browser + 128);
});

/** @param {number | undefined} pid */
function residentKiB(pid) {
  try {
    return [...readFileSync(`/proc/${pid}/status`, "utf8").matchAll(/Rss(?:Anon|Shmem):\s*(\d+)/g)].map((m) => Number(m[1]));
  } catch {
    return []; // the browser ends processes that it no longer needs
  }
}

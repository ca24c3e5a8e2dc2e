import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { dialog, fill, press, region, see } from "../forms.js";
import { check, checkAs, freeAddresses, open, root, server, startServer } from "../rig.js";

/** @typedef {import("../rig.js").Page} Page */
/** @typedef {import("../rig.js").Server} Server */

/**
 * Returns root, or a user who has all rights in one bucket and no others.
 * @param {Server} on
 * @param {string} who
 * @param {string} bucket
 */
async function keyOf(on, who, bucket) {
  if (who === "root") return root;
  const file = join(on.dir, `${bucket}.json`);
  writeFileSync(file, JSON.stringify({ Version: "2012-10-17", Statement: { Effect: "Allow", Action: "s3:*", Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`] } }));
  await on.cli("policy", "add", bucket, file);
  return on.addUser(bucket, "--policy", bucket);
}

for (const who of ["root", "owner"]) {
  const look = checkAs(who);

  test(`publish: ${who} makes folders public, and private again`, async (t) => {
    const bucket = `a-kit-of-${who}`;
    const keys = ["logos/a.txt", "press/a.txt", "press-drafts/a.txt"];
    const statuses = () => Promise.all(keys.map(async (key) => (await fetch(`${server.s3URL}${bucket}/${key}`)).status));
    await server.s3("PUT", bucket);
    for (const key of keys) await server.s3("PUT", `${bucket}/${key}`, "text");
    const page = await open(t, "buckets", { as: await keyOf(server, who, bucket) });
    await press(page, `Settings of ${bucket}`);
    await press(region(page, "Public folders"), "Add");
    await fill(page, { Folder: "/" });
    await press(page, "Make public");
    await see(page, "Name the folder");
    await look(page, "publish-refused");
    await fill(page, { Folder: "press" });
    await press(page, "Make public");

    await page.goto("buckets");
    for (const name of [bucket, "logos", "Make public"]) await press(page, name);
    await look(page, "publish");
    await press(page, "Make public");
    assert.deepEqual(await statuses(), [200, 200, 403]);
    await press(page, "Settings");
    await see(page, "the files in 2 folders");
    await look(page, "bucket-folders");
    for (const name of ["logos/", "Make private"]) await press(page, name);
    await look(page, "unpublish");
    await press(page, "Make private");
    assert.deepEqual(await statuses(), [403, 200, 403]);

    await page.goto(`publish?bucket=${bucket}&prefix=press/2026/`);
    await see(page, "together with a folder above it");
    await look(page, "publish-inherited");
    await press(page, "Open settings");
    await fill(await dialog(region(page, "Public access"), "Change"), { "Fully public": true });
    await press(page, "Save");
    await fill(page, { Type: bucket });
    await press(page, "Let anybody read and write");
    await fill(await dialog(region(page, "Public access"), "Change"), { Private: true });
    await press(page, "Save");
    await see(page, "Public access to press/");
    await look(page, "bucket-private");
    await press(page, "Make private");
    assert.deepEqual(await statuses(), [403, 403, 403]);
  });

  test(`publish: ${who} learns what is in a bucket before deleting it`, async (t) => {
    const bucket = `history-of-${who}`;
    await server.s3("PUT", bucket);
    await server.s3("PUT", `${bucket}?versioning`, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
    await server.s3("PUT", `${bucket}/a.txt`, "text");
    await server.s3("DELETE", `${bucket}/a.txt`);
    const page = await open(t, `bucket?bucket=${bucket}`, { as: await keyOf(server, who, bucket) });
    await see(page, "taking 4 B");
    await press(page, "Delete bucket");
    for (const text of ["1 old version (4 B)", "1 delete marker"]) await see(page, text);
    await look(page, "bucket-not-empty");
    for (const name of ["deleted files", "What takes the space?", "Empty bucket"]) {
      const address = await page.getByRole("link", { name }).getAttribute("href");
      assert.equal((await page.request.get(`${address}`)).status(), 200, name);
    }
    await page.goto(page.url());
    await see(page, "Empty it first");
  });
}

/**
 * Starts a server for websites, and opens the form for the website of a new bucket.
 * @param {import("node:test").TestContext} t
 * @param {string} who
 */
async function newSite(t, who) {
  const on = await startServer({ args: ["--website-address", ...(await freeAddresses(1))] });
  t.after(on.stop);
  await on.s3("PUT", "site");
  const page = await open(t, "bucket?bucket=site", { on, as: await keyOf(on, who, "site") });
  await press(region(page, "Website"), "Set up");
  return { on, page };
}

/**
 * Uploads and publishes the files of a site, and follows the card's link to it.
 * @param {Server} on
 * @param {Page} page
 * @param {Record<string, string>} files
 */
async function launch(on, page, files) {
  for (const [key, text] of Object.entries(files)) {
    await on.s3("PUT", `site/${key}`, text, { "Content-Type": `text/${key.replace(/.*\./, "").replace("js", "javascript")}; charset=utf-8` });
  }
  await press(page, "Make all files public");
  await press(page, "Publish bucket");
  assert.equal(await region(page, "Website").locator(".alert").count(), 0);
  const [site] = await Promise.all([page.context().waitForEvent("page"), page.getByRole("link", { name: "site.web.localhost" }).click()]);
  await site.waitForLoadState();
  return site;
}

/**
 * Returns the files that a generator writes: a folder for each post, with relative links to a shared style sheet.
 * @param {string[]} titles
 */
const generate = (titles) => ({
  "index.html": titles.map((title) => `<a href="posts/${title}">${title}</a>`).join(" "),
  "404.html": "<h1>No such post</h1>",
  "posts/style.css": "h1 { color: rgb(1, 2, 3) }",
  ...Object.fromEntries(titles.map((title) => [`posts/${title}/index.html`, `<link rel="stylesheet" href="../style.css?v=1"><h1>${title}</h1><a href="../next/">Next</a>`])),
});

test("publish: root serves a generated site", async (t) => {
  const { on, page } = await newSite(t, "root");
  await fill(page, { "Index page": "www/index.html", "Error page": "404.html" });
  await press(page, "Save website");
  await see(page, "a name without a slash");
  await check(page, "website-refused");
  await fill(page, { "Index page": "index.html" });
  await press(page, "Save website");
  for (const text of ["Not public: index.html", "Not in the bucket yet"]) await see(page, text);
  await check(page, "website-not-ready");

  const site = await launch(on, page, generate(["first", "grüße aus köln"]));
  await press(site, "grüße aus köln");
  assert.equal(await site.getByRole("heading").evaluate((e) => getComputedStyle(e).color), "rgb(1, 2, 3)");
  await press(site, "Next");
  await see(site, "No such post");
  assert.deepEqual(await page.context().cookies(site.url()), []);

  await press(region(page, "Website"), "Turn off");
  await press(page, "Turn off website");
  await site.reload();
  await see(site, "is not a website");
});

test("publish: an owner serves a single-page application", async (t) => {
  const { on, page } = await newSite(t, "owner");
  await fill(page, { "A single-page application": true });
  await press(page, "Save website");
  const site = await launch(on, page, {
    "index.html": `<script type="module" src="/assets/app.js"></script><h1></h1><button>Open order</button>`,
    "assets/view.js": `export const show = () => { document.querySelector("h1").textContent = "Route " + location.pathname + location.search; };`,
    "assets/app.js": `import { show } from "./view.js";
      document.querySelector("button").onclick = () => { history.pushState(null, "", "/orders/7?acl"); show(); };
      show();`,
  });
  await site.getByRole("button").click();
  assert.equal((await site.reload())?.status(), 200);
  await see(site, "Route /orders/7?acl");
});

test("publish: Live requests tells the console from an application", async (t) => {
  await server.s3("PUT", "traced-settings");
  const page = await open(t, "trace?bucket=traced-settings");
  await see(page, "Watching");
  await page.request.get("bucket?bucket=traced-settings");
  await server.s3("GET", "traced-settings?cors", "", { "User-Agent": "catena-console" });
  await see(page, "NoSuchCORSConfiguration");
  const rows = await page.getByRole("row").filter({ hasText: "GetBucketCors" }).allInnerTexts();
  assert.deepEqual(rows.map((row) => [row.includes("console"), row.includes("NoSuch")]), [[false, true], [true, false]]);
});

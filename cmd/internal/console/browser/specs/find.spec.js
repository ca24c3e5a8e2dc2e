import assert from "node:assert/strict";
import { test } from "node:test";
import { dialog, fill, press, see } from "../forms.js";
import { check, checkAs, eventually, open, root, server } from "../rig.js";

/** @typedef {import("../rig.js").Page} Page */

/** @param {Page} page */
const names = (page) => page.locator(".entry").allTextContents();
/** @param {Page} page @param {string[]} want */
const seeNames = (page, ...want) => eventually(`the list has ${want}`, async () => `${await names(page)}` === `${want}`);

for (const who of ["root", "user"]) {
  const bucket = `find-${who}`;
  await server.s3("PUT", bucket);
  await server.s3("PUT", `${bucket}?versioning`, "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>");
  await Promise.all(Array.from({ length: 130 }, (_, i) => server.s3("PUT", `${bucket}/logs/app-${100 + i}.log`, "x")));
  for (const key of ["April-Invoice.pdf", "logs/old/invoice.txt", "web/logo.txt", "web/logo.txt"]) await server.s3("PUT", `${bucket}/${key}`, key);
  await server.s3("PUT", `${bucket}/backup.tar`, "x".repeat(900));
  await server.s3("PUT", `${bucket}?policy`, JSON.stringify({
    Version: "2012-10-17", Statement: [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: `arn:aws:s3:::${bucket}/web/*` }],
  }));
  const as = who === "root" ? root : await server.addUser(bucket, "--policy", "readwrite", "--bucket", bucket);
  const look = checkAs(who);

  test(`${who} sorts, searches while typing, and sees what takes space`, async (t) => {
    await server.s3("POST", `${bucket}/left-behind.iso?uploads`);
    const page = await open(t, `objects?bucket=${bucket}`, { as });
    for (const [column, ...files] of [
      ["Modified", "backup.tar", "April-Invoice.pdf"], ["Modified", "April-Invoice.pdf", "backup.tar"], ["Name", "April-Invoice.pdf", "backup.tar"],
    ]) {
      await press(page, column);
      await seeNames(page, "logs", "web", ...files);
    }
    await press(page, "Name");
    await seeNames(page, "web", "logs", "backup.tar", "April-Invoice.pdf");
    await press(page, "Size");
    await seeNames(page, "logs", "web", "backup.tar", "April-Invoice.pdf");
    await page.getByRole("button", { name: "Show size" }).first().click();
    await see(page, "150 B in 131 objects");
    await look(page, "folder-sorted");
    await page.getByRole("searchbox").pressSequentially("INVOICE");
    await seeNames(page, "April-Invoice.pdf");
    await Promise.all([page.waitForEvent("load"), page.getByLabel("Include subfolders").click()]);
    await seeNames(page, "logs/old/invoice.txt", "April-Invoice.pdf");

    await press(page, "Space");
    await seeNames(page, "backup.tar", "logs", "web", "April-Invoice.pdf");
    await look(page, "space");
    await press(page, "Abort left-behind.iso");
    await press(page, "Abort");
    await see(page, "0 uploads");
    await press(page, "Browse objects");
    await seeNames(page, "logs/old/invoice.txt", "April-Invoice.pdf");
  });

  test(`${who} keeps the page, the search and a range of rows`, async (t) => {
    const page = await open(t, `objects?bucket=${bucket}&prefix=logs/&search=APP`, { as });
    await press(page, "Next page");
    await page.getByLabel("Select app-228").click();
    await page.getByLabel("Select app-226").click({ modifiers: ["Shift"] });
    await press(page, "Delete");
    await press(page, "Cancel");
    await see(page, "3 selected");
    assert.ok(await page.evaluate(() => scrollY > 0));
    await press(page, "Delete");
    await press(page, "Delete");
    await see(page, "101 to 127 of 127");
    await press(page, "app-200.log");
    await press(page, "logs");
    await press(page, "Previous page");
    await see(page, "1 to 100 of 127");
  });

  test(`${who} copies a share link in three clicks, and finds a permanent link`, async (t) => {
    const page = await open(t, "buckets", { as });
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    await press(page, bucket);
    const share = await dialog(page, "Share April-Invoice.pdf");
    await share.getByRole("button", { name: "Copy link" }).click();
    const copied = await page.evaluate(() => navigator.clipboard.readText());
    assert.ok(copied.startsWith(server.url), "S3 is on loopback, so the first link leads through the console");
    assert.equal(await (await fetch(copied)).text(), "April-Invoice.pdf");
    await see(share, "only on your own machine");
    await look(page, "share");
    await fill(share, { "Valid for": "90" });
    await see(share, "at most 7 days");
    await fill(share, { Unit: ["minutes"] });
    assert.match(await share.getByLabel("Link to the S3 endpoint").inputValue(), /Expires=5400/);
    await page.keyboard.press("Escape");

    assert.equal(await page.getByRole("link", { name: "Make public" }).count(), as === root ? 1 : 0);
    await press(page.getByRole("row").filter({ hasText: "Public" }), "web");
    await press(page.getByRole("row").filter({ hasText: "Public" }), "logo.txt");
    assert.equal(await (await fetch(await page.getByLabel("Permanent link").inputValue())).text(), "web/logo.txt");
    await look(page, "object-public");
  });
}

test("a selection spans pages, and a preview leads to the next file of the search", async (t) => {
  await server.s3("PUT", "find-pages");
  await Promise.all(Array.from({ length: 120 }, (_, i) => server.s3("PUT", `find-pages/file${i + 1}.csv`, Buffer.from(`Größe;${i + 1}`, "latin1"))));
  for (const key of ["file2.txt", "Zebra", "Übergröße"]) await server.s3("PUT", `find-pages/${key}`, key);
  const page = await open(t, "objects?bucket=find-pages&search=*.csv");
  await press(page, "file1.csv");
  for (const n of [2, 3]) {
    await press(page, "Next file");
    await see(page, `Größe;${n}`);
  }
  await check(page, "preview-steps");
  await press(page, "Rename");
  await check(page, "rename-one");
  await press(page, "Cancel");

  await page.getByLabel("Select file1.csv").click();
  await press(page, "Next page");
  await see(page, "1 selected, 1 not on this page");
  await page.getByRole("searchbox").fill("file*.csv");
  await see(page, "1 to 100 of 120");
  assert.ok(await page.locator("#selected").isHidden(), "another search ends the selection");
  await page.getByLabel("Select file1.csv").click();
  await page.getByRole("button", { name: "Select all pages" }).click();
  await see(page, "120 selected, 20 not on this page");
  await page.getByLabel("Select file10.csv").click();
  await press(page, "Next page");
  await see(page, "119 selected, 99 not on this page");
  await check(page, "selection-pages");
  await press(page, "Delete");
  await press(page, "Delete");
  await see(page, "Deleted 119 objects");
  await page.goto("objects?bucket=find-pages");
  await seeNames(page, "file2.txt", "file10.csv", "Übergröße", "Zebra");
  assert.ok(await page.locator("#selected").isHidden());
});

test("a long scan shows its progress, and can be stopped, fail and start again", { skip: !process.env.LONG_TESTS }, async (t) => {
  await server.s3("PUT", "find-long");
  // Each upload needs a request of its own, which makes the scan slow.
  for (let i = 0; i < 150; i++) await Promise.all(Array.from({ length: 50 }, (_, j) => server.s3("POST", `find-long/${i}-${j}?uploads`)));
  t.after(() => server.s3("DELETE", "find-long"));
  const page = await open(t, "buckets");
  await page.route("**/space-scan?*", () => {}); // never answers
  await page.goto("space?bucket=find-long");
  await see(page, /Looking… These results cover only the first [\d,]+ keys/);
  await check(page, "scan-running");
  await Promise.all([page.waitForEvent("requestfailed"), page.getByRole("button", { name: "Stop" }).click()]);
  await page.route("**/space-scan?*", (route) => route.abort());
  await page.getByRole("button", { name: "Start again" }).click();
  await see(page, "The server does not answer");
  await check(page, "scan-failed");
  await page.unrouteAll();
  await page.getByRole("button", { name: "Start again" }).click();
  await see(page, "Looking…");
  await see(page, "7,500 uploads");
});

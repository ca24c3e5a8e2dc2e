import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { check, checkAs, eventually, open, root, server, tabTo } from "../rig.js";

/** @typedef {import("../rig.js").Page} Page */

/** @param {Page} page @param {string} name */
const button = (page, name) => page.getByRole("button", { name, exact: true });
/** @param {Page} page @param {string} name */
const link = (page, name) => page.getByRole("link", { name, exact: true });
/** Activates an element, and waits for the next page. @param {import("playwright-core").Locator} target */
const follow = (target) => Promise.all([target.page().waitForEvent("load"), target.press("Enter")]);
/** @param {Page} page */
const names = (page) => page.locator(".entry").allTextContents();

const script = `<script>document.documentElement.setAttribute("data-ran", "yes")</script>`;
const picture = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 90 60" width="900">${script}<path d="M0 0h90v60H0" fill="#fcd9b0"/>
  <circle cx="62" cy="24" r="9" fill="#f5855b"/><path d="M0 60V42l24-22 24 24 14-10 28 18v8" fill="#4d5b9c"/></svg>`;

/** Records a short video. It runs in the browser. */
async function recordVideo() {
  const canvas = document.createElement("canvas");
  const recorder = new MediaRecorder(canvas.captureStream());
  const painter = setInterval(() => canvas.getContext("2d")?.fillRect(0, 0, 99, 99), 20);
  /** @type {Blob[]} */
  const pieces = [];
  recorder.ondataavailable = ({ data }) => pieces.push(data) > 2 && new Blob(pieces).size > 500 && recorder.stop();
  recorder.start(50);
  await new Promise((resolve) => (recorder.onstop = resolve));
  clearInterval(painter);
  return [...new Uint8Array(await new Blob(pieces).arrayBuffer())];
}

for (const who of ["root", "user"]) {
  const bucket = `projects-${who}`;
  await server.s3("PUT", bucket, "", { "x-amz-bucket-object-lock-enabled": "true" });
  for (const key of ["reports/2025.csv", "reports/2026.csv", "readme.txt", "plan.txt", "contract.txt", `${"long-name-".repeat(14)}.log`]) {
    await server.s3("PUT", `${bucket}/${key}`, `first of ${key}`);
  }
  await server.s3("PUT", `${bucket}/media/sunset.svg`, picture, { "Content-Type": "image/svg+xml", "x-amz-tagging": "album=summer" });
  const as = who === "root" ? root : await server.addUser(bucket, "--policy", "readwrite", "--bucket", bucket);
  const look = checkAs(who);

  test(`${who} browses, searches and adds a folder`, async (t) => {
    const page = await open(t, `objects?bucket=${bucket}`, { as });
    await look(page, "folder");
    for (const [search, ...want] of [["re", "reports", "readme.txt"], ["reports/2026", "2026.csv"], ["x"]]) {
      await page.getByRole("searchbox").fill(search);
      await follow(page.getByRole("searchbox"));
      assert.deepEqual(await names(page), want);
    }
    await follow(link(page, bucket));
    await button(page, "New folder").click();
    await page.keyboard.type("..");
    await follow(button(page, "Create folder"));
    assert.equal(await page.getByRole("textbox").inputValue(), "..");
    await page.getByRole("textbox").fill("drafts");
    await follow(button(page, "Create folder"));
    await page.getByText("This folder is empty").waitFor();
    await look(page, "folder-empty");
  });

  test(`${who} zips, deletes and undeletes a selection with the keyboard`, async (t) => {
    const page = await open(t, `objects?bucket=${bucket}&search=re`, { as });
    await tabTo(page.getByLabel("Select all"));
    await page.keyboard.press("Space");
    const [zip] = await Promise.all([page.waitForEvent("download"), button(page, "Download zip").press("Enter")]);
    assert.equal(readFileSync(await zip.path(), "latin1").match(/first of/g)?.length, 3);
    await tabTo(button(page, "Delete"));
    await follow(button(page, "Delete"));
    await page.getByText("reports/ with 2 objects").waitFor();
    await follow(button(page, "Delete"));
    await page.getByText("Deleted 3 objects.").waitFor();
    assert.ok(!(await names(page)).includes("reports"));

    await Promise.all([page.waitForEvent("load"), page.getByLabel("Show deleted").press("Space")]);
    await page.getByLabel("Select reports").press("Space");
    assert.deepEqual(await page.locator(".deleted .entry").allTextContents(), ["reports", "readme.txt"]);
    await look(page, "folder-deleted");
    await follow(button(page, "Undelete"));
    await page.getByText("however long ago").waitFor();
    await follow(button(page, "Undelete"));
    assert.ok((await server.s3("HEAD", `${bucket}/reports/2026.csv`)).ok);
    await page.getByLabel("Select readme.txt").press("Space");
    if (as !== root) return assert.equal(await button(page, "Delete all versions").count(), 0);
    await follow(button(page, "Delete all versions"));
    await check(page, "confirm");
    await page.keyboard.type("delete\n");
    await page.getByText("Deleted 2 versions.").waitFor();
  });

  test(`${who} restores a version, edits tags and metadata, and shares`, async (t) => {
    await server.s3("PUT", `${bucket}/plan.txt`, "second");
    const page = await open(t, `object?bucket=${bucket}&key=plan.txt`, { as });
    await follow(button(page, "Restore"));
    assert.equal(await page.locator("pre").textContent(), "first of plan.txt");
    for (const what of ["tags", "metadata"]) {
      await button(page, `Edit ${what}`).click();
      const fields = page.getByRole("textbox", { name: "Name" });
      for (const value of ["Zoë", "Ann"]) {
        await fields.last().fill("owner");
        await page.keyboard.press("Tab");
        await page.keyboard.insertText(value);
      }
      await follow(button(page, "Save"));
      await page.getByRole("dialog").getByRole("alert").waitFor();
      if (what === "tags") await look(page, "object-refused");
      await button(page, "Remove row").last().click();
      await follow(button(page, "Save"));
    }
    assert.equal(await page.getByRole("definition").filter({ hasText: "Zoë" }).count(), 2);

    await button(page, "Share plan.txt").click();
    for (const name of ["Link to the S3 endpoint", "Link through this console"]) {
      assert.equal(await (await fetch(await page.getByLabel(name).inputValue())).text(), "first of plan.txt");
    }
  });

  test(`${who} previews objects, whose scripts do not run`, async (t) => {
    const address = `?bucket=${bucket}&key=media/`;
    const page = await open(t, `object${address}sunset.svg`, { as });
    assert.equal(await page.evaluate("document.querySelector('.preview img').naturalWidth"), 900);
    await look(page, "object-image");
    await server.s3("PUT", `${bucket}/media/page.html`, script, { "Content-Type": "text/html" });
    await server.s3("PUT", `${bucket}/media/clip.webm`, Buffer.from(await page.evaluate(recordVideo)));
    await server.s3("PUT", `${bucket}/media/paper.pdf`, await page.pdf({ pageRanges: "1" }));
    await server.s3("PUT", `${bucket}/media/broken.png`, script);

    await page.goto(`object${address}page.html`);
    assert.equal(await page.locator("pre").textContent(), script);
    await page.goto(`object${address}broken.png`);
    await page.getByText("No preview").waitFor();
    await page.goto(`object${address}clip.webm`);
    await eventually("the video has a picture", () => page.evaluate("document.querySelector('video').videoWidth > 0"));
    await page.goto(`object${address}paper.pdf`);
    if (await page.evaluate("navigator.pdfViewerEnabled")) {
      await eventually("the PDF viewer starts", async () => page.frames().some((frame) => frame.url().startsWith("chrome-extension:")));
      await look(page, "object-pdf");
    } else {
      await page.getByText("No preview").waitFor();
    }
    await page.goto(`content${address}sunset.svg&inline=1`);
    assert.deepEqual(await page.evaluate(() => [origin, document.documentElement.tagName, document.documentElement.dataset.ran]), ["null", "svg", undefined]);
  });
}

test("a retention and a legal hold keep a version", async (t) => {
  const page = await open(t, "object?bucket=projects-root&key=contract.txt");
  const deleteVersion = async () => {
    await follow(button(page, "Delete version"));
    await page.getByText("cannot be undone").waitFor();
    await page.getByText(/It was written on .*:\d\d\s[AP]M\./).waitFor();
    await follow(button(page, "Delete version"));
  };
  await button(page, "Edit retention").click();
  await page.getByRole("radio", { name: "Governance" }).check();
  await page.getByLabel("Last day").fill("2099-12-31");
  await follow(button(page, "Save"));
  await follow(button(page, "Place hold"));
  await deleteVersion();
  await page.getByText("Governance until Dec 31, 2099").waitFor();
  await check(page, "object-locked");

  await follow(button(page, "Release hold"));
  await button(page, "Edit retention").click();
  await page.getByRole("radio", { name: "None" }).check();
  await page.getByLabel("Override").check();
  await follow(button(page, "Save"));
  await deleteVersion();
  assert.equal((await server.s3("HEAD", "projects-root/contract.txt")).status, 404);
});

test("a reader is offered no change", async (t) => {
  const as = await server.addUser("projects-reader", "--policy", "readonly", "--bucket", "projects-user");
  const page = await open(t, "objects?bucket=projects-user", { as });
  const offered = async () => [...new Set(await page.getByRole("main").getByRole("button").allTextContents())].filter(Boolean);
  await page.getByLabel("Select all").check();
  assert.deepEqual(await offered(), ["Clear", "Download zip", "Show size", "Share"]);
  assert.equal(await link(page, "Make public").count(), 0);
  await follow(link(page, "plan.txt"));
  assert.deepEqual(await offered(), ["Share"]);
});

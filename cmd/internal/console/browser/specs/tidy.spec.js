import assert from "node:assert/strict";
import { test } from "node:test";
import { fill, press, see } from "../forms.js";
import { check, checkAs, eventually, open, root, server } from "../rig.js";

for (const who of ["root", "user"]) {
  const bucket = `tidy-${who}`;
  const other = `${bucket}-other`;
  for (const name of [bucket, other]) await server.s3("PUT", name);
  for (const key of ["archive/2025/a.txt", "drafts/b.txt", "c.txt", "d.txt"]) await server.s3("PUT", `${bucket}/${key}`, key);
  const as = who === "root" ? root : await server.addUser(bucket, "--policy", "readwrite", "--bucket", bucket, "--bucket", other);
  const keys = async (name = bucket) => [...(await (await server.s3("GET", name)).text()).matchAll(/<Key>(.*?)</g)].map((m) => m[1]);
  const look = checkAs(who);

  test(`${who} renames, moves, copies, and empties the bucket`, async (t) => {
    const page = await open(t, `object?bucket=${bucket}&key=c.txt`, { as });
    await press(page, "Rename");
    await fill(page, { Name: "d.txt" });
    await press(page, "Rename");
    await see(page, "another object of this name");
    await look(page, "rename-refused");
    await fill(page, { Name: "e.txt" });
    await press(page, "Rename");

    await fill(page, { "Select drafts": true, "Select e.txt": true });
    assert.equal(await page.getByRole("button", { name: "Rename" }).count(), 0);
    await look(page, "folder-selected");
    await press(page, "Move");
    await press(page, "archive");
    await look(page, "move");
    await press(page, "Move");
    await see(page, "Moved 2 objects.");

    await fill(page, { "Select d.txt": true });
    await press(page, "Copy");
    await fill(page, { "To folder": "new" });
    await page.keyboard.press("Enter");
    await see(page, "Copied 1 object.");
    assert.deepEqual(await keys(), ["archive/2025/a.txt", "archive/drafts/b.txt", "archive/e.txt", "d.txt", "new/d.txt"]);

    await press(page, "Settings");
    await press(page, "Empty bucket");
    await see(page, "5 objects");
    await fill(page, { Type: bucket });
    await press(page, "Empty bucket");
    assert.deepEqual(await keys(), []);
  });

  test(`${who} continues an interrupted move to another bucket`, async (t) => {
    // The first attempt has moved a, has copied b but not deleted it, and has not reached c.
    for (const key of ["a", "b", "c"]) await server.s3("PUT", `${bucket}/trip/${key}`, key);
    for (const key of ["a", "b"]) await server.s3("PUT", `${other}/trip/${key}`, "", { "x-amz-copy-source": `${bucket}/trip/${key}` });
    await server.s3("DELETE", `${bucket}/trip/a`);

    const page = await open(t, `objects?bucket=${bucket}`, { as });
    await fill(page, { "Select trip": true });
    await press(page, "Move");
    await fill(page, { "To bucket": other });
    await press(page, "Move");
    await see(page, "this continues it");
    await press(page, "Move");
    await see(page, "Moved 2 objects.");
    assert.deepEqual(await keys(other), ["trip/a", "trip/b", "trip/c"]);
    assert.deepEqual(await keys(`${bucket}?prefix=trip/`), []);
  });
}

test("a bucket with only deleted objects says so, and emptying it names what is locked", async (t) => {
  await server.s3("PUT", "tidy-locked", "", { "x-amz-bucket-object-lock-enabled": "true" });
  await server.s3("PUT", "tidy-locked/contract.pdf", "signed", { "x-amz-object-lock-legal-hold": "ON" });
  await server.s3("DELETE", "tidy-locked/contract.pdf");
  const page = await open(t, "objects?bucket=tidy-locked");
  await see(page, "only deleted objects");
  await check(page, "folder-only-deleted");
  await press(page, "Empty bucket");
  await fill(page, { Type: "tidy-locked" });
  await press(page, "Empty bucket");
  await see(page, /contract\.pdf: .*(hold|lock)/);
  await check(page, "empty-locked");
});

/**
 * @param {import("node:test").TestContext} t
 * @param {string} who
 */
async function stopAndContinue(t, who) {
  /** @param {Response} response @param {string} element */
  const values = async (response, element) => [...(await response.text()).matchAll(new RegExp(`<${element}>(.*?)<`, "g"))].map((m) => m[1]);
  const bucket = `tidy-long-${who}`;
  await server.s3("PUT", bucket);
  const as = who === "root" ? root : await server.addUser(bucket, "--policy", "readwrite", "--bucket", bucket);
  await server.s3("PUT", `${bucket}/old/part`, new Uint8Array(65 << 20));
  const [id] = await values(await server.s3("POST", `${bucket}/old/disk.img?uploads`), "UploadId");
  const upload = `${bucket}/old/disk.img?uploadId=${id}`;
  let parts = "";
  for (let n = 1; n <= 80; n++) {
    const [etag] = await values(await server.s3("PUT", `${upload}&partNumber=${n}`, "", { "x-amz-copy-source": `${bucket}/old/part` }), "ETag");
    parts += `<Part><PartNumber>${n}</PartNumber><ETag>${etag}</ETag></Part>`;
  }
  await server.s3("POST", upload, `<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`);

  const page = await open(t, `objects?bucket=${bucket}`, { as });
  const rename = async () => {
    await fill(page, { "Select old": true });
    await press(page, "Rename");
    await fill(page, { Name: "new" });
    await press(page, "Rename");
  };
  const keys = async (query = "") => values(await server.s3("GET", `${bucket}${query}`), "Key");
  await page.route("**/progress.js", (route) => route.abort(), { times: 1 }); // the page then waits after the first round
  await rename();
  await see(page, /old\/disk.img: .* of 5/);
  await checkAs(who)(page, "move-progress");
  // Playwright waits for a pending navigation before it clicks, so the page itself presses Stop during the second round.
  await page.evaluate(`document.forms.progress.submit(); setTimeout(() => document.querySelector("#progress a").click(), 1000)`);
  await page.waitForEvent("load");
  assert.deepEqual(await keys(), ["new/part", "old/disk.img"]);
  await eventually("no part is left", async () => (await keys("?uploads")).length === 0);
  await rename();
  await see(page, "this continues it");
  await checkAs(who)(page, "move-continue");
  await press(page, "Rename");
  await page.getByText("Renamed 1 object.").waitFor({ timeout: 300_000 });
  assert.deepEqual(await keys(), ["new/disk.img", "new/part"]);
}

for (const who of ["root", "user"]) {
  test(`${who} sees the progress of a move of 5 GiB, stops it and continues it`, { skip: !process.env.LONG_TESTS }, (t) => stopAndContinue(t, who));
}

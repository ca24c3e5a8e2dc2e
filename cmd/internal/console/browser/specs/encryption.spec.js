import assert from "node:assert/strict";
import { test } from "node:test";
import { dialog, fill, press, region, see } from "../forms.js";
import { check, open, server } from "../rig.js";

test("encryption: a new key encrypts a bucket, and is rotated and disabled", async (t) => {
  await server.s3("PUT", "wages");
  await server.s3("PUT", "wages/old.txt", "salaries");
  const page = await open(t, "encryption");
  await see(page, "On the same disks");
  await press(page, "the manual");
  await see(page.getByRole("heading"), "Keep the KMS root key in a file");
  await page.goBack();
  await fill(await dialog(page, "Create key"), { Name: "<b>no name</b>" });
  await press(page, "Create");
  assert.equal(await page.getByRole("dialog").getByLabel("Name").inputValue(), "<b>no name</b>");
  await fill(page.getByRole("dialog"), { Name: "finance" });
  await press(page, "Create");

  await page.goto("bucket?bucket=wages");
  await fill(await dialog(region(page, "New objects"), "Change"), { "Named key": "finance" });
  await press(page, "Save");
  await see(page, "A named key needs SSE-KMS");
  await fill(page.getByRole("dialog"), { "SSE-KMS": true });
  await press(page, "Save");
  await press(page, "Encrypt");
  await press(page, "Start encrypting");
  await check(page, "bucket-encrypting");
  await page.getByText("Encrypted 1 version").first().waitFor({ timeout: 120_000 }); // the stores rewrite their files first
  assert.match((await server.s3("HEAD", "wages/old.txt")).headers.get("x-amz-server-side-encryption-aws-kms-key-id") ?? "", /finance$/);

  await page.goto("encryption");
  const row = page.getByRole("row", { name: "finance" });
  await press(row, "Rotate");
  await see(row, /^2$/);
  await press(row, "Disable");
  await press(page, "Disable key");
  await check(page, "encryption");
  assert.equal((await server.s3("GET", "wages/old.txt")).status, 400);
  await press(row, "Enable");
  assert.equal(await (await server.s3("GET", "wages/old.txt")).text(), "salaries");
});

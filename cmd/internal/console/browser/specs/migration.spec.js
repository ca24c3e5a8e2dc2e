import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { region, see } from "../forms.js";
import { check, open, server, startServer } from "../rig.js";

const key = Buffer.alloc(32, 7);
const customerKey = {
  "x-amz-server-side-encryption-customer-algorithm": "AES256",
  "x-amz-server-side-encryption-customer-key": key.toString("base64"),
  "x-amz-server-side-encryption-customer-key-md5": createHash("md5").update(key).digest("base64"),
};

test("migration: the page follows a bucket, and names what has not moved", async (t) => {
  const on = await startServer();
  t.after(on.stop);
  const stuck = "<img src=x>.txt";
  await server.s3("PUT", "moving");
  await server.s3("PUT", "moving/photo.jpg", new Uint8Array(300_000));
  await server.s3("PUT", `moving/${encodeURIComponent(stuck)}`, "private", customerKey);
  const page = await open(t, "migration", { on });
  await see(page, "Move in from MinIO");

  const migrate = () => on.cli("migrate", "--from", server.s3URL, "--no-identities", "moving");
  await assert.rejects(migrate());
  for (const text of ["Read-only", stuck, "Nothing is being copied"]) await see(region(page, "moving"), text);
  await check(page, "migration");

  await server.s3("DELETE", `moving/${encodeURIComponent(stuck)}`);
  await migrate();
  await see(page, "Open for writing");
});

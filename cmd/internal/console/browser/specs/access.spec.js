import assert from "node:assert/strict";
import { test } from "node:test";
import { dialog, fill, press, region, see } from "../forms.js";
import { check, open, server, startServer, tabTo } from "../rig.js";

const markup = `</textarea><b>"'`;

/** @param {import("../rig.js").Page} page */
const newKey = async (page) => ({ access: await page.locator("#access-key").innerText(), secret: await page.locator("#secret-key").innerText() });

/** @param {object} statement */
const policy = (statement) => JSON.stringify({ Version: "2012-10-17", Statement: [statement] }, null, 2);

/**
 * Creates a policy, a group and a user, and returns the user's key.
 * @param {import("../rig.js").Page} page
 * @param {typeof check} look
 */
async function setUpTeam(page, look) {
  await page.goto("policy");
  await page.getByRole("button", { name: "A folder for each user" }).click();
  await see(page, "No mistakes found");
  const deny = { Sid: "KeepReports", Effect: "Deny", Action: ["s3:DeleteObject"], Resource: "arn:aws:s3:::reports/*" };
  await fill(page, { Name: "keep-reports", "Policy document": policy({ ...deny, Action: ["s3:DeleteObjects"] }) });
  await see(page, 'unknown action "s3:DeleteObjects"');
  await see(page, "Line 8");
  const wrong = policy({ ...deny, Effect: markup });
  await fill(page, { "Policy document": wrong });
  await press(page, "Save policy");
  assert.equal(await page.getByLabel("Policy document").inputValue(), wrong);
  await page.getByRole("button", { name: "Line 6" }).click();
  await look(page, "policy-refused");
  await page.keyboard.type('"Effect": "Deny",');
  await tabTo(page.getByRole("button", { name: "Save policy" }));
  await page.keyboard.press("Enter");
  await see(page, "Saved the policy");

  await page.goto("groups");
  await look(page, "groups-empty");
  await fill(await dialog(page, "Create group"), { Name: "analysts", "Managed policy": ["keep-reports"] });
  await press(page, "Create");

  await page.goto("users");
  const fields = { Name: "ann", Group: "analyst", "In the buckets": "reports, datasets", "May manage": true };
  await fill(await dialog(page, "Create user"), { ...fields, "Read and write": true });
  await press(page, "Create");
  await see(page, "analyst cannot be found");
  await look(page, "user-add-refused");
  await fill(page, { Group: "analysts" });
  await press(page, "Create");
  const key = await newKey(page);
  await look(page, "secret");
  await press(page, "Done");
  await fill(await dialog(page, "Grant access"), { "Managed policy": ["AmazonS3ReadOnlyAccess (built in)"] });
  await press(page, "Grant");
  await look(page, "user");
  await press(page, "Remove datasets from readwrite");
  await press(page, "Remove policy");
  assert.deepEqual(await page.locator(".chip").allInnerTexts(), ["reports"]);
  return key;
}

/** @param {import("../rig.js").Page} page */
async function removeTeam(page) {
  for (const [list, name, button, loss] of [
    ["groups", "analysts", "Delete group", "its members: ann"], ["users", "ann", "Delete user", "1 access key"], ["policies", "keep-reports", "Delete policy", "Its text"],
  ]) {
    await page.goto(list);
    await press(page, name);
    await press(page, button);
    await see(page, loss);
    await press(page, button);
    await see(page, new RegExp(`Deleted .* ${name}`));
  }
}

test("access: root and a delegated administrator manage a team", async (t) => {
  const on = await startServer();
  t.after(on.stop);
  for (const bucket of ["reports", "datasets"]) await on.s3("PUT", bucket);
  const page = await open(t, "keys", { on });
  const ann = await open(t, "why", { on, as: await setUpTeam(page, check) });

  await press(page.getByRole("main"), "Check access");
  const question = { Action: "s3:DeleteObject", "Bucket or object": "reports/q1.pdf" };
  await fill(page, question);
  await press(page, "Check");
  await see(region(page, "Answer"), '"Sid": "KeepReports"');
  await check(page, "why-deny");
  await region(page, "Answer").getByRole("link").click();
  await see(page, "No mistakes found");
  await check(page, "policy");
  await press(page, "analysts");
  await check(page, "group");

  await fill(ann, question);
  await press(ann, "Check");
  await see(ann, "1 (KeepReports)");
  assert.equal(await region(ann, "Answer").locator("pre").count(), 0, "she may not read the policy");
  await fill(ann, { Action: "PutBucketCORS", "Bucket or object": "reports" });
  await press(ann, "Check");
  await see(ann, "lacks a policy like this");
  await check(ann, "why-missing");
  await on.cli("policy", "attach", "AmazonS3FullAccess", "--user", "ann");
  await press(ann, "Check");
  await see(ann, /^Allowed$/);

  const admin = await on.addUser("helpdesk", "--policy", "IAMFullAccess");
  for (const list of ["users", "policies"]) {
    await page.goto(list);
    await check(page, list);
  }
  await removeTeam(page);
  await ann.reload();
  await see(ann, "your user, password or key was deleted");

  const delegate = await open(t, "why?who=helpdesk", { on, as: admin });
  await see(delegate, "catena:TraceRequests");
  await setUpTeam(delegate, async () => {});
  await removeTeam(delegate);
});

test("access: a user manages its own keys, and nobody else", async (t) => {
  const as = await server.addUser("key-owner", "--policy", "readwrite", "--bucket", "*");
  const page = await open(t, "keys", { as });
  await see(page, "You may not manage your keys");
  assert.deepEqual(await page.getByRole("navigation", { name: "Main" }).getByRole("link").allInnerTexts(), ["Buckets", "Connect", "Check access", "Manual"]);
  const admin = await open(t, "user?name=key-owner");
  await fill(await dialog(admin, "Grant access"), { "May manage": true });
  await press(admin, "Grant");

  await page.reload();
  await fill(await dialog(page, "Create key"), { Label: markup, Expires: ["In 30 days"], "Read only": true, "In the buckets": "*" });
  await check(page, "key-add");
  await press(page, "Create");
  const key = await newKey(page);
  await press(page, "Done");
  const row = page.getByRole("row", { name: key.access });
  for (const text of [markup, "Valid until", "Read only: all buckets"]) await see(row, text);
  await check(page, "keys");
  await press(row, "Disable");
  await press(page, "Disable key");
  await press(row, "Enable");
  await see(row, "Active");

  assert.equal((await page.goto("users"))?.status(), 403);
  await page.goto("keys");
  await press(page, `Delete key ${as.access}`);
  await see(page, "Your sign-in to this console");
  await press(page, "Delete key");
  assert.match(page.url(), /sign-in/);
});

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { AwsClient } from "aws4fetch";
import { dialog, fill, press, region, see } from "../forms.js";
import { check, eventually, freeAddresses, open, root, server, startServer } from "../rig.js";

/** @typedef {import("../rig.js").Page} Page */

/** @param {Page} page */
const menu = (page) => page.getByRole("navigation", { name: "Main" });

/** @param {Page} page @param {string} name @param {string} password */
async function signIn(page, name, password) {
  await fill(page, { Name: name, Password: password });
  await press(page, "Sign in");
}

test("people: a second administrator is one choice, and looks after a person's password", async (t) => {
  await server.s3("PUT", "people-files");
  const page = await open(t, "users");
  await fill(await dialog(page, "Create user"), { Name: "people-deputy", Password: "the deputy's password", Administrator: true });
  assert.ok(await page.getByLabel("In the buckets").isHidden());
  await check(page, "user-add");
  await press(page, "Create");
  await press(page, "Sign out");
  await signIn(page, "people-deputy", "the deputy's password");
  await press(menu(page), "Graphs");
  await page.goto("bucket?bucket=people-files");
  await region(page, "Quota").getByRole("button").waitFor();
  await page.goto("bucket-policy?bucket=people-files");
  assert.deepEqual(await page.getByLabel("Breadcrumb").getByRole("link").allInnerTexts(), ["Buckets", "people-files"]);

  const as = { access: "people-ann", secret: "her first password" };
  await page.goto("users?search=people-");
  await fill(await dialog(page, "Create user"), { Name: as.access, Password: as.secret, "Read only": true, "In the buckets": "people-files" });
  await press(page, "Create");
  const [ann, elsewhere] = [await open(t, "buckets", { as }), await open(t, "buckets", { as })];
  assert.deepEqual(await menu(ann).getByRole("link").allInnerTexts(), ["Buckets", "Connect", "My password", "Check access", "Manual"]);
  await press(ann, "My password");
  for (const [Current, Repeat, answer] of [
    [as.secret, "a slip", "passwords differ"], ["a guess", "her own password", "current password is wrong"], [as.secret, "her own password", "Changed your password"],
  ]) {
    await fill(ann, { Current, New: "her own password", Repeat });
    await press(ann, "Change password");
    await see(ann, answer);
    if (Current !== as.secret) await check(ann, "password-refused");
  }
  await press(ann, "Buckets");
  await elsewhere.reload();
  await see(elsewhere, "your password was changed");
  await check(elsewhere, "signed-out");

  await fill(await dialog(page, "Reset password"), { New: "a reset password" });
  await check(page, "password-reset");
  await press(page, "Save password");
  await ann.reload();
  await signIn(ann, as.access, "a reset password");
  await see(ann, "people-files");

  await press(page, "Disable user");
  await check(page, "user-disable");
  await page.goto(page.url());
  await press(page, "Disable user");
  await press(page, "Disable user");
  await ann.reload();
  await see(ann, "your user was disabled");
  await press(page.getByLabel("Breadcrumb"), "Users");
  assert.equal(await page.getByRole("searchbox").inputValue(), "people-");
  assert.match(await page.getByRole("row", { name: as.access }).innerText(), /Disabled.*Read only: people-files.*Password/s);
});

test("people: a key for one bucket takes four clicks, is made once, and can be saved", async (t) => {
  for (const bucket of ["people-photos", "people-other"]) await server.s3("PUT", bucket);
  const user = { access: "people-owner", secret: "the owner's password" };
  await server.addUser(user.access, "--policy", "readwrite", "--bucket", "people-photos", "--bucket", "people-other");
  const admin = await open(t, "user?name=people-owner");
  await fill(await dialog(admin, "Grant access"), { "May manage": true });
  await press(admin, "Grant");
  await fill(await dialog(admin, "Set password"), { New: user.secret });
  await press(admin, "Save password");

  for (const as of [root, user]) {
    const page = await open(t, "./", { as });
    await press(page, "My keys");
    await dialog(page, "Create key");
    await page.keyboard.type("Camera");
    await page.getByLabel("Read and write").click();
    await page.keyboard.press("Tab");
    await page.keyboard.type("people-photos");
    await press(page, "Create");
    await see(page, "Read and write: people-photos");

    const [file] = await Promise.all([page.waitForEvent("download"), page.getByRole("button", { name: "Download as a file" }).click()]);
    const [access, secret] = [...readFileSync(await file.path(), "utf8").matchAll(/='?([^'\n]+)/g)].map((m) => m[1]);
    const client = new AwsClient({ accessKeyId: access, secretAccessKey: secret, service: "s3" });
    assert.equal((await client.fetch(`${server.s3URL}people-photos`)).status, 200);
    assert.equal((await client.fetch(`${server.s3URL}people-other`)).status, 403);
    await page.reload();
    await see(page, `already created the key ${access}`);
    assert.equal(await page.getByRole("row", { name: "Camera" }).count(), 1);

    await fill(await dialog(page, "Create key"), { "Read only": true, "In the buckets": "people-fotos" });
    await press(page, "Create");
    await see(page, "None of your buckets is called people-fotos");
    if (as === root) await check(page, "key-misspelt");
    await fill(page, { "The spelling is right": true });
    await press(page, "Create");
    await see(page, "Read only: people-fotos");

    const limited = await open(t, "objects?bucket=people-photos", { as: { access, secret } });
    assert.match(await limited.locator(".whoami").innerText(), /Camera\s+Limited key of/);
    assert.equal(await limited.getByRole("link", { name: /^(My keys|Users|Changes|Restore)$/ }).count(), 0);
  }
});

test("people: one who may only look can page and search, and is offered no action", async (t) => {
  await server.cli("group", "add", "people-auditors", "--policy", "IAMReadOnlyAccess");
  const as = await server.addUser("people-auditor", "--group", "people-auditors", "--policy", "readonly", "--bucket", "*");
  const page = await open(t, "./", { as });
  for (const address of ["users", "groups", "roles", "policies", "keys", "group?name=people-auditors", "user-policy?name=people-auditor&policy=readonly", "user?name=people-auditor"]) {
    assert.equal((await page.goto(address))?.status(), 200, address);
    assert.deepEqual(await page.locator("main :is(button, .button):visible").allInnerTexts(), [], address);
  }
  const admin = await open(t, "why");
  for (let i = 10; i <= 60; i++) await admin.request.post("group-add", { form: { name: `people-team-${i}` }, maxRedirects: 0 });
  await page.goto("groups?search=people-team");
  await press(page, "Next page");
  await press(page, "people-team-60");
  await press(page.getByLabel("Breadcrumb"), "Groups");
  await check(page, "groups-paged");
  await press(page, "Previous page");
  await see(page, "people-team-10");
});

test("people: a password works at a standby, which says what it is and offers no change", async (t) => {
  const other = { CATENA_ACCESS_KEY: "standbyroot", CATENA_SECRET_KEY: "the-secret-of-the-standby" };
  const source = await startServer();
  t.after(source.stop);
  const on = await startServer({ env: other });
  t.after(on.stop);
  await source.s3("PUT", "files");
  await source.s3("PUT", "files/a.txt", "a");
  const as = { access: "deputy", secret: "the deputy's password" };
  const admin = await open(t, "why", { on: source });
  await admin.request.post("user-add", { form: { name: as.access, password: as.secret, administrator: "on" } });
  await on.cli("replicate", "pair", "--from", new URL(source.adminURL).host, "--to", new URL(on.s3URL).origin);
  const client = new AwsClient({ accessKeyId: as.access, secretAccessKey: as.secret, service: "s3" });
  await eventually("the file is copied", async () => (await client.fetch(`${on.s3URL}files/a.txt`)).ok);

  const page = await open(t, "./", { on, as });
  const changes = /^(Add|Change|Create|Delete|Disable|Edit|Empty|Grant|Make|Move|New|Rename|Reset|Turn|Upload)/;
  for (const address of ["buckets", "objects?bucket=files", "bucket?bucket=files", "users", "user?name=deputy", "keys", "object?bucket=files&key=a.txt"]) {
    assert.equal((await page.goto(address))?.status(), 200, address);
    await see(page, "read-only standby");
    const actions = await page.locator("main :is(button, .button):visible").allInnerTexts();
    assert.deepEqual(actions.filter((text) => changes.test(text.trim())), [], address);
  }
  await see(page, "Download");
  await check(page, "at-standby");
});

test("people: an outage names the way in to an operator, and Health returns afterwards", async (t) => {
  const [first, second] = await freeAddresses(2);
  const main = await startServer({ args: ["--host", "alpha", "--listen", first] });
  t.after(main.stop);
  const as = await main.addUserWith("operator", "catena:*");
  const token = (await main.cli("token", "create")).trim();
  const on = await startServer({ args: ["--host", "beta", "--listen", second, "--join", `${token}@${first}`, "--access-grace", "5s"] });
  t.after(on.stop);
  const page = await open(t, "why", { on, as });

  assert.ok(main.pid);
  process.kill(main.pid, "SIGSTOP");
  await eventually("the grace ends", async () => (await page.reload())?.status() === 503);
  assert.equal((await page.goto("cluster"))?.status(), 503);
  await see(page, /root's key.*catena status/);
  await check(page, "users-unreadable");

  const admin = await open(t, "./", { on, as: null });
  await signIn(admin, root.access, "a wrong guess");
  await see(admin, "secret key is wrong");
  await signIn(admin, root.access, root.secret);
  await menu(admin).getByRole("link", { name: /^Health/ }).click(); // The operator's polls may already have marked it.
  await admin.getByRole("heading", { name: /Host alpha is down/ }).waitFor();
  await check(admin, "root-in-outage");
  process.kill(main.pid, "SIGCONT");
  await page.locator("#verdict").waitFor();
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { dialog, fill, press, region, see } from "../forms.js";
import { check, checkAs, open, server, startServer, tabTo } from "../rig.js";

const markup = `<img src=x onerror="alert(1)">'`;
const versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

/** @param {string} path */
const stored = async (path) => (await server.s3("GET", path)).text();

test("buckets: an empty store shows how to connect, and the keyboard creates a bucket", async (t) => {
  const on = await startServer();
  t.after(on.stop);
  const page = await open(t, "buckets", { on });
  for (const text of ["aws s3 mb", "rclone config", "restic -r", "boto3.client", on.s3URL.slice(0, -1)]) await see(page, text);
  await check(page, "buckets-empty");

  await tabTo(page.getByRole("button", { name: "Create bucket" }));
  await page.keyboard.type(`\n${markup}`);
  for (const key of ["Tab", "ArrowDown", "Enter"]) await page.keyboard.press(key);
  await see(page, "is not a bucket name");
  const name = page.getByRole("textbox", { name: "Name" });
  assert.equal(await name.inputValue(), markup);
  await check(page, "bucket-create-refused");
  await tabTo(name);
  await page.keyboard.type("first\n");
  await see(page, "Created bucket first");
  assert.match(await (await on.s3("GET", "first?versioning")).text(), /Enabled/);

  await page.goto("bucket?bucket=first");
  await check(page, "bucket-new");
  await press(page, "Suspend");
  await press(page, "Suspend versioning");
  await see(region(page, "Versioning"), "Suspended");
  await press(page, "Delete bucket");
  await fill(page, { Type: "first" });
  await press(page, "Delete bucket");
  await see(page, "No buckets yet");
});

/**
 * Changes each setting that belongs to a bucket's owner.
 * @param {import("../rig.js").Page} page
 * @param {string} bucket
 * @param {typeof check} look
 */
async function configure(page, bucket, look) {
  const anonymously = async (key = "") => (await fetch(`${server.s3URL}${bucket}/${key}`)).status;
  await server.s3("PUT", `${bucket}/logo.png`, new Uint8Array(3 << 20));
  await page.goto(`bucket?bucket=${bucket}`);
  await see(page, /^3(\.0)? MiB$/);

  await fill(await dialog(region(page, "Public access"), "Change"), { "Public links": true });
  await look(page, "bucket-public");
  await press(page, "Save");
  assert.equal(await anonymously("logo.png"), 403);
  await press(page, "Publish bucket");
  assert.deepEqual([await anonymously("logo.png"), await anonymously()], [200, 403]);

  await fill(await dialog(region(page, "New objects"), "Change"), { "SSE-S3": true });
  await press(page, "Save");
  const written = await server.s3("PUT", `${bucket}/secret.txt`, "text");
  assert.equal(written.headers.get("x-amz-server-side-encryption"), "AES256");

  await press(page, "Turn on");
  await fill(await dialog(region(page, "Object lock"), "Change"), { Compliance: true, "Retention period": "30" });
  await press(page, "Continue");
  await see(page, "even for the root");
  await look(page, "bucket-lock-confirm");
  await fill(page, { Type: bucket });
  await press(page, "Apply object lock");
  assert.match(await stored(`${bucket}?object-lock`), /COMPLIANCE.*<Days>30</);

  for (const text of ["old", "newer"]) await server.s3("PUT", `${bucket}/tmp/a`, text);
  await press(region(page, "Lifecycle"), "Add rule");
  assert.equal(await page.getByLabel("Erasure code after").count(), 0);
  await fill(page, { Name: markup, Prefix: "tmp/", "Delete objects after": "a week", "Old versions to keep": "3" });
  await press(page, "Save rule");
  await see(page, "is not a whole number");
  await look(page, "lifecycle-refused");
  await fill(page, { Prefix: "/tmp/*", "Delete objects after": "7" });
  await press(page, "Save rule");
  await see(page, 'You may mean the prefix "tmp/" (1 object).');
  await look(page, "lifecycle-warning");
  await press(page, "Cancel");
  await press(region(page, "Lifecycle"), "Add rule");
  await fill(page, { Name: markup, Prefix: "tmp/", "Delete objects after": "7", "Old versions to keep": "3" });
  await press(page, "Save rule");
  await see(page, "Objects after 7 days");
  await see(page, "It covers 1 object (5 B) today, and none is due yet.");
  await look(page, "lifecycle-confirm");
  await press(page, "Save rule");
  await see(page, markup);
  assert.match(await stored(`${bucket}?lifecycle`), /tmp\/.*<Days>7<.*Versions>3</);

  await press(region(page, "CORS"), "Add rule");
  await fill(page, { Origins: "https://app.example.com/", PUT: true });
  await press(page, "Save rule");
  await see(page, "No browser sends");
  await look(page, "cors-refused");
  await fill(page, { Origins: "https://app.example.com" });
  await press(page, "Save rule");
  assert.match(await stored(`${bucket}?cors`), /app.example.com<.*PUT/);
}

test("buckets: root changes every setting", async (t) => {
  await server.s3("PUT", "brand-assets");
  const page = await open(t, "connect");
  await configure(page, "brand-assets", check);
  await fill(await dialog(region(page, "Quota"), "Change"), { Limit: "10" });
  await press(page, "Save");
  await see(page, "not a size with a unit");
  await fill(page, { Limit: "10MiB" });
  await press(page, "Save");
  assert.match(await server.cli("quota", "list"), /brand-assets/);
  await see(region(page, "Storage class"), "Erasure coding is off");
  assert.equal(await region(page, "Storage class").getByRole("button").count(), 0);
  await check(page, "bucket-full");

  for (const name of ["brand-archive", "brand-".padEnd(63, "x")]) await server.s3("PUT", name);
  await page.goto("buckets?search=brand");
  await see(page.getByRole("row", { name: "brand-assets" }), "Public");
  await check(page, "buckets");
  await press(page, "Settings of brand-assets");
  await fill(await dialog(region(page, "Publishing block"), "Change"), { "Override an existing public policy": true });
  await press(page, "Save");
  await see(region(page, "Public access"), "Blocked");
  for (const rule of [markup, "https://app.example.com"]) {
    await press(page, `Delete ${rule}`);
    await press(page, "Delete rule");
  }
  assert.match((await stored("brand-assets?cors")) + (await stored("brand-assets?lifecycle")), /NoSuchCORS.*NoSuchLifecycle/s);
});

test("buckets: a user with all of S3 changes the owner's settings, but not the operator's", async (t) => {
  const page = await open(t, "buckets", { as: await server.addUser("bucket-owner", "--policy", "AmazonS3FullAccess") });
  await fill(await dialog(page, "Create bucket"), { Name: "owned" });
  await press(page, "Create");
  await configure(page, "owned", checkAs("owner"));
  await server.cli("quota", "set", "1GiB", "--bucket", "owned");
  await page.reload();
  await see(region(page, "Quota"), /of 1(\.0)? GiB/);
  assert.equal(await region(page, "Quota").getByRole("button").or(region(page, "Storage class")).or(page.getByRole("link", { name: "Restore" })).count(), 0);
  await page.goto("restore?bucket=owned");
  await see(page, "Only the first root");
});

test("buckets: a reader sees its bucket, and can change nothing", async (t) => {
  for (const name of ["handbook", "payroll"]) await server.s3("PUT", name);
  const page = await open(t, "buckets", { as: await server.addUser("bucket-reader", "--policy", "readonly", "--bucket", "handbook") });
  assert.deepEqual(await page.getByRole("rowheader").allInnerTexts(), ["handbook"]);
  assert.equal(await page.getByRole("button", { name: "Create bucket" }).count(), 0);
  await press(page, "Settings of handbook");
  assert.doesNotMatch(await page.getByRole("main").innerText(), /permission|Restore|Website|Add|Empty|Delete bucket/);
  assert.equal(await page.getByRole("main").getByRole("button").count(), 0);
  await check(page, "bucket-reader");
});

test("buckets: a restore has a preview, and can be undone", async (t) => {
  await server.s3("PUT", "drafts");
  await server.s3("PUT", "drafts?versioning", versioning);
  for (const key of ["changed", "deleted", "same"]) await server.s3("PUT", `drafts/${key}`, "old");
  const moment = new Date(Math.ceil((Date.now() + 10) / 1000) * 1000); // the calendar has whole seconds
  await setTimeout(moment.getTime() + 10 - Date.now());
  for (const key of ["changed", "added"]) await server.s3("PUT", `drafts/${key}`, "new");
  await server.s3("DELETE", "drafts/deleted");

  const page = await open(t, "restore?bucket=drafts&at=yesterday");
  await page.getByRole("alert").waitFor();
  await check(page, "restore-refused");
  await fill(page, { "Or pick it": moment.toISOString().replace(/(:00)?\.000Z/, "") });
  await press(page, "Preview");
  assert.deepEqual(await page.locator(".stat strong").allInnerTexts(), ["2", "1", "1"]);
  assert.equal(await stored("drafts/changed"), "new");
  await check(page, "restore-preview");
  await press(page, "Restore bucket");
  await see(page, "Finished");
  assert.deepEqual([await stored("drafts/changed"), await stored("drafts/deleted")], ["old", "old"]);
  await check(page, "restore-done");
  await press(page, "Undo");
  await press(page, "Restore bucket");
  await see(page, "Finished");
  assert.equal(await stored("drafts/added"), "new");
});

test("buckets: a form keeps all else that a client has stored", async (t) => {
  const on = await startServer({ disks: 3, args: ["--coded", "2+1"] });
  t.after(on.stop);
  const coded = "<StorageClass>STANDARD_IA</StorageClass>";
  const rules = [
    `<Filter><And><Prefix> a&#10;b/</Prefix><Tag><Key>k</Key><Value>v</Value></Tag><ObjectSizeGreaterThan>1025</ObjectSizeGreaterThan></And></Filter>
     <Expiration><Date>2099-01-01</Date></Expiration><Transition><Date>2098-01-01</Date>${coded}</Transition>
     <NoncurrentVersionTransition><NoncurrentDays>2</NoncurrentDays>${coded}</NoncurrentVersionTransition>`,
    `<Prefix>old/</Prefix><Expiration><ExpiredObjectDeleteMarker>false</ExpiredObjectDeleteMarker></Expiration><Transition><Days>0</Days>${coded}</Transition>`,
  ];
  const settings = {
    lifecycle: `<LifecycleConfiguration>${rules.map((r, i) => `<Rule><ID>r${i}</ID><Status>Disabled</Status>${r}</Rule>`).join("")}</LifecycleConfiguration>`,
    cors: "<CORSConfiguration><CORSRule><ID>id</ID><AllowedOrigin>*</AllowedOrigin><AllowedMethod>DELETE</AllowedMethod><MaxAgeSeconds>0</MaxAgeSeconds></CORSRule></CORSConfiguration>",
    publicAccessBlock: "<PublicAccessBlockConfiguration><IgnorePublicAcls>true</IgnorePublicAcls></PublicAccessBlockConfiguration>",
    policy: '{"Statement":{"Effect":"Allow","Principal":"*","Action":"s3:GetObject","Resource":"arn:aws:s3:::odd/www/*"}}',
  };
  const minimum = "x-amz-transition-default-minimum-object-size";
  await on.s3("PUT", "odd");
  for (const [name, text] of Object.entries(settings)) await on.s3("PUT", `odd?${name}`, text, name === "lifecycle" ? { [minimum]: "varies_by_storage_class" } : {});
  await on.cli("quota", "set", "1234567891B", "--bucket", "odd");
  const state = () => Promise.all([
    on.cli("quota", "list", "--json"),
    ...Object.keys(settings).map((name) => on.s3("GET", `odd?${name}`).then(async (r) => [r.headers.get(minimum), await r.text()])),
  ]);
  const before = await state();

  const page = await open(t, "bucket?bucket=odd", { on });
  for (const rule of ["r0", "r1", "*"]) {
    await press(page, `Edit ${rule}`);
    if (rule === "r0") await see(page, "Only objects tagged k=v");
    await press(page, "Save rule");
    await see(page, "Saved the");
  }
  for (const name of ["Quota", "Publishing block"]) {
    await press(await dialog(region(page, name), "Change"), "Save");
    await see(page, "Saved the");
  }
  await press(region(page, "Bucket policy"), "Edit");
  await see(page, "this policy is public");
  await press(page, "Save policy");
  await see(region(page, "Public folders"), "www/");
  await fill(await dialog(region(page, "Storage class"), "Change"), { Replicated: true });
  await press(page, "Save");
  assert.equal(JSON.parse(await on.cli("coding", "bucket", "odd", "--json")).default, "replicated");
  assert.deepEqual(await state(), before);
});

test("buckets: unfinished uploads show in the list, the settings and the health", async (t) => {
  const on = await startServer();
  t.after(on.stop);
  await on.s3("PUT", "dumps");
  const id = /<UploadId>(\w+)</.exec(await (await on.s3("POST", "dumps/db.tar?uploads")).text())?.[1];
  await on.s3("PUT", `dumps/db.tar?partNumber=1&uploadId=${id}`, "x".repeat(3 << 20));
  const page = await open(t, "buckets", { on });
  await see(page, "MiB unfinished");
  await check(page, "buckets-unfinished");
  await page.goto("bucket?bucket=dumps");
  await see(page, "Unfinished uploads");
  await check(page, "bucket-unfinished");
  await page.goto("cluster");
  await see(page, "Unfinished uploads: 3");
  await check(page, "health-unfinished");
});

test("a reader sees how public a bucket is, and how to download from it", async (t) => {
  await server.s3("PUT", "partly-public");
  await server.s3("PUT", "partly-public?policy", JSON.stringify({
    Statement: [{ Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource: "arn:aws:s3:::partly-public/web/*" }],
  }));
  const page = await open(t, "bucket?bucket=partly-public", { as: await server.addUserWith("partly-reader", "s3:Get*") });
  await see(region(page, "Public access"), "Partly public");
  await press(page, "Connect");
  await see(page, "download_file");
  await check(page, "connect-reader");
  const list = await open(t, "buckets?search=partly*");
  await see(list.getByRole("row"), "Partly public");
  await check(list, "buckets-partly-public");
});

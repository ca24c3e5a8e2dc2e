import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { createServer } from "node:http";
import { test } from "node:test";
import { AwsClient } from "aws4fetch";
import Provider from "oidc-provider";
import { dialog, fill, press, see } from "../forms.js";
import { check, eventually, freeAddresses, listen, open, startServer } from "../rig.js";

/** @type {Record<string, string[]>} */
const groupsOf = { ann: ["staff"], cat: ["staff", "sales"], bob: ["staff", "storage-admins"], eve: ["<b>guests</b>"] };

/**
 * Starts a provider that requires PKCE, and a server that uses it. The provider's page has a link for each person.
 * @param {import("node:test").TestContext} t
 * @param {string} [secret] of the client, unless it is public
 */
async function start(t, secret) {
  const listener = createServer();
  const issuer = `http://${await listen(listener)}`;
  t.after(() => listener.close().closeAllConnections());
  const [address, standbyAddress] = await freeAddresses(2);
  const provider = new Provider(issuer, {
    clients: [{ client_id: "console", client_secret: secret, redirect_uris: [address, standbyAddress].map((a) => `http://${a}/oauth_callback`), token_endpoint_auth_method: secret ? "client_secret_basic" : "none" }],
    pkce: { required: () => true },
    claims: { profile: ["preferred_username"], email: ["email"], groups: ["groups"] },
    conformIdTokenClaims: false,
    findAccount: (_, id) => ({ accountId: id, claims: () => ({ sub: id, preferred_username: id, email: `${id}@example.com`, groups: groupsOf[id] }) }),
    features: { devInteractions: { enabled: false } },
    jwks: { keys: [generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" })] },
    cookies: { keys: ["test"] },
    ttl: { AccessToken: 600, Grant: 600, IdToken: 600, Interaction: 600, Session: 600 },
  });
  const serve = provider.callback();
  listener.on("request", async (request, response) => {
    if (!request.url?.startsWith("/interaction/")) return serve(request, response);
    const accountId = request.url.split("?")[1];
    if (!accountId) return response.setHeader("Content-Type", "text/html").end([...Object.keys(groupsOf), "cancel"].map((id) => `<a href="?${id}">${id}</a>`).join(" "));
    if (accountId === "cancel") return provider.interactionFinished(request, response, { error: "access_denied", error_description: "the person gave up" });
    const grant = new provider.Grant({ accountId, clientId: "console" });
    grant.addOIDCScope("openid profile email groups");
    return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
  });
  const args = Object.entries({ issuer, "client-id": "console", scopes: "groups", name: "Acme ID" }).map(([name, value]) => `--console-oidc-${name}=${value}`);
  const on = await startServer({ address, args, env: secret ? { CATENA_CONSOLE_OIDC_CLIENT_SECRET: secret } : {} });
  t.after(on.stop);
  await on.s3("PUT", "wiki");

  const admin = await open(t, "roles", { on });
  await fill(await dialog(admin, "Create role"), { Name: "readers", "Has the value": "staff", "Read only": true, "In the buckets": "wiki" });
  if (secret) await check(admin, "role-add");
  await press(admin, "Create");
  await see(admin, "Created role readers");

  /** @param {string} person */
  const signIn = async (person, site = on) => {
    const page = await open(t, "keys", { on: site, as: null });
    await press(page, "Continue with Acme ID");
    await press(page, person);
    return page;
  };
  const startStandby = async () => {
    const standby = await startServer({ address: standbyAddress, args, env: { CATENA_ACCESS_KEY: "standbyroot", CATENA_SECRET_KEY: "the-secret-of-the-standby" } });
    t.after(standby.stop);
    await standby.cli("replicate", "pair", "--from", new URL(on.adminURL).host, "--to", new URL(standby.s3URL).origin);
    return standby;
  };
  return { on, admin, signIn, startStandby };
}

test("sso: claims decide the role", async (t) => {
  const { on, admin, signIn } = await start(t, "a secret with + and %");
  await check(admin, "role");
  await admin.goto("roles");
  await fill(await dialog(admin, "Create role"), { Name: "admins", "Has the value": "storage-admins", "Managed policy": ["AdministratorAccess (built in)"] });
  await press(admin, "Create");

  const ann = await signIn("ann");
  await see(ann, "The role readers has temporary keys");
  await check(ann, "keys-role");
  await press(ann, "Get temporary keys");
  await check(ann, "sso-keys");
  const [file] = await Promise.all([ann.waitForEvent("download"), ann.getByRole("button", { name: "Download as a file" }).click()]);
  assert.equal(file.suggestedFilename(), "catena-readers.env");
  const [accessKeyId, secretAccessKey, sessionToken] = [...(await ann.locator("pre").innerText()).matchAll(/='?([^'\n]+)/g)].map((m) => m[1]);
  const client = new AwsClient({ accessKeyId, secretAccessKey, sessionToken, service: "s3" });
  assert.equal((await client.fetch(`${on.s3URL}wiki`)).status, 200);
  assert.equal((await client.fetch(`${on.s3URL}wiki/page`, { method: "PUT" })).status, 403);
  await ann.goto("sso?role=admins");
  assert.equal((await ann.goto("users"))?.status(), 403, "asking for a role does not grant it");

  const bob = await signIn("bob");
  await check(bob, "sso-roles");
  await press(bob, "admins");
  await bob.goto("role?name=readers");
  await press(bob, "Delete role");
  await press(bob, "Delete role");
  await ann.goto("buckets");
  assert.match(ann.url(), /sign-in/);
  await check(ann, "sso-sign-in");

  const eve = await signIn("eve");
  await see(eve, "You have no rights here yet");
  await see(eve, "openid:<b>guests</b>");
  await check(eve, "sso-no-role");
});

test("sso: a public client needs no secret", async (t) => {
  const { signIn } = await start(t);
  await see(await signIn("ann"), "Role readers");
  await see(await signIn("cancel"), "the person gave up");
});

test("sso: a person has the rights of all groups, keys and lasting links", async (t) => {
  const { on, admin, signIn, startStandby } = await start(t);
  await on.s3("PUT", "home");
  await on.s3("PUT", "wiki/page.txt", "text");
  await admin.goto("groups");
  await fill(await dialog(admin, "Create group"), {
    Name: "staff", "Provider group": "openid:staff", "Read and write": true, "In the buckets": "home", "A folder of their own": ["Named like their login at the provider"],
  });
  await check(admin, "person-group-add");
  await press(admin, "Create");
  await on.cli("group", "add", "sales", "--policy", "readonly", "--bucket", "wiki");
  await admin.goto("group?name=sales");
  await admin.getByRole("combobox", { name: "Provider group" }).fill("openid:sales");
  await press(admin, "Map");

  const cat = await signIn("cat");
  await dialog(cat, "Create key");
  await see(cat, "Keys lapse on");
  await check(cat, "person-key-add");
  await press(cat, "Create");
  await check(cat, "person-secret");
  const [accessKeyId, secretAccessKey] = await Promise.all(["#access-key", "#secret-key"].map((id) => cat.locator(id).innerText()));
  const laptop = new AwsClient({ accessKeyId, secretAccessKey, service: "s3" });
  const status = async (/** @type {string} */ method, /** @type {string} */ path) => (await laptop.fetch(on.s3URL + path, { method })).status;
  assert.deepEqual([await status("GET", "wiki/page.txt"), await status("PUT", "home/cat/mine"), await status("PUT", "home/ann/other")], [200, 200, 403]);
  await press(cat, "Done");
  await check(cat, "person-keys");

  await press(cat, "Switch role");
  await check(cat, "person-roles");
  await press(cat, "readers");
  await see(cat, "Role readers");
  await cat.goto("keys");
  await press(cat, "Switch role");
  await press(cat, "Continue without a role");
  await press(cat, "home/cat/");
  await see(cat, "mine");

  await cat.goto("object?bucket=wiki&key=page.txt");
  const share = await dialog(cat, "Share page.txt");
  await share.locator("[name=unit]").selectOption("1440");
  await share.locator("[name=count]").fill("7");
  const field = share.getByLabel("Link to the S3 endpoint");
  await eventually("a link for seven days", async () => (await field.inputValue()).includes("X-Amz-Expires=604800"));
  const link = await field.inputValue();
  await cat.goto("buckets");
  await press(cat, "Sign out");
  assert.equal(await (await fetch(link)).text(), "text");

  const standby = await startStandby();
  const form = { "access-key": accessKeyId, "secret-key": secretAccessKey };
  await eventually("the standby knows the person", async () => (await fetch(`${standby.url}sign-in`, { method: "POST", body: new URLSearchParams(form), redirect: "manual" })).status === 303);
  await see(await signIn("cat", standby), "read-only standby");
  await see(await signIn("ann", standby), "only people who have signed in at the other site");

  await admin.goto("group?name=sales");
  await see(admin, "Known so far: cat@openid");
  await check(admin, "person-group");
  await admin.goto("users");
  await check(admin, "person-users");
  await press(admin, "cat@openid");
  await see(admin, "openid:sales");
  await check(admin, "person-user");
  await press(admin, "Disable user");
  await press(admin, "Disable user");
  assert.equal(await status("GET", "wiki/page.txt"), 403);
  assert.ok(!(await fetch(link)).ok);
  const again = await signIn("cat");
  await see(again, "cat@openid to this store is disabled");
  await again.goto("sso?role=readers");
  await see(again, "cat@openid to this store is disabled");
});

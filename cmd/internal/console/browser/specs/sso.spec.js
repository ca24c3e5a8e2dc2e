import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { createServer } from "node:http";
import { test } from "node:test";
import { AwsClient } from "aws4fetch";
import Provider from "oidc-provider";
import { dialog, fill, press, see } from "../forms.js";
import { check, freeAddresses, listen, open, startServer } from "../rig.js";

/** @type {Record<string, string[]>} */
const groupsOf = { ann: ["staff"], bob: ["staff", "storage-admins"], eve: ["<b>guests</b>"] };

/**
 * Starts a provider that requires PKCE, and a server that uses it. The provider's page has a link for each person.
 * @param {import("node:test").TestContext} t
 * @param {string} [secret] of the client, unless it is public
 */
async function start(t, secret) {
  const listener = createServer();
  const issuer = `http://${await listen(listener)}`;
  t.after(() => listener.close().closeAllConnections());
  const [address] = await freeAddresses(1);
  const provider = new Provider(issuer, {
    clients: [{ client_id: "console", client_secret: secret, redirect_uris: [`http://${address}/oauth_callback`], token_endpoint_auth_method: secret ? "client_secret_basic" : "none" }],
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
  const signIn = async (person) => {
    const page = await open(t, "keys", { on, as: null });
    await press(page, "Continue with Acme ID");
    await press(page, person);
    return page;
  };
  return { on, admin, signIn };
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
  await see(eve, "No role admits you");
  await see(eve, "<b>guests</b>");
  await check(eve, "sso-no-role");
});

test("sso: a public client needs no secret", async (t) => {
  const { signIn } = await start(t);
  await see(await signIn("ann"), "Role readers");
  await see(await signIn("cancel"), "the person gave up");
});

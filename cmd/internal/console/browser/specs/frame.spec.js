import assert from "node:assert/strict";
import { test } from "node:test";
import { check, open, phone, root, server, tabTo } from "../rig.js";

test("sign in and out with the keyboard alone", async (t) => {
  const page = await open(t, "./", { as: null });
  await check(page, "sign-in");
  await page.keyboard.type(root.access);
  await page.keyboard.press("Tab");
  await page.keyboard.type("wrong\n");
  await page.getByText("the secret key is wrong").waitFor();
  assert.equal(await page.getByLabel("Access key").inputValue(), root.access);
  await check(page, "sign-in-refused");

  await tabTo(page.getByLabel("Secret key"));
  await page.keyboard.type(`${root.secret}\n`);
  await page.waitForURL("**/buckets");
  assert.deepEqual(await page.evaluate(() => [document.cookie, localStorage.length, sessionStorage.length]), ["", 0, 0]);
  await tabTo(page.getByRole("button", { name: "Sign out" }));
  await page.keyboard.press("Enter");
  await page.waitForURL("**/sign-in");
  assert.deepEqual(await page.context().cookies(), []);
});

test("a phone has the navigation in a menu", async (t) => {
  const page = await open(t, "no-such-page", { as: await server.addUser("frame-phone") });
  await check(page, "not-found");
  await page.setViewportSize(phone);
  assert.ok(await page.getByRole("button", { name: "Sign out" }).isHidden());
  await page.getByRole("button", { name: "Menu" }).click();
  await page.getByRole("button", { name: "Sign out" }).click();
  await page.waitForURL("**/sign-in");
});

test("the first pages are under 200 KB, and come from the console alone", async (t) => {
  await server.s3("PUT", "frame-full");
  await Promise.all(Array.from({ length: 101 }, (_, i) => server.s3("PUT", `frame-full/quarterly-report-${i}.pdf`)));
  for (const address of ["sign-in", "buckets", "objects?bucket=frame-full"]) {
    const page = await open(t, address, { on: { url: server.adminURL }, as: address === "sign-in" ? null : root });
    const loads = await page.evaluate(() => performance.getEntries().filter((e) => e instanceof PerformanceResourceTiming).map((e) => e.toJSON()));
    const bytes = loads.reduce((sum, e) => sum + e.decodedBodySize, 0);
    t.diagnostic(`${address}: ${bytes} bytes`);
    assert.ok(bytes > 0 && bytes < 200_000);
    assert.deepEqual(loads.filter((e) => !e.name.startsWith(server.adminURL)), []);
  }
});

test("a page on the S3 port can neither change nor read anything as the user", async (t) => {
  await server.s3("PUT", "frame-site");
  await server.s3("PUT", "frame-site/private.svg", `<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9"/>`);
  const html = `<img src="${server.url}content?bucket=frame-site&key=private.svg&inline=1">
    <form method="post" action="${server.url}folder-add?bucket=frame-site"><button name="name" value="x">Go</button></form>`;
  await server.s3("PUT", "frame-site/page.html", html, { "Content-Type": "text/html" });
  const page = await open(t, "object?bucket=frame-site&key=page.html");
  await page.getByRole("button", { name: "Share" }).click();
  await page.goto(await page.getByLabel("Link to the S3 endpoint").inputValue());
  assert.equal(await page.evaluate(() => document.images[0].naturalWidth), 0);
  await page.getByRole("button").click();
  await page.getByText("came from another site").waitFor();
});

test("each page leads to its part of the manual", async (t) => {
  const page = await open(t, "connect");
  await page.getByRole("link", { name: "Manual" }).click();
  await page.getByRole("heading", { name: "Clients", exact: true }).waitFor();
  await check(page, "manual");
  await page.getByRole("link", { name: "Contents" }).click();
  await page.getByRole("link", { name: "The web console" }).click();
  await page.getByRole("link", { name: "rename, move or copy" }).click();
  await page.locator("h3:target").waitFor();
  await check(page, "manual-reference");
  assert.equal((await page.goto("manual?page=../go.mod"))?.status(), 404);
});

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

import assert from "node:assert/strict";
import { createServer } from "node:http";
import { test } from "node:test";
import { fill, press, region, see } from "../forms.js";
import { check, eventually, listen, open, startServer } from "../rig.js";

test("events: a webhook gets the new pictures of a bucket, fails, and is removed", async (t) => {
  const on = await startServer();
  let [status, received] = [200, ""];
  const hook = createServer((request, response) => {
    request.on("data", (text) => (received += text)).on("end", () => response.writeHead(request.headers.authorization === "Bearer hush" ? status : 401).end());
  });
  t.after(() => {
    on.stop();
    hook.close();
  });
  await on.s3("PUT", "photos");

  const page = await open(t, "targets", { on });
  await press(page, "Add target");
  await fill(page, { Name: "thumbnails", endpoint: `http://${await listen(hook)}/hook`, auth_token: "hush" });
  await check(page, "target-add");
  await press(page, "Add target");
  await press(page, "Test");
  await see(page, "has accepted a test");
  await press(page, "Edit");
  await page.getByText("More options").click();
  await fill(page, { comment: "Makes thumbnails" });
  await check(page, "target-edit");
  await press(page, "Save target");
  await see(page, "Makes thumbnails");

  await page.goto("bucket?bucket=photos");
  await press(region(page, "Events"), "Add rule");
  await fill(page, { "Keys end with": ".jpg", expired: false });
  await check(page, "event-rule");
  await press(page, "Save rule");
  await see(region(page, "Events"), "created, removed");
  await check(page, "bucket-events");

  await press(page, "Changes");
  await see(page, "Watching");
  await on.s3("PUT", "photos/<b>cat.jpg", "meow");
  await see(page, "<b>cat.jpg");
  await check(page, "changes");
  await eventually("the webhook has the event", async () => received.includes("cat.jpg"));

  status = 503;
  await on.s3("PUT", "photos/dog.jpg", "woof");
  await eventually("the target fails", async () => (await on.cli("events", "list")).includes("failing"));
  await page.goto("targets");
  await see(page, "bring the target back");
  await check(page, "targets");
  await press(page, "thumbnails");
  await check(page, "target");
  await press(page, "Remove");
  await see(page, "its rules in photos");
  await press(page, "Remove target");
  assert.match(await on.cli("events", "list"), /no targets/);
});

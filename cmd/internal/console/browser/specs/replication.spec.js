import { test } from "node:test";
import { fill, press, region, see } from "../forms.js";
import { check, eventually, open, root, startServer } from "../rig.js";

test("replication: a bucket is copied from its settings, and its target goes away", async (t) => {
  const [on, target] = await Promise.all([startServer({ args: ["--buckets", "photos"] }), startServer()]);
  t.after(on.stop);
  t.after(target.stop);
  await on.s3("PUT", "photos/cat.jpg", "meow");
  const page = await open(t, "bucket?bucket=photos", { on });
  await press(region(page, "Replication"), "Add copy");
  await fill(page, { Target: target.s3URL, "Access key": root.access, "Secret key": "wrong" });
  await press(page, "Start copying");
  await page.locator("[data-refusal]").waitFor();
  await page.getByText("More options").click();
  await check(page, "replication-add");
  await fill(page, { "Secret key": root.secret });
  await press(page, "Start copying");
  await see(page, "gets all versions");
  await check(page, "replication-added");
  await eventually("the target has the object", async () => (await target.s3("GET", "photos/cat.jpg")).ok);

  await press(page, "Show progress");
  target.stop();
  await on.s3("PUT", "photos/dog.jpg", "woof");
  await see(page.getByRole("row"), "offline");
  await check(page, "replication-offline");
  await press(page, "photos");
  await see(region(page, "Replication"), "offline");
  await check(page, "bucket-replication");
});

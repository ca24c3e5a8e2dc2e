// Runs the specs that the arguments name, or all. They share one process, so that they can share the browser and the server.
import { readdirSync } from "node:fs";
import { after, describe } from "node:test";
import { shutDown } from "./rig.js";

const named = process.argv.slice(2).map((area) => `${area}.spec.js`);
const specs = named.length > 0 ? named : readdirSync(new URL("specs", import.meta.url)).filter((name) => name.endsWith(".spec.js"));

describe("console", async () => {
  after(shutDown);
  for (const spec of specs) await import(`./specs/${spec}`);
});

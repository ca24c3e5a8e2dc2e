// Runs real servers on loopback ports.
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { createHash, randomInt } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdtempSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { promisify } from "node:util";
import { AwsClient } from "aws4fetch";

/** @typedef {{access: string, secret: string}} Key */
/** @typedef {Awaited<ReturnType<typeof startServer>>} Server */

/** @type {Key} */
export const root = { access: "consoleroot", secret: "the-secret-of-the-console-tests" };

/** @param {string} dir */
function hasRoom(dir) {
  const { bavail, blocks, bsize } = statfsSync(dir);
  return bavail > blocks / 5 && bavail * bsize > 4 * 2 ** 30;
}

// A server warns once less than a tenth of its disk is free, and the specs expect no warning. Memory does not fill with the host's disk.
const base = ["/dev/shm", tmpdir()].filter(existsSync).find(hasRoom) ?? assert.fail("set TMPDIR to a file system with a fifth and 4 GiB free");

const binary = process.env.CATENA ?? "catena";
const sourceKeys = { CATENA_SOURCE_ACCESS_KEY: root.access, CATENA_SOURCE_SECRET_KEY: root.secret };
const signer = new AwsClient({ accessKeyId: root.access, secretAccessKey: root.secret, service: "s3", region: "us-east-1" });

/**
 * Starts a listener on a free loopback port, and returns its address.
 * @param {import("node:net").Server} listener
 */
export async function listen(listener) {
  await once(listener.listen(0, "127.0.0.1"), "listening");
  return `127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (listener.address()).port}`;
}

/** Ports are counted up below those of the system and of the Go tests. So nothing takes one before its server has started. */
let nextPort = 10_100 + randomInt(1500);

/** @param {number} length */
export async function freeAddresses(length) {
  const addresses = [];
  while (addresses.length < length) {
    const [port, probe] = [nextPort++, createServer()];
    const isFree = await once(probe.listen(port, "127.0.0.1"), "listening").then(() => true, () => false);
    if (!isFree) continue;
    await once(probe.close(), "close");
    addresses.push(`127.0.0.1:${port}`);
  }
  return addresses;
}

/**
 * Repeats a check until it returns true.
 * @param {string} what
 * @param {() => Promise<boolean>} check
 */
export async function eventually(what, check) {
  for (const end = Date.now() + 60_000; !(await check()); await setTimeout(50)) assert.ok(Date.now() < end, `timeout: ${what}`);
}

/**
 * Starts a server, and waits until it is ready.
 * @param {{disks?: number, args?: string[], env?: Record<string, string>, address?: string}} options address is that of the console.
 */
export async function startServer({ disks = 1, args = [], env = {}, address } = {}) {
  const dir = mkdtempSync(join(base, "catena-"));
  const dirs = Array.from({ length: disks }, (_, i) => join(dir, `d${i + 1}`));
  const [s3, admin, free] = await freeAddresses(3);
  address ??= free;
  const shared = { CATENA_ACCESS_KEY: root.access, CATENA_SECRET_KEY: root.secret, CATENA_ADMIN: admin };
  const flags = ["--s3", s3, "--console-address", address, "--state-dir", join(dir, "state"), ...args];
  const child = spawn(binary, ["server", ...flags, ...dirs], { env: { ...shared, ...env }, stdio: ["ignore", "ignore", "pipe"] });
  // A server that a failed test has left must not keep the run from ending.
  for (const handle of [child, /** @type {import("node:net").Socket} */ (child.stderr)]) handle.unref();
  let log = "";
  child.stderr.on("data", (text) => {
    log += text;
    if (text.includes("panic")) console.error(`${text}`);
  });
  const stop = () => {
    child.kill("SIGKILL");
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
    process.off("exit", stop);
  };
  process.on("exit", stop);
  await eventually("the server is ready", () => {
    assert.equal(child.exitCode, null, log);
    return fetch(`http://${admin}/readyz`).then((r) => r.ok, () => false);
  });

  return {
    url: `http://${address}/`, adminURL: `http://${admin}/`, s3URL: `http://${s3}/`, dir, dirs, pid: child.pid, stop,

    /** Runs a command as root, and returns its output. @param {string[]} words */
    async cli(...words) {
      return (await promisify(execFile)(binary, words, { env: { ...shared, ...env, ...sourceKeys } })).stdout;
    },

    /** Runs `catena user add`. @param {string[]} words @returns {Promise<Key>} */
    async addUser(...words) {
      const [access, secret] = [...(await this.cli("user", "add", ...words)).matchAll(/ACCESS_KEY(?:_ID)?='?([^'\s]+)/g)].map((m) => m[1]);
      return { access, secret };
    },

    /**
     * Adds a user who may take an action on every resource.
     * @param {string} name
     * @param {string} Action
     * @returns {Promise<Key>}
     */
    async addUserWith(name, Action) {
      const file = join(dir, `${name}.json`);
      writeFileSync(file, JSON.stringify({ Version: "2012-10-17", Statement: [{ Effect: "Allow", Action, Resource: "*" }] }));
      await this.cli("policy", "add", name, file);
      return this.addUser(name, "--policy", name);
    },

    /**
     * Sends an S3 request as root. It must succeed, unless it only reads.
     * @param {string} method
     * @param {string} path such as "bucket/key?tagging"
     * @param {string | Uint8Array} [content]
     * @param {Record<string, string>} [headers]
     */
    async s3(method, path, content, headers = {}) {
      const body = content ? Buffer.from(content) : undefined;
      if (body) headers = { "Content-MD5": createHash("md5").update(body).digest("base64"), ...headers };
      const response = await signer.fetch(`http://${s3}/${path}`, { method, body, headers });
      if (!response.ok && method !== "GET" && method !== "HEAD") assert.fail(await response.text());
      return response;
    },
  };
}

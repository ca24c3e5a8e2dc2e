import { createServer, request } from "node:http";
import { listen } from "./server.js";

/**
 * Serves a console below a path, which it removes, until the test ends. The console is not told about it.
 * @param {import("node:test").TestContext} t
 * @param {{url: string}} target
 */
export async function startProxy(t, target) {
  const prefix = "/tools/storage/";
  const listener = createServer((req, res) => {
    if (!req.url?.startsWith(prefix)) return res.writeHead(404).end();
    const url = new URL(target.url + req.url.slice(prefix.length));
    const fault = proxy.fault(url.searchParams);
    if (fault) return req.resume().on("end", () => fault !== "hang" && res.writeHead(fault).end());
    const forwarded = request(url, { method: req.method, headers: { ...req.headers, host: url.host } }, (answer) => {
      answer.pipe(res.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    req.pipe(forwarded).on("error", () => res.destroy());
    req.on("error", () => forwarded.destroy());
  });
  t.after(() => listener.close().closeAllConnections());
  const proxy = {
    url: `http://${await listen(listener)}${prefix}`,
    /** Returns the status with which a request fails. @type {(query: URLSearchParams) => number | "hang" | false} */
    fault: () => false,
  };
  return proxy;
}

// Fetches parts of a page, which the server has rendered.
import { localizeTimes } from "../../web/static/refresh.js";
import { find } from "./dom.js";

/**
 * Is like fetch, but throws an error with a sentence for the user unless it succeeds.
 * @param {string} address
 * @param {RequestInit} options
 */
export async function request(address, options) {
  const response = await fetch(address, { ...options, headers: { Accept: "application/json" } }).catch(() => null);
  if (response?.ok) return response;
  const problem = await response?.json().catch(() => null);
  throw new Error(problem?.message ?? "The server does not answer.");
}

/** @param {string} html one element */
export function parsePart(html) {
  const part = find("body > *", new DOMParser().parseFromString(html, "text/html"));
  localizeTimes(part);
  return part;
}

/**
 * Yields each state of a part that the server streams.
 * @param {string} address
 * @param {AbortSignal} signal
 */
export async function* streamParts(address, signal) {
  const { body } = await request(address, { signal });
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ""; ; ) {
    const chunk = await reader?.read().catch(() => null);
    if (!chunk || signal.aborted) throw new Error("The connection broke off.");
    if (chunk.done) return;
    const lines = (rest + chunk.value).split("\n");
    rest = lines.pop() ?? "";
    const newest = lines.pop();
    if (newest) yield parsePart(JSON.parse(newest));
  }
}

// Replaces parts of a page with their current state.

const timeoutMillis = 30_000;
// A server that hangs gives no error, so the page says that it is out of date long before the request is given up.
const patienceMillis = 6000;
const timeFormat = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });
const exactFormat = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "medium" });
const focusable = "a, button, input, select, textarea, summary, [tabindex]";

/** @param {ParentNode} root */
export function localizeTimes(root) {
  for (const time of root.querySelectorAll("time")) {
    if (!("local" in time.dataset)) continue;
    time.textContent = (time.closest("[data-seconds]") ? exactFormat : timeFormat).format(new Date(time.dateTime));
    time.title = time.dateTime;
  }
}

/**
 * Replaces an element, and keeps the focus and the state of its details.
 * @param {Element} old
 * @param {Element} fresh
 */
function swap(old, fresh) {
  for (const details of fresh.querySelectorAll("details[id]")) {
    const shown = document.getElementById(details.id);
    if (shown) details.toggleAttribute("open", shown.hasAttribute("open"));
  }
  localizeTimes(fresh);
  if (old.isEqualNode(fresh)) return;
  const active = document.activeElement;
  const index = [...old.querySelectorAll(focusable)].findIndex((e) => e === active);
  old.replaceWith(fresh);
  if (index < 0) return;
  const candidates = [...fresh.querySelectorAll(focusable)];
  const sameIndex = candidates[index];
  const next = [sameIndex, ...candidates].find((e) => e?.isEqualNode(active)) ?? sameIndex;
  if (next instanceof HTMLElement || next instanceof SVGElement) next.focus({ preventScroll: true });
}

/**
 * Replaces the strip with the cluster's bad news, and marks the title while it has any.
 * @param {Element | null} fresh
 */
export function showStrip(fresh) {
  const shown = document.getElementById("strip");
  if (!shown || !fresh) return;
  swap(shown, fresh);
  document.title = (fresh.hasAttribute("hidden") ? "" : "⚠ ") + document.title.replace(/^⚠ /, "");
}

/** @param {Element} part */
function isInUse(part) {
  return part.querySelector("dialog[open], [aria-busy], :is(input, select, textarea):focus") !== null;
}

/** When the page last showed the current state. */
let refreshedAt = new Date();

const staleNotice = () => /** @type {HTMLElement} */ (document.getElementById("stale"));

/** @param {unknown} [reason] */
function showStale(reason) {
  const stale = staleNotice();
  const text = `This page has been out of date since ${refreshedAt.toLocaleTimeString()}. ${reason || "The server does not answer."}`;
  // A screen reader announces each assignment.
  if (stale.textContent !== text) stale.textContent = text;
  stale.hidden = false;
}

/**
 * Fetches the page again, and replaces the elements that match a selector. They need ids.
 * If that fails or takes long, the page says that it is out of date.
 * @param {string} selector
 */
export async function refresh(selector) {
  const overdue = setTimeout(() => staleNotice().hidden && showStale(), patienceMillis);
  const address = document.querySelector(selector)?.getAttribute("data-source") ?? location.href;
  try {
    const response = await fetch(address, { headers: { "X-Refresh": "1" }, signal: AbortSignal.timeout(timeoutMillis) });
    if (response.redirected) return location.assign(response.url);
    const page = new DOMParser().parseFromString(await response.text(), "text/html");
    if (!response.ok) throw new Error("refused", { cause: page.querySelector(".empty p")?.textContent });
    for (const old of document.querySelectorAll(selector)) {
      const fresh = page.getElementById(old.id);
      if (!fresh) return location.assign(response.url);
      if (!isInUse(old)) swap(old, fresh);
    }
    showStrip(page.getElementById("strip"));
    refreshedAt = new Date();
    staleNotice().hidden = true;
  } catch (error) {
    showStale(error instanceof Error && error.cause);
  } finally {
    clearTimeout(overdue);
  }
}

/** Refreshes the elements with data-refresh, whose value is in seconds. */
export async function refreshPeriodically() {
  for (let part; (part = document.querySelector("[data-refresh]")); ) {
    const millis = 1000 * Number(part.getAttribute("data-refresh"));
    await new Promise((resolve) => setTimeout(resolve, millis));
    if (!document.hidden) await refresh("[data-refresh]");
  }
}

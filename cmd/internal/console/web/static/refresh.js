// Replaces parts of a page with their current state.

const timeoutMillis = 30_000;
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

/** @param {Element} part */
function isInUse(part) {
  return part.querySelector("dialog[open], [aria-busy], :is(input, select, textarea):focus") !== null;
}

/**
 * Fetches the page again, and replaces the elements that match a selector. They need ids.
 * If that fails, the page says that it is out of date.
 * @param {string} selector
 */
export async function refresh(selector) {
  const stale = /** @type {HTMLElement} */ (document.getElementById("stale"));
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
    stale.hidden = true;
  } catch (error) {
    if (!stale.hidden) return;
    const reason = (error instanceof Error && error.cause) || "The server does not answer.";
    stale.textContent = `This page has been out of date since ${new Date().toLocaleTimeString()}. ${reason}`;
    stale.hidden = false;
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

// Fills the element with data-scan from a scan on the server, which ends when its request is aborted.
import { find } from "./dom.js";
import { streamParts } from "./parts.js";

const selector = "[data-scan]";
const focusable = "a, button, input";
let stop = new AbortController();

// A click is lost if its element is replaced while the button is down.
let isPressed = false;
for (const type of ["pointerdown", "pointerup", "pointercancel", "contextmenu", "blur"]) addEventListener(type, () => (isPressed = type === "pointerdown"));

/** Ends the running scan, and begins another. The window gets the event "scanned" after each change. */
export async function scan(address = find(selector).dataset.scan ?? "") {
  stop.abort();
  stop = new AbortController();
  const { signal } = stop;
  find("#stale").hidden = true;
  try {
    for await (const fresh of streamParts(address, signal)) {
      while (isPressed) await new Promise((resolve) => setTimeout(resolve, 100));
      if (signal.aborted) return;
      replace(find(selector), fresh);
      dispatchEvent(new Event("scanned"));
    }
  } catch (error) {
    if (signal.aborted) return;
    Object.assign(find("#stale"), { hidden: false, textContent: `This list is out of date. ${/** @type {Error} */ (error).message}` });
    cancel();
  }
}

/**
 * @param {Element} old
 * @param {Element} fresh
 */
function replace(old, fresh) {
  const focused = old.querySelector(":focus");
  old.replaceWith(fresh);
  const same = [...fresh.querySelectorAll(focusable)].find((element) => element.isEqualNode(focused));
  if (same instanceof HTMLElement) same.focus({ preventScroll: true });
}

function cancel() {
  stop.abort();
  const progress = document.querySelector("[data-running]");
  if (!progress) return;
  progress.removeAttribute("data-running");
  find("[data-status]", progress).textContent = "Stopped.";
  find("button", progress).textContent = "Start again";
}

addEventListener("click", ({ target }) => {
  if (!(target instanceof Element) || !target.matches(".scan button")) return;
  if (target.closest("[data-running]")) cancel();
  else scan();
});
addEventListener("covered", cancel);

if (document.querySelector("[data-running]")) scan();

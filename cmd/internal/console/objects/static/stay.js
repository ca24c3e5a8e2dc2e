// Keeps this document loaded while it has work to do. A browser ends the requests of a page that is left, and service workers need TLS.
// So links and forms open in a frame that covers the page, and the first one after the work replaces the document again.
//
// Each page gets a new frame. The first load of a frame adds nothing to the history, which therefore stays that of this window.

/** @type {HTMLIFrameElement | undefined} */
let shown;
/** @type {HTMLIFrameElement | undefined} */
let wanted;
let frameCount = 0;
let hasOwnHistory = false;
let isBusy = () => false;
/** @type {(page: Document) => void} */
let onPage = () => {};

/** Returns the window of the page that the user sees. @returns {Window} */
export function shownWindow() {
  return shown?.contentWindow ?? window;
}

/** Returns a frame that shows itself when it has a page. After a download it has none. @param {boolean} addsHistory */
function addFrame(addsHistory) {
  const frame = Object.assign(document.createElement("iframe"), { name: `page-${++frameCount}`, className: "loading", title: "Page" });
  wanted = frame;
  document.body.prepend(frame);
  frame.addEventListener("load", () => {
    const page = frame.contentDocument;
    if (page?.URL === "about:blank") return;
    if (frame !== wanted && frame !== shown) return frame.remove();
    if (!page) return reportFailure(frame);
    if (addsHistory && frame !== shown) history.pushState(null, "", page.URL);
    else history.replaceState(null, "", page.URL);
    hasOwnHistory = true;
    show(frame, page);
  });
  return frame;
}

/** Keeps the last page instead of the browser's error page, which has no way back. @param {HTMLIFrameElement} frame */
function reportFailure(frame) {
  if (frame === shown) return;
  frame.remove();
  const stale = (shown ? shown.contentDocument : document)?.getElementById("stale");
  if (stale) Object.assign(stale, { hidden: false, textContent: "That page cannot be opened during the upload. Try again, or open it in another tab." });
}

/**
 * @param {HTMLIFrameElement} frame
 * @param {Document} page
 */
function show(frame, page) {
  if (!shown) {
    for (const dialog of document.querySelectorAll("dialog")) dialog.close();
    for (const part of document.querySelectorAll("body > :not(iframe, #uploads)")) part.toggleAttribute("hidden", true);
    dispatchEvent(new Event("covered"));
  }
  if (shown !== frame) shown?.remove();
  shown = frame;
  frame.className = "";
  frame.title = document.title = page.title;
  frame.focus();
  const first = page.querySelector("[data-refusal], [autofocus]:not(dialog *)");
  /** @type {HTMLElement | null} */ (first)?.focus();
  directNavigation(shownWindow());
  onPage(page);
}

/** Sets the target of each link and form just before the browser follows it. @param {Window} view */
function directNavigation(view) {
  /** @param {Element} element @param {boolean} staysInConsole */
  const direct = (element, staysInConsole) => element.setAttribute("target", staysInConsole && isBusy() ? addFrame(true).name : "_top");
  view.addEventListener("click", (event) => {
    const link = /** @type {Element} */ (event.target).closest("a");
    if (!link || event.defaultPrevented || link.matches("[target=_blank], [download], [href^='#']")) return;
    // Single sign-on leads to another site, which refuses to be framed.
    direct(link, link.origin === origin && !link.closest(".signed-out form"));
  });
  view.addEventListener("submit", (event) => {
    const form = /** @type {Element} */ (event.target);
    if (!event.defaultPrevented) direct(form, form.getAttribute("action") !== "sign-out");
  });
}

/** Makes the previous page an entry of this document, so that the browser's Back does not end the work. */
export function catchBack() {
  if (hasOwnHistory || !document.referrer.startsWith(new URL(".", location.href).href)) return;
  const { href } = location;
  history.replaceState(null, "", document.referrer);
  history.pushState(null, "", href);
  hasOwnHistory = true;
}

/**
 * @param {() => boolean} condition
 * @param {(page: Document) => void} listener is called for each page in a frame
 */
export function stayWhile(condition, listener) {
  if (parent !== window) return;
  [isBusy, onPage] = [condition, listener];
  directNavigation(window);
  addEventListener("popstate", () => {
    if (!hasOwnHistory || (!shown && location.hash)) return;
    if (isBusy()) addFrame(false).src = location.href;
    else location.reload();
  });
}

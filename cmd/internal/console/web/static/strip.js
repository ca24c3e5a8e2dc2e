// Keeps the strip with the cluster's bad news current. It never leaves the page, because an upload may be running.
import { showStrip } from "./refresh.js";

const pollMillis = 10_000;
const hiddenPollMillis = 60_000;
const timeoutMillis = 15_000;

/**
 * Returns the current strip, or null if the user may no longer see one.
 * @returns {Promise<Element | null>}
 */
async function fetchStrip() {
  // With this Accept header, an ended session is an error and not a redirect.
  const response = await fetch("strip", { headers: { Accept: "application/json", "X-Refresh": "1" }, signal: AbortSignal.timeout(timeoutMillis) });
  if (response.status === 401 || response.status === 403) return null;
  if (!response.ok) return unknownStrip();
  return new DOMParser().parseFromString(await response.text(), "text/html").getElementById("strip");
}

/** @returns {Element} */
function unknownStrip() {
  const template = /** @type {HTMLTemplateElement} */ (document.getElementById("strip-unknown"));
  return document.importNode(template.content.children[0], true);
}

async function poll() {
  const fresh = await fetchStrip().catch(unknownStrip);
  showStrip(fresh ?? Object.assign(document.createElement("div"), { id: "strip", hidden: true }));
  if (fresh) setTimeout(poll, document.hidden ? hiddenPollMillis : pollMillis);
}

poll();

// Asks for the rounds of a long action. They are no navigations: each would enter the history, and a failed one would show the browser's error page.
import { find } from "./dom.js";

const form = /** @type {HTMLFormElement} */ (find("#progress"));
const stop = new AbortController();

/** Returns whether another round must follow. */
async function runRound() {
  const body = new URLSearchParams([...form.querySelectorAll("input")].map(({ name, value }) => [name, value]));
  const response = await fetch(location.href, { method: "POST", body, headers: { Accept: "application/json" }, redirect: "manual", signal: stop.signal });
  if (response.type === "opaqueredirect") { // the folder shows the result
    find("a", form).click();
    return false;
  }
  if (!response.ok) {
    const { message } = await response.json();
    showFailure(message, response.status >= 500);
    return false;
  }
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  // The buttons stay, because a click is lost if its element is replaced.
  const state = "#progress > :not(.actions)";
  const fresh = find("#progress", page).querySelectorAll(state);
  for (const old of form.querySelectorAll(state)) old.remove();
  form.prepend(...fresh);
  document.title = page.title;
  return true;
}

/**
 * @param {string} message
 * @param {boolean} canContinue
 */
function showFailure(message, canContinue) {
  find("h1", form).textContent = document.title = "Not finished";
  Object.assign(find(".alert", form), { hidden: false, innerText: message });
  find(".muted", form).hidden = true;
  find("a", form).textContent = "Back to the folder";
  find("button", form).hidden = !canContinue;
}

async function run() {
  find("a", form).textContent = "Stop";
  find("button", form).hidden = true;
  try {
    for (let hasMore = true; hasMore; ) hasMore = await runRound();
  } catch {
    if (!stop.signal.aborted) showFailure("The server does not answer. What is done so far stays done. Continue when the server is back.", true);
  }
}

find("a", form).addEventListener("click", () => stop.abort());
find("button", form).addEventListener("click", run);
addEventListener("load", run);

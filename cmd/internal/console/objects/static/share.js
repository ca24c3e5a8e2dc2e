// The dialog that a button with data-share opens. It has a link at once, and a new one after each change of the duration.
import { find } from "./dom.js";
import { parsePart, request } from "./parts.js";

const dialog = document.querySelector("#share");
let address = "";
let stop = new AbortController();

/** Completes the link to the console. Behind a proxy, only the browser is sure of its address. @param {HTMLElement} field */
function completeLink(field) {
  const { href, hostname } = new URL(field.dataset.relative ?? "", location.href);
  find("input", field).setAttribute("value", href);
  find("button", field).dataset.copy = href;
  find("small", field).hidden = !/^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
}

async function showLinks() {
  stop.abort();
  stop = new AbortController();
  const { signal } = stop;
  const [links, alert] = [find("#links"), find("#share .alert")];
  const form = new FormData(/** @type {HTMLFormElement} */ (find("#share form")));
  const lifetime = `${Number(form.get("count")) * Number(form.get("unit"))}m`;
  links.inert = true; // these have the old duration
  alert.hidden = true;
  try {
    const response = await request(address, { method: "POST", body: new URLSearchParams({ lifetime }), signal });
    links.replaceChildren(parsePart(await response.text()));
    completeLink(find("[data-relative]", links));
    links.inert = false;
  } catch (error) {
    if (signal.aborted) return;
    links.replaceChildren();
    Object.assign(alert, { hidden: false, textContent: /** @type {Error} */ (error).message });
  }
}

addEventListener("click", ({ target }) => {
  const button = target instanceof Element ? target.closest("button") : null;
  if (!button?.dataset.share || !(dialog instanceof HTMLDialogElement)) return;
  address = button.dataset.share;
  find("h2", dialog).textContent = button.ariaLabel;
  find("#links").replaceChildren();
  dialog.showModal();
  showLinks();
});
dialog?.addEventListener("input", showLinks);
dialog?.addEventListener("submit", (event) => event.preventDefault());

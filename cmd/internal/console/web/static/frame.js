// Behaviour that pages ask for with data attributes.
import { localizeTimes, refreshPeriodically } from "./refresh.js";

const noticeMillis = 8000;
const notice = /** @type {HTMLElement} */ (document.getElementById("notice"));

/** @param {string} text */
function notify(text) {
  const line = Object.assign(document.createElement("p"), { textContent: text });
  notice.replaceChildren(line);
  setTimeout(() => line.remove(), noticeMillis);
}

/** @param {HTMLElement} button */
async function copy(button) {
  const value = button.dataset.copy ?? "";
  try {
    await navigator.clipboard.writeText(value);
  } catch {
    // Pages without TLS have no clipboard API.
    const field = Object.assign(document.createElement("textarea"), { value, className: "sr-only" });
    button.after(field);
    field.select();
    const isCopied = document.execCommand("copy");
    field.remove();
    button.focus();
    if (!isCopied) return notify("The browser does not allow copying. Select the text instead.");
  }
  notify("Copied.");
}

document.addEventListener("click", ({ target }) => {
  const button = target instanceof Element ? target.closest("button") : null;
  if (!button) return;
  const dialog = button.dataset.open && document.getElementById(button.dataset.open);
  if (dialog instanceof HTMLDialogElement) dialog.showModal();
  if ("close" in button.dataset) button.closest("dialog")?.close();
  if ("copy" in button.dataset) copy(button);
});

document.addEventListener("change", ({ target }) => {
  const isField = target instanceof HTMLSelectElement || target instanceof HTMLInputElement;
  if (isField && "submit" in target.dataset) target.form?.requestSubmit();
});

// A double click must not create two keys. The form recovers, because the user can stop the request or come back.
addEventListener("submit", (event) => {
  const form = /** @type {HTMLFormElement} */ (event.target);
  if (event.defaultPrevented || form.getAttribute("method") !== "post" || event.submitter?.hasAttribute("data-download")) return;
  if (form.ariaBusy) return event.preventDefault();
  form.ariaBusy = "true";
  setTimeout(() => (form.ariaBusy = null), 5000);
});

const refusal = document.querySelector("[data-refusal]");
if (refusal instanceof HTMLElement) {
  refusal.closest("details")?.setAttribute("open", "");
  refusal.closest("dialog")?.showModal();
  refusal.focus();
}
if (notice.textContent) notify(notice.textContent);
localizeTimes(document);
refreshPeriodically();

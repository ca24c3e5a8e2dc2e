// The list of a folder: selecting, searching while the user types, and the sizes of subfolders.
import { find } from "./dom.js";
import { streamParts } from "./parts.js";
import { lastPlace, rememberPlace } from "./place.js";
import { scan } from "./scan.js";

const typingMillis = 150;

const query = () => find("#listing").dataset.place ?? "";
const boxes = () => [...(document.querySelector("#listing tbody")?.querySelectorAll("input") ?? [])];

const last = lastPlace();
const returned = last?.query === query() ? last : null;
// A notice means that the action on the selection is done. Only the rows that are shown are ever submitted.
const selected = new Set(find("#notice").textContent ? [] : returned?.selected);
/** The box from which a click with Shift selects. */
let anchor = "";

function showSelection() {
  const all = document.getElementById("all");
  if (!(all instanceof HTMLInputElement)) return;
  for (const box of boxes()) box.checked = selected.has(box.value);
  const count = boxes().filter((box) => box.checked).length;
  all.checked = count === boxes().length;
  all.indeterminate = count > 0 && !all.checked;
  find("#selected").textContent = `${count} selected`;
  document.getElementById("rename")?.toggleAttribute("hidden", count !== 1);
}

/**
 * @param {HTMLInputElement} clicked
 * @param {boolean} isRange
 */
function select(clicked, isRange) {
  const values = boxes().map((box) => box.value);
  const to = values.indexOf(clicked.value);
  const from = isRange && values.includes(anchor) ? values.indexOf(anchor) : to;
  const range = clicked.id === "all" ? values : values.slice(Math.min(from, to), Math.max(from, to) + 1);
  for (const value of range) {
    if (clicked.checked) selected.add(value);
    else selected.delete(value);
  }
  anchor = clicked.value;
  showSelection();
}

/** @type {Map<HTMLElement, AbortController>} */
const measuring = new Map();
/** Folders are measured one at a time, because a browser has only six connections to a host. */
let lastMeasurement = Promise.resolve();

/** Shows the size of a folder in its button, or stops doing so. @param {HTMLElement} button */
function toggleSize(button) {
  measuring.get(button)?.abort();
  const wasMeasuring = measuring.delete(button);
  button.textContent = wasMeasuring ? "Show size" : "Counting. Stop";
  if (wasMeasuring) return;
  const stop = new AbortController();
  measuring.set(button, stop);
  lastMeasurement = lastMeasurement.then(() => measure(button, stop));
}

/**
 * @param {HTMLElement} button
 * @param {AbortController} stop
 */
async function measure(button, stop) {
  try {
    for await (const { textContent, title } of streamParts(button.dataset.size ?? "", stop.signal)) {
      Object.assign(button, { textContent, title });
      if (!button.offsetParent) stop.abort(); // the list was replaced or covered
    }
  } catch (error) {
    if (stop.signal.aborted) return;
    Object.assign(button, { textContent: "Failed. Try again", title: /** @type {Error} */ (error).message });
  }
  measuring.delete(button);
}

addEventListener("click", ({ target, shiftKey }) => {
  if (!(target instanceof Element) || !target.closest("#listing")) return;
  if (target instanceof HTMLInputElement) select(target, shiftKey);
  if (target instanceof HTMLElement && target.dataset.size) toggleSize(target);
  rememberPlace({ query: query(), selected: [...selected], scroll: target.closest("footer") ? 0 : scrollY, opened: target.closest("a")?.search });
});

// Enter on a checkbox would press the first button of the form.
addEventListener("keydown", (event) => {
  if (event.key === "Enter" && event.target instanceof Element && event.target.matches("#listing input")) event.preventDefault();
});

/** @param {string} text */
function search(text) {
  const wanted = new URLSearchParams(query());
  wanted.set("search", text);
  wanted.delete("after");
  wanted.delete("until");
  parent.history.replaceState(null, "", `objects?${wanted}`);
  scan(`objects-scan?${wanted}`);
}

const field = /** @type {HTMLInputElement} */ (find("#search [type=search]"));
let typing = 0;
field.addEventListener("input", () => {
  clearTimeout(typing);
  // A path names another folder, to which Enter leads.
  if (!field.value.includes("/")) typing = window.setTimeout(() => search(field.value), typingMillis);
});
for (const type of ["submit", "covered"]) addEventListener(type, () => clearTimeout(typing));

addEventListener("uploaded", () => scan());
addEventListener("scanned", showSelection);
addEventListener("pageshow", showSelection);
if (returned) {
  rememberPlace({ ...returned, selected: [...selected], scroll: 0 });
  if (returned.scroll > 0 && !document.querySelector("[data-refusal]")) scrollTo(0, returned.scroll);
}

// The list of a folder: selecting, searching while the user types, and the sizes of subfolders.
import { find } from "./dom.js";
import { streamParts } from "./parts.js";
import { lastPlace, rememberPlace } from "./place.js";
import { scan } from "./scan.js";

const typingMillis = 150;

const query = () => find("#listing").dataset.place ?? "";
const boxes = () => [...(document.querySelector("#listing tbody")?.querySelectorAll("input") ?? [])];

/** @param {HTMLInputElement} box */
const fieldOf = (box) => `${box.name}=${box.value}`;

/** Names a list, whatever its order and page. @param {string} place */
function listOf(place) {
  const list = new URLSearchParams(place);
  for (const name of ["sort", "after", "until"]) list.delete(name);
  return `${list}`;
}

const last = lastPlace();
const returned = last?.query === query() ? last : null;
/** The list that the selection belongs to. Another search ends it, so that no action reaches a name that the search excludes. */
let list = listOf(query());
// A notice means that the action on the selection is done.
const selected = new Set(last && listOf(last.query) === list && !find("#notice").textContent ? last.selected : []);
/** The box from which a click with Shift selects. */
let anchor = "";

function showSelection() {
  if (list !== listOf(query())) selected.clear();
  list = listOf(query());
  const elsewhere = new Set(selected);
  for (const box of boxes()) box.checked = elsewhere.delete(fieldOf(box));
  find("#elsewhere").replaceChildren(...[...elsewhere].map((field) => {
    const [name, value] = field.split("=");
    return Object.assign(document.createElement("input"), { type: "checkbox", checked: true, name, value });
  }));
  const others = elsewhere.size > 0 ? `, ${elsewhere.size.toLocaleString("en")} not on this page` : "";
  find("#selected").textContent = `${selected.size.toLocaleString("en")} selected${others}`;
  document.getElementById("rename")?.toggleAttribute("hidden", selected.size !== 1);
  const all = document.getElementById("all");
  if (!(all instanceof HTMLInputElement)) return;
  const count = selected.size - elsewhere.size;
  all.checked = count === boxes().length;
  all.indeterminate = count > 0 && !all.checked;
}

/** @param {HTMLElement} button */
async function selectAllPages(button) {
  const asked = list;
  button.textContent = "Looking…";
  find("#stale").hidden = true;
  try {
    const response = await fetch(`objects-all${query()}`, { headers: { Accept: "application/json" } });
    const answer = await response.json();
    if (!response.ok) throw new Error(answer.message);
    if (asked === list) for (const field of answer) selected.add(field);
  } catch (error) {
    Object.assign(find("#stale"), { hidden: false, textContent: /** @type {Error} */ (error).message }).scrollIntoView();
  }
  button.textContent = "Select all pages";
  showSelection();
}

/**
 * @param {HTMLInputElement} clicked
 * @param {boolean} isRange
 */
function select(clicked, isRange) {
  const values = boxes().map(fieldOf);
  const to = values.indexOf(fieldOf(clicked));
  const from = isRange && values.includes(anchor) ? values.indexOf(anchor) : to;
  const range = clicked.id === "all" ? values : values.slice(Math.min(from, to), Math.max(from, to) + 1);
  for (const value of range) {
    if (clicked.checked) selected.add(value);
    else selected.delete(value);
  }
  anchor = fieldOf(clicked);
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
  if (target instanceof HTMLElement && target.id === "all-pages") selectAllPages(target);
  if (target.id === "none") {
    selected.clear();
    showSelection();
  }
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
if (last && listOf(last.query) === list) rememberPlace({ ...last, selected: [...selected], scroll: 0 });
if (returned?.scroll && !document.querySelector("[data-refusal]")) scrollTo(0, returned.scroll);

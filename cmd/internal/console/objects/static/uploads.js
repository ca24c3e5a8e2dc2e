// The queue of uploads, and the panel that shows it.
import { refresh } from "../../web/static/refresh.js";
import { find } from "./dom.js";
import { maxRequests, Refusal, Transfer } from "./transfer.js";

/**
 * @typedef {"waiting" | "running" | "done" | "failed" | "exists" | "unreadable" | "cancelled"} State
 * @typedef {{path: string, transfer: Transfer, state: State, error?: string, stop?: AbortController}} Item
 */

const maxRows = 50;
const paintMillis = 200;

/** The states in which each button applies. @type {Record<string, State[]>} */
const buttons = { retry: ["failed"], replace: ["exists"], cancel: ["waiting", "running", "failed", "exists", "unreadable"] };

/** @type {Partial<Record<State, string>>} */
const notes = {
  waiting: "Waiting",
  exists: "An object has this name. Replacing it loses its content, unless the bucket keeps versions.",
  unreadable: "The browser cannot read this.",
};

const panel = find("#uploads");
const folder = new URLSearchParams(panel.dataset.folder);
/** @type {Item[]} */
let items = [];
/** No item before this index waits. */
let cursor = 0;
let running = 0;
let isPaintDue = false;
/** @type {Map<Item, HTMLElement>} */
const rows = new Map();

/**
 * @param {string} path within the folder of the page
 * @param {Blob | null} file null if it cannot be read
 */
export function enqueue(path, file) {
  const transfer = new Transfer(folder.get("bucket") ?? "", (folder.get("prefix") ?? "") + path, file ?? new Blob());
  items.push({ path, transfer, state: file ? "waiting" : "unreadable" });
  advance();
}

function advance() {
  for (; running < maxRequests && cursor < items.length; cursor++) {
    if (items[cursor].state === "waiting") run(items[cursor]);
  }
  if (!isPaintDue) setTimeout(paint, paintMillis);
  isPaintDue = true;
}

/** @param {Item} item */
async function run(item) {
  running++;
  item.state = "running";
  item.stop = new AbortController();
  try {
    await item.transfer.run(item.stop.signal);
    item.state = "done";
  } catch (error) {
    item.error = /** @type {Error} */ (error).message;
    if (item.stop.signal.aborted) item.state = "cancelled";
    else item.state = error instanceof Refusal && error.status === 412 ? "exists" : "failed";
  }
  running--;
  advance();
}

/**
 * @param {string} button
 * @param {Item} item
 */
function apply(button, item) {
  if (!buttons[button]?.includes(item.state)) return;
  if (item.state === "running") return item.stop?.abort();
  if (button === "cancel") item.transfer.discard();
  if (button === "replace") item.transfer.mayReplace = true;
  item.state = button === "cancel" ? "cancelled" : "waiting";
}

panel.addEventListener("click", ({ target }) => {
  const button = target instanceof Element ? target.closest("button") : null;
  if (!button) return;
  const row = button.closest("li");
  for (const item of items) if (!row || rows.get(item) === row) apply(button.value, item);
  if (button.value === "close") items = items.filter(isOpen);
  cursor = 0;
  advance();
});

addEventListener("beforeunload", (event) => running > 0 && event.preventDefault());
addEventListener("pagehide", () => {
  for (const item of items.filter(isOpen)) {
    apply("cancel", item);
    item.transfer.discard();
  }
});

/** @param {Item} item */
function isOpen(item) {
  return buttons.cancel.includes(item.state);
}

/** @param {number} bytes */
function size(bytes) {
  const power = Math.floor(Math.log2(Math.max(bytes, 1)) / 10);
  return power === 0 ? `${bytes} B` : `${(bytes / 1024 ** power).toFixed(1)} ${"KMGTP"[power - 1]}iB`;
}

/**
 * Shows the progress and the buttons for some items.
 * @param {HTMLElement} element
 * @param {Item[]} shown
 * @param {string} [note] replaces the progress
 */
function paintProgress(element, shown, note) {
  const max = shown.reduce((sum, { transfer }) => sum + transfer.file.size, 0);
  const value = shown.reduce((sum, { transfer, state }) => sum + (state === "done" ? transfer.file.size : transfer.sent), 0);
  Object.assign(find("progress", element), { max: max || 1, value, hidden: !shown.some((item) => item.state === "running") });
  find("small", element).textContent = note ?? `${size(value)} of ${size(max)}`;
  for (const button of element.querySelectorAll("button")) {
    button.hidden = button.value === "close" ? shown.some(isOpen) : !shown.some((item) => buttons[button.value].includes(item.state));
  }
}

function paintRows() {
  const shown = items.filter(isOpen).slice(0, maxRows);
  for (const [item, row] of rows) {
    if (shown.includes(item)) continue;
    row.remove();
    rows.delete(item);
  }
  const { content } = /** @type {HTMLTemplateElement} */ (find("template", panel));
  for (const item of shown) {
    const row = rows.get(item) ?? find("ul", panel).appendChild(find("li", document.importNode(content, true)));
    rows.set(item, row);
    row.className = item.state;
    find("span", row).textContent = item.path;
    paintProgress(row, [item], item.state === "failed" ? item.error : notes[item.state]);
  }
}

function paint() {
  isPaintDue = false;
  const done = items.filter((item) => item.state === "done").length;
  const total = `${items.length.toLocaleString()} ${items.length === 1 ? "file" : "files"}`;
  const title = running > 0 ? `Uploading ${total}` : `Uploaded ${done < items.length ? `${done.toLocaleString()} of ` : ""}${total}`;
  const heading = find("h2", panel);
  if (heading.textContent !== title) heading.textContent = title; // screen readers announce each change
  paintProgress(find("header", panel), items.filter((item) => item.state !== "cancelled"));
  paintRows();
  const wasHidden = panel.hidden;
  panel.hidden = items.length === 0;
  if (wasHidden) panel.scrollIntoView({ block: "nearest" });
  if (running > 0) advance();
  else if (done > 0) refresh("#listing");
}

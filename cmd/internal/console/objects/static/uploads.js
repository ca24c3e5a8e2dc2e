// The queue of uploads, and the panel that shows it. A page in the frame of stay.js passes its files to the queue of the top window.
import { find } from "./dom.js";
import { catchBack, shownWindow, stayWhile } from "./stay.js";
import { maxRequests, Refusal, Transfer } from "./transfer.js";

/**
 * @typedef {"waiting" | "running" | "done" | "failed" | "revoked" | "exists" | "unreadable" | "cancelled"} State
 * @typedef {{path: string, transfer: Transfer, versioning: string, state: State, error?: string, stop?: AbortController}} Item
 * @typedef {{bucket: string, prefix: string, versioning: string, path: string, file: Blob | null, chosen: number}} Upload
 */

const maxRows = 50;
const paintMillis = 200;
/** The rate is the average over this time. */
const rateMillis = 10_000;

/** The states in which each button applies. @type {Record<string, State[]>} */
const buttons = { retry: ["failed"], replace: ["exists"], cancel: ["waiting", "running", "failed", "revoked", "exists", "unreadable"] };

/** @type {Partial<Record<State, string>>} */
const notes = {
  waiting: "Waiting",
  revoked: "You are signed out: your key was revoked, or your sign-in has ended. Sign in to go on.",
  unreadable: "The browser cannot read this.",
};

/** What replacing an object does, by the versioning of its bucket. @type {Record<string, string>} */
const replacing = {
  "": "Replacing it loses its content.",
  Enabled: "Replacing it keeps its content as an old version.",
  Suspended: "Versioning is suspended, so replacing it can lose its content.",
  unknown: "Replacing it loses its content, unless the bucket keeps versions.",
};

const panel = document.body.appendChild(find("#uploads"));
new ResizeObserver(() => document.body.style.setProperty("--uploads-height", `${panel.offsetHeight}px`)).observe(panel);
const folder = new URLSearchParams(panel.dataset.folder);
/** @type {Item[]} */
let items = [];
/** No item before this index waits. */
let cursor = 0;
let running = 0;
let isPaintDue = false;
let lastChosen = 0;
/** @type {Map<Item, HTMLElement>} */
const rows = new Map();
/** @type {{time: number, sent: number}[]} */
let samples = [];

/**
 * @param {string} path within the folder of the page
 * @param {Blob | null} file null if it cannot be read
 * @param {number} chosen when the user chose it. Files of one choice count together, however slowly their folder is read.
 */
export function enqueue(path, file, chosen) {
  /** @type {Upload} */
  const detail = { bucket: folder.get("bucket") ?? "", prefix: folder.get("prefix") ?? "", versioning: panel.dataset.versioning ?? "", path, file, chosen };
  parent.dispatchEvent(new CustomEvent("upload", { detail }));
}

addEventListener("upload", (event) => {
  // The clone belongs to this window, and so outlives the page that chose the file.
  const { bucket, prefix, versioning, path, file, chosen } = structuredClone(/** @type {CustomEvent<Upload>} */ (event).detail);
  if (chosen !== lastChosen && running === 0 && !isPaintDue) { // a new batch does not count the files of finished ones
    items = items.filter(isOpen);
    cursor = 0;
  }
  lastChosen = chosen;
  items.push({ path, versioning, transfer: new Transfer(bucket, prefix + path, file ?? new Blob()), state: file ? "waiting" : "unreadable" });
  advance();
});

stayWhile(() => items.some(isOpen), (page) => {
  const paused = items.filter((item) => item.state === "revoked");
  if (paused.length === 0 || !page.querySelector("body.app")) return;
  for (const item of paused) item.state = "waiting";
  cursor = 0;
  advance();
});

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
    item.state = item.stop.signal.aborted ? "cancelled" : await stateAfter(error);
  }
  running--;
  advance();
}

/**
 * @param {unknown} error
 * @returns {Promise<State>}
 */
async function stateAfter(error) {
  let status = error instanceof Refusal ? error.status : 0;
  if (status === 0) { // the server reads no body from a stranger, and the browser then sees only a broken connection
    const options = { headers: { Accept: "application/json" }, signal: AbortSignal.timeout(5000) };
    status = await fetch("object", options).then((response) => response.status, () => 0);
  }
  if (status === 401) return "revoked";
  return status === 412 ? "exists" : "failed";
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

/** @param {Item} item */
function isActive({ state }) {
  return state === "waiting" || state === "running";
}

/** @param {number} count */
function files(count) {
  return `${count.toLocaleString()} ${count === 1 ? "file" : "files"}`;
}

/** @param {number} bytes */
function size(bytes) {
  const power = Math.floor(Math.log2(Math.max(bytes, 1)) / 10);
  return power === 0 ? `${bytes} B` : `${(bytes / 1024 ** power).toFixed(1)} ${"KMGTP"[power - 1]}iB`;
}

/** @param {number} seconds */
function duration(seconds) {
  if (seconds < 90) return `${Math.ceil(seconds)} s`;
  return seconds < 90 * 60 ? `${Math.round(seconds / 60)} min` : `${(seconds / 3600).toFixed(1)} h`;
}

/** Takes a sample, and returns the rate with the time left. */
function measurePace() {
  const now = { time: performance.now(), sent: items.reduce((sum, { transfer }) => sum + transfer.sent, 0) };
  samples = [...samples.filter(({ time, sent }) => now.time - time < rateMillis && sent <= now.sent), now];
  const seconds = (now.time - samples[0].time) / 1000;
  if (seconds < 0.5) return "";
  const rate = Math.round((now.sent - samples[0].sent) / seconds);
  const left = items.filter(isActive).reduce((sum, { transfer }) => sum + transfer.file.size - transfer.sent, 0);
  return rate > 0 && left > 0 ? ` · ${size(rate)}/s · ${duration(left / rate)} left` : " · waiting for the server";
}

/** @param {Item} item */
function noteOf({ state, error, versioning }) {
  if (state === "exists") return `An object has this name. ${replacing[versioning]}`;
  return state === "failed" ? error : notes[state];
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
    paintProgress(row, [item], noteOf(item));
  }
}

function paint() {
  isPaintDue = false;
  const done = items.filter((item) => item.state === "done").length;
  const result = `Uploaded ${done < items.length ? `${done.toLocaleString()} of ` : ""}${files(items.length)}`;
  const title = running > 0 ? `Uploading ${files(items.filter(isActive).length)}` : result;
  const heading = find("h2", panel);
  if (heading.textContent !== title) heading.textContent = title; // screen readers announce each change
  paintProgress(find("header", panel), items.filter((item) => item.state !== "cancelled"));
  paintRows();
  find("a", panel).hidden = !items.some((item) => item.state === "revoked");
  panel.hidden = items.length === 0;
  if (running > 0) {
    find("small", panel).append(`${measurePace()}. You can browse meanwhile, but keep this tab open.`);
    catchBack();
    return advance();
  }
  samples = [];
  if (done > 0) shownWindow().dispatchEvent(new Event("uploaded"));
}

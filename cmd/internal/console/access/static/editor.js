// The policy editor. The server checks the text, with the parser that will store it.

/** @typedef {{line: number, message: string, isError: boolean}} Finding */

const checkDelayMillis = 300;
const minRows = 14;

const text = /** @type {HTMLTextAreaElement} */ (document.getElementById("document"));
const lines = /** @type {HTMLElement} */ (document.getElementById("lines"));
const report = /** @type {HTMLElement} */ (document.getElementById("findings"));
let pending = new AbortController();

/** @param {Finding} finding */
const toneOf = (finding) => (finding.isError ? "bad" : "warn");

/** @param {Finding[]} findings */
function drawLines(findings) {
  const rows = text.value.split("\n").map(() => document.createElement("div"));
  for (const finding of findings) rows[finding.line - 1]?.classList.add(toneOf(finding));
  lines.replaceChildren(...rows);
  text.rows = Math.max(minRows, rows.length + 1);
  text.scrollTop = 0;
}

/** @param {number} line */
function selectLine(line) {
  const upToLine = text.value.split("\n").slice(0, line);
  const end = upToLine.join("\n").length;
  text.focus();
  text.setSelectionRange(end - (upToLine.at(-1) ?? "").trimStart().length, end);
  lines.children[line - 1]?.scrollIntoView({ block: "center" });
}

/**
 * @param {string} tone
 * @param {string} message
 * @param {number} line
 */
function note(tone, message, line = 0) {
  const p = Object.assign(document.createElement("p"), { className: `alert ${tone}` });
  if (line > 0) {
    const button = Object.assign(document.createElement("button"), { type: "button", className: "small", textContent: `Line ${line}` });
    button.addEventListener("click", () => selectLine(line));
    p.append(button);
  }
  p.append(Object.assign(document.createElement("span"), { textContent: message }));
  return p;
}

/** @param {AbortSignal} signal */
async function check(signal) {
  try {
    const body = new URLSearchParams({ document: text.value });
    const response = await fetch(text.dataset.check ?? "", { method: "POST", headers: { Accept: "application/json" }, body, signal });
    if (!response.ok) throw new Error((await response.json()).message);
    /** @type {Finding[]} */
    const findings = await response.json();
    drawLines(findings);
    report.replaceChildren(...findings.map((f) => note(toneOf(f), f.message, f.line)));
    if (findings.length === 0) report.append(note("ok", "No mistakes found."));
  } catch (error) {
    if (!signal.aborted) report.replaceChildren(note("warn", `The policy cannot be checked. ${error instanceof Error ? error.message : ""}`));
  }
}

function changed() {
  pending.abort();
  pending = new AbortController();
  drawLines([]);
  if (text.readOnly || !text.value.trim()) report.replaceChildren();
  else setTimeout(check, checkDelayMillis, pending.signal);
}

/**
 * Replaces the selection. Unlike an assignment, this can be undone.
 * @param {string} replacement
 */
function insert(replacement) {
  text.focus();
  document.execCommand("insertText", false, replacement);
}

text.addEventListener("input", changed);
// Enter keeps the indentation. Tab is left alone, so that the keyboard can leave the editor.
text.addEventListener("keydown", (event) => {
  if (event.key !== "Enter" || event.isComposing) return;
  event.preventDefault();
  const line = text.value.slice(0, text.selectionStart).split("\n").at(-1) ?? "";
  insert(`\n${line.slice(0, line.length - line.trimStart().length)}`);
});
for (const button of document.querySelectorAll("[data-example]")) {
  button.addEventListener("click", () => {
    text.select();
    insert(button.getAttribute("data-example") ?? "");
  });
}
changed();

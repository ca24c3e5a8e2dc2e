// Shows the stream of a bucket's changes, the newest first, and connects again when it ends.

const maxRows = 200;
const retryMillis = 2000;
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });

/** @param {string} id */
const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
const changes = element("changes");
const template = /** @type {HTMLTemplateElement} */ (element("row"));
let hasConnected = false;

function showState(text = "", tone = "") {
  element("light").className = `dot ${tone}`;
  // A screen reader announces each assignment.
  if (element("state").textContent !== text) element("state").textContent = text;
}

/** @param {{time: string, event: string, key: string, size: string, user: string}} change */
function showChange(change) {
  const row = /** @type {DocumentFragment} */ (template.content.cloneNode(true));
  const texts = [clock.format(new Date(change.time)), change.event.replace(/^s3:/, ""), change.key, change.size, change.user];
  row.querySelectorAll("td").forEach((cell, i) => (cell.textContent = texts[i]));
  changes.prepend(row);
  if (changes.children.length > maxRows) changes.lastElementChild?.remove();
}

async function follow() {
  // The header asks for errors as JSON.
  const response = await fetch(String(changes.dataset.stream), { method: "POST", headers: { Accept: "application/json" } });
  if (response.status === 401) return location.reload();
  if (!response.ok || !response.body) return showState((await response.json()).message, "bad");
  showState(`Watching. The page keeps the last ${maxRows} changes.`, "ok");
  element("gap").hidden = !hasConnected;
  hasConnected = true;
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines.filter(Boolean).slice(-maxRows)) showChange(JSON.parse(line));
  }
  showState("Connecting…");
}

async function watch() {
  await follow().catch(() => showState("The server does not answer. Trying again…", "bad"));
  setTimeout(watch, retryMillis);
}

await watch();

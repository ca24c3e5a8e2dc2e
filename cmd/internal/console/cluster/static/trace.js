// Polls for requests until the user pauses. The gateways stop tracing soon after the last poll.

const pollMillis = 1000;
const timeoutMillis = 30_000;
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });

/** @param {string} id */
const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));
const requests = element("requests");
let isPaused = false;
let skipped = 0;

function showState(text = "", tone = "") {
  element("light").className = `dot ${tone}`;
  // A screen reader announces each assignment.
  if (element("state").textContent !== text) element("state").textContent = text;
}

/** @param {HTMLTableElement} batch */
function showBatch(batch) {
  for (const time of batch.querySelectorAll("time")) time.textContent = clock.format(new Date(time.dateTime));
  requests.prepend(...batch.rows);
  while (requests.children.length > Number(requests.dataset.limit)) requests.lastElementChild?.remove();
  skipped += Number(batch.dataset.skipped);
  if (skipped > 0) element("skipped").textContent = `${skipped.toLocaleString()} came too fast to show.`;
  if (!isPaused) showState(batch.dataset.state, batch.dataset.tone);
}

async function poll() {
  // The header asks for errors as JSON.
  const options = { method: "POST", headers: { Accept: "application/json" }, signal: AbortSignal.timeout(timeoutMillis) };
  const response = await fetch(String(requests.dataset.poll), options);
  if (response.status === 401) return location.reload();
  if (!response.ok) return showState((await response.json()).message, "bad");
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  showBatch(/** @type {HTMLTableElement} */ (page.querySelector("table")));
}

async function watch() {
  if (!isPaused) await poll().catch(() => showState("The server does not answer. Trying again…", "bad"));
  setTimeout(watch, pollMillis);
}

element("pause").addEventListener("click", () => {
  isPaused = !isPaused;
  element("pause").textContent = isPaused ? "Resume" : "Pause";
  showState(isPaused ? "Paused." : "Connecting…");
});
await watch();

// Reloads an error page once its address works again. A plain reload would end on the browser's own error page while the server restarts.

const pauseMillis = 3000;
const timeoutMillis = 70_000;

async function retry() {
  const options = { headers: { "X-Refresh": "1" }, signal: AbortSignal.timeout(timeoutMillis) };
  const response = document.hidden ? null : await fetch(location.href, options).catch(() => null);
  response?.body?.cancel();
  if (response && response.status < 500) location.reload();
  else setTimeout(retry, pauseMillis);
}

setTimeout(retry, pauseMillis);

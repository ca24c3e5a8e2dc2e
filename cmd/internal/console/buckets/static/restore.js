// The server does not know the browser's time zone, so the calendar writes the moment in UTC.
const calendar = document.getElementById("calendar");
const moment = document.getElementById("moment");
if (calendar instanceof HTMLInputElement && moment instanceof HTMLInputElement) {
  calendar.addEventListener("input", () => {
    const date = new Date(calendar.value);
    if (!Number.isNaN(date.getTime())) moment.value = date.toISOString().replace(".000", "");
  });
  moment.addEventListener("input", () => (calendar.value = ""));
}

// Each request does a few seconds of a restore.
const next = document.getElementById("next-step");
if (next instanceof HTMLFormElement) next.requestSubmit();

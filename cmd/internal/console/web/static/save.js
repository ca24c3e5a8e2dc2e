// Saves a button's text as a file. A link to a data: URL would leave the text, which is secret, in the list of downloads.
document.addEventListener("click", ({ target }) => {
  const button = target instanceof Element ? target.closest("button") : null;
  if (!button?.dataset.save) return;
  const href = URL.createObjectURL(new Blob([button.dataset.save], { type: "application/octet-stream" }));
  Object.assign(document.createElement("a"), { href, download: button.dataset.name }).click();
});

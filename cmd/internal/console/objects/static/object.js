// The editors for tags and metadata, and previews that fail.
import { find } from "./dom.js";

// An editor always ends with an empty row.
for (const editor of document.querySelectorAll(".pairs")) {
  const emptyRow = find(".pair:last-child", editor).cloneNode(true);
  editor.addEventListener("input", ({ target }) => {
    if (target instanceof Element && target.closest(".pair:last-child")) editor.append(emptyRow.cloneNode(true));
  });
  editor.addEventListener("click", ({ target }) => {
    const row = target instanceof Element ? target.closest("button")?.parentElement : null;
    row?.nextElementSibling?.querySelector("input")?.focus();
    row?.remove();
  });
}

const media = document.querySelector(".preview > :is(img, video, audio, iframe)");

function dropPreview() {
  media?.remove();
  find(".preview .empty").hidden = false;
}

media?.addEventListener("error", dropPreview);
if (media instanceof HTMLImageElement && media.complete && media.naturalWidth === 0) media.decode().catch(dropPreview);
if (media instanceof HTMLMediaElement && media.error) dropPreview();
if (media instanceof HTMLIFrameElement) {
  // A browser without a viewer would download the file.
  if (navigator.pdfViewerEnabled) media.src = media.dataset.src ?? "";
  else dropPreview();
}

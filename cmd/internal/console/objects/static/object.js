// The editors for tags and metadata, and previews that fail.
import { find } from "./dom.js";
import { lastPlace, rememberPlace } from "./place.js";
import "./share.js";

// The ways back to the folder lead to the page and the search from which the object was opened.
const place = lastPlace();
const [list, own] = [new URLSearchParams(place?.query), new URLSearchParams(location.search)];
// A step can fail, and the user may then open an object elsewhere.
const isStep = place?.opened === "step" && list.get("bucket") === own.get("bucket") && own.get("key")?.startsWith(list.get("prefix") ?? "");
if (place && (place.opened === location.search || isStep)) {
  rememberPlace({ ...place, opened: location.search });
  for (const link of /** @type {NodeListOf<HTMLAnchorElement>} */ (document.querySelectorAll(".steps a"))) {
    link.search = `${place.query}&${new URLSearchParams({ key: own.get("key") ?? "" })}`;
    link.addEventListener("click", () => rememberPlace({ ...place, opened: "step" }));
  }
  for (const element of document.querySelectorAll("[data-return]")) {
    const attribute = element.getAttribute("data-return") ?? "";
    const [page] = (element.getAttribute(attribute) ?? "").split("?");
    // After a search in subfolders, the breadcrumb names another folder than that of the search.
    if (attribute !== "href" || !list.has("below")) element.setAttribute(attribute, page + place.query);
  }
}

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

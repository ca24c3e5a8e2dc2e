// A folder's page. This file has the choosing and dropping of files.
import { find } from "./dom.js";
import "./listing.js";
import "./share.js";
import { enqueue } from "./uploads.js";

const picker = Object.assign(document.createElement("input"), { type: "file", multiple: true });
picker.addEventListener("change", ({ timeStamp }) => {
  for (const file of picker.files ?? []) enqueue(file.webkitRelativePath || file.name, file, timeStamp);
  picker.value = "";
});
for (const button of document.querySelectorAll("[data-pick]")) {
  button.addEventListener("click", () => {
    picker.webkitdirectory = button.getAttribute("data-pick") === "folder";
    picker.click();
  });
}

/**
 * @param {FileSystemEntry} entry
 * @param {number} chosen
 */
async function enqueueTree(entry, chosen) {
  const path = entry.fullPath.slice(1);
  try {
    if (entry.isFile) return enqueue(path, await new Promise((resolve, reject) => /** @type {FileSystemFileEntry} */ (entry).file(resolve, reject)), chosen);
    const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
    for (let isEmpty = true; ; isEmpty = false) {
      /** @type {FileSystemEntry[]} */
      const batch = await new Promise((resolve, reject) => reader.readEntries(resolve, reject));
      if (batch.length === 0) return isEmpty ? enqueue(`${path}/`, new Blob(), chosen) : undefined;
      for (const child of batch) await enqueueTree(child, chosen);
    }
  } catch {
    enqueue(path, null, chosen);
  }
}

const overlay = find("#drop");
for (const type of /** @type {const} */ (["dragenter", "dragover"])) {
  addEventListener(type, (event) => {
    if (!event.dataTransfer?.types.includes("Files")) return;
    event.preventDefault();
    overlay.hidden = false;
  });
}
addEventListener("dragleave", ({ relatedTarget }) => (overlay.hidden ||= !relatedTarget));
addEventListener("drop", async (event) => {
  if (!event.dataTransfer?.types.includes("Files")) return;
  event.preventDefault();
  overlay.hidden = true;
  const trees = [];
  for (const item of event.dataTransfer.items) {
    const [entry, file] = [item.webkitGetAsEntry(), item.getAsFile()];
    if (entry?.isDirectory) trees.push(enqueueTree(entry, event.timeStamp));
    else if (file) enqueue(file.name, file, event.timeStamp);
  }
  // Only this page can read the folders, so the user must not leave it yet.
  document.body.inert = trees.length > 0;
  await Promise.all(trees);
  document.body.inert = false;
});

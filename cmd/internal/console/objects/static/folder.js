// Selecting entries, and choosing or dropping files.
import { find } from "./dom.js";
import { enqueue } from "./uploads.js";

/** @param {Event} event */
function updateSelection({ target }) {
  const all = document.getElementById("all");
  if (!(all instanceof HTMLInputElement)) return;
  const boxes = [...find("#listing tbody").querySelectorAll("input")];
  if (target === all) for (const box of boxes) box.checked = all.checked;
  const count = boxes.filter((box) => box.checked).length;
  all.checked = count === boxes.length;
  all.indeterminate = count > 0 && !all.checked;
  find("#selected").textContent = `${count} selected`;
}
addEventListener("change", updateSelection);
addEventListener("pageshow", updateSelection);

// Enter on a checkbox would press the first button of the form.
addEventListener("keydown", (event) => {
  if (event.key === "Enter" && event.target instanceof Element && event.target.matches("#listing input")) event.preventDefault();
});

const picker = Object.assign(document.createElement("input"), { type: "file", multiple: true });
picker.addEventListener("change", () => {
  for (const file of picker.files ?? []) enqueue(file.webkitRelativePath || file.name, file);
  picker.value = "";
});
for (const button of document.querySelectorAll("[data-pick]")) {
  button.addEventListener("click", () => {
    picker.webkitdirectory = button.getAttribute("data-pick") === "folder";
    picker.click();
  });
}

/** @param {FileSystemEntry} entry */
async function enqueueTree(entry) {
  const path = entry.fullPath.slice(1);
  try {
    if (entry.isFile) return enqueue(path, await new Promise((resolve, reject) => /** @type {FileSystemFileEntry} */ (entry).file(resolve, reject)));
    const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
    for (let isEmpty = true; ; isEmpty = false) {
      /** @type {FileSystemEntry[]} */
      const batch = await new Promise((resolve, reject) => reader.readEntries(resolve, reject));
      if (batch.length === 0) return isEmpty ? enqueue(`${path}/`, new Blob()) : undefined;
      for (const child of batch) await enqueueTree(child);
    }
  } catch {
    enqueue(path, null);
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
addEventListener("drop", (event) => {
  if (!event.dataTransfer?.types.includes("Files")) return;
  event.preventDefault();
  overlay.hidden = true;
  for (const item of event.dataTransfer.items) {
    const [entry, file] = [item.webkitGetAsEntry(), item.getAsFile()];
    if (entry?.isDirectory) enqueueTree(entry);
    else if (file) enqueue(file.name, file);
  }
});

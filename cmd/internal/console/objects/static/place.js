// Remembers the list that this tab showed last, so that the user returns to it as they left it.

/**
 * @typedef {object} Place
 * @property {string} query names the folder, the search, the order and the page
 * @property {string[]} selected on any page, each as FIELD=VALUE
 * @property {number} scroll
 * @property {string} [opened] the query of the link by which the user left, or "step" on the way to the next or previous file
 */

/** @returns {Place | null} */
export function lastPlace() {
  return JSON.parse(sessionStorage.getItem("place") ?? "null");
}

/** @param {Place} place */
export function rememberPlace(place) {
  sessionStorage.setItem("place", JSON.stringify(place));
}

// Steps that the specs of forms share.

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {Page | import("playwright-core").Locator} Scope */

/** Matches the words of the protocol, which belong only in a page's details. */
export const jargon = /chain|tablet|voter|chunk|factor|master|\b(node|store|replica)s?\b|dial tcp/i;

/**
 * Clicks a button or a link, and waits until the page that it leads to has loaded.
 * @param {Scope} scope
 * @param {string} name
 */
export async function press(scope, name) {
  const target = scope.getByRole("button", { name, exact: true }).or(scope.getByRole("link", { name, exact: true }));
  await Promise.all([target.page().waitForEvent("load"), target.click()]);
}

/**
 * Opens a dialog, and returns it.
 * @param {Scope} scope
 * @param {string} name of the button
 */
export async function dialog(scope, name) {
  const button = scope.getByRole("button", { name, exact: true });
  await button.click();
  return button.page().getByRole("dialog");
}

/**
 * Sets fields by the beginning of their labels: true checks a box, and a list selects an option.
 * @param {Scope} scope
 * @param {Record<string, string | boolean | [string]>} values
 */
export async function fill(scope, values) {
  for (const [label, value] of Object.entries(values)) {
    const name = new RegExp(`^\\s*${label}`);
    const field = scope.getByLabel(name).and(scope.locator("input, select, textarea"));
    if (typeof value === "boolean") await field.setChecked(value);
    else if (typeof value === "string") await field.fill(value);
    else await field.selectOption(value);
  }
}

/**
 * Waits until a text is visible.
 * @param {Scope} scope
 * @param {string | RegExp} text
 */
export const see = (scope, text) => scope.getByText(text).filter({ visible: true }).first().waitFor();

/**
 * @param {Page} page
 * @param {string} name
 */
export const region = (page, name) => page.getByRole("region", { name, exact: true });

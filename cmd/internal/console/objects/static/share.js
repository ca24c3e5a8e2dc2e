// Completes the link to the console. Behind a proxy, only the browser is sure of its address.
import { find } from "./dom.js";

const field = find("[data-relative]");
const { href } = new URL(field.dataset.relative ?? "", location.href);
find("input", field).setAttribute("value", href);
find("button", field).dataset.copy = href;

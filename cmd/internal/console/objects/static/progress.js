// Asks for the next round of a long action, once the browser has had time to paint the page.
setTimeout(() => document.forms.namedItem("progress")?.submit(), 100);

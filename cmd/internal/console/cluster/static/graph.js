// Shows the values of all graphs at the moment under the pointer, or the one chosen with the arrow keys.

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });

/** The chosen interval, or -1. It outlasts a refresh of the graphs. */
let chosen = -1;

/** @param {number} interval */
function choose(interval) {
  chosen = interval;
  for (const graph of document.querySelectorAll("catena-graph")) /** @type {Graph} */ (graph).show();
}

class Graph extends HTMLElement {
  connectedCallback() {
    for (const label of this.querySelectorAll("text")) {
      if (label.dataset.time) label.textContent = clock.format(Number(label.dataset.time));
    }
    const count = Number(this.dataset.count);
    const clamp = (/** @type {number} */ interval) => Math.max(0, Math.min(interval, count - 1));
    const plot = /** @type {SVGElement} */ (this.querySelector(".plot"));
    plot.onpointermove = (event) => {
      const box = plot.getBoundingClientRect();
      choose(clamp(Math.floor(((event.clientX - box.left) / box.width) * count)));
    };
    plot.onpointerleave = () => choose(-1);
    // A refresh also takes the focus, but names no successor.
    this.onblur = (event) => event.relatedTarget && choose(-1);
    this.onkeydown = (event) => {
      const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (step) choose(clamp(chosen < 0 ? count : chosen + step));
    };
    this.show();
  }

  show() {
    this.querySelector("dl")?.setAttribute("aria-live", this.matches(":focus") ? "polite" : "off");
    for (const value of this.querySelectorAll("dd")) {
      if (!value.dataset.summary) continue;
      value.textContent = value.dataset.readings?.split("|")[chosen] ?? value.dataset.summary;
    }
    const time = Number(this.dataset.start) + chosen * Number(this.dataset.step);
    this.querySelector(".moment")?.replaceChildren(chosen < 0 ? String(this.dataset.basis) : `at ${clock.format(time)}`);
    this.querySelector(".cursor")?.setAttribute("d", chosen < 0 ? "" : `M${chosen + 0.5} 0V100`);
  }
}

customElements.define("catena-graph", Graph);

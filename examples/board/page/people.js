// People shows who is here, with their cursors and the cards they are on, and publishes the same for this page.

import { $, element } from "./dom.js";

const HUES = [255, 25, 150, 320, 65, 200, 290, 0];
const CURSOR_MAX = 200_000; // drawing a cursor lays out all text before it, which is too slow beyond this position

export class People {
  #all = [];
  #drawn = "";
  #frame = 0;

  constructor(doc, area) {
    Object.assign(this, { doc, area });
    doc.subscribe(() => this.#draw());
    area.addEventListener("scroll", () => this.#scroll());
    for (const type of ["focusin", "focusout"]) document.addEventListener(type, () => this.refresh());
    this.refresh();
  }

  get #others() {
    return this.#all.filter((p) => !p.self && p.name);
  }

  refresh() {
    this.doc.setPresence({ name: localStorage.name || "Guest", focus: document.activeElement?.closest(".card")?.dataset.id });
  }

  #draw() {
    this.#frame ||= requestAnimationFrame(() => {
      this.#frame = 0;
      this.#read(this.doc.get().people);
      this.#drawAvatars();
      this.#drawFocus();
      this.#drawCursors();
    });
  }

  // read gives each member a hue that is the same on all pages.
  #read(people) {
    const hues = new Map();
    for (const member of new Set(people.map((p) => p.member).sort())) {
      const first = parseInt(member.slice(0, 4), 16) % HUES.length;
      const taken = [...hues.values()];
      hues.set(member, [...HUES.slice(first), ...HUES].find((hue) => !taken.includes(hue)) ?? HUES[first]);
    }
    this.#all = people.map(({ state, ...p }) => ({
      ...p,
      name: typeof state?.name === "string" ? state.name.slice(0, 40) : "",
      focus: state?.focus,
      hue: hues.get(p.member),
    }));
  }

  #drawAvatars() {
    const me = this.#all.find((p) => p.self);
    const members = new Map(this.#others.filter((p) => p.member !== me?.member).map((p) => [p.member, p]));
    const key = JSON.stringify([localStorage.name, me?.hue, [...members.values()].map((p) => [p.name, p.hue])]);
    if (key === this.#drawn) return;
    this.#drawn = key;
    $("#others").replaceChildren(...[...members.values()].map((p) => avatar("li", p)));
    $("#me").replaceChildren(avatar("span", { name: localStorage.name || "Guest", hue: me?.hue ?? HUES[0] }));
  }

  #drawFocus() {
    const others = this.#others;
    for (const card of document.querySelectorAll(".card")) {
      const person = others.find((p) => p.focus === card.dataset.id);
      if (person) tint(card, person).dataset.person = person.name;
      else delete card.dataset.person;
    }
  }

  // drawCursors lays an invisible copy of the text over the textarea, once for each person.
  #drawCursors() {
    const text = this.area.value;
    const layers = this.#others.flatMap((p) => {
      const { anchor, head } = p.selection ?? {};
      const [start, end] = [Math.min(anchor, head), Math.max(anchor, head)];
      if (!(end <= CURSOR_MAX)) return [];
      const [layer, caret] = [tint(element("div", "layer"), p), element("span", "caret")];
      const selected = element("mark", "", text.slice(start, end));
      caret.dataset.name = p.name;
      // The rest of the word decides where the line wraps.
      layer.append(text.slice(0, start), ...(head < anchor ? [caret, selected] : [selected, caret]), text.slice(end, end + 200), "\n");
      return [layer];
    });
    $("#cursors").replaceChildren(...layers);
    for (const caret of document.querySelectorAll(".caret")) {
      caret.classList.toggle("flipped", caret.offsetLeft > caret.parentElement.clientWidth * 0.75);
    }
    this.#scroll();
  }

  #scroll() {
    $("#cursors").style.translate = `0 ${-this.area.scrollTop}px`;
  }
}

function tint(node, { hue }) {
  node.style.setProperty("--hue", hue);
  return node;
}

function avatar(tag, person) {
  const initial = new Intl.Segmenter().segment(person.name).containing(0).segment.toUpperCase();
  return Object.assign(tint(element(tag, "avatar", initial), person), { title: person.name, ariaLabel: person.name });
}

// People shows who is here, with their cursors and the cards they are on, and publishes the same for this page.

import { sleep } from "./connection.js";
import { map } from "./delta.js";
import { $, element, serial } from "./dom.js";

const HUES = [255, 25, 150, 320, 65, 200, 290, 0];
const PAUSE = 50; // ms between two updates of this page's presence
const CURSOR_MAX = 200_000; // drawing a cursor lays out all text before it, which is too slow beyond this position

export class People {
  #all = [];
  #published = "";
  #drawn = "";
  #frame = 0;

  constructor(connection, notes) {
    Object.assign(this, { connection, notes, field: notes.field });
    this.publish = serial(() => this.#publish());
    connection.on("people", (list) => this.#receive(list));
    connection.on("state", () => this.refresh());
    notes.onSaved = (delta) => this.#all.forEach((p) => (p.selection = p.selection.map((pos) => map(pos, delta))));
    this.field.onPaint = () => this.refresh();
    this.field.area.addEventListener("scroll", () => this.#scroll());
    for (const type of ["focusin", "focusout"]) document.addEventListener(type, () => this.refresh());
  }

  get #others() {
    return this.connection.tab ? this.#all.filter((p) => p.tab !== this.connection.tab && p.name) : [];
  }

  refresh() {
    this.publish();
    this.#frame ||= requestAnimationFrame(() => {
      this.#frame = 0;
      this.#drawAvatars();
      this.#drawFocus();
      if (this.field.current) this.#drawCursors();
    });
  }

  async #publish() {
    await sleep(PAUSE);
    const { tab, version } = this.connection;
    const active = document.activeElement;
    if (!tab || (active === this.field.area && !this.field.current)) return;
    const selection = active === this.field.area ? this.field.selection.map((pos) => this.notes.toSaved(pos)) : [];
    const state = { text: localStorage.name || "Guest", id: active.closest(".card")?.dataset.id, selection };
    const key = JSON.stringify([tab, state, selection.length && version]);
    if (key === this.#published) return;
    this.#published = key;
    await this.connection.call("presence", state);
  }

  // receive gives each member a hue that is the same on all pages. A selection is null if it has arrived before its
  // edit, and the previous one stays.
  #receive(list) {
    const hues = new Map();
    for (const member of new Set(list.map((p) => p.member).sort())) {
      const first = parseInt(member.slice(0, 4), 16) % HUES.length;
      const taken = [...hues.values()];
      hues.set(member, [...HUES.slice(first), ...HUES].find((hue) => !taken.includes(hue)) ?? HUES[first]);
    }
    const previous = (tab) => this.#all.find((p) => p.tab === tab)?.selection ?? [];
    this.#all = list.map((p) => ({
      ...p,
      name: p.name.slice(0, 40),
      hue: hues.get(p.member),
      selection: p.selection?.slice(0, 2) ?? previous(p.tab),
    }));
  }

  #drawAvatars() {
    const me = this.#all.find((p) => p.tab === this.connection.tab);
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
    const text = this.field.area.value;
    const layers = this.#others.flatMap((p) => {
      const [anchor, head] = p.selection.map((pos) => this.notes.toField(pos));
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
    $("#cursors").style.translate = `0 ${-this.field.area.scrollTop}px`;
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

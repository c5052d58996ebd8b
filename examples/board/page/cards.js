// Cards shows the columns and cards, and edits them. Elements are kept by ID, so that others' edits disturb neither
// the focus nor a title that is being typed.

import { $, arrange, clone, setText, toast } from "./dom.js";
import { attach, drawFiles } from "./files.js";

const ARROWS = { ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1] };

export class Cards {
  #items = new Map(); // by ID: {id, parent, value}
  #children = new Map(); // IDs by their parent's; "" is the top level
  #elements = new Map();
  #drawing = false;

  constructor(connection) {
    this.connection = connection;
    connection.on("value", ({ items }) => this.#draw(items));
    $("#board").addEventListener("click", (event) => this.#click(event));
    $("#board").addEventListener("keydown", (event) => this.#key(event));
    $("#board").addEventListener("submit", (event) => this.#add(event));
  }

  #below(parent) {
    return this.#children.get(parent) ?? [];
  }

  get #columns() {
    return this.#below("").filter((id) => this.#items.get(id).value.column);
  }

  #draw(items) {
    this.#items = new Map(items.map((item) => [item.id, { parent: "", ...item }]));
    this.#children = new Map();
    for (const { id, parent } of this.#items.values()) {
      if (!this.#children.has(parent)) this.#children.set(parent, []);
      this.#children.get(parent).push(id);
    }
    for (const id of this.#elements.keys()) if (!this.#items.has(id)) this.#elements.delete(id);

    const focused = document.activeElement;
    this.#drawing = true;
    const strays = this.#below("").filter((id) => !this.#items.get(id).value.column);
    $("#strays").hidden = strays.length === 0;
    arrange($("#strays .cards"), strays.map((id) => this.#drawItem(id, "card")));
    arrange($("#columns"), this.#columns.map((id) => this.#drawItem(id, "column")));
    if (focused !== document.activeElement) focused.focus(); // a moved element loses the focus
    this.#drawing = false;
  }

  #drawItem(id, type) {
    const node = this.#elements.get(id)?.matches(`.${type}`) ? this.#elements.get(id) : clone(type);
    const { title, files } = this.#items.get(id).value;
    this.#elements.set(id, node);
    node.dataset.id = id;
    setText($(".title", node), title);
    if (type === "card") {
      drawFiles(this.connection, node, files);
    } else {
      setText($(".count", node), String(this.#below(id).length));
      arrange($(".cards", node), this.#below(id).map((card) => this.#drawItem(card, "card")));
    }
    return node;
  }

  // edit edits an item, unless another member has deleted it by then.
  #edit(id, prepare, settle) {
    this.connection.edit(() => {
      if (!this.#items.has(id)) return void toast("That card or column has been deleted.");
      const request = prepare(this.#items.get(id));
      return request && { id, ...request };
    }, settle);
  }

  // move puts an item before another, or last.
  move(id, parent, before) {
    this.#edit(id, () => {
      const siblings = this.#below(parent).filter((other) => other !== id);
      return { action: "move", parent, index: siblings.includes(before) ? siblings.indexOf(before) : siblings.length };
    });
  }

  // step returns the place next to an item, if there is one.
  #step({ id, parent, value }, [dx, dy]) {
    const index = this.#below(parent).indexOf(id);
    if (value.column) {
      const neighbour = this.#columns[this.#columns.indexOf(id) + dx];
      return dx && neighbour && { parent, index: this.#below("").indexOf(neighbour) };
    }
    if (dy) return parent && this.#below(parent)[index + dy] && { parent, index: index + dy };
    const column = this.#columns[this.#columns.indexOf(parent) + dx];
    return column && { parent: column, index: Math.min(index, this.#below(column).length) };
  }

  #key(event) {
    const node = event.target;
    const { id } = node.dataset;
    const arrow = ARROWS[event.key];
    if (!this.#items.has(id) || event.ctrlKey || event.metaKey || event.altKey) return;
    if (arrow && event.shiftKey) {
      const request = (place) => place && { action: "move", ...place };
      this.#edit(id, (item) => request(this.#step(item, arrow)), () => node.scrollIntoView({ block: "nearest", inline: "nearest" }));
    } else if (arrow) {
      const place = this.#step(this.#items.get(id), arrow);
      if (place) this.#elements.get(this.#below(place.parent)[place.index] ?? this.#below(place.parent).at(-1))?.focus();
    } else if (event.key === "Enter" || event.key === "F2") this.#rename(node);
    else if (event.key === "Delete" || event.key === "Backspace") {
      if (!event.repeat) this.#delete(node); // a held key would go on with the next card
    } else return;
    event.preventDefault();
  }

  #click({ target }) {
    const node = target.closest("[data-id]");
    const action = target.closest("[data-action]")?.dataset.action;
    if (action === "rename") this.#rename(node);
    if (action === "delete") this.#delete(node);
    if (action === "attach") {
      $("#chooser").onchange = () => {
        attach(this.connection, node, [...$("#chooser").files]);
        $("#chooser").value = "";
      };
      $("#chooser").click();
    }
  }

  #add(event) {
    event.preventDefault();
    const input = $("input", event.target);
    const [text, parent] = [input.value.trim(), event.target.closest(".column")?.dataset.id ?? ""];
    if (!text) return;
    input.value = "";
    this.connection.edit(
      () => ({ action: "add", parent, text }),
      (outcome) => (outcome === "saved" ? input.scrollIntoView({ block: "nearest", inline: "nearest" }) : (input.value ||= text)),
    );
  }

  #delete(node) {
    const { title } = this.#items.get(node.dataset.id).value;
    (node.nextElementSibling ?? node.previousElementSibling)?.focus();
    this.#edit(
      node.dataset.id,
      () => ({ action: "delete" }),
      (outcome) => outcome === "saved" && toast(`Deleted “${title.slice(0, 60)}”. Undo brings it back.`),
    );
  }

  #rename(node) {
    const [title, input, handle] = [$(".title", node), clone("rename"), node.closest("[draggable]") ?? $("header", node)];
    const old = title.textContent;
    if (title.hidden) return;
    const end = (save) => {
      const text = input.value.trim();
      input.onblur = null;
      input.remove();
      [title.hidden, handle.draggable] = [false, true];
      if (save && text && text !== old) this.#edit(node.dataset.id, () => ({ action: "rename", text }));
    };
    input.onblur = () => this.#drawing || !document.hasFocus() || end(true);
    input.onkeydown = (event) => {
      if (event.isComposing || (event.key !== "Enter" && event.key !== "Escape")) return;
      event.preventDefault();
      end(event.key === "Enter");
      node.focus();
    };
    [input.value, title.hidden, handle.draggable] = [old, true, false];
    title.after(input);
    input.focus();
    input.select();
  }
}

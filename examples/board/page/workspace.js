// The boards of the workspace, and a card's link to one of them and its author.

import { $, arrange, attempt, boardName, element, setText } from "./dom.js";

export class Workspace {
  #listed = null; // the title and the time of the last edit by board, in their order, once they have arrived
  #trash = [];
  #unread = new Set(); // the boards that have changed since this page was opened
  #authors = {}; // members by item
  #names = null; // by member, once they have arrived
  #items = [];

  // It must be made after Cards, whose elements it fills in.
  constructor(connection) {
    this.connection = connection;
    const on = (feed, update) => connection.watch(feed, (value) => (update(value), this.#draw()));
    connection.on("value", ({ items }) => ((this.#items = items), this.#draw()));
    on("boards", (rows) => {
      const isNews = ({ id, value }) => this.#listed && id !== connection.board && this.#listed.get(id)?.edited !== value.edited;
      for (const { id } of rows.filter(isNews)) this.#unread.add(id);
      this.#listed = new Map(rows.map(({ id, value }) => [id, value]));
    });
    on("trash", (boards) => (this.#trash = boards));
    on("authors", (authors) => (this.#authors = authors));
    on("membership", ({ Members }) => (this.#names = new Map(Members.map((m) => [m.ID, m.Name || `Guest ${m.ID.slice(0, 6)}`]))));
    $("#new-board").onsubmit = (event) => this.#add(event);
    $("#board").addEventListener("click", ({ target }) => target.closest("[data-action=link]") && this.#link(target.closest(".card").dataset.id));
  }

  #title(id) {
    const deleted = this.#trash.find((board) => board.ID === id);
    if (deleted) return `${boardName(deleted.Title)} (in the trash)`;
    return this.#listed?.has(id) ? boardName(this.#listed.get(id).title) : "A board that is not on this device";
  }

  get #boards() {
    return [...(this.#listed?.keys() ?? [])];
  }

  #draw() {
    const shown = new Map([...$("#tabs").children].map((tab) => [tab.hash.slice(1), tab]));
    const tabs = this.#boards.map((id) => {
      const tab = shown.get(id) ?? Object.assign(element("a"), { href: `#${id}`, ariaCurrent: id === this.connection.board });
      tab.className = this.#unread.has(id) ? "unread" : "";
      setText(tab, this.#title(id));
      return tab;
    });
    arrange($("#tabs"), tabs);

    const links = new Map(this.#items.map(({ id, value }) => [id, value.link]));
    for (const card of document.querySelectorAll(".card")) {
      const [link, author] = [links.get(card.dataset.id), this.#authors[card.dataset.id]];
      Object.assign($(".link", card), { hidden: !link, href: `#${link}` });
      setText($(".link", card), link && this.#listed ? `→ ${this.#title(link)}` : "");
      setText($(".author", card), author && this.#names ? `Added by ${this.#names.get(author) ?? "a former member"}` : "");
    }
  }

  #add(event) {
    event.preventDefault();
    const text = $("#new-board input").value.trim();
    if (!text) return;
    attempt($("#new-board"), "No board was added", async () => {
      location.hash = await this.connection.call("board", { text });
      $("#new-board").reset(); // this page stays until its attachments are saved
    });
  }

  #link(id) {
    const choices = [...this.#boards.filter((board) => board !== this.connection.board), ""].map((text) =>
      Object.assign(element("button", "plain", text ? this.#title(text) : "No link"), {
        onclick: () => this.connection.edit(() => ({ action: "link", id, text })),
      }),
    );
    $("#link-dialog form").replaceChildren(...choices);
    $("#link-dialog").showModal();
  }
}

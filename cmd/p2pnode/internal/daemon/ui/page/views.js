// The address names the view, so that Back and reloading work. It never holds a CID or a ticket.
import { at } from "./dom.js";
import { refreshVisible } from "./poll.js";

const links = [...document.querySelectorAll("nav a")];
const current = () => links.find((a) => a.hash === location.hash) ?? links[0];
const viewOf = (link) => link.hash.slice("#/".length);

export const view = () => viewOf(current());

export function showView() {
  // A dialog belongs to the view that opened it. One that only its own button may close has something to lose.
  if (at(`${view()}-view`).hidden) {
    for (const dialog of document.querySelectorAll("dialog[open]:not([closedby=none])")) dialog.close();
  }

  for (const a of links) {
    at(`${viewOf(a)}-view`).hidden = a !== current();
    a.ariaCurrent = a === current() ? "page" : null;
  }
  document.title = `${current().textContent} · p2pnode`;
  refreshVisible();
}

export function go(name) {
  location.hash = `#/${name}`;
  showView();
}

addEventListener("hashchange", showView);

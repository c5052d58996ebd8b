// The dialog that browses a folder, and saving. Content is never rendered in this origin: it opens on the gateway.
import { ask, get } from "./api.js";
import { actions, at, focusOn, h, nameOf, patch, row, rowsMax } from "./dom.js";
import { button, clearErrors, copy, run } from "./feedback.js";
import { short, size } from "./format.js";
import { gateway } from "./node.js";

// save hands a one-time link to the browser's download manager.
export async function save(ref, name) {
  const { url } = await ask("save", { ref, name });
  h("a", { href: url, download: "" }).click();
}

const openLink = (ref, name) => gateway && h("a", {
  class: "button", target: "_blank", rel: "noopener noreferrer", "aria-label": `Open: ${name}`,
  href: `${gateway}/ipfs/${ref.replace(/^(\/ipfs\/|ipfs:\/\/)/, "")}?filename=${encodeURIComponent(name)}`,
}, "Open");

// opener is a name that works as a link.
export const opener = (name, action) => h("button", { type: "button", class: "link name", title: name, onclick: (e) => run(e.currentTarget, action) }, name);

function entryRow(trail, e) {
  const folder = e.kind === "directory";
  return row(e.name, folder ? opener(`${e.name}/`, () => enter([...trail, { ref: e.cid, name: e.name }])) : nameOf(e.name),
    actions(h("span", { class: "note" }, e.kind === "file" ? size(e.size) : !folder && e.kind),
      e.kind === "file" && openLink(e.cid, e.name), e.kind !== "symlink" && button("Save", e.name, () => save(e.cid, e.name))));
}

async function draw(trail, limit) {
  const { ref, name } = trail.at(-1);
  const root = await ask("describe", { ref });
  const file = !root.folder;
  const { items, more } = file ? { items: [] } : await get("ls", { ref, timeout: "1m" }, limit);
  patch(at("trail"), trail.flatMap((step, i) => (i === trail.length - 1 ? [nameOf(step.name)]
    : [opener(step.name, () => enter(trail.slice(0, i + 1))), h("span", { class: "note" }, "/")])));
  patch(at("browser-actions"), [button(file ? "Save" : "Save as zip", name, () => save(ref, name)), openLink(ref, name),
    button("Copy CID", name, () => copy(ref, "CID"))]);
  const note = file ? `A file of ${size(root.size)}.` : !items.length && "This folder is empty.";
  const sorted = more ? items : items.toSorted((a, b) => (b.kind === "directory") - (a.kind === "directory"));
  patch(at("entries"), note ? [h("li", { class: "empty" }, note)] : [...sorted.map((e) => entryRow(trail, e)),
    more && row("/more", actions(button("Show more", name, () => draw(trail, 2 * limit))))]);
}

async function enter(trail) {
  await draw(trail, rowsMax);
  clearErrors(at("browser"));
  if (!at("browser").open) at("browser").showModal();
  focusOn(at("trail"));
}

export const browse = (ref, name) => enter([{ ref, name: name || short(ref) }]);

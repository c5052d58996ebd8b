// The dialog that browses a folder, and saving. Content is never rendered in this origin: it opens on the
// gateway if it is public, and otherwise at an address with a secret.
import { ask, get, post } from "./api.js";
import { actions, at, focusOn, h, nameOf, noteRow, patch, row, rowsMax } from "./dom.js";
import { button, clearErrors, copy, run } from "./feedback.js";
import { short, size } from "./format.js";
import { gateway } from "./node.js";

// save hands a one-time link to the browser's download manager.
export async function save(ref, name) {
  const { url } = await ask("save", { ref, name });
  h("a", { href: url, download: "" }).click();
}

// openPrivate asks for the address of the trail's root, so that a web page below it can use its relative links.
async function openPrivate([root, ...below]) {
  const { url } = await post("url", { ref: root.share ?? root.ref, name: root.name, timeout: "1m" });
  window.open(url + below.map((step) => encodeURIComponent(step.name)).join("/"), "_blank", "noopener,noreferrer");
}

function openControl(trail) {
  const { ref, name } = trail.at(-1);
  if (!trail[0].isPublic || !gateway) return button("Open", name, () => openPrivate(trail));
  return h("a", {
    class: "button", target: "_blank", rel: "noopener noreferrer", "aria-label": `Open: ${name}`,
    href: `${gateway}/ipfs/${ref.replace(/^(\/ipfs\/|ipfs:\/\/)/, "")}?filename=${encodeURIComponent(name)}`,
  }, "Open");
}

// opener is a name that works as a link.
export const opener = (name, action) => h("button", { type: "button", class: "link name", title: name, onclick: (e) => run(e.currentTarget, action) }, name);

function entryRow(trail, e) {
  const folder = e.kind === "directory";
  const below = [...trail, { ref: e.cid, name: e.name }];
  return row(e.name, folder ? opener(`${e.name}/`, () => enter(below)) : nameOf(e.name),
    actions(h("span", { class: "note" }, e.kind === "file" ? size(e.size) : !folder && e.kind),
      e.kind === "file" && openControl(below), e.kind !== "symlink" && button("Save", e.name, () => save(e.cid, e.name))));
}

async function draw(trail, limit) {
  const { ref, name } = trail.at(-1);
  const root = await ask("describe", { ref });
  const file = !root.folder;
  const { items, more } = file ? { items: [] } : await get("ls", { ref, timeout: "1m" }, limit);
  patch(at("trail"), trail.flatMap((step, i) => (i === trail.length - 1 ? [nameOf(step.name)]
    : [opener(step.name, () => enter(trail.slice(0, i + 1))), h("span", { class: "note" }, "/")])));
  patch(at("browser-actions"), [button(file ? "Save" : "Save as zip", name, () => save(ref, name)), openControl(trail),
    button("Copy CID", name, () => copy(ref, "CID"))]);
  const note = file ? `A file of ${size(root.size)}.` : !items.length && "This folder is empty.";
  const sorted = more ? items : items.toSorted((a, b) => (b.kind === "directory") - (a.kind === "directory"));
  patch(at("entries"), note ? [noteRow(note)] : [...sorted.map((e) => entryRow(trail, e)),
    more && row("/more", actions(button("Show more", name, () => draw(trail, 2 * limit))))]);
}

async function enter(trail) {
  await draw(trail, rowsMax);
  clearErrors(at("browser"));
  if (!at("browser").open) at("browser").showModal();
  focusOn(at("trail"));
}

// browse may be told that the content isPublic, or the CID of the share whose version it is.
export const browse = (ref, name, about = {}) => enter([{ ref, name: name || short(ref), ...about }]);

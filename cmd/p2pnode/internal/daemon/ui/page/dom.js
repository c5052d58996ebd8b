// Elements are built from nodes and strings, never from HTML, so names that strangers chose stay text.

export const at = (id) => document.getElementById(id);
export const rowsMax = 200; // rows of a list

// h makes an element. onclick is a handler, other properties are attributes. Falsy children are skipped.
export function h(tag, { onclick, ...attributes } = {}, ...children) {
  const e = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) if (value !== undefined) e.setAttribute(name, value);
  e.onclick = onclick ?? null;
  e.append(...children.filter(Boolean));
  return e;
}

export const bar = (value, label) => h("progress", { max: 1, value, "aria-label": label });
export const more = (...parts) => h("span", { class: "more" }, parts.filter(Boolean).join(" · "));

// plain replaces direction overrides, with which "gpj.exe" would read "exe.jpg".
const plain = (text) => String(text ?? "").replace(/[\u202d\u202e]/g, "\ufffd");
export const nameOf = (text) => h("bdi", { class: "name", title: plain(text) }, plain(text));
export const linesOf = (text) => h("span", { class: "more lines", dir: "auto" }, plain(text));

export const actions = (...buttons) => h("span", { class: "actions" }, ...buttons);
export const row = (key, ...children) => h("li", { "data-key": key }, ...children);

// facts are the children of a dl. Entries without a value are skipped.
export const facts = (entries) => Object.entries(entries).filter(([, v]) => v).flatMap(([k, v]) => [h("dt", {}, k), h("dd", {}, v)]);

// setText leaves an unchanged text alone, so that it stays selected and is not announced again.
export function setText(e, text) {
  if (e.textContent !== String(text)) e.textContent = text;
}

const keyOf = (node) => `${node.nodeName} ${node.dataset?.key ?? ""}`;

function update(old, wanted) {
  if (old.nodeType === Node.TEXT_NODE) return setText(old, wanted.data);
  for (const name of old.getAttributeNames()) if (!wanted.hasAttribute(name) && name !== "aria-busy") old.removeAttribute(name);
  for (const { name, value } of wanted.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  old.onclick = wanted.onclick;
  return reconcile(old, [...wanted.childNodes]);
}

function reconcile(parent, wanted) {
  const old = Map.groupBy([...parent.childNodes].filter((node) => node.dataset?.stays === undefined), keyOf);
  const nodes = wanted.map((node) => {
    const match = old.get(keyOf(node))?.shift();
    if (match) update(match, node);
    return match ?? node;
  });
  for (const stale of [...old.values()].flat()) stale.remove();
  nodes.forEach((node, i) => parent.childNodes[i] === node || parent.insertBefore(node, parent.childNodes[i] ?? null));
}

// patch gives an element these children. Nodes with the same tag and data-key are updated in place, and keep
// their focus, selection and error. The focus of a removed node goes to its row, or else to the heading.
export function patch(parent, children) {
  const focused = parent.contains(document.activeElement) && document.activeElement;
  const itsRow = focused && focused.closest("li");
  reconcile(parent, children.filter(Boolean));
  if (!focused || focused === document.activeElement) return;
  if (focused.isConnected) focused.focus();
  else focusOn((itsRow?.isConnected && itsRow.querySelector("button")) || parent.closest("section, dialog").querySelector("h2"));
}

export function focusOn(e) {
  if (e.tabIndex < 0) e.tabIndex = -1;
  e.focus({ preventScroll: true });
}

export const noteRow = (...children) => h("li", { class: "empty" }, ...children);

// list shows the first items as rows, with a button for more, or a sentence if there are none.
export function list(id, items, toRow, empty) {
  const limit = Number(at(id).dataset.limit ?? rowsMax);
  const showMore = () => {
    at(id).dataset.limit = limit + rowsMax;
    list(id, items, toRow, empty);
  };

  const rows = items.slice(0, limit).map(toRow);
  const rest = items.length - rows.length;
  if (rest) rows.push(noteRow(`and ${rest.toLocaleString()} more`, actions(h("button", { type: "button", onclick: showMore }, "Show more"))));
  if (!items.length && empty) rows.push(noteRow(empty));
  patch(at(id), rows);
}

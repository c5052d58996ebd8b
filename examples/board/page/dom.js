// Members' content reaches the page only as text, through textContent and attributes.

export const $ = (selector, root = document) => root.querySelector(selector);

// clone returns a new copy of a template's element.
export const clone = (id) => $(`#${id}`).content.firstElementChild.cloneNode(true);

export function element(tag, className, text = "") {
  return Object.assign(document.createElement(tag), { className, textContent: text });
}

// setText leaves an equal text alone, so that a screen reader does not repeat it.
export function setText(node, text) {
  if (node.textContent !== text) node.textContent = text;
}

// arrange gives a parent these children, and moves only those that are out of place.
export function arrange(parent, children) {
  const wanted = new Set(children);
  for (const child of [...parent.children]) if (!wanted.has(child)) child.remove();
  children.forEach((child, i) => parent.children[i] === child || parent.insertBefore(child, parent.children[i] ?? null));
}

// A board that has not arrived has no title either.
export const boardName = (title) => title || "Untitled board";

const TOAST_TIME = 5000; // ms; an error stays until it is dismissed
let toastTimer;

export function toast(text, error = false) {
  clearTimeout(toastTimer);
  $("#toast span").textContent = text;
  $("#toast").classList.toggle("error", error);
  $("#toast").hidden = false;
  if (!error) toastTimer = setTimeout(() => ($("#toast").hidden = true), TOAST_TIME);
}

// attempt runs the action of a button or form, unless that is still running. It shows an error after the words
// in failed.
export async function attempt(control, failed, action, show = (text) => toast(text, true)) {
  if (control.ariaBusy === "true") return;
  control.ariaBusy = true;
  try {
    await action();
  } catch (error) {
    show(`${failed}: ${error.message}`);
  }
  control.ariaBusy = false;
}

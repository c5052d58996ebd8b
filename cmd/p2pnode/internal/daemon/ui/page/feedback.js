// Buttons, forms and their outcome. An error appears in the row, form or card whose action failed.
import { at, h } from "./dom.js";
import { inPageWords } from "./words.js";

const toastTime = 2500; // milliseconds

export function errorOf(error, attributes) {
  const { message, hint } = inPageWords(error);
  return h("span", { class: "more error", role: "alert", ...attributes },
    h("span", { class: "cause" }, message), hint && h("span", { class: "hint" }, hint));
}

// showError replaces the error of a place; without an error it clears it. Each kind of error has its own slot.
export function showError(place, error, kind = "action") {
  const old = place.querySelector(`:scope > [data-stays="${kind}"]`);
  const wanted = error && errorOf(error, { "data-stays": kind });
  if (old?.isEqualNode(wanted ?? null)) return;
  old?.remove();
  if (wanted) place.append(wanted);
}

export function clearErrors(place) {
  for (const e of place.querySelectorAll("[data-stays=action]")) e.remove();
}

// run performs the action of a control, one at a time. A busy control is not disabled, which would drop its focus.
export async function run(control, action) {
  if (control.hasAttribute("aria-busy")) return;
  const place = control.closest("li, form, section, dialog");
  control.setAttribute("aria-busy", "true");
  showError(place);
  try {
    await action();
  } catch (e) {
    if (e.name !== "AbortError") showError(place, e);
  } finally {
    control.removeAttribute("aria-busy");
  }
}

// The second click of a double click would hit whatever the first has put under the pointer: the next row's Remove, or
// the answer to a question. So no button takes it.
addEventListener("click", (e) => {
  if (e.detail < 2 || !e.target.closest("button")) return;
  e.preventDefault();
  e.stopPropagation();
}, { capture: true });

// button has its subject in its accessible name, since a list repeats the same verbs.
export const button = (verb, subject, action, kind) => h("button", {
  type: "button", class: kind, "data-key": verb, "aria-label": subject ? `${verb}: ${subject}` : undefined, onclick: (e) => run(e.currentTarget, action),
}, verb);

export function onSubmit(id, action) {
  at(id).onsubmit = (e) => {
    e.preventDefault();
    run(at(id).querySelector("button"), action);
  };
}

export function toast(text) {
  const e = h("p", { class: "toast", role: "status" });
  ([...document.querySelectorAll("dialog[open]")].at(-1) ?? document.body).append(e);
  requestAnimationFrame(() => e.append(text)); // screen readers announce changes of a region, not new regions
  setTimeout(() => e.remove(), toastTime);
}

export async function copy(text, what) {
  try {
    await navigator.clipboard.writeText(text);
    toast(`${what} copied`);
  } catch {
    prompt("The browser blocks the clipboard. Copy from here:", text);
  }
}

export function confirmed(title, text, verb) {
  const dialog = at("question");
  at("question-title").textContent = title;
  at("question-text").textContent = text;
  at("yes").textContent = verb;
  dialog.returnValue = "";
  dialog.showModal();
  return new Promise((done) => { dialog.onclose = () => done(dialog.returnValue === "yes"); });
}

/** @import * as api from "./types.js" */

/** @type {typeof api.undoAction} */
export function undoAction(event) {
  if (!(event.ctrlKey || event.metaKey) || event.altKey || event.isComposing) return undefined;

  // A layout without Latin letters has its shortcuts where an American one has them.
  const isOtherScript = /[^\p{ASCII}\p{Script=Latin}]/u.test(event.key);
  const key = (isOtherScript ? event.code.replace("Key", "") : event.key).toLowerCase();
  if (key === "z") return event.shiftKey ? "redo" : "undo";
  return key === "y" ? "redo" : undefined;
}

/**
 * Gives an element's undo keys and menu items to a document. The browser's own undo would revert the others' edits too.
 * @param {api.Doc} doc
 * @param {HTMLElement} element
 * @param {AbortSignal} signal ends it
 */
export function takeOverUndo(doc, element, signal) {
  /** @type {(event: Event, action: "undo" | "redo") => void} */
  const revert = (event, action) => {
    event.preventDefault();
    event.stopImmediatePropagation();
    doc[action]().catch((error) => console.warn(error)); // the screen stays as it is, which is the truth
  };
  const options = { capture: true, signal };

  element.addEventListener("keydown", (event) => {
    const action = undoAction(event);
    if (action) revert(event, action);
  }, options);
  element.addEventListener("beforeinput", (event) => {
    if (event.inputType === "historyUndo") revert(event, "undo");
    if (event.inputType === "historyRedo") revert(event, "redo");
  }, options);
}

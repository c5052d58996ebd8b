/** @import { Doc } from "./types.js" */

/**
 * Gives an element's undo keys and menu items to a document. The browser's own undo would revert the others' edits too.
 * @param {Doc} doc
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
    const key = (event.ctrlKey || event.metaKey) && !event.altKey && !event.isComposing && event.key.toLowerCase();
    if (key === "z" || key === "y") revert(event, key === "y" || event.shiftKey ? "redo" : "undo");
  }, options);
  element.addEventListener("beforeinput", (event) => {
    if (event.inputType === "historyUndo") revert(event, "undo");
    if (event.inputType === "historyRedo") revert(event, "redo");
  }, options);
}

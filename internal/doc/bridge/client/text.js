// One text of a document, between the program and an editor.
//
// Invariant: content is saved after the changes in the document's queue, and it is the screen after hidden.

/** @import { Editor, Op, Selection } from "./types.js" */
import { compose, movePosition, moveSelection, transform } from "./delta.js";

export class Text {
  /** @type {Op[]} as the program has it at the document's version */
  saved = [];
  /** saved belongs to that version. Otherwise the program needs to see it. */
  based = false;
  /** @type {Editor | undefined} */
  editor;
  /** @type {Selection | undefined} the user's, in content */
  selection;

  /** @type {Op[]} */
  #content = [];
  /** @type {Op[]} the others' changes that wait for an input method, which a change of the screen would cancel */
  #hidden = [];
  #typingEnd = -1; // where a key continues the last group of undo

  /** @param {string[]} path */
  constructor(path) {
    this.path = path;
  }

  /** @param {Editor} editor */
  bind(editor) {
    if (this.editor) throw new Error(`bind text ${this.path.join("/")}: it has an editor; unbind that, or open the document again`);
    this.editor = editor;
    this.#hidden = this.#content;
    queueMicrotask(() => this.show()); // once the editor has its binding
  }

  /** @param {Selection | undefined} selection on the screen */
  select(selection) {
    this.selection = selection && moveSelection(selection, this.#hidden);
  }

  /**
   * Takes a change of the screen, and returns it as a change of content.
   * @param {Op[]} typed
   * @param {Selection} before
   * @param {boolean} alone
   */
  type(typed, before, alone) {
    const selection = moveSelection(before, this.#hidden);
    const [change, hidden] = transform(typed, this.#hidden);
    this.#hidden = hidden;
    this.#content = compose(this.#content, change);

    const newGroup = alone || selection.anchor !== this.#typingEnd || selection.head !== this.#typingEnd;
    const caret = movePosition(Math.max(selection.anchor, selection.head), change, true);
    this.#typingEnd = alone ? -1 : caret;
    this.selection &&= { anchor: caret, head: caret };
    return { change, selection, newGroup };
  }

  /** @param {Op[]} change of content, by others or by an undo */
  receive(change) {
    this.#content = compose(this.#content, change);
    this.#hidden = compose(this.#hidden, change);
    this.#typingEnd = movePosition(this.#typingEnd, change);
    this.selection &&= moveSelection(this.selection, change);
  }

  /** @param {Selection} [restored] by an undo */
  show(restored) {
    if (!this.editor?.prepare()) return;
    const change = this.#hidden;
    this.#hidden = [];
    this.editor.show(change, this.#content, restored);
  }
}

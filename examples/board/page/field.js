// Field turns a textarea's input into deltas, and shows others' deltas without disturbing the caret or an IME.

import { apply, common, compose, map, size, splice, splices, transform } from "./delta.js";

// Setting a textarea's value lays out all of it, which takes about half a second per megabyte.
const LONG = 50_000; // units of text from which that is noticeable
const LONG_PAUSE = 2000; // ms between two such layouts
const TYPED_MAX = 200; // units of an edit that is cheaper to replay as typing

export class Field {
  #text = ""; // the textarea's value after the last edit that was reported or shown
  #held = []; // others' edits, until the next frame or the end of a composition
  #reveal = false;
  #composing = false;
  #writing = false;
  #start = Infinity; // of the selection before the input

  onEdit = () => {};
  onPaint = () => {}; // the text or the selection has changed

  constructor(area) {
    this.area = area;
    area.addEventListener("beforeinput", ({ inputType }) => {
      if (!this.#composing) this.#start = inputType === "insertFromDrop" ? Infinity : area.selectionStart;
    });
    area.addEventListener("input", () => this.#composing || this.#writing || this.#read());
    area.addEventListener("compositionstart", () => ([this.#composing, this.#start] = [true, area.selectionStart]));
    area.addEventListener("compositionend", () => {
      this.#composing = false;
      this.#read();
      this.#paint();
    });
    for (const type of ["selectionchange", "focus", "blur"]) area.addEventListener(type, () => this.onPaint());
  }

  // current reports whether the textarea shows all edits, and only those.
  get current() {
    return !this.#composing && this.#held.length === 0;
  }

  // selection returns the fixed and the moving end.
  get selection() {
    const { selectionStart: start, selectionEnd: end, selectionDirection: direction } = this.area;
    return direction === "backward" ? [end, start] : [start, end];
  }

  // apply shows an edit. With reveal, the caret moves to it.
  apply(delta, reveal = false) {
    if (delta.length === 0) return;
    if (this.#held.length === 0) {
      if (this.#text.length > LONG && document.activeElement !== this.area) setTimeout(() => this.#paint(), LONG_PAUSE);
      else requestAnimationFrame(() => this.#paint());
    }
    this.#held = compose(this.#held, delta);
    this.#reveal ||= reveal;
  }

  // read reports the user's edit. The caret tells which of several equal characters was typed or deleted.
  #read() {
    const [old, text] = [this.#text, this.area.value];
    const after = text.length - this.area.selectionEnd;
    const [prefix, suffix] = common(old, text, Math.min(this.#start, this.area.selectionEnd), after);
    let delta = old === text ? [] : splice(prefix, old.length - prefix - suffix, text.slice(prefix, text.length - suffix));
    [this.#text, this.#start] = [text, Infinity];
    [delta, this.#held] = transform(delta, this.#held);
    this.onEdit(delta);
    this.onPaint();
  }

  #paint() {
    if (this.#composing || this.#held.length === 0) return;
    const { area } = this;
    const { selectionStart: start, selectionEnd: end, selectionDirection: direction, scrollTop } = area;
    const [delta, reveal] = [this.#held, this.#reveal];
    [this.#text, this.#held, this.#reveal] = [apply(this.#text, delta), [], false];
    this.#write(delta);
    if (reveal && document.activeElement === area) {
      const last = splices(delta).at(-1);
      area.setSelectionRange(last.pos + last.text.length, last.pos + last.text.length);
      area.blur();
      area.focus(); // scrolls to the caret
    } else {
      const to = map(end, delta);
      area.setSelectionRange(Math.min(map(start, delta, start < end), to), to, direction);
      area.scrollTop = scrollTop;
    }
    this.onPaint();
  }

  // write brings the textarea up to date. Only execCommand edits it incrementally, and that needs the focus.
  #write(delta) {
    const { area } = this;
    if (this.#text.length > LONG && size(delta) <= TYPED_MAX && document.activeElement === area) {
      this.#writing = true;
      for (const { pos, len, text } of splices(delta)) {
        area.setSelectionRange(pos, pos + len);
        document.execCommand(text ? "insertText" : "delete", false, text);
      }
      this.#writing = false;
    }
    if (area.value !== this.#text) area.value = this.#text;
  }
}

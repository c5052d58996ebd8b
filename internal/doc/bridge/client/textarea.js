// The binding of a textarea. That ends each line with "\n", whatever the text has, so their positions can differ.

/** @import * as api from "./types.js" */
import { characters, moveSelection, tidy } from "./delta.js";
import { takeOverUndo } from "./undo.js";

// Setting a textarea's value lays out all of it, which takes about half a second per megabyte.
const LONG = 50_000; // units of text from which that is noticeable
const TYPED_MAX = 200; // units of a change that is cheaper to replay as typing

/** @param {string} text */
const asShown = (text) => text.replace(/\r\n?/g, "\n");

/**
 * Converts a position in a text to one in the textarea.
 * @param {string} text
 * @param {number} pos
 */
const toShown = (text, pos) => (text.includes("\r") ? asShown(text.slice(0, pos)).length : pos);

/**
 * Is the reverse of toShown.
 * @param {string} text
 * @param {number} pos
 */
function fromShown(text, pos) {
  for (let i = text.indexOf("\r\n"); i >= 0 && i < pos; i = text.indexOf("\r\n", i + 2)) pos++;
  return pos;
}

/** @type {typeof api.bindTextarea} */
export function bindTextarea(doc, path, area) {
  let text = ""; // what the textarea stands for, apart from a word that is being composed
  let before = { anchor: 0, head: 0 }; // the selection before the input
  let start = Infinity; // the input changes nothing before the selection, unless it is a drop or a script's
  let composing = false;
  let writing = false;

  const selection = () => {
    const [from, to] = [fromShown(text, area.selectionStart), fromShown(text, area.selectionEnd)];
    return area.selectionDirection === "backward" ? { anchor: to, head: from } : { anchor: from, head: to };
  };
  const select = () => void (composing || writing || binding.select(document.activeElement === area ? selection() : undefined));

  /** Reports the user's edit. New lines end as most of the text's do. */
  function read(alone = false) {
    const [old, value] = [asShown(text), area.value.toWellFormed()];
    const [prefix, suffix] = common(old, value, start, area.selectionEnd);
    const [from, to] = [fromShown(text, prefix), fromShown(text, old.length - suffix)];
    const crlf = text.includes("\r") && 2 * (text.length - old.length) > old.split("\n").length - 1;
    const insert = value.slice(prefix, value.length - suffix).replaceAll("\n", crlf ? "\r\n" : "\n");
    start = Infinity;
    if (old === value) return;

    text = text.slice(0, from) + insert + text.slice(to);
    binding.type(tidy([{ retain: from }, { insert }, { delete: to - from }]), before, alone);
    if (asShown(text) !== value) area.value = asShown(text); // a "\r" has met a "\n"
    before = selection();
    select();
  }

  /** @type {api.Editor["show"]} */
  function show(change, content, restored) {
    if (change.length === 0 && !restored) return;
    const { anchor, head } = restored ?? moveSelection(selection(), change);
    const { scrollTop } = area;
    writing = true;
    if (text.length > LONG && !text.includes("\r")) replay(area, change);
    text = characters(content);
    if (area.value !== asShown(text)) area.value = asShown(text);
    area.setSelectionRange(toShown(text, Math.min(anchor, head)), toShown(text, Math.max(anchor, head)), head < anchor ? "backward" : "forward");
    area.scrollTop = scrollTop;
    if (restored && document.activeElement === area) {
      area.blur();
      area.focus(); // scrolls to the caret
    }
    writing = false;
    if (restored) select();
  }

  function prepare() {
    select(); // its event comes later
    return !composing;
  }

  const binding = doc.bind(path, { prepare, show, position: (pos) => toShown(text, pos) });
  area.value = "";

  const bound = new AbortController();
  const { signal } = bound;
  takeOverUndo(doc, area, signal);
  for (const type of ["selectionchange", "focus", "blur"]) area.addEventListener(type, select, { signal });
  area.addEventListener("beforeinput", ({ inputType }) => {
    if (!composing) [before, start] = [selection(), inputType === "insertFromDrop" ? Infinity : area.selectionStart];
  }, { signal });
  area.addEventListener("input", (event) => {
    if (!composing && !writing) read(/Paste|Drop|Drag|Cut/.test(/** @type {InputEvent} */ (event).inputType));
  }, { signal });
  area.addEventListener("compositionstart", () => ([composing, before, start] = [true, selection(), area.selectionStart]), { signal });
  area.addEventListener("compositionend", () => {
    composing = false;
    read();
    binding.resume();
  }, { signal });

  return () => {
    bound.abort();
    binding.unbind();
  };
}

/**
 * Returns the lengths of the common start and end of two values, in whole code points. The selection before the edit and
 * the caret after it tell which of several equal characters was typed or deleted.
 * @param {string} old
 * @param {string} value
 * @param {number} start
 * @param {number} caret
 */
function common(old, value, start, caret) {
  /** @type {(text: string, pos: number) => boolean} */
  const splitsPair = (text, pos) => (text.charCodeAt(pos) & 0xfc00) === 0xdc00;
  const shorter = Math.min(old.length, value.length);
  let [prefix, suffix] = [0, 0];
  while (prefix < Math.min(start, caret, shorter) && old[prefix] === value[prefix]) prefix++;
  if (prefix > 0 && (splitsPair(old, prefix) || splitsPair(value, prefix))) prefix--;
  while (suffix < Math.min(value.length - caret, shorter - prefix) && old.at(-1 - suffix) === value.at(-1 - suffix)) suffix++;
  if (suffix > 0 && splitsPair(old, old.length - suffix)) suffix--;
  return [prefix, suffix];
}

/**
 * Types a small change, if the textarea has the focus. Only execCommand edits it without laying out all of it.
 * @param {HTMLTextAreaElement} area
 * @param {api.Op[]} change
 */
function replay(area, change) {
  const size = change.reduce((n, op) => n + (op.delete ?? (op.insert ? characters([op]).length : 0)), 0);
  if (size > TYPED_MAX || document.activeElement !== area) return;
  let pos = 0;
  for (const op of change) {
    const insert = op.insert ? characters([op]) : "";
    if (!op.retain) {
      area.setSelectionRange(pos, pos + (op.delete ?? 0));
      document.execCommand(insert ? "insertText" : "delete", false, insert);
    }
    pos += op.retain ?? insert.length;
  }
}

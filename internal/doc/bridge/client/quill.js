// The binding of a Quill editor. Quill shows only some of a document's formats, and always ends with a "\n".

/** @import * as api from "./types.js" */
import { characters, compose, filtered, moveSelection, tidy } from "./delta.js";
import { takeOverUndo } from "./undo.js";

const VALUE_SIZE_MAX = 4096; // bytes of a format's JSON

/** @param {unknown} value */
const isTrue = (value) => value === true;
/** @type {api.Rules} */
const INLINE = { bold: isTrue, italic: isTrue, underline: isTrue, strike: isTrue, link: (url) => typeof url === "string" && /^(https?:\/\/|mailto:)/i.test(url) };
/** @type {api.Rules} */
const LINE = { header: (level) => [1, 2, 3, 4, 5, 6].includes(level), list: (kind) => kind === "bullet" || kind === "ordered" };

/** @type {typeof api.bindQuill} */
export function bindQuill(doc, path, quill, { inline = INLINE, line = LINE, embeds = {}, onDropped = () => {} } = {}) {
  const Delta = quill.getContents().constructor;
  /** @type {api.Op[]} what the screen stands for */
  let content = [];
  let before = { anchor: 0, head: 0 }; // the selection before the change that Quill is about to report
  let pasting = false;

  /** @type {(range: { index: number, length: number }) => api.Selection} */
  const selectionOf = ({ index, length }) => ({ anchor: index, head: index + length });
  /** @param {api.Op[]} ops */
  const update = (ops) => void (ops.length > 0 && quill.updateContents(new Delta(ops)));

  function select() {
    if (quill.composition.isComposing || !quill.hasFocus()) return;
    const { anchor, head } = (before = selectionOf(quill.selection.savedRange));
    const end = characters(content).length;
    binding.select({ anchor: Math.min(anchor, end), head: Math.min(head, end) });
  }

  /** @type {(change: { ops: api.Op[] }, old: unknown, source: string) => void} */
  function read({ ops }, _, source) {
    if (source !== "user") return;
    const change = compose(finalNewline(content), storable(ops, onDropped));
    content = compose(content, change);
    binding.type(change, before, pasting);
    pasting = false;
    before = selectionOf(quill.selection.savedRange);
  }

  /** @type {api.Editor["show"]} */
  function show(change, next, restored) {
    const range = quill.hasFocus() ? quill.getSelection() : null;
    content = next;

    // The characters go first, so that Quill changes exactly those. Formats reach it only through displayed.
    update(tidy(change.map(({ retain, delete: n, insert }) => (insert ? { insert: safe(insert, embeds) } : n ? { delete: n } : { retain }))));
    update(quill.getContents().diff(new Delta(displayed(content, inline, line, embeds))).ops);

    // Quill would let a peer's letters push the caret on, and so mix two people's words.
    const wanted = restored ?? (range && moveSelection(selectionOf(range), change));
    if (!wanted) return;
    const [index, length] = [Math.min(wanted.anchor, wanted.head), Math.abs(wanted.head - wanted.anchor)];
    const now = quill.getSelection();
    if (now?.index !== index || now?.length !== length) quill.setSelection(index, length, restored ? "api" : "silent");
    before = wanted;
  }

  function prepare() {
    if (quill.composition.isComposing) return false;
    quill.update();
    return true;
  }

  const binding = doc.bind(path, { prepare, show });
  quill.setContents([]);
  quill.history.options.maxStack = 0;
  quill.history.clear();

  // Quill reports a moved caret before the edit that has moved it, and the end of a composition before its word.
  const listeners = {
    "text-change": read,
    "selection-change": (/** @type {any} */ range) => void (range && (before = selectionOf(range))),
    "editor-change": () => queueMicrotask(select),
    "composition-end": () => queueMicrotask(binding.resume),
  };
  for (const [type, listener] of Object.entries(listeners)) quill.on(type, listener);
  const bound = new AbortController();
  takeOverUndo(doc, quill.root, bound.signal);
  for (const type of ["paste", "cut", "drop"]) quill.root.addEventListener(type, () => (pasting = true), { capture: true, signal: bound.signal });

  return () => {
    for (const [type, listener] of Object.entries(listeners)) quill.off(type, listener);
    bound.abort();
    binding.unbind();
  };
}

/**
 * Returns a change without the formats that are too large for the document, which would refuse all of it.
 * @param {api.Op[]} change
 * @param {(name: string) => void} onDropped
 */
function storable(change, onDropped) {
  /** @type {(name: string, value: unknown) => boolean} */
  const fits = (name, value) => {
    const { size } = new Blob([JSON.stringify(value).replace(/[<>&\u2028\u2029]/g, "\\u0000")]); // as Go escapes it
    if (size > VALUE_SIZE_MAX) onDropped(name);
    return size <= VALUE_SIZE_MAX;
  };
  return tidy(change.map((op) => ({ ...op, attributes: filtered(op.attributes, fits) })));
}

/** @type {(rules: api.Rules, name: string, value: unknown) => boolean} */
const passes = (rules, name, value) => Object.hasOwn(rules, name) && rules[name](value);

/**
 * Returns an insertion of the same length. Quill would drop "\r", and load the address in any embed.
 * @param {NonNullable<api.Op["insert"]>} insert
 * @param {api.Rules} embeds
 */
function safe(insert, embeds) {
  if (typeof insert === "string") return insert.replaceAll("\r", " ");
  return Object.entries(insert).every(([name, value]) => passes(embeds, name, value)) ? insert : "\ufffc";
}

/**
 * Returns the change, usually empty, that ends a content with "\n".
 * @param {api.Op[]} content
 */
function finalNewline(content) {
  const text = characters(content);
  return text.endsWith("\n") ? [] : tidy([{ retain: text.length }, { insert: "\n" }]);
}

/**
 * Returns a content as Quill can hold it. Of two concurrent formats of a line, it takes the first.
 * @type {(content: api.Op[], inline: api.Rules, line: api.Rules, embeds: api.Rules) => api.Op[]}
 */
function displayed(content, inline, line, embeds) {
  const ops = compose(content, finalNewline(content)).flatMap(({ insert = "", attributes }) => {
    const shown = safe(insert, embeds);
    return (typeof shown === "string" ? shown.split(/(\n)/) : [shown]).map((part) => {
      const formats = Object.entries(filtered(attributes, (name, value) => passes(part === "\n" ? line : inline, name, value)));
      return { insert: part, attributes: Object.fromEntries(part === "\n" ? formats.slice(0, 1) : formats) };
    });
  });
  return tidy(ops);
}

// A member can store any attribute. The page shows only those listed here, and leaves the others in the document.

import { isPicture } from "./pictures.js";

const Delta = Quill.import("delta");

const isTrue = (value) => value === true;
const isSafeLink = (value) => typeof value === "string" && /^(https?:\/\/|mailto:)/i.test(value);
const INLINE = { bold: isTrue, italic: isTrue, underline: isTrue, link: isSafeLink };
const LINE = { header: (value) => value === 1 || value === 2, list: (value) => value === "bullet" || value === "ordered" };

const VALUE_SIZE_MAX = 4096; // bytes of a format's JSON

export const FORMATS = [...Object.keys({ ...INLINE, ...LINE }), "picture"];

// storable returns a change without the links that are too long for the document, which would refuse all of it.
export function storable(change, onDropped) {
  const size = (link) => new Blob([JSON.stringify(link).replace(/[<>&\u2028\u2029]/g, "\\u0000")]).size; // as Go escapes it
  return new Delta(
    change.map((op) => {
      if (!op.attributes?.link || size(op.attributes.link) <= VALUE_SIZE_MAX) return op;
      onDropped("A link was too long to be saved. Its text is kept.");
      const { link, ...attributes } = op.attributes;
      return { ...op, attributes };
    }),
  );
}

function allowed(rules, attributes = {}) {
  const names = Object.keys(rules).filter((name) => rules[name](attributes[name]));
  return names.map((name) => [name, attributes[name]]);
}

// safe returns an insertion of the same length. Quill would drop "\r", and load the URL of an unknown embed.
function safe(insert) {
  if (typeof insert === "string") return insert.replaceAll("\r", " ");
  return isPicture(insert?.picture) ? insert : "\ufffc";
}

// unformatted returns a change without its formats.
export function unformatted(change) {
  return new Delta(change.map(({ attributes, ...op }) => (op.insert ? { insert: safe(op.insert) } : op)));
}

// finalNewline returns the change, usually empty, that ends a document with "\n" as Quill requires.
export function finalNewline(content) {
  const last = content.ops.at(-1)?.insert;
  const ended = typeof last === "string" && last.endsWith("\n");
  return ended ? new Delta() : new Delta().retain(content.length()).insert("\n");
}

// displayed returns a document as Quill can hold it. Of two concurrent formats of a line, it takes the first.
export function displayed(content) {
  const result = new Delta();
  for (const { insert, attributes } of content.compose(finalNewline(content)).ops) {
    for (const part of typeof insert === "string" ? safe(insert).split(/(\n)/) : [safe(insert)]) {
      const formats = part === "\n" ? allowed(LINE, attributes).slice(0, 1) : allowed(INLINE, attributes);
      result.insert(part, Object.fromEntries(formats));
    }
  }
  return result;
}

// A link that is entered without a scheme would not be shown.
Quill.import("formats/link").sanitize = (url) => (isSafeLink(url) ? url : `https://${url}`);

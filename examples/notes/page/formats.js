// A member can store any attribute. The page shows only those listed here, and leaves the others in the document.

const Delta = Quill.import("delta");

const isTrue = (value) => value === true;
const isSafeLink = (value) => typeof value === "string" && /^(https?:\/\/|mailto:)/i.test(value);
const INLINE = { bold: isTrue, italic: isTrue, underline: isTrue, link: isSafeLink };
const LINE = { header: (value) => value === 1 || value === 2, list: (value) => value === "bullet" || value === "ordered" };

export const FORMATS = Object.keys({ ...INLINE, ...LINE });

function allowed(rules, attributes = {}) {
  const names = Object.keys(rules).filter((name) => rules[name](attributes[name]));
  return names.map((name) => [name, attributes[name]]);
}

// characters returns an insertion as a text of the same length. Quill would drop "\r", and load an embed's URL.
function characters(insert) {
  return typeof insert === "string" ? insert.replaceAll("\r", " ") : "\ufffc";
}

// unformatted returns a change without its formats.
export function unformatted(change) {
  return new Delta(change.map(({ attributes, ...op }) => (op.insert ? { insert: characters(op.insert) } : op)));
}

// finalNewline returns the change, usually empty, that ends a document with "\n" as Quill requires.
export function finalNewline(content) {
  const ended = characters(content.ops.at(-1)?.insert).endsWith("\n");
  return ended ? new Delta() : new Delta().retain(content.length()).insert("\n");
}

// displayed returns a document as Quill can hold it. Of two concurrent formats of a line, it takes the first.
export function displayed(content) {
  const result = new Delta();
  for (const { insert, attributes } of content.compose(finalNewline(content)).ops) {
    for (const part of characters(insert).split(/(\n)/)) {
      const formats = part === "\n" ? allowed(LINE, attributes).slice(0, 1) : allowed(INLINE, attributes);
      result.insert(part, Object.fromEntries(formats));
    }
  }
  return result;
}

// A link that is entered without a scheme would not be shown.
Quill.import("formats/link").sanitize = (url) => (isSafeLink(url) ? url : `https://${url}`);

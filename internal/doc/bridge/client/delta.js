// Quill's deltas, as far as the client needs them to move unsaved typing past the others' changes. Merging is the
// program's job. A delta keeps the text behind its last operation, and at one position an insertion comes first.

/** @import { Op, Selection } from "./types.js" */

/** @param {Op} op */
const lengthOf = (op) => op.retain ?? op.delete ?? (typeof op.insert === "string" ? op.insert.length : 1);

/** Hands out a delta in pieces, and behind its end the text that it keeps. */
class Reader {
  /** @param {Op[]} delta */
  constructor(delta) {
    this.rest = delta.toReversed();
  }

  get done() {
    return this.rest.length === 0;
  }

  /** @returns {Op} */
  get next() {
    return this.rest.at(-1) ?? { retain: Infinity };
  }

  take(n = lengthOf(this.next)) {
    const op = this.next;
    /** @type {(from: number, to: number) => Op} */
    const part = (from, to) => {
      if (typeof op.insert === "string") return { ...op, insert: op.insert.slice(from, to) };
      return op.insert ? op : { ...op, [op.delete ? "delete" : "retain"]: to - from };
    };
    if (this.rest.pop() && n < lengthOf(op)) this.rest.push(part(n, lengthOf(op)));
    return part(0, n);
  }
}

/**
 * Joins neighbouring operations, and drops those without effect.
 * @param {Op[]} ops
 */
export function tidy(ops) {
  /** @type {Op[]} */
  const delta = [];
  for (const { attributes = {}, ...rest } of ops.filter(lengthOf)) {
    /** @type {Op} */
    const op = Object.keys(attributes).length > 0 ? { ...rest, attributes } : rest;
    const at = op.insert && delta.at(-1)?.delete ? delta.length - 1 : delta.length;
    const last = delta[at - 1];
    const alike = last && JSON.stringify(last.attributes) === JSON.stringify(op.attributes);
    if (alike && last.retain && op.retain) last.retain += op.retain;
    else if (alike && last.delete && op.delete) last.delete += op.delete;
    else if (alike && typeof last.insert === "string" && typeof op.insert === "string") last.insert += op.insert;
    else delta.splice(at, 0, op);
  }
  if (delta.at(-1)?.retain && !delta.at(-1)?.attributes) delta.pop();
  return delta;
}

/**
 * @param {Op["attributes"]} attributes
 * @param {(name: string, value: unknown) => boolean} keep
 */
export const filtered = (attributes, keep) => Object.fromEntries(Object.entries(attributes ?? {}).filter(([name, value]) => keep(name, value)));

/**
 * Returns one delta with the effect of two in a row.
 * @param {Op[]} first
 * @param {Op[]} second
 */
export function compose(first, second) {
  const [a, b] = [new Reader(first), new Reader(second)];
  const ops = [];
  while (!a.done || !b.done) {
    if (b.next.insert) ops.push(b.take());
    else if (a.next.delete) ops.push(a.take());
    else {
      const n = Math.min(lengthOf(a.next), lengthOf(b.next));
      const [x, y] = [a.take(n), b.take(n)];
      const attributes = filtered({ ...x.attributes, ...y.attributes }, (_, value) => !x.insert || value !== null);
      if (y.retain) ops.push({ ...x, attributes });
      else if (x.retain) ops.push(y);
    }
  }
  return tidy(ops);
}

/**
 * Takes two deltas of one text, and returns each as it applies after the other. Mine is stored later, so its formats win.
 * Its insertions come first, directly behind the letter that the user typed before.
 * @param {Op[]} mine
 * @param {Op[]} theirs
 */
export function transform(mine, theirs) {
  const [a, b] = [new Reader(mine), new Reader(theirs)];
  const [myOps, theirOps] = /** @type {Op[][]} */ ([[], []]);
  while (!a.done || !b.done) {
    if (a.next.insert) {
      theirOps.push({ retain: lengthOf(a.next) });
      myOps.push(a.take());
    } else if (b.next.insert) {
      myOps.push({ retain: lengthOf(b.next) });
      theirOps.push(b.take());
    } else {
      const n = Math.min(lengthOf(a.next), lengthOf(b.next));
      const [x, y] = [a.take(n), b.take(n)];
      if (y.retain) myOps.push(x);
      if (x.retain) theirOps.push({ ...y, attributes: filtered(y.attributes, (name) => !Object.hasOwn(x.attributes ?? {}, name)) });
    }
  }
  return [tidy(myOps), tidy(theirOps)];
}

/**
 * Returns a position after a delta. It stays before an insertion at that position, unless it is pushed.
 * @param {number} pos
 * @param {Op[]} delta
 */
export function movePosition(pos, delta, pushed = false) {
  let [at, result] = [0, pos];
  for (const op of delta) {
    if (at > pos || (at === pos && !pushed)) break;
    if (op.insert) result += lengthOf(op);
    else at += lengthOf(op);
    if (op.delete) result -= op.delete - Math.max(0, at - pos);
  }
  return result;
}

/**
 * Returns a selection after a peer's delta. It never takes in the peer's text, which the next key would replace, so a
 * selection that an insertion cuts becomes a caret.
 * @param {Selection} selection
 * @param {Op[]} delta
 * @returns {Selection}
 */
export function moveSelection({ anchor, head }, delta) {
  const [start, end] = [Math.min(anchor, head), Math.max(anchor, head)];
  let [at, cut] = [0, false];
  for (const op of delta) {
    if (op.insert) cut ||= start < at && at < end;
    else at += lengthOf(op);
  }

  const to = movePosition(end, delta);
  const from = cut ? to : Math.min(to, movePosition(start, delta, true));
  return anchor <= head ? { anchor: from, head: to } : { anchor: to, head: from };
}

/**
 * Returns the characters of a content, with U+FFFC for an embed.
 * @param {Op[]} content
 */
export const characters = (content) => content.map(({ insert }) => (typeof insert === "string" ? insert : "\ufffc")).join("");

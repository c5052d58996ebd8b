// A delta is an edit of a text, from left to right: a positive number keeps that many UTF-16 units, a negative one
// deletes them, and a string is inserted. The rest of the text is kept. At one position, insertion comes first.

const inserts = (part) => typeof part === "string";
const keeps = (part) => !inserts(part) && part > 0;
const deletes = (part) => !inserts(part) && part < 0;
const length = (part) => (inserts(part) ? part.length : Math.abs(part));

// tidy merges neighbouring parts, and drops those without effect.
function tidy(parts) {
  const delta = [];
  for (const part of parts.filter(length)) {
    const at = inserts(part) && deletes(delta.at(-1)) ? delta.length - 1 : delta.length;
    if ([inserts, keeps, deletes].some((is) => is(part) && is(delta[at - 1]))) delta[at - 1] += part;
    else delta.splice(at, 0, part);
  }
  if (keeps(delta.at(-1))) delta.pop();
  return delta;
}

// A Reader hands out a delta in pieces.
class Reader {
  constructor(delta) {
    this.rest = delta.toReversed();
  }
  get done() {
    return this.rest.length === 0;
  }
  get next() {
    return this.rest.at(-1) ?? Infinity;
  }
  take(n = length(this.next)) {
    if (this.done) return n;
    const part = this.rest.pop();
    const piece = inserts(part) ? part.slice(0, n) : Math.sign(part) * n;
    if (n < length(part)) this.rest.push(inserts(part) ? part.slice(n) : part - piece);
    return piece;
  }
}

export const splice = (pos, len, text) => tidy([pos, text, -len]);

// splices returns a delta as splices, each of which refers to the result of those before it.
export function splices(delta) {
  const list = [];
  let pos = 0;
  delta.forEach((part, i) => {
    if (inserts(part)) list.push({ pos, len: 0, text: part });
    else if (deletes(part) && inserts(delta[i - 1])) list.at(-1).len = -part;
    else if (deletes(part)) list.push({ pos, len: -part, text: "" });
    if (!deletes(part)) pos += length(part);
  });
  return list;
}

export function apply(text, delta) {
  let result = "";
  let pos = 0;
  for (const part of delta) {
    if (inserts(part)) result += part;
    else if (keeps(part)) result += text.slice(pos, (pos += part));
    else pos -= part;
  }
  return result + text.slice(pos);
}

// compose returns one delta with the effect of two in a row.
export function compose(first, second) {
  const [a, b, parts] = [new Reader(first), new Reader(second), []];
  while (!a.done || !b.done) {
    if (inserts(b.next)) parts.push(b.take());
    else if (deletes(a.next)) parts.push(a.take());
    else {
      const n = Math.min(length(a.next), length(b.next));
      const [x, y] = [a.take(n), b.take(n)];
      if (keeps(y)) parts.push(x);
      else if (keeps(x)) parts.push(y);
    }
  }
  return tidy(parts);
}

// transform takes two deltas of the same text, and returns each as it applies after the other. At one position my
// insertion comes first, as it usually does when the document merges an edit against an older version.
export function transform(mine, theirs) {
  const [a, b, myParts, theirParts] = [new Reader(mine), new Reader(theirs), [], []];
  while (!a.done || !b.done) {
    if (inserts(a.next)) {
      theirParts.push(a.next.length);
      myParts.push(a.take());
    } else if (inserts(b.next)) {
      myParts.push(b.next.length);
      theirParts.push(b.take());
    } else {
      const n = Math.min(length(a.next), length(b.next));
      const [x, y] = [a.take(n), b.take(n)];
      if (keeps(y)) myParts.push(x);
      if (keeps(x)) theirParts.push(y);
    }
  }
  return [tidy(myParts), tidy(theirParts)];
}

// map returns a position after a delta. It stays before an insertion at that position, unless it is pushed.
export function map(pos, delta, pushed = false) {
  for (const s of splices(delta)) {
    if (pos < s.pos || (pos === s.pos && !pushed)) break;
    pos = Math.max(pos - s.len, s.pos) + s.text.length;
  }
  return pos;
}

// unmap returns a position before a delta.
export function unmap(pos, delta) {
  for (const s of splices(delta).reverse()) {
    if (pos > s.pos) pos = pos < s.pos + s.text.length ? s.pos : pos - s.text.length + s.len;
  }
  return pos;
}

// size returns the number of units that a delta inserts and deletes.
export const size = (delta) => delta.reduce((n, part) => n + (keeps(part) ? 0 : length(part)), 0);

const splitsPair = (text, pos) => (text.charCodeAt(pos) & 0xfc00) === 0xdc00;

// common returns the lengths of a common prefix and suffix, up to limits. They hold whole code points.
export function common(a, b, prefixMax = Infinity, suffixMax = Infinity) {
  const shorter = Math.min(a.length, b.length);
  let [prefix, suffix] = [0, 0];
  prefixMax = Math.min(prefixMax, shorter);
  while (prefix < prefixMax && a.charCodeAt(prefix) === b.charCodeAt(prefix)) prefix++;
  if (prefix > 0 && (splitsPair(a, prefix) || splitsPair(b, prefix))) prefix--;
  suffixMax = Math.min(suffixMax, shorter - prefix);
  while (suffix < suffixMax && a.charCodeAt(a.length - 1 - suffix) === b.charCodeAt(b.length - 1 - suffix)) suffix++;
  if (suffix > 0 && splitsPair(a, a.length - suffix)) suffix--;
  return [prefix, suffix];
}

// diff guesses the delta between two texts, for when the real one is unknown.
export const diff = (a, b) => (a === b ? [] : tidy(differences(a, b)));

// realign returns the delta between the results of two deltas that insert the same strings into a text, perhaps on
// other sides of their neighbours. Those strings are kept, so that a caret or more typing behind them stays there.
export function realign(text, expected, actual) {
  const pieces = (delta) => {
    const result = apply(text, delta);
    const cuts = [0, ...splices(delta).flatMap((s) => (s.text ? [s.pos, s.pos + s.text.length] : []))];
    return cuts.map((cut, i) => result.slice(cut, cuts[i + 1]));
  };
  const [a, b] = [pieces(expected), pieces(actual)];
  if (a.length !== b.length) return diff(a.join(""), b.join(""));
  return tidy(a.flatMap((piece, i) => (piece === b[i] ? [piece.length] : differences(piece, b[i]))));
}

function differences(a, b) {
  const [prefix, suffix] = common(a, b);
  [a, b] = [a, b].map((text) => text.slice(prefix, text.length - suffix));
  const [i, j] = anchor(a, b) ?? [];
  if (i === undefined) return [prefix, b, -a.length, suffix];
  return [prefix, ...differences(a.slice(0, i), b.slice(0, j)), ...differences(a.slice(i), b.slice(j)), suffix];
}

// anchor returns the positions of a passage that both texts have exactly once, if a few samples find one.
function anchor(a, b) {
  for (const n of [64, 16, 4]) {
    for (const eighths of [4, 2, 6, 1, 3, 5, 7, 0, 8]) {
      const i = Math.floor(((a.length - n) * eighths) / 8);
      if (i < 0 || splitsPair(a, i)) continue;
      const passage = a.slice(i, i + n);
      const j = b.indexOf(passage);
      if (j >= 0 && !b.includes(passage, j + 1) && a.indexOf(passage) === i && !a.includes(passage, i + 1)) return [i, j];
    }
  }
}

// Notes keeps a field in step with the document. The field's text is saved + sent + pending.

import { apply, compose, diff, map, realign, size, splice, splices, transform, unmap } from "./delta.js";

// A textarea would drop a carriage return, and shift all later positions.
const visible = (text) => text.replaceAll("\r", "␍");

// deltaOf returns what a change does to the notes.
function deltaOf(change, text) {
  let delta = [];
  for (const op of change.ops.filter((op) => op.path?.length === 1 && op.path[0] === "notes")) {
    if (op.action === "splice") delta = compose(delta, splice(op.pos?.utf16 ?? 0, op.len?.utf16 ?? 0, visible(op.text ?? "")));
    else delta = diff(text, typeof op.value === "string" ? visible(op.value) : "");
  }
  return delta;
}

export class Notes {
  #saved = ""; // the text at the connection's version
  #sent = null; // the delta in flight
  #doubtful = false; // the connection broke, and the delta in flight may not have been saved
  #pending = []; // typing that waits for its turn
  #queued = false;

  onSaved = () => {}; // gets each delta of the saved text

  constructor(connection, field) {
    this.connection = connection;
    this.field = field;
    field.onEdit = (delta) => {
      this.#pending = compose(this.#pending, delta);
      this.#queue();
    };
    connection.on("snapshot", ({ snapshot }) => this.#restart(visible(snapshot.value.notes)));
    connection.on("change", (change) => this.#change(change));
  }

  get unsaved() {
    return this.#sent !== null || this.#pending.length > 0;
  }

  // toField and toSaved convert positions between the saved text and the field.
  toField(pos) {
    return map(map(pos, this.#sent ?? []), this.#pending);
  }
  toSaved(pos) {
    return unmap(unmap(pos, this.#pending), this.#sent ?? []);
  }

  #queue() {
    if (this.#queued || this.#pending.length === 0) return;
    this.#queued = true;
    this.connection.edit(
      () => {
        this.#queued = false;
        if (this.#pending.length === 0) return;
        [this.#sent, this.#pending] = [this.#pending, []];
        return { action: "type", splices: splices(this.#sent) };
      },
      (outcome) => {
        this.#doubtful = outcome === "unknown";
        // No change has confirmed an edit that was refused, or had no effect.
        if (this.#sent && this.connection.tab) this.#adopt(this.#saved);
      },
    );
  }

  #change(change) {
    let delta = deltaOf(change, this.#saved);
    if (delta.length === 0) return;
    const own = change.origin === this.connection.tab;
    const undone = own && !this.#sent; // or redone
    const text = apply(this.#saved, delta);
    this.onSaved(delta);
    if (this.#sent && own) [this.#sent, delta] = [null, realign(this.#saved, this.#sent, delta)];
    else if (this.#sent) [this.#sent, delta] = transform(this.#sent, delta);
    this.#saved = text;
    this.#show(delta, undone);
  }

  // adopt ends the edit in flight without its change, and makes text the saved one.
  #adopt(text) {
    const expected = apply(this.#saved, this.#sent ?? []);
    [this.#saved, this.#sent] = [text, null];
    this.#show(diff(expected, text));
  }

  #show(delta, reveal) {
    [this.#pending, delta] = transform(this.#pending, delta);
    this.field.apply(delta, reveal);
  }

  // restart continues from a snapshot, and keeps unsaved typing. A doubtful edit is sent again unless the snapshot is
  // nearer to the text with it than to the text without it.
  #restart(text) {
    if (this.#sent && this.#doubtful && size(diff(this.#saved, text)) <= size(diff(apply(this.#saved, this.#sent), text))) {
      [this.#sent, this.#pending] = [null, compose(this.#sent, this.#pending)];
    }
    this.#adopt(text);
    this.#queue();
  }
}

// Keeps a Quill editor and the document equal. The editor shows three deltas, one after the other: the saved document,
// the edit in flight, and the typing since then.
//
// While an input method composes a word, Quill reports no changes and must not be changed. The others' changes
// then stay hidden until it is done. Saving goes on, since in Korean each syllable ends only as the next begins.

import { displayed, finalNewline, storable, unformatted } from "./formats.js";

const Delta = Quill.import("delta");
const RETRY = 500; // ms between attempts to connect

// moved returns a selection after a change.
function moved({ index, length }, change) {
  const start = change.transformPosition(index);
  return { index: start, length: Math.max(0, change.transformPosition(index + length, length > 0) - start) };
}

export class Sync {
  selection = { index: 0, length: 0 }; // on the screen, before the change that Quill is about to report
  state = "connecting"; // or "idle", or "waiting" for an answer

  #quill;
  #onEvent;
  #socket;
  #version = "";
  #saved = new Delta();
  #sent = new Delta();
  #unsent = new Delta();
  #hidden = new Delta(); // the part of those three that the screen lacks during a composition
  #selectionBefore; // the unsent typing, which an undo restores
  #requests = [];

  // onEvent gets each event of the process, and an empty one when the state changes.
  constructor(quill, onEvent) {
    this.#quill = quill;
    this.#onEvent = onEvent;
    quill.on("selection-change", (range) => (this.selection = range ?? this.selection));
    quill.on("text-change", (change, _, source) => {
      if (source === "user") this.#type(change);
      this.selection = moved(this.selection, change);
    });
    quill.on("composition-end", () => queueMicrotask(() => this.#handle({})));
    this.#connect();
  }

  // unsaved is the change from the latest version to the screen.
  get unsaved() {
    return this.#sent.compose(this.#unsent);
  }

  get composing() {
    return this.#quill.composition.isComposing;
  }

  // request queues a function that returns a request. It is called once all typing is composed and saved.
  request(make) {
    if (!this.#requests.includes(make)) this.#requests.push(make);
    queueMicrotask(() => this.#send()); // Quill reports a moved caret before the edit that moved it
  }

  #content() {
    return this.#saved.compose(this.unsaved);
  }

  #type(change) {
    if (this.#unsent.ops.length === 0) this.#selectionBefore = moved(this.selection, this.#hidden);
    const kept = storable(change, (error) => this.#onEvent({ error }));
    const afterHidden = this.#hidden.transform(kept, false);
    this.#hidden = kept.transform(this.#hidden, true);
    this.#unsent = this.#unsent.compose(finalNewline(this.#content())).compose(afterHidden);
    this.#send();
  }

  #connect() {
    this.#socket = new WebSocket(`ws://${location.host}/socket`);
    this.#socket.onmessage = (message) => this.#handle(JSON.parse(message.data));
    this.#socket.onclose = () => {
      this.state = "connecting";
      this.#onEvent({});
      setTimeout(() => this.#connect(), RETRY);
    };
  }

  #handle(event) {
    if (!this.composing) this.#quill.update(); // reports the typing that Quill has not noticed yet
    if (event.version) this.#receive(event);
    if (!this.composing) this.#draw(event.selection);
    this.#onEvent(event);
    this.#send();
  }

  #send() {
    if (this.state !== "idle") return;
    [this.#sent, this.#unsent] = [this.#unsent, new Delta()];
    const edit = { action: "edit", delta: this.#sent, selection: this.#selectionBefore };
    if (this.#sent.ops.length === 0 && this.composing) return; // a request has positions on the screen
    const request = this.#sent.ops.length > 0 ? edit : this.#requests.shift()?.();
    if (!request) return;
    this.#socket.send(JSON.stringify({ ...request, base: this.#version }));
    this.state = "waiting";
    this.#onEvent({});
  }

  #receive(event) {
    const change = new Delta(event.delta);
    this.#version = event.version;
    if (this.state === "connecting") this.#resume(change);
    else if (event.answer && this.#sent.ops.length > 0) this.#settle(this.#saved.compose(change));
    else this.#merge(change);
    if (this.state === "connecting" || event.answer) this.state = "idle";
  }

  // merge takes a change that is concurrent with the edit in flight.
  #merge(change) {
    const afterSent = this.#sent.transform(change, true);
    this.#saved = this.#saved.compose(change);
    this.#sent = change.transform(this.#sent, false);
    this.#apply(afterSent);
  }

  // settle takes the document after the edit in flight, which may have merged differently there than on the screen.
  #settle(content) {
    const correction = this.#saved.compose(this.#sent).diff(content);
    this.#saved = content;
    this.#sent = new Delta();
    this.#apply(correction);
  }

  // resume takes the document of a new connection. An edit without an answer is sent again if the document lacks it.
  #resume(content) {
    const changes = (from) => from.diff(content).filter((op) => !op.retain || op.attributes);
    const distance = (from) => new Delta(changes(from)).length();
    if (distance(this.#saved) < distance(this.#saved.compose(this.#sent))) {
      [this.#sent, this.#unsent] = [new Delta(), this.unsaved];
    }
    this.#settle(content);
  }

  // apply takes a change that is concurrent with the unsent typing.
  #apply(change) {
    this.#hidden = this.#hidden.compose(this.#unsent.transform(change, true));
    this.#unsent = change.transform(this.#unsent, false);
    this.#selectionBefore &&= moved(this.#selectionBefore, change);
  }

  // draw shows the hidden changes, and the selection that an undo has restored. Characters go first, so that the caret
  // moves exactly. Formats reach the editor only through displayed.
  #draw(restored) {
    const change = this.#hidden;
    this.#hidden = new Delta();
    this.#update(unformatted(change));
    this.#update(this.#quill.getContents().diff(displayed(this.#content())));
    if (restored && this.#unsent.ops.length === 0) this.#quill.setSelection(restored);
  }

  #update(change) {
    if (change.ops.length > 0) this.#quill.updateContents(change);
  }
}

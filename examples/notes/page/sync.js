// Keeps a Quill editor and the document equal. The editor shows three deltas, one after the other: the saved document,
// the edit in flight, and the typing since then.
//
// While an input method composes a word, Quill reports no changes and must not be changed. Events wait until it is done.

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
  #selectionBefore; // the unsent typing, which an undo restores
  #requests = [];
  #arrivals = []; // functions that handle the socket's events

  // onEvent gets each event of the process, and an empty one when the state changes.
  constructor(quill, onEvent) {
    this.#quill = quill;
    this.#onEvent = onEvent;
    quill.on("selection-change", (range) => (this.selection = range ?? this.selection));
    quill.on("text-change", (change, _, source) => {
      if (source === "user") this.#type(change);
      this.selection = moved(this.selection, change);
    });
    quill.on("composition-end", () => queueMicrotask(() => this.#handleArrivals()));
    this.#connect();
  }

  // unsaved is the change from the latest version to the screen.
  get unsaved() {
    return this.#sent.compose(this.#unsent);
  }

  // request queues a function that returns a request. It is called once all typing is saved.
  request(make) {
    if (!this.#requests.includes(make)) this.#requests.push(make);
    queueMicrotask(() => this.#send()); // Quill reports a moved caret before the edit that moved it
  }

  #content() {
    return this.#saved.compose(this.unsaved);
  }

  #type(change) {
    if (this.#unsent.ops.length === 0) this.#selectionBefore = this.selection;
    const kept = storable(change, (error) => this.#onEvent({ error }));
    this.#unsent = this.#unsent.compose(finalNewline(this.#content())).compose(kept);
    this.#send();
  }

  #connect() {
    this.#socket = new WebSocket(`ws://${location.host}/socket`);
    this.#socket.onmessage = (message) =>
      this.#arrive(() => {
        const event = JSON.parse(message.data);
        if (event.version) this.#receive(event);
        this.#onEvent(event);
      });
    this.#socket.onclose = () =>
      this.#arrive(() => {
        this.state = "connecting";
        this.#onEvent({});
        setTimeout(() => this.#connect(), RETRY);
      });
  }

  #arrive(handle) {
    this.#arrivals.push(handle);
    this.#handleArrivals();
  }

  #handleArrivals() {
    if (this.#quill.composition.isComposing) return;
    this.#quill.update(); // reports the typing that Quill has not noticed yet
    for (const handle of this.#arrivals.splice(0)) handle();
    this.#send();
  }

  #send() {
    if (this.state !== "idle") return;
    [this.#sent, this.#unsent] = [this.#unsent, new Delta()];
    const edit = { action: "edit", delta: this.#sent, selection: this.#selectionBefore };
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
    if (event.selection && this.#unsent.ops.length === 0) this.#quill.setSelection(event.selection);
  }

  // merge takes a change that is concurrent with the edit in flight.
  #merge(change) {
    const afterSent = this.#sent.transform(change, true);
    this.#saved = this.#saved.compose(change);
    this.#sent = change.transform(this.#sent, false);
    if (afterSent.ops.length > 0) this.#show(afterSent);
  }

  // settle takes the document after the edit in flight, which may have merged differently there than on the screen.
  #settle(content) {
    const correction = this.#saved.compose(this.#sent).diff(content);
    this.#saved = content;
    this.#sent = new Delta();
    this.#show(correction);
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

  // show applies a change that is concurrent with the unsent typing. Its characters go first, so that the caret moves
  // exactly. Formats reach the editor only through displayed.
  #show(change) {
    const onScreen = this.#unsent.transform(change, true);
    this.#unsent = change.transform(this.#unsent, false);
    this.#selectionBefore &&= moved(this.#selectionBefore, change);
    this.#update(unformatted(onScreen));
    this.#update(this.#quill.getContents().diff(displayed(this.#content())));
  }

  #update(change) {
    if (change.ops.length > 0) this.#quill.updateContents(change);
  }
}

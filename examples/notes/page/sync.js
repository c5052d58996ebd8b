// Keeps a Quill editor and the document equal. The editor shows three deltas, one after the other: the saved document,
// the edit in flight, and the typing since then.

import { displayed, finalNewline, unformatted } from "./formats.js";

const Delta = Quill.import("delta");
const RETRY = 500; // ms between attempts to connect

export class Sync {
  state = "connecting"; // or "idle", or "waiting" for an answer

  #quill;
  #onEvent;
  #socket;
  #version = "";
  #saved = new Delta();
  #sent = new Delta();
  #unsent = new Delta();
  #requests = [];

  // onEvent gets each event of the process, and an empty one when the state changes.
  constructor(quill, onEvent) {
    this.#quill = quill;
    this.#onEvent = onEvent;
    quill.on("text-change", (change, _, source) => {
      if (source !== "user") return;
      this.#unsent = this.#unsent.compose(finalNewline(this.#content())).compose(change);
      this.#send();
    });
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

  #connect() {
    this.#socket = new WebSocket(`ws://${location.host}/socket`);
    this.#socket.onmessage = (message) => {
      const event = JSON.parse(message.data);
      if (event.version) this.#receive(event);
      this.#onEvent(event);
      this.#send();
    };
    this.#socket.onclose = () => {
      this.state = "connecting";
      this.#onEvent({});
      setTimeout(() => this.#connect(), RETRY);
    };
  }

  #send() {
    if (this.state !== "idle") return;
    [this.#sent, this.#unsent] = [this.#unsent, new Delta()];
    const request = this.#sent.ops.length > 0 ? { action: "edit", delta: this.#sent } : this.#requests.shift()?.();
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
    this.#show(afterSent);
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
    if (change.ops.length === 0) return;
    const onScreen = this.#unsent.transform(change, true);
    this.#unsent = change.transform(this.#unsent, false);
    this.#quill.updateContents(unformatted(onScreen));
    this.#quill.updateContents(this.#quill.getContents().diff(displayed(this.#content())));
  }
}

// The page's board in its process: the client's document, and the calls and feeds of its workspace.

import { connect } from "/p2pnode/client.js";
import { toast } from "./dom.js";

export class Connection {
  client = connect();
  // Each switch of boards loads the page anew, so the tab keeps the name of its undo history.
  doc = this.client.open(location.hash.slice(1) || localStorage.board || "", { history: (sessionStorage.history ??= crypto.randomUUID()) });

  #feeds = new Map();
  #uploads = new Set(); // a promise for each batch of files

  // board is the ID of the one that the process has opened, or "" until then.
  get board() {
    return this.doc.get().id;
  }

  // on calls a listener with each new value of a field of the document's state, unless that is empty.
  on(field, listener) {
    let last;
    this.doc.subscribe(({ [field]: value }) => {
      if (value !== last && (last = value)) listener(value);
    });
  }

  // watch follows the feed "boards", "trash", "membership", "authors" or "locked".
  watch(name, listener) {
    this.on("id", (board) => {
      if (!this.#feeds.has(name)) this.#feeds.set(name, this.client.watch(name, { board }));
      this.#feeds.get(name).subscribe(({ value }) => value && listener(value));
    });
  }

  call(name, args) {
    return this.client.call(name, { ...args, board: this.board });
  }

  // edit queues an edit. At its turn all earlier edits are on the screen, and prepare returns its action and arguments,
  // or nothing to skip it. The function settle learns whether it was saved.
  async edit(prepare, settle = () => {}) {
    let request;
    try {
      await this.doc.edit("apply", () => (request = prepare() || undefined));
      settle(request ? "saved" : "skipped");
    } catch (error) {
      showRefusal(error);
      settle("refused");
    }
  }

  get uploading() {
    return this.#uploads.size > 0;
  }

  // upload runs a function that attaches files, for which uploaded then waits.
  async upload(send) {
    const batch = send();
    this.#uploads.add(batch);
    await batch.finally(() => this.#uploads.delete(batch));
  }

  async uploaded() {
    while (this.uploading) await Promise.allSettled(this.#uploads);
  }
}

export const showRefusal = (error) => toast(`The edit was not saved: ${error.message}`, true);

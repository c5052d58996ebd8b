// The editor of one text: a textarea that the client keeps equal to it.
import { bindTextarea, connect } from "/p2pnode/client.js";
import { offline, token } from "./api.js";
import { h } from "./dom.js";

const savePause = 700; // milliseconds from a keystroke to its commit

let client = null; // it connects for the first editor

export class Editor {
  area;
  ready; // resolves once the text is shown, or has failed
  #doc;

  // changed is called when loaded, unsaved or error may have changed.
  constructor(id, path, label, changed) {
    client ??= connect({ token });
    this.#doc = client.open(id, { typingPause: savePause });
    this.area = h("textarea", { "aria-label": label, readonly: "", spellcheck: "false", dir: "auto" });
    const unbind = bindTextarea(this.#doc, path, this.area);

    const { promise, resolve } = Promise.withResolvers();
    this.ready = promise;
    const update = () => {
      if (this.loaded || this.error) resolve();
      changed();
    };
    const ends = [this.#doc.subscribe(update), client.subscribe(update), unbind, resolve, () => this.#doc.close()];
    this.close = () => ends.forEach((end) => end());
  }

  get loaded() { return this.#doc.get().id !== ""; }
  get unsaved() { return !this.#doc.get().saved; }
  get error() { return ["lost", "refused"].includes(client.get().connection) ? offline() : this.#doc.get().error; }
}

// The editor of one text. It sends what was typed as a change of a base, and the daemon merges that with the
// edits of peers.
//
// Invariant: version has every edit that led to base, and the textarea is base plus the typing since.
import { ask } from "./api.js";
import { h } from "./dom.js";

const savePause = 700; // milliseconds from a keystroke to its commit
const retryPause = 3000; // milliseconds

// selectionAfter returns where a selection is after a peer's splice. It never takes in the peer's text, which the next
// key would replace, whereas setRangeText would select all of it. So a selection that the splice cuts becomes a caret.
function selectionAfter({ from, to, text }, start, end) {
  const growth = text.length - (to - from);
  if (end <= from) return [start, end];
  if (start >= to) return [start + growth, end + growth];
  const caret = Math.max(end, to) + growth;
  return [caret, caret];
}

export class Editor {
  area;
  loaded = false;
  error = null;
  #place;
  #changed;
  #base = "";
  #version = ""; // "" is the latest
  #composing = false;
  #timer = 0;
  #last = Promise.resolve();

  // changed is called when loaded, unsaved or error may have changed.
  constructor(doc, path, label, changed) {
    this.#place = { doc, path };
    this.#changed = changed;
    this.area = h("textarea", { "aria-label": label, readonly: "", spellcheck: "false", dir: "auto" });
    this.area.oninput = () => { this.#syncIn(savePause); changed(); };
    this.area.addEventListener("compositionstart", () => { this.#composing = true; });
    this.area.addEventListener("compositionend", () => { this.#composing = false; this.#syncIn(savePause); });
  }

  get unsaved() { return this.area.value !== this.#base; }

  // sync stores the typing and shows the edits of peers. Exchanges never overlap.
  sync() { return (this.#last = this.#last.then(() => this.#exchange())); }

  #syncIn(pause) {
    this.#timer ||= setTimeout(() => { this.#timer = 0; this.sync(); }, pause);
  }

  async #exchange() {
    if (this.#composing) return; // changing the textarea would cancel the input method; its end syncs
    const text = this.area.value;
    try {
      const { splices, version } = await ask("doc/sync", { ...this.#place, version: this.#version, base: this.#base, text });
      this.#version = version;
      this.#base = text;
      if (this.area.value === text && !this.#composing) this.#apply(splices);
      else this.#syncIn(savePause); // the splices no longer fit, and the next answer has them again
      this.error = null;
    } catch (e) {
      this.error = e;
      this.#version = ""; // the typing may have been stored, and must not be inserted twice
      this.#syncIn(retryPause);
    }
    this.#changed();
  }

  #apply(splices) {
    const { scrollTop, selectionDirection } = this.area;
    for (const s of splices.toReversed()) {
      const [start, end] = selectionAfter(s, this.area.selectionStart, this.area.selectionEnd);
      this.area.setRangeText(s.text, s.from, s.to);
      this.area.setSelectionRange(start, end, selectionDirection);
    }
    this.area.scrollTop = scrollTop;
    this.#base = this.area.value;
    this.loaded = true;
  }
}

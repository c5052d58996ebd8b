// An open document. Edits wait in a queue, and leave it in exchanges with the program, one at a time: see exchange.go.
// An exchange without an answer is repeated unchanged, and the program recognizes it by its number.
//
// Invariant: a step leaves the queue only with the program's answer. Typing leaves it only once it is on disk.

/** @import * as api from "./types.js" */
/** @import { Socket } from "./socket.js" */
import { compose, moveSelection, transform } from "./delta.js";
import { PREFIX, REFUSAL_PAUSE, failure, lost } from "./socket.js";
import { Store } from "./store.js";
import { Text } from "./text.js";

const STEPS_MAX = 1000; // in the queue; beyond it typing joins the last step, and other edits are refused

/**
 * @typedef {object} Step
 * @property {"type" | "edit" | "undo" | "redo"} action
 * @property {api.Op[]} change of text, after the steps before it
 * @property {Text} [text]
 * @property {api.Selection} [selection] in text, before the step
 * @property {boolean} [newGroup]
 * @property {string} [name]
 * @property {unknown} [args]
 * @property {PromiseWithResolvers<void>} [outcome]
 *
 * @typedef {{ request: object, texts: Text[], step?: Step, again?: boolean }} Exchange
 * @typedef {api.Selection & { text: number }} Place a selection in one of an exchange's texts
 */

/** @implements {api.Doc} */
export class Doc {
  #socket;
  #editor = crypto.randomUUID();
  #stop;
  #onClosed;
  #typingPause;
  #state = new Store(/** @type {api.DocState} */ ({ id: "", connected: false, saved: true, people: [], undo: 0, redo: 0 }));
  subscribe = this.#state.subscribe;
  get = this.#state.get;

  #id = "";
  #version = "";
  /** @type {Text[]} */
  #texts = [];
  /** @type {Step[]} */
  #queue = [];
  #uploads = 0;
  /** @type {unknown} */
  #presence = {};
  /** @type {api.Failure | undefined} while the value is out of date */
  #valueError;
  /** @type {(Omit<api.Person, "selection"> & { text?: Text, selection?: api.Selection })[]} at the version */
  #people = [];

  /** @type {Exchange | undefined} the one that has no answer yet */
  #exchange;
  #seq = 0;
  #editedSeq = 0; // of the last exchange with a step
  #shownPresence = ""; // as the program has it
  #open = false;
  #sending = false;
  #closing = false;
  #stale = true; // the program has news
  #wantValue = true;
  #pause = 0; // a timer, while the steps wait

  /** @type {{ seq: number, status: api.SyncState } | undefined} */
  #report;
  /** @type {Store<api.SyncState | undefined>} */
  sync = new Store(/** @type {api.SyncState | undefined} */ (undefined), () => this.#followStatus());

  /**
   * @param {Socket} socket
   * @param {string} name
   * @param {api.OpenOptions} options
   * @param {() => void} onClosed
   */
  constructor(socket, name, { typingPause = 0, history }, onClosed) {
    this.#typingPause = typingPause;
    this.#socket = socket;
    this.#onClosed = onClosed;
    this.#stop = socket.follow(
      { op: "open", name, editor: this.#editor, args: history },
      (notice) => this.#notice(notice),
      (error) => this.#disconnect(error?.code === "lost" ? undefined : error),
    );
  }

  /** @type {api.Doc["edit"]} */
  edit = (name, args) => this.#command({ action: "edit", name, args, change: [] });
  undo = () => this.#revert("undo");
  redo = () => this.#revert("redo");

  /** @type {api.Doc["setPresence"]} */
  setPresence(state) {
    this.#presence = state ?? {};
    this.#update();
  }

  /** @type {api.Doc["url"]} */
  url = ({ attachment }) => `${PREFIX}files/${this.#editor}/${encodeURIComponent(attachment)}`;

  /** @type {api.Doc["attach"]} */
  async attach(file, args, { undoable = false } = {}) {
    const query = new URLSearchParams({ name: file.name, args: JSON.stringify(args ?? null), undoable: String(undoable) });
    this.#uploads++;
    this.#update();
    try {
      const response = await fetch(`${PREFIX}files/${this.#editor}?${query}`, { method: "POST", body: file }).catch(() => Promise.reject(lost()));
      if (!response.ok) throw failure("refused", (await response.text()).trim());
      return await response.json();
    } finally {
      this.#uploads--;
      this.#update();
    }
  }

  /** @type {api.Doc["bind"]} */
  bind(path, editor) {
    const keys = [path].flat();
    const text = this.#texts.find((t) => JSON.stringify(t.path) === JSON.stringify(keys)) ?? new Text(keys);
    text.bind(editor);
    if (!this.#texts.includes(text)) this.#texts.push(text);
    this.#update();

    return {
      type: (change, before, alone = false) => this.#type({ action: "type", text, ...text.type(change, before, alone) }),
      resume: () => text.show(),
      select: (selection) => {
        if (selection) for (const other of this.#texts) other.select(undefined);
        text.select(selection);
        queueMicrotask(() => this.#send());
      },
      unbind: () => {
        if (text.editor === editor) text.editor = text.selection = undefined;
        this.#update();
      },
    };
  }

  close() {
    this.#closing = true;
    this.#update();
  }

  /** @param {Step} step */
  #type(step) {
    if (step.change.length === 0) return;
    const last = this.#queue.at(-1);
    const waits = last?.action === "type" && last.text === step.text && last !== this.#exchange?.step;

    // Refused typing takes in all that follows, so deleting the cause ends the refusal.
    if (waits && (!step.newGroup || this.get().error || this.#queue.length >= STEPS_MAX)) last.change = compose(last.change, step.change);
    else this.#queue.push(step);
    if (!waits && this.#typingPause > 0) this.#wait(this.#typingPause);
    this.#update({ people: this.#shownPeople() });
  }

  /** @param {"undo" | "redo"} action */
  #revert(action) {
    for (const { editor } of this.#texts) editor?.prepare();
    const text = this.#texts.find((t) => t.selection);
    return this.#command({ action, text, selection: text?.selection, change: [] });
  }

  /** @param {Step} step */
  async #command(step) {
    if (this.#closing) throw failure("refused", `${step.action}: the document is closed; open it again`);
    if (this.#queue.length >= STEPS_MAX) throw failure("refused", `${step.action}: ${STEPS_MAX} edits are unsaved; wait for the program`);
    step.outcome = Promise.withResolvers();
    this.#queue.push(step);
    this.#update();
    return step.outcome.promise;
  }

  /** @param {{ id?: string }} notice */
  #notice({ id }) {
    if (id && this.#id && id !== this.#id) {
      this.#stop(); // the unsaved edits are not for this one
      return this.#disconnect(failure("replaced", "open document: its name now stands for another; reload the page"));
    }
    if (id) [this.#id, this.#open, this.#shownPresence] = [id, true, ""];
    this.#stale = true;
    this.#update();
  }

  /** @param {api.Failure | undefined} error */
  #disconnect(error) {
    [this.#open, this.#people] = [false, []];
    this.#update({ connected: false, people: [], error });
  }

  /** @returns {api.Person[]} with their selections behind the unsaved typing */
  #shownPeople() {
    return this.#people.map(({ text, selection, ...person }) => {
      if (!text || !selection) return person;
      const { anchor, head } = this.#queue.reduce((s, step) => (step.text === text ? moveSelection(s, step.change) : s), selection);
      const shown = text.editor?.position ?? ((pos) => pos);
      return { ...person, selection: { text: text.path.join("/"), anchor: shown(anchor), head: shown(head) } };
    });
  }

  /** The program reports only on an open document, so each connection asks anew. */
  #followStatus() {
    /** @type {(() => void) | undefined} */
    let stop;
    /** @param {{ seq: number, status: api.SyncState }} report */
    const onReport = (report) => {
      this.#report = report;
      this.#update();
    };
    /** @param {{ connected: boolean }} state */
    const follow = ({ connected }) => {
      if (connected) return void (stop ??= this.#socket.follow({ op: "status", editor: this.#editor }, onReport, () => {}));
      stop?.();
      stop = undefined;
    };
    const unsubscribe = this.subscribe(follow);
    return () => {
      unsubscribe();
      follow({ connected: false });
    };
  }

  /**
   * Publishes the state, and starts the next exchange once the current event has had all its effects.
   * @param {Partial<api.DocState>} fields
   */
  #update(fields = {}) {
    const saved = this.#queue.length === 0 && this.#uploads === 0;
    if (this.#report) {
      const { seq, status } = this.#report;
      this.sync.set({ ...status, delivered: status.delivered && saved && seq >= this.#editedSeq });
    }
    this.#state.set({ ...this.get(), ...fields, saved });

    if (saved && this.#closing) {
      this.#open = false;
      this.#stop();
      this.#onClosed();
    }
    queueMicrotask(() => this.#send());
  }

  async #send() {
    if (!this.#open || this.#sending) return;
    const exchange = (this.#exchange ??= this.#nextExchange());
    if (!exchange) return;

    this.#sending = true;
    const args = { ...exchange.request, again: exchange.again };
    exchange.again = true;
    const { answer, error } = await this.#socket.ask({ op: "exchange", editor: this.#editor, args }).then(
      (answer) => ({ answer, error: undefined }),
      (error) => ({ answer: undefined, error }),
    );
    if (error?.code === "lost" && this.#open) await new Promise((done) => setTimeout(done, REFUSAL_PAUSE));
    this.#sending = false;

    if (error?.code === "lost") this.#update();
    else if (error) this.#refused(exchange, error);
    else this.#answered(exchange, answer);
  }

  /** @returns {Exchange | undefined} */
  #nextExchange() {
    const texts = this.#texts.filter((t) => t.editor || this.#queue.some((step) => step.text === t));
    const based = this.#version !== "" && texts.every((t) => t.based);
    const wantValue = (this.#wantValue ||= texts.length < this.#texts.length);
    this.#texts = texts;
    const step = based && !this.#pause ? this.#nextStep() : undefined;

    // The user's selection has a place in the program's version only while nothing is unsaved.
    /** @type {(text?: Text, selection?: api.Selection) => Place | undefined} */
    const place = (text, selection) => text && selection && { ...selection, text: texts.indexOf(text) };
    const focused = texts.find((t) => t.selection);
    const presence = { state: this.#presence, selection: place(focused, focused?.selection) };
    const shows = based && this.#queue.length === 0 && JSON.stringify(presence) !== this.#shownPresence;

    const lacks = !(this.#pause && this.get().error) && (!based || wantValue);
    if (!step && !shows && !lacks && !this.#stale) return undefined;
    this.#stale = false;
    if (shows || step) this.#shownPresence = shows ? JSON.stringify(presence) : "";
    const request = {
      seq: ++this.#seq,
      base: this.#version,
      texts: texts.map((t) => ({ path: t.path, shown: t.based ? undefined : t.saved })),
      wantValue,
      ...(shows && presence),
      ...(step && { action: step.action, name: step.name, args: step.args, selection: place(step.text, step.selection) }),
      ...(step?.action === "type" && { text: texts.findIndex((t) => t === step.text), delta: step.change, newGroup: step.newGroup }),
    };
    return { request, texts: [...texts], step };
  }

  /** Returns the first step, with its arguments. It drops the edits that have none, or whose function fails. */
  #nextStep() {
    while (typeof this.#queue[0]?.args === "function") {
      const step = this.#queue[0];
      try {
        step.args = /** @type {() => unknown} */ (step.args)();
        if (step.args !== undefined) break;
        step.outcome?.resolve();
      } catch (error) {
        step.outcome?.reject(error);
      }
      this.#queue.shift();
      this.#update();
    }
    return this.#queue[0];
  }

  /**
   * @param {Exchange} exchange
   * @param {{ version: string, changes: api.Op[][], value?: unknown, noValue?: string, undo: number, redo: number, selection?: Place,
   *   people: (Omit<api.Person, "selection"> & { selection?: Place })[] }} answer
   */
  #answered({ texts, step }, answer) {
    for (const text of texts) text.editor?.prepare(); // its unreported typing belongs to the old content
    const moved = JSON.stringify(step?.text?.selection) !== JSON.stringify(step?.selection);
    this.#exchange = undefined;
    this.#version = answer.version;
    this.#wantValue = false;
    if (step) {
      this.#queue.shift();
      this.#editedSeq = this.#seq;
      this.#stale = true; // the answer ends with the step, and later changes may be there
      if (step.text) step.text.saved = compose(step.text.saved, step.change);
    }

    // Each change passes the unsaved steps on its way to the screen.
    for (const [i, text] of texts.entries()) {
      let change = answer.changes[i];
      [text.saved, text.based] = [compose(text.saved, change), true];
      for (const later of this.#queue.filter((s) => s.text === text)) {
        later.selection &&= moveSelection(later.selection, change);
        [later.change, change] = transform(later.change, change);
      }
      text.receive(change);
    }

    // An undo restores the selection, unless the user has gone on meanwhile.
    const typing = this.#queue.some((s) => s.action === "type");
    const restored = typing || moved ? undefined : answer.selection;
    for (const [i, text] of texts.entries()) text.show(restored?.text === i ? restored : undefined);

    this.#people = answer.people.map((person) => ({ ...person, text: person.selection && texts[person.selection.text] }));
    const { value = this.get().value, undo, redo } = answer;
    if (answer.value || answer.noValue) this.#valueError = answer.noValue ? failure("refused", answer.noValue) : undefined;
    const error = step || !typing ? this.#valueError : this.get().error;
    this.#update({ id: this.#id, connected: this.#open, value, undo, redo, error, people: this.#shownPeople() });
    step?.outcome?.resolve();
  }

  /**
   * @param {Exchange} exchange it has had no effect
   * @param {api.Failure} error
   */
  #refused({ step }, error) {
    this.#exchange = undefined;

    // The version was compacted away. The program compares the texts instead, and the step then has a new base.
    if (error.code === "version" && step?.action !== "edit" && this.#version !== "") {
      [this.#version, this.#wantValue] = ["", true];
      for (const text of this.#texts) text.based = false;
      return this.#update();
    }
    if (step?.outcome) {
      this.#queue.shift();
      this.#stale = true;
      this.#update();
      return step.outcome.reject(error);
    }

    // Typing is kept as one step for each text, and the edits that wait behind it fail.
    for (const { outcome } of this.#queue) outcome?.reject(error);
    const typing = Map.groupBy(this.#queue.filter((s) => !s.outcome), (s) => s.text);
    this.#queue = [...typing.values()].map((steps) => ({ ...steps[0], change: steps.map((s) => s.change).reduce(compose) }));
    this.#wait(REFUSAL_PAUSE);
    this.#update({ error });
  }

  /** @param {number} ms for which no step is sent */
  #wait(ms) {
    this.#pause ||= setTimeout(() => {
      [this.#pause, this.#stale] = [0, true];
      this.#update();
    }, ms);
  }
}

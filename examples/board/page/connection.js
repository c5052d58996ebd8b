// The page's connection to its own process: one stream of events, and one edit in flight at a time.

const RETRY = 500; // ms between attempts to connect

export const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

// A Refusal is an error that the process has answered with. The call had no effect, and would fail again.
export class Refusal extends Error {}

export class Connection extends EventTarget {
  tab = null; // this page's ID in the process; null while disconnected
  board = location.hash.slice(1) || localStorage.board || "";
  version = ""; // the one on the screen
  history = { undo: 0, redo: 0 };
  problem = ""; // the process's reason for ending the stream

  #stream = new AbortController();
  #queue = [];
  #sending = null; // a promise, while the queue is being sent
  #seen = null; // the versions since the edit in flight was sent
  #wake = () => {};
  #uploads = new Set(); // a promise for each batch of files

  // on listens for "snapshot", "change", "board", "authors", "boards", "trash", "people", "membership", "error", or
  // "state" for any change of the fields above.
  on(type, listener) {
    this.addEventListener(type, (event) => listener(event.detail));
  }

  #emit(type, detail) {
    this.dispatchEvent(new CustomEvent(type, { detail }));
  }

  get busy() {
    return this.#sending !== null || this.#queue.length > 0 || this.uploading;
  }

  get uploading() {
    return this.#uploads.size > 0;
  }

  // upload keeps the connection busy while send attaches files.
  async upload(send) {
    const batch = send();
    this.#uploads.add(batch);
    this.#emit("state");
    try {
      await batch;
    } finally {
      this.#uploads.delete(batch);
      this.#emit("state");
    }
  }

  // uploaded waits until no files are on their way.
  async uploaded() {
    while (this.uploading) await Promise.allSettled(this.#uploads);
  }

  // run follows the board for as long as the page is open. Each connection starts with a snapshot.
  async run() {
    for (;;) {
      this.#stream = new AbortController();
      try {
        const response = await post(`events?board=${encodeURIComponent(this.board)}`, "", this.#stream.signal);
        for await (const line of lines(response.body)) if (!this.#stream.signal.aborted) this.#receive(JSON.parse(line));
      } catch (error) {
        if (error instanceof Refusal) this.problem = error.message;
      }
      this.#disconnect();
      await this.#sending; // the next snapshot must not overtake an edit
      await sleep(RETRY);
    }
  }

  #disconnect() {
    this.#stream.abort();
    this.tab = null;
    this.history = { undo: 0, redo: 0 };
    this.#wake();
    this.#emit("state");
  }

  #receive(event) {
    if (event.error) this.problem = event.error;
    if (event.snapshot) {
      if (this.version && event.id !== this.board) return location.reload(); // the process has another folder now
      Object.assign(this, { tab: event.tab, board: event.id, version: event.snapshot.version, problem: "" });
      this.#emit("snapshot", event);
      this.#emit("board", event.snapshot.value);
      this.#start();
    }
    if (event.change) {
      // A page that has fallen far behind gets one change without authors, which may hide the edit in flight.
      if (this.#seen && !event.change.authors) return this.#disconnect();
      this.version = event.change.to;
      this.#seen?.add(this.version);
      this.#emit("change", event.change);
      this.#wake();
    }
    for (const type of ["board", "authors", "boards", "trash", "membership", "people"]) if (event[type]) this.#emit(type, event[type]);
    this.#emit("state");
  }

  url(path) {
    return `tabs/${this.tab}/${path}`;
  }

  // call runs an action at once, against the version on the screen. The body may be a file instead of arguments.
  async call(action, body = {}) {
    if (!(body instanceof File)) body = JSON.stringify({ ...body, base: this.version });
    const answer = await (await post(this.url(action), body)).json();
    if (answer?.version && this.tab) this.history = answer;
    return answer;
  }

  // edit queues an edit. At its turn all earlier edits are on the screen, and prepare returns its action and
  // arguments, or nothing to skip it. The outcome is "skipped", "saved", "refused" or "unknown". The function settle
  // gets it before the next edit starts.
  edit(prepare, settle = () => {}) {
    this.#queue.push({ prepare, settle });
    this.#start();
    this.#emit("state");
  }

  #start() {
    this.#sending ??= Promise.resolve().then(async () => {
      while (this.tab && this.#queue.length > 0) {
        const { prepare, settle } = this.#queue.shift();
        const request = prepare();
        settle(request ? await this.#send(request) : "skipped");
      }
      this.#sending = null;
      this.#emit("state");
    });
  }

  async #send({ action, ...body }) {
    this.#seen = new Set([this.version]);
    try {
      const { version } = await this.call(action, body);
      while (this.tab && !this.#seen.has(version)) await new Promise((wake) => (this.#wake = wake));
      return "saved";
    } catch (error) {
      const refused = error instanceof Refusal;
      if (!refused) this.#disconnect();
      if (refused || action !== "type") this.#emit("error", error); // typing is sent again
      return refused ? "refused" : "unknown";
    } finally {
      this.#seen = null;
    }
  }
}

async function post(url, body, signal) {
  const response = await fetch(url, { method: "POST", body, signal }).catch(() => {
    throw new Error("the board's program does not answer");
  });
  if (response.ok) return response;
  throw new (response.status === 409 ? Error : Refusal)((await response.text()).trim());
}

async function* lines(body) {
  const reader = body.pipeThrough(new TextDecoderStream()).getReader();
  let start = "";
  for (let chunk; !(chunk = await reader.read()).done; ) {
    const parts = chunk.value.split("\n");
    parts[0] = start + parts[0];
    start = parts.pop();
    yield* parts;
  }
}

// The tab's one WebSocket. socket.go has the messages.

/** @import { ClientState, Failure } from "./types.js" */

export const PREFIX = "/p2pnode/";
const RETRY = 500; // ms between attempts to connect
export const REFUSAL_PAUSE = 2000; // ms until a request that has failed is made again

/**
 * @param {Failure["code"]} code
 * @param {string} message
 * @returns {Failure}
 */
export const failure = (code, message) => Object.assign(new Error(message), { code });

export const lost = () => failure("lost", "the program does not answer; start it again");

export class Socket {
  /** @type {ClientState["connection"]} */
  state = "connecting";

  #address;
  #changed;
  #closed = false;
  #lastID = 0;
  /** @type {WebSocket | undefined} */
  #socket;
  /** @type {PromiseWithResolvers<void>} */
  #firstAttempt = Promise.withResolvers();
  /** @type {Map<number, (reply: { done?: boolean, value?: any, error?: Failure }) => void>} */
  #running = new Map();
  /** @type {Set<() => void>} the starts of the streams, which each connection repeats */
  #streams = new Set();

  /**
   * @param {string} token
   * @param {() => void} changed is called when state has changed
   */
  constructor(token, changed) {
    this.#address = new URL(`${PREFIX}socket?${new URLSearchParams({ token })}`, location.href);
    this.#changed = changed;
    this.#connect();
  }

  close() {
    this.#closed = true;
    this.#socket?.close();
  }

  /**
   * Returns the result of a request.
   * @param {object} request
   * @returns {Promise<any>}
   */
  async ask(request) {
    if (this.state === "connecting") await this.#firstAttempt.promise;
    if (this.state !== "connected") throw lost();
    return new Promise((resolve, reject) => this.#start(request, ({ value, error }) => (error ? reject(error) : resolve(value))));
  }

  /**
   * Passes on the items of a request, and makes it again whenever it ends. The result stops that.
   * @param {object} request
   * @param {(item: any) => void} onItem
   * @param {(error?: Failure) => void} onEnd
   */
  follow(request, onItem, onEnd) {
    let [id, timer] = [0, 0];
    const start = () => {
      clearTimeout(timer);
      if (this.state !== "connected") return;
      id = this.#start(request, ({ done, value, error }) => {
        if (!done) return onItem(value);
        timer = setTimeout(start, REFUSAL_PAUSE);
        onEnd(error);
      });
    };
    this.#streams.add(start);
    start();

    return () => {
      clearTimeout(timer);
      this.#streams.delete(start);
      if (this.#running.delete(id)) this.#send({ id, op: "cancel" });
    };
  }

  /**
   * @param {object} request
   * @param {(reply: { done?: boolean, value?: any, error?: Failure }) => void} onReply
   */
  #start(request, onReply) {
    const id = ++this.#lastID;
    this.#send({ ...request, id });
    this.#running.set(id, onReply);
    return id;
  }

  /** @param {object} message */
  #send(message) {
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(JSON.stringify(message));
  }

  #connect() {
    if (this.#closed) return;
    this.#socket = new WebSocket(this.#address.href.replace(/^http/, "ws"));
    this.#socket.onopen = () => {
      this.state = "connected";
      for (const start of [...this.#streams]) start();
      this.#announce();
    };
    this.#socket.onmessage = ({ data }) => {
      const { id, done, value, error } = JSON.parse(data);
      const onReply = this.#running.get(id);
      if (done) this.#running.delete(id);
      onReply?.({ done, value, error: error && failure(error.code, error.message) });
    };
    this.#socket.onclose = () => this.#reconnect();
  }

  async #reconnect() {
    // A WebSocket does not say why it was refused, so a plain request asks.
    const response = this.state === "connected" ? null : await fetch(this.#address, { signal: AbortSignal.timeout(REFUSAL_PAUSE) }).catch(() => null);
    this.state = response?.status === 401 ? "refused" : "lost";

    for (const [id, onReply] of this.#running) {
      this.#running.delete(id);
      onReply({ done: true, error: lost() });
    }
    this.#announce();
    setTimeout(() => this.#connect(), RETRY);
  }

  #announce() {
    this.#firstAttempt.resolve();
    this.#changed();
  }
}

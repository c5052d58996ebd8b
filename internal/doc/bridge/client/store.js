/**
 * A value with subscribers. Its functions are bound, since React passes them around alone.
 * @template T
 */
export class Store {
  #value;
  #start;
  #stop = () => {};
  /** @type {Set<{ listener: (value: T) => void }>} */
  #subscribers = new Set();

  /**
   * @param {T} value
   * @param {() => () => void} start runs for the first subscriber, and its result after the last
   */
  constructor(value, start = () => () => {}) {
    this.#value = value;
    this.#start = start;
  }

  get = () => this.#value;

  /** @param {(value: T) => void} listener */
  subscribe = (listener) => {
    const subscriber = { listener };
    this.#subscribers.add(subscriber);
    if (this.#subscribers.size === 1) this.#stop = this.#start();
    listener(this.#value);
    return () => {
      if (this.#subscribers.delete(subscriber) && this.#subscribers.size === 0) this.#stop();
    };
  };

  /**
   * Ignores an object with the same fields. A listener that throws does not stop the others, or the saving.
   * @param {T} value
   */
  set(value) {
    const [old, next] = [Object(this.#value), Object(value)];
    if (Object.keys({ ...old, ...next }).every((key) => old[key] === next[key])) return;
    this.#value = value;
    for (const { listener } of [...this.#subscribers]) {
      try {
        listener(this.#value);
      } catch (error) {
        reportError(error);
      }
    }
  }
}

// Connects a page to an app.Handler. types.d.ts describes the API; read doc.js for how edits travel.

/** @import * as api from "./types.js" */
import { Doc } from "./doc.js";
import { Socket } from "./socket.js";
import { Store } from "./store.js";

export { showCarets } from "./carets.js";
export { bindQuill } from "./quill.js";
export { bindTextarea } from "./textarea.js";
export { undoAction } from "./undo.js";

const TOKEN_KEY = "p2pnode token";

/** @type {typeof api.connect} */
export function connect({ token = takeToken() } = {}) {
  /** @type {Set<Doc>} */
  const docs = new Set();
  const state = new Store(/** @type {api.ClientState} */ ({ connection: "connecting", saved: true }));
  const update = () => state.set({ connection: socket.state, saved: [...docs].every((doc) => doc.get().saved) });
  const socket = new Socket(token, update);

  /** @param {Event} event */
  const askFirst = (event) => void (state.get().saved || event.preventDefault());
  addEventListener("beforeunload", askFirst);

  return {
    subscribe: state.subscribe,
    get: state.get,
    call: (name, args) => socket.ask({ op: "call", name, args }),

    open(name = "", options = {}) {
      const doc = new Doc(socket, name, options, () => docs.delete(doc));
      docs.add(doc);
      doc.subscribe(update);
      return doc;
    },

    watch(name, args) {
      /** @type {Store<{ value?: any, error?: api.Failure }>} */
      const feed = new Store({}, () =>
        socket.follow({ op: "feed", name, args }, (value) => feed.set({ value }), (error) => feed.set({ ...feed.get(), error })),
      );
      return feed;
    },

    close() {
      removeEventListener("beforeunload", askFirst);
      socket.close();
    },
  };
}

/** Moves the token out of the address, where a copied link would give it away. */
function takeToken() {
  const address = new URL(location.href);
  const token = address.searchParams.get("token");
  if (token) {
    localStorage.setItem(TOKEN_KEY, token);
    address.searchParams.delete("token");
    history.replaceState(history.state, "", address);
  }
  return localStorage.getItem(TOKEN_KEY) ?? "";
}

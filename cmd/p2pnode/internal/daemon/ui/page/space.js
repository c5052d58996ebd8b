// @ts-check
// Giving back the space of removed content.
import { ask } from "./api.js";
import { at } from "./dom.js";
import { showError } from "./feedback.js";
import { refreshHealth } from "./node.js";

let last = Promise.resolve(); // one request at a time, since the browser has only six connections to the daemon

// free deletes what nothing else keeps of some content. That can take long, so it returns at once, and a failure
// appears in the card of the list with this ID.
export function free(root, listId) {
  last = last.then(async () => {
    const error = await ask("free", { root }).then(() => null, (e) => e);
    showError(at(listId).closest("section"), error && { message: "It is removed, but its space is not free yet.", hint: error.message }, "space");
    refreshHealth();
  });
}

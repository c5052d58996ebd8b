// The dialog that joins a document by its ticket.
import { post } from "./api.js";
import { openDocument } from "./documents.js";
import { at } from "./dom.js";
import { clearErrors, onSubmit } from "./feedback.js";

export function join(ticket) {
  const dialog = at("join-dialog");
  const closed = new AbortController();
  at("join-name").value = "";
  at("join-state").textContent = "This ticket is for a document. The daemon keeps a copy of it in sync.";
  clearErrors(dialog);
  dialog.onclose = () => closed.abort();
  onSubmit("join", async () => {
    at("join-state").textContent = "Looking for a member…";
    const doc = await post("doc/open", { doc: ticket, name: at("join-name").value.trim() }, closed.signal)
      .finally(() => { at("join-state").textContent = ""; });
    dialog.close();
    await openDocument(doc.id);
  });
  dialog.showModal();
}

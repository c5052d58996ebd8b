// The Documents view: the list, new documents, and the state of the open one.
import { ask, Failure, get, post } from "./api.js";
import { at, focusOn, h, more, noteRow, patch, row, rowsMax, setText } from "./dom.js";
import { clearErrors, copy, errorOf, onSubmit, run } from "./feedback.js";
import { count, short } from "./format.js";
import { atLeast, drawMembers } from "./members.js";
import { poll } from "./poll.js";
import { drawTexts } from "./texts.js";
import { go } from "./views.js";

const searchFrom = 10; // documents; a shorter list needs no search field

const ticketStates = {
  pending: "The ticket's role is pending until its issuer is online. The document can be read meanwhile.",
  refused: "The ticket's role was refused: it is used, expired or withdrawn. Ask for another ticket.",
};

let wanted = sessionStorage.getItem("document"); // its ID
let shown = null; // as doc/ls described it when it was drawn

const titleOf = (d) => d.name || short(d.id);

const docRow = (d) => row(d.id, h("button", {
  type: "button", class: "link name", "aria-current": d.id === wanted ? "true" : undefined, onclick: (e) => run(e.currentTarget, () => openDocument(d.id)),
}, titleOf(d)), h("span", { class: d.private ? "badge ok" : "badge" }, d.private ? "private" : "unencrypted"),
more(count(d.commits, "commit")), d.damaged && errorOf({ message: d.damaged }));

// stateOf says why the document is incomplete or cannot be edited. self is this node as a member, if it is one.
function stateOf(d, self, locked) {
  if (self?.keeper) return "This node is a keeper: it stores the document, but cannot read it.";
  if (d.removed_by) return `${short(d.removed_by)} has removed this device. It shows the content from before, and receives no more edits.`;
  if (d.private && !self) return "This device is not a member. It shows only what it could read before, and receives no more edits.";
  if (locked) return `The content is incomplete: this device lacks the key for ${count(locked, "commit")}. A member who can write sends it at the next sync.`;
  return ticketStates[d.ticket_state] ?? (d.recoverable ? "A member's removal has voided edits. p2pnode doc ls shows how to recover them." : "");
}

async function drawDocument(d) {
  if (JSON.stringify(d) === JSON.stringify(shown)) return;
  if (d.id !== shown?.id) {
    at("doc").hidden = true; // if this one fails to load, the previous one must not stand in for it
    shown = null;
    clearErrors(at("doc"));
  }
  const [outline, { items: members }] = await Promise.all([ask("doc/outline", { doc: d.id }), get("doc/members", { doc: d.id })]);
  const self = members.find((m) => m.author === outline.author);
  const role = self && !d.removed_by ? self.role : "none";
  setText(at("doc-title"), titleOf(d));
  setText(at("doc-state"), stateOf(d, self, outline.locked));
  drawMembers({ id: d.id, title: titleOf(d), private: Boolean(d.private), self: outline.author, role, removed: Boolean(d.removed_by) }, members);
  await drawTexts({ ...outline, id: d.id, writable: atLeast(role, "write") });
  shown = d;
  at("doc").hidden = false;
}

// The daemon searches and the list is cut off, since a node may have thousands of documents.
const refresh = poll("docs", 1, async () => {
  const match = at("doc-filter").value.trim();
  const { items, more: cut } = await get("doc/ls", { match }, rowsMax);
  const isWanted = (x) => x.id === wanted;
  const d = items.find(isWanted) ?? (wanted && (await get("doc/ls", { match: wanted })).items.find(isWanted)) ?? items[0];
  wanted = d?.id;
  at("doc-filter").hidden = !match && items.length < searchFrom;
  patch(at("docs"), [...items.map(docRow), !items.length && noteRow(match ? "No match." : "No documents yet."),
    cut && noteRow(`Only the first ${rowsMax} are shown. Find the others by name.`)]);
  if (d) await drawDocument(d);
  else at("doc").hidden = true;
});

export async function openDocument(id) {
  await refresh(); // a poll that began before the document was there must not undo the choice
  wanted = id;
  sessionStorage.setItem("document", id);
  go("documents");
  await refresh();
  focusOn(at("doc-title"));
}

// showRecoveryKey returns once the user has confirmed that the key is stored. The page keeps no copy.
function showRecoveryKey(title, key) {
  const dialog = at("recovery-dialog");
  at("recovery-title").textContent = `Recovery key of ${title}`;
  at("recovery-key").textContent = key;
  dialog.showModal();
  return new Promise((done) => { dialog.onclose = () => { at("recovery-key").textContent = ""; done(); }; });
}

onSubmit("create", async () => {
  const name = at("doc-name").value.trim();
  if (!name) throw new Failure({ message: "A document needs a name.", hint: "Type one that is not only spaces." });
  const d = await (at("doc-private").checked ? post("doc/create-private", { name }) : post("doc/create", { name, public: true }));
  at("doc-name").value = "";
  at("doc-private").checked = true;
  if (d.recovery_key) await showRecoveryKey(titleOf(d), d.recovery_key);
  await openDocument(d.id);
});

at("doc-filter").oninput = refresh;
at("copy-card").onclick = (e) => run(e.currentTarget, async () => copy((await get("card")).card, "Contact card"));
at("copy-recovery").onclick = () => copy(at("recovery-key").textContent, "Recovery key");
at("recovery-dialog").oncancel = (e) => e.preventDefault(); // for browsers without closedby: Escape would lose the key
addEventListener("beforeunload", (e) => at("recovery-dialog").open && e.preventDefault());

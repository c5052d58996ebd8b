// The Documents view: the list, and the members of the open document.
import { ask, get, post } from "./api.js";
import { at, focusOn, h, list, more, row, setText } from "./dom.js";
import { clearErrors, errorOf, onSubmit, run } from "./feedback.js";
import { count, short } from "./format.js";
import { poll } from "./poll.js";
import { drawTexts } from "./texts.js";
import { showTicket } from "./ticket.js";
import { go } from "./views.js";

const ticketStates = {
  pending: "The ticket's role is pending until its issuer is online. The document can be read meanwhile.",
  refused: "The ticket's role was refused: it is used, expired or withdrawn. Ask for another ticket.",
};

let wanted = sessionStorage.getItem("document"); // its ID
let shown = null; // as doc/ls described it when it was drawn

const titleOf = (d) => d.name || short(d.id);

const docRow = (d) => row(d.id, h("button", {
  type: "button", class: "link name", "aria-current": d.id === wanted ? "true" : undefined, onclick: (e) => run(e.currentTarget, () => openDocument(d.id)),
}, titleOf(d)), h("span", { class: "note" }, count(d.commits, "commit")), d.damaged && errorOf({ message: d.damaged }));

function drawMembers(members, self, role) {
  list("members", members, (m) => row(m.author, h("code", { class: "name", title: m.author }, short(m.author)),
    h("span", { class: "badge" }, m.role), m.author === self && more("This node")));
  for (const option of at("role").options) option.disabled = option.value !== "read" && role !== "manage";
  if (at("role").selectedOptions[0].disabled) at("role").value = "read";
}

async function drawDocument(d) {
  if (JSON.stringify(d) === JSON.stringify(shown)) return;
  if (d.id !== shown?.id) {
    at("doc").hidden = true; // if this one fails to load, the previous one must not stand in for it
    shown = null;
    clearErrors(at("doc"));
  }
  const [outline, { items: members }] = await Promise.all([ask("doc/outline", { doc: d.id }), get("doc/members", { doc: d.id })]);
  const role = members.find((m) => m.author === outline.author)?.role;
  setText(at("doc-title"), titleOf(d));
  setText(at("doc-state"), ticketStates[d.ticket_state] ?? (d.recoverable ? "A member's removal has voided edits. p2pnode doc ls shows how to recover them." : ""));
  drawMembers(members, outline.author, role);
  await drawTexts({ ...outline, id: d.id, writable: role === "write" || role === "manage" });
  shown = d;
  at("doc").hidden = false;
}

const refresh = poll("docs", 1, async () => {
  const { items } = await get("doc/ls");
  const d = items.find((x) => x.id === wanted) ?? items[0];
  wanted = d?.id;
  list("docs", items, docRow, "No documents yet.");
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

onSubmit("create", async () => {
  const { id } = await post("doc/create", { name: at("doc-name").value.trim() });
  at("doc-name").value = "";
  await openDocument(id);
});

onSubmit("invite", async () => {
  const [d, role] = [shown, at("role").value];
  const { ticket, route } = await post("doc/share", { doc: d.id, role, internet: at("doc-internet").checked });
  await showTicket({
    ticket, route, name: titleOf(d), command: "p2pnode doc open",
    grants: role === "read" ? "Every holder may read." : `Every holder may read. The first to open it within 7 days may ${role}.`,
  });
});

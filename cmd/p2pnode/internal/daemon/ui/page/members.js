// The members of the open document: their roles, invitations and removals.
import { post } from "./api.js";
import { actions, at, h, list, more, row, setText } from "./dom.js";
import { button, confirmed, onSubmit } from "./feedback.js";
import { short } from "./format.js";
import { showTicket } from "./ticket.js";

const ranks = ["none", "read", "write", "manage", "owner", "recovery"];
export const atLeast = (role, least) => ranks.indexOf(role) >= ranks.indexOf(least);

let doc = null; // its id, title, private, and of this node: self, role and removed

const removalText = "The document gets a new key. They keep what they have already read, and their edits stay.";

// remove removes a person with all devices, or a single device.
async function remove(member, device) {
  const { id, title } = doc;
  const who = short(member.author);
  if (!await confirmed(`Remove ${who} from ${title}?`, device ? removalText : `This removes all devices of that person. ${removalText}`, "Remove")) return;
  const { invited, missing } = await post("doc/revoke", { doc: id, member: member.author, device });
  const stay = (invited ?? []).map((m) => short(m.author)).join(", ");
  const lost = missing ? ` Their attachments that are not on this node may be lost: ${missing.map((a) => a.name || short(a.root)).join(", ")}.` : "";
  if (doc.id === id) setText(at("members-state"), `Removed ${who}.${stay && ` Members whom they had invited stay: ${stay}.`}${lost}`);
}

function describe(m, further) {
  if (m.keeper) return "Stores and forwards the document, but cannot read it";
  if (m.role === "recovery") return "Offline key that can replace the owners";
  return further && "Another device of the same person";
}

// memberRow shows a device. The first row of a person stands for the person; the daemon lists the highest role first.
function memberRow(m, i, all) {
  const further = Boolean(m.person) && all[i - 1]?.person === m.person;
  const removable = doc.private && atLeast(doc.role, "manage") && !atLeast(m.role, doc.role);
  const removed = doc.removed && m.author === doc.self; // a removed device keeps the list from before
  const role = m.keeper ? "keeper" : m.role;
  const li = row(m.author, h("code", { class: "name", title: m.author }, short(m.author)),
    actions(h("span", { class: "badge" }, removed ? "removed" : role),
      removable && button("Remove", short(m.author), () => remove(m, further || Boolean(m.keeper)))),
    more(m.author === doc.self && "This node", describe(m, further)));
  li.classList.toggle("device", further);
  return li;
}

// drawMembers shows the members of a document, and offers the invitations that this node's role allows.
export function drawMembers(next, members) {
  if (doc?.id !== next.id) setText(at("members-state"), "");
  doc = next;
  list("members", members, memberRow);
  const manages = atLeast(doc.role, "manage");
  at("invite").hidden = doc.private && !manages; // in version 1, the ID alone lets a peer read
  at("card").hidden = !doc.private;
  for (const option of at("role").options) {
    option.disabled = option.value !== "read" && !(manages && atLeast(doc.role, option.value));
    option.hidden = option.value === "owner" && !doc.private;
  }
  if (at("role").selectedOptions[0].disabled) at("role").value = "read";
}

function grantsOf(d, role, card) {
  const may = role === "owner" ? "own the document" : role;
  if (card) return `Only the device with that card can open it, and may ${may}.`;
  if (d.private) return `The first to open it within 7 days may ${may}. This daemon must be running then.`;
  return role === "read" ? "Every holder may read." : `Every holder may read. The first to open it within 7 days may ${may}.`;
}

onSubmit("invite", async () => {
  const [d, role, card] = [doc, at("role").value, doc.private && at("card").value.trim()];
  const terms = { doc: d.id, role, internet: at("doc-internet").checked };
  const { ticket, route } = await (card ? post("doc/invite", { ...terms, card }) : post("doc/share", terms));
  at("card").value = "";
  setText(at("members-state"), "");
  await showTicket({ ticket, route, name: d.title, command: "p2pnode doc open", grants: grantsOf(d, role, card) });
});

// The tickets that this node has issued for files and folders.
import { ask, get, post } from "./api.js";
import { browse, opener } from "./browse.js";
import { actions, at, list, more, row } from "./dom.js";
import { button, confirmed, showError } from "./feedback.js";
import { newestFirst, short, size, when } from "./format.js";
import { poll } from "./poll.js";
import { free } from "./space.js";
import { showTicket } from "./ticket.js";

export let shares = [];
export let links = [];

async function withdraw(t, name) {
  const rest = t.share.tickets.length > 1 ? "The other tickets for this content keep working." : "This node deletes its copy unless it is pinned.";
  const root = t.share.version ?? t.share.cid;
  const { items: pins } = await get("pin/ls", { ref: root });
  const effect = pins.some((p) => !p.private) ? "The content stays public until you also unpin it: anyone with the ticket or the CID can still fetch it."
    : `The ticket stops working. Receivers keep what they have downloaded. ${rest}`;
  if (!await confirmed(`Withdraw the ticket for ${name}?`, effect, "Withdraw")) return;

  // Only the withdrawal tells whether another pin or a public ticket contains the content.
  const withdrawal = await post("tickets/withdraw", { ticket: t.id });
  const warning = { message: `The ticket is withdrawn, but all or part of ${name} is still public.`, hint: "A pin or a public ticket has the same content. Remove that too." };
  showError(at("shares").parentNode, withdrawal.public && warning);
  free(root, "shares");
  await refreshShares();
}

function ticketRow(t) {
  const { cid, folder, tickets } = t.share;
  const name = t.name || short(cid);
  return row(t.id, opener(name, () => browse(t.share.version ?? cid, name, { share: cid })), actions(
    button("Show", name, async () => show(cid, t, await ask("ticket", { share: cid, id: t.id }))),
    button("Withdraw", name, () => withdraw(t, name)),
  ), more(t.paused && "paused by a restore, until p2pnode shares resume", folder && "Folder", t.share.version && "live", size(t.share.size), t.expires ? `expires ${when(t.expires)}` : "never expires", t.internet && "internet",
    links.some((l) => l.ticket_id === t.id) && "web link", (t.public || t.legacy) && "readable by CID", tickets.length > 1 && `issued ${when(t.created)}`));
}

export const refreshShares = poll("shares", 2, async () => {
  ({ items: shares } = await get("shares/ls"));
  ({ items: links } = await get("links/ls"));
  const tickets = shares.flatMap((share) => (share.tickets ?? []).map((t) => ({ ...t, share }))).sort(newestFirst);
  list("shares", tickets, ticketRow, "Tickets for what you send appear here.");
});

// showShare shows the ticket that an add has just issued.
export const showShare = (added) => show(added.cid, shares.find((s) => s.cid === added.cid)?.tickets.at(-1) ?? {}, added);

// show takes a ticket as shares/ls describes it, and its text and route.
function show(cid, t, { ticket, route }) {
  return showTicket({ ticket, route, name: t.name || short(cid), expires: t.expires ? when(t.expires) : "Never", command: "p2pnode get", linkable: true });
}

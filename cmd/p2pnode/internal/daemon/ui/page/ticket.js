// The dialog that shows a ticket: its QR code, its text, and where it works.
import { ask } from "./api.js";
import { at, facts, h, patch } from "./dom.js";
import { copy, showError } from "./feedback.js";

const wider = "To reach other networks, create a ticket with “Over the internet”.";
const reach = {
  "public-address": "Anywhere. This machine has a public address.",
  "mapped-port": "Anywhere. The router has mapped a port.",
  relay: "Anywhere, through a relay.",
  "limited-relay": "From most homes, by hole punching. Not from behind a symmetric NAT, as in many mobile networks.",
  ipv6: `In this local network only, unless the router lets IPv6 connections in. ${wider}`,
  "private-address": `In this local network only. ${wider}`,
  loopback: "On this machine only. It has no network, or the node listens only on loopback.",
};

export async function showTicket({ ticket, route = {}, name, expires, grants, command }) {
  const dialog = at("ticket-dialog");
  const code = await ask("qr", { ticket }).catch((error) => ({ error })); // a very long ticket is still of use as text
  showError(dialog, code.error);
  at("qr").hidden = !code.png;
  if (code.png) at("qr").src = `data:image/png;base64,${code.png}`;
  at("ticket-title").textContent = name;
  at("ticket-text").value = ticket;
  const works = route.missing ? reach[route.by]?.replace(wider, "") : reach[route.by]; // the wider route was asked for
  patch(at("ticket-facts"), facts({
    Works: works, Missing: route.missing, Grants: grants, Expires: expires,
    Receiver: h("span", {}, "Pastes it under Receive, or runs ", h("code", {}, `${command} TICKET`)),
  }));
  if (!dialog.open) dialog.showModal();
}

at("ticket-text").onfocus = (e) => e.target.select();
at("copy-ticket").onclick = () => copy(at("ticket-text").value, "Ticket");

// The dialog that shows a ticket or its web link: its QR code, its text, and where it works.
import { ask, get, post } from "./api.js";
import { at, facts, h, patch } from "./dom.js";
import { copy, onSubmit, showError } from "./feedback.js";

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

const dialog = at("ticket-dialog");

async function show(kind, text, list) {
  const code = await ask("qr", { ticket: text }).catch((error) => ({ error })); // a very long ticket is still of use as text
  showError(dialog, code.error);
  at("qr").hidden = !code.png;
  if (code.png) at("qr").src = `data:image/png;base64,${code.png}`;
  at("qr").alt = `QR code of the ${kind.toLowerCase()}`;
  Object.assign(at("ticket-text"), { value: text, ariaLabel: kind });
  patch(at("ticket-facts"), facts(list));
}

async function showLink(ticket, expires) {
  const via = at("web-host").value.trim();
  const { url } = await post("tickets/web", { ticket, via });
  const others = (await get("links/ls")).items.find((l) => l.url === url)?.others;
  if (at("ticket-text").value !== ticket) return; // the dialog shows another ticket by now
  const { hostname, port, protocol } = new URL(url);
  const local = ["127.0.0.1", "[::1]"].includes(hostname) ? reach.loopback : `In this local network only. The firewall must allow TCP port ${port}.`;
  const readers = ["Anyone who has the link", via && `the operator of ${hostname}`, protocol === "http:" && "anyone who can watch the network's traffic"];
  await show("Link", url, {
    Works: via ? "Anywhere, while this node is online." : local, "Other networks": others?.join(" "), Expires: expires,
    Privacy: `Not end-to-end encrypted. ${readers.filter(Boolean).join(", and ")}, can see the content.`,
  });
  at("web-link").hidden = true;
  at("copy-ticket").focus();
}

export async function showTicket({ ticket, route = {}, name, expires, grants, command, linkable }) {
  const works = route.missing ? reach[route.by]?.replace(wider, "") : reach[route.by]; // the wider route was asked for
  await show("Ticket", ticket, {
    Works: works, Missing: route.missing, Grants: grants, Expires: expires,
    Receiver: h("span", {}, "Pastes it under Receive, or runs ", h("code", {}, `${command} TICKET`)),
  });
  at("ticket-title").textContent = name;
  at("web-link").hidden = !linkable;
  showError(at("web-link"));
  onSubmit("web-link", () => showLink(ticket, expires));
  if (!dialog.open) dialog.showModal();
}

export async function showUploadLink(name, { web, others }, terms) {
  await show("Link", web, { ...terms, "Other networks": others?.join(" "), Privacy: "Not end-to-end encrypted. The link cannot read or list any file." });
  at("ticket-title").textContent = name;
  at("web-link").hidden = true;
  if (!dialog.open) dialog.showModal();
}

at("ticket-text").onfocus = (e) => e.target.select();
at("copy-ticket").onclick = () => copy(at("ticket-text").value, at("ticket-text").ariaLabel);

// The list of pins.
import { get, post } from "./api.js";
import { browse, opener } from "./browse.js";
import { actions, at, list, more, row, setText } from "./dom.js";
import { button, confirmed, copy } from "./feedback.js";
import { newestFirst, short, when } from "./format.js";
import { poll } from "./poll.js";
import { free } from "./space.js";

let pins = [];

async function unpin(cid, name) {
  if (!await confirmed(`Unpin ${name}?`, "This node deletes its copy, except for what another pin, a ticket or a download needs.", "Unpin")) return;
  await post("pin/rm", { ref: cid });
  free(cid, "kept");
  await refreshPins();
}

// namePin names a new pin. One that has a name keeps it, and that name is returned.
export async function namePin(cid, name) {
  const { items: [pin] } = await get("pin/ls", { ref: cid });
  if (!pin?.name) await post("pin/add", { ref: cid, name });
  return pin?.name;
}

function pinRow(p) {
  const name = p.name || short(p.cid);
  return row(p.cid, opener(name, () => browse(p.cid, name, { isPublic: !p.private })),
    actions(button("Copy CID", name, () => copy(p.cid, "CID")), button("Unpin", name, () => unpin(p.cid, name))),
    more(p.name && short(p.cid), p.created && when(p.created), p.private && "private"));
}

function draw() {
  const wanted = at("filter").value.trim().toLowerCase();
  setText(at("kept-count"), pins.length ? pins.length.toLocaleString() : "");
  list("kept", pins.filter((p) => `${p.name ?? ""} ${p.cid}`.toLowerCase().includes(wanted)), pinRow, pins.length ? "No match." : "Nothing is pinned yet.");
}

export const refreshPins = poll("kept", 15, async () => {
  pins = (await get("pin/ls")).items.sort(newestFirst);
  draw();
});

at("filter").oninput = draw;

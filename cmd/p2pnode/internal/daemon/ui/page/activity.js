// What the node fetches, for any program, and who fetches its shares.
import { get } from "./api.js";
import { bar, h, list, more, nameOf, row } from "./dom.js";
import { percent, rate, short, size } from "./format.js";
import { poll } from "./poll.js";
import { downloads } from "./receive.js";
import { links, shares } from "./shares.js";

const transferRow = (key, name, done, ...details) => row(key, nameOf(name), h("span", { class: "note" }, done === 1 ? "complete" : percent(done)),
  done < 1 && bar(done, name), more(...details));

function incoming(t) {
  const sources = (t.sources ?? []).map((s) => `${size(s.bytes)} from ${short(s.peer)}${s.rate ? ` at ${rate(s.rate)}` : ""}`);
  const name = downloads.find((d) => d.ref === t.cid)?.name || short(t.cid);
  return transferRow(t.cid, name, t.pieces ? (t.pieces_here ?? 0) / t.pieces : 0, ...(sources.length ? sources : [t.phase]));
}

const outgoing = (s) => (s.receivers ?? []).map((r) => transferRow(s.cid + r.peer, s.name || short(s.cid), r.pieces ? r.pieces_here / r.pieces : 0, `to ${r.web_host ? "the link's host " : ""}${short(r.peer)}`));

const visits = (link) => (link.visits ?? []).toReversed().map((v) => transferRow(v.id, v.name, v.size ? v.sent / v.size : 1,
  `${v.viewing ? "opened by" : "to"} ${v.visitor}`, v.state === "stopped" && "stopped"));

poll("transfers", 1, async () => {
  const { transfers } = await get("transfers");
  list("transfers", [...transfers.map(incoming), ...shares.flatMap(outgoing), ...links.flatMap(visits)], (r) => r, "Nothing is being sent or received.");
});

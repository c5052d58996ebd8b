// The Node view, and the head of the page.
import { get } from "./api.js";
import { at, facts, h, list, more, nameOf, patch, row, setText } from "./dom.js";
import { run } from "./feedback.js";
import { count, short, size } from "./format.js";
import { poll } from "./poll.js";

export let gateway = ""; // its URL, if it is on
let connected; // to any peer; undefined before the first status

poll("identity", 3, async () => {
  const s = await get("status");
  gateway = (s.gateway ?? "").replace(/\/\/(127\.0\.0\.1|0\.0\.0\.0|\[::\]):/, "//localhost:"); // there each site has its own origin
  if (connected === (s.peers === 0)) refreshHealth(); // its finding on peers is out of date
  connected = s.peers > 0;
  setText(at("error"), "");
  setText(at("who"), `${count(s.peers, "peer")} · network ${s.network}`);
  patch(at("identity"), facts({ "Peer ID": h("code", {}, s.id), Network: s.network, Version: s.version, Repo: s.repo, Gateway: gateway || "off" }));
}, { always: true });

poll("peers", 3, async () => {
  const { peers } = await get("peers");
  setText(at("peers-count"), peers.length || "");
  list("peers", peers, (p) => row(p.id, nameOf(short(p.id)), h("span", { class: "note" }, p.rtt_ns && `${Math.max(1, Math.round(p.rtt_ns / 1e6))} ms`),
    more(p.path, p.agent)), "No peer is connected.");
});

poll("storage", 5, async () => {
  const { store } = await get("stat");
  if (!store) return;
  const { taken_bytes: taken, dead_bytes: dead, size_max: limit } = store;
  const free = Math.max(0, store.free_bytes);
  at("storage").value = taken / (limit || taken + free || 1);
  const used = limit ? `${size(taken)} of ${size(limit)} used` : `${size(taken)} used, ${size(free)} free on the disk`;
  setText(at("storage-text"), dead ? `${used}. Removed content still takes ${size(dead)}, which the node frees when it needs room.` : used);
});

// refreshHealth shows at once that an add has filled the storage, or that a removal has freed some.
export const refreshHealth = poll("doctor", 60, async () => {
  const { items } = await get("doctor");
  const order = ["problem", "warning", "ok"];
  items.sort((a, b) => order.indexOf(a.state) - order.indexOf(b.state));
  const worst = items.find((f) => f.state !== "ok");
  at("health").className = `banner ${worst?.state ?? ""}`;
  patch(at("health"), worst ? [h("span", { class: "cause" }, worst.found), h("a", { href: "#/node" }, "Details")] : []);
  list("doctor", items, (f) => row(f.name, nameOf(f.name), h("span", { class: `badge ${f.state}` }, f.state), more(f.found), f.do && more(`To fix: ${f.do}`)));
}, { always: true });

at("look").onclick = () => run(at("look"), refreshHealth);

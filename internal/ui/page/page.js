// The page asks the control API, and draws what it says. Texts of strangers are only ever text.
import { call, upload, token } from "./api.js";

const at = (id) => document.getElementById(id);
const shownMax = 200; // rows of a list; the filter finds the others

// element makes one with text and children.
function element(tag, className, ...content) {
  const e = document.createElement(tag);
  if (className) e.className = className;
  e.append(...content);
  return e;
}

function button(text, act) {
  const b = element("button", "", text);
  b.type = "button";
  b.onclick = () => act().catch((e) => alert(e.message));
  return b;
}

// copier makes a button that copies the ticket of what is shared, and the CID of anything else.
function copier(cid, shared) {
  const what = shared ? "Copy ticket" : "Copy CID";
  const b = button(what, async () => {
    const text = shared ? (await call("shares/ticket", { query: { ref: cid } })).result.ticket : cid;
    try {
      await navigator.clipboard.writeText(text);
    } catch {
      prompt("The browser keeps this page from the clipboard. Copy from here:", text);
      return;
    }
    b.textContent = "Copied";
    setTimeout(() => { b.textContent = what; }, 1500);
  });
  return b;
}

// show fills a list. Rows that have not changed stay, and keep the focus and the selection.
function show(id, rows, empty, total = rows.length) {
  const wanted = rows.slice(0, shownMax);
  if (total > shownMax) wanted.push(element("li", "empty", `and ${(total - shownMax).toLocaleString()} more`));
  if (!total) wanted.push(element("li", "empty", empty));
  const list = at(id);
  wanted.forEach((row, i) => {
    const old = list.children[i];
    if (!old) list.append(row);
    else if (!old.isEqualNode(row)) old.replaceWith(row);
  });
  while (list.children.length > wanted.length) list.lastChild.remove();
}

function size(bytes) {
  const units = ["B", "kB", "MB", "GB", "TB"];
  let i = 0;
  for (; bytes >= 1000 && i < units.length - 1; i++) bytes /= 1000;
  return `${bytes < 10 && i > 0 ? bytes.toFixed(1) : Math.round(bytes)} ${units[i]}`;
}

const short = (id) => (id.length > 16 ? `${id.slice(0, 6)}…${id.slice(-6)}` : id);
const bar = (value) => Object.assign(element("progress"), { max: 1, value });

let gateway = "";

function nameOf(cid, name) {
  const text = name || short(cid);
  const a = element(gateway ? "a" : "span", "name", text);
  a.title = `${name || ""} ${cid}`.trim(); // also tells rows of one name apart, for show
  if (!gateway) return a;
  a.href = `${gateway}/ipfs/${cid}${name ? `?filename=${encodeURIComponent(name)}` : ""}`;
  a.target = "_blank";
  a.rel = "noopener noreferrer";
  return a;
}

async function drawStatus() {
  const { result: s } = await call("status");
  gateway = (s.gateway || "").replace(/\/\/(127\.0\.0\.1|0\.0\.0\.0|\[::\]):/, "//localhost:"); // where sites have storage of their own
  at("who").textContent = `Peer ${s.id} in the network ${s.network}, version ${s.version}`;
}

async function drawTransfers() {
  const { result: { transfers } } = await call("transfers");
  const { items: shares } = await call("shares/ls");
  const rows = transfers.map((t) => {
    const done = t.pieces ? (t.pieces_here || 0) / t.pieces : 0;
    const sources = (t.sources || []).map((s) => `${short(s.peer)} ${size(s.bytes)}${s.rate ? ` at ${size(s.rate)}/s` : ""}`);
    return element("li", "", nameOf(t.cid, ""), element("span", "", `${size(t.bytes)} fetched`), bar(done),
      element("span", "more", sources.length ? `from ${sources.join(", ")}` : t.phase));
  });
  for (const s of shares) {
    for (const r of s.receivers || []) {
      const done = r.pieces ? r.pieces_here / r.pieces : 0;
      rows.push(element("li", "", nameOf(s.cid, s.name), element("span", "", done === 1 ? "complete" : `${Math.floor(100 * done)} %`),
        bar(done), element("span", "more", `to ${short(r.peer)}`)));
    }
  }
  show("transfers", rows, "No transfers.");
}

let kept = [];

async function loadKept() {
  const [{ items: pins }, { items: shares }] = await Promise.all([call("pin/ls"), call("shares/ls")]);
  kept = [...shares.map((s) => ({ ...s, shared: true })), ...pins].sort((a, b) => (b.created || "").localeCompare(a.created || ""));
  drawKept();
}

function drawKept() {
  const wanted = at("filter").value.trim().toLowerCase();
  const found = kept.filter((p) => (p.name || "").toLowerCase().includes(wanted) || p.cid.toLowerCase().includes(wanted));
  const rows = found.slice(0, shownMax).map((p) => {
    const actions = element("span", "actions", copier(p.cid, p.shared));
    actions.append(button("Remove", async () => {
      if (!confirm(`Remove ${p.name || p.cid} from this node?`)) return;
      await call(p.shared ? "shares/rm" : "pin/rm", { method: "POST", query: { ref: p.cid } });
      await loadKept();
      drawRoom();
    }));
    return element("li", "", nameOf(p.cid, p.name), actions,
      element("span", "more", `${p.shared ? "shared by ticket, " : ""}${p.created ? new Date(p.created).toLocaleString() : ""}`));
  });
  at("kept-count").textContent = kept.length ? kept.length.toLocaleString() : "";
  show("kept", rows, kept.length ? "No match." : "Nothing yet. What you add is kept until you remove it.", found.length);
}

async function drawStorage() {
  const { result: s } = await call("stat");
  if (!s.store) return;
  const { taken_bytes: taken, size_max: limit, free_bytes: free } = s.store;
  const room = limit || taken + Math.max(0, free);
  at("storage").value = room ? taken / room : 0;
  at("storage-text").textContent = limit ? `${size(taken)} of ${size(limit)} used` : `${size(taken)} used, ${size(Math.max(0, free))} free on the disk`;
}

async function drawPeers() {
  const { result: { peers } } = await call("peers");
  at("peers-count").textContent = peers.length || "";
  show("peers", peers.map((p) => element("li", "", element("span", "name", short(p.id)),
    element("span", "", p.rtt_ns ? `${Math.max(1, Math.round(p.rtt_ns / 1e6))} ms` : ""),
    element("span", "more", [p.path, p.agent].filter(Boolean).join(", ")))), "No peer is connected.");
}

async function drawDocs() {
  const { items } = await call("doc/ls");
  show("docs", items.map((d) => element("li", "", element("span", "name", d.name || short(d.id)),
    element("span", "", `${d.commits} ${d.commits === 1 ? "edit" : "edits"}`), ...(d.damaged ? [element("span", "more problem", d.damaged)] : []))),
  "None. p2pnode doc create NAME makes one.");
}

async function drawDoctor() {
  const { items } = await call("doctor");
  const order = ["problem", "warning", "ok"];
  items.sort((a, b) => order.indexOf(a.state) - order.indexOf(b.state));
  const worst = items.find((f) => f.state !== "ok");
  at("health").textContent = worst ? worst.found : "All is well";
  at("health").className = worst ? worst.state : "";
  show("doctor", items.map((f) => element("li", "", element("span", `name ${f.state}`, f.name), element("span", f.state, f.state),
    element("span", "more", f.do ? `${f.found}. What to do: ${f.do}` : f.found))), "Nothing to tell.");
}

async function add({ file, folder }, share) {
  const state = element("span", "", "0 %");
  const progress = bar(0);
  const row = element("li", "", element("span", "name", file.name), state, progress);
  at("added").prepend(row);
  at("added").children[shownMax]?.remove();
  try {
    if (folder) throw new Error(`This is a folder. Use the command: p2pnode ${share ? "share" : "add"} FOLDER`);
    const item = await upload(file, share, (part) => { progress.value = part; state.textContent = part < 1 ? `${Math.floor(100 * part)} %` : "storing"; });
    row.replaceChildren(nameOf(item.cid, file.name), copier(item.cid, share), element("span", "more", share ? "The recipient runs: p2pnode get TICKET" : item.cid));
    await loadKept();
  } catch (e) {
    progress.remove();
    state.textContent = "";
    row.append(element("span", "more problem", e.message));
  }
}

// drawRoom shows at once that an add has filled the storage, or a removal has made room.
function drawRoom() {
  attempt(drawStorage);
  attempt(drawDoctor);
}

async function addAll(files) {
  const share = at("share").checked; // read once: a later click must not publish files that are still waiting
  for (const f of files) await add(f, share);
  drawRoom();
}

function listen() {
  const drop = at("drop");
  at("files").onchange = (e) => { addAll([...e.target.files].map((file) => ({ file }))); e.target.value = ""; };
  for (const kind of ["dragover", "drop"]) {
    document.addEventListener(kind, (e) => { e.preventDefault(); drop.classList.toggle("over", kind === "dragover"); });
  }
  document.addEventListener("dragleave", () => drop.classList.remove("over"));
  document.addEventListener("drop", (e) => addAll([...e.dataTransfer.items].filter((i) => i.kind === "file")
    .map((i) => ({ file: i.getAsFile(), folder: i.webkitGetAsEntry()?.isDirectory }))));
  at("filter").oninput = drawKept;
  at("look").onclick = () => attempt(drawDoctor);
}

const failures = new Map(); // the last error of each part of the page, until it is drawn again

async function attempt(draw) {
  await draw().then(() => failures.delete(draw), (e) => failures.set(draw, e.message));
  const text = [...new Set(failures.values())].join(" ");
  if (at("error").textContent !== text) at("error").textContent = text;
}

// repeat draws again and again, each time some seconds after the last is done, while somebody looks.
async function repeat(seconds, draw) {
  for (;;) {
    if (document.hidden) await new Promise((done) => { document.addEventListener("visibilitychange", done, { once: true }); });
    await attempt(draw);
    await new Promise((done) => { setTimeout(done, 1000 * seconds); });
  }
}

if (token) {
  listen();
  await attempt(drawStatus);
  repeat(1, drawTransfers);
  repeat(3, drawPeers);
  repeat(5, drawStorage);
  repeat(10, drawDocs);
  repeat(15, loadKept);
  repeat(60, drawDoctor);
} else {
  at("error").textContent = "An address of this page works only once. For a new one, run: p2pnode ui";
  document.querySelector("main").remove();
}

// The page. Its ticket is in the URL's fragment, which browsers send to no server. Names come from the sender, and are only
// ever set as text.

import { Blocks } from "./blocks.js";
import { entries, load } from "./files.js";
import { Outage } from "./outage.js";
import { save } from "./save.js";
import { Sender } from "./sender.js";
import { parseTicket } from "./ticket.js";

const rowsAtOnce = 200;

const visited = new Map(); // paths from the root, by the state of their entries in the browser's history

const element = (id) => document.getElementById(id);

function tell(text, state = "") {
  Object.assign(element("status"), { textContent: text, className: state });
}

const fail = (error) => tell(error.message, "failed");

function formatSize(bytes) {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(bytes, 1)) / 3));
  return `${(bytes / 1000 ** power).toFixed(power ? 1 : 0)} ${["B", "kB", "MB", "GB", "TB"][power]}`;
}

async function open(text) {
  const ticket = parseTicket(text);
  element("paste").hidden = true;
  element("name").textContent = ticket.name;
  tell("Connecting to the sender…");

  const sender = await Sender.open(ticket, new Outage(showOutage));
  const blocks = await Blocks.open(sender);
  const root = [await load(blocks, await sender.root(), ticket.name)];
  tell("");

  // An entry of the browser's history from before a reload has no path here.
  addEventListener("popstate", ({ state }) => show(blocks, visited.get(state) ?? root).catch(fail));
  await show(blocks, root);
}

function showOutage(cause) {
  const text = cause ? `${cause.message} Keep this page open: it tries again every minute.` : "";
  if (element("waiting").textContent !== text) element("waiting").textContent = text; // or a screen reader repeats it
}

// visit shows a folder, and lets the browser's Back button return to the present one.
function visit(blocks, path) {
  const state = crypto.randomUUID();
  visited.set(state, path);
  history.pushState(state, "");
  tell("");
  show(blocks, path).catch(fail);
}

// show displays the last entry of a path from the root.
async function show(blocks, path) {
  const entry = path.at(-1);
  element("name").textContent = path.map((e) => e.name).join(" / ");
  element("save").textContent = `${entry.kind === "folder" ? "Save as zip" : "Save"} (${formatSize(entry.size)})`;
  element("save").onclick = () => download(blocks, entry);
  element("up").hidden = path.length === 1;
  element("up").onclick = () => visit(blocks, path.slice(0, -1));
  element("content").hidden = false;

  // Each folder gets a new list, so rows that arrive late for the last one stay out of sight.
  const list = element("list").cloneNode();
  element("list").replaceWith(list);
  element("more").hidden = true;
  if (entry.kind === "folder") await addRows(blocks, path, entries(blocks, entry), list);
}

async function addRows(blocks, path, rest, list) {
  element("more").hidden = true;
  for (let added = 0; added < rowsAtOnce; added++) {
    const { value: entry, done } = await rest.next();
    if (done || !list.isConnected) return;
    list.append(rowOf(blocks, path, entry));
  }
  element("more").hidden = false;
  element("more").onclick = () => addRows(blocks, path, rest, list).catch(fail);
}

function rowOf(blocks, path, entry) {
  const row = element("row").content.cloneNode(true);
  const button = row.querySelector("button");
  row.querySelector("bdi").textContent = entry.kind === "folder" ? entry.name + "/" : entry.name;
  row.querySelector("span").textContent = entry.kind === "other" ? "not a file" : formatSize(entry.size);
  button.disabled = entry.kind === "other";
  button.onclick = () => (entry.kind === "folder" ? visit(blocks, [...path, entry]) : download(blocks, entry));
  return row;
}

async function download(blocks, entry) {
  const [bar, cancel] = [element("progress"), new AbortController()];
  Object.assign(bar, { value: 0, max: Math.max(entry.size, 1) });
  element("cancel").onclick = () => cancel.abort();
  element("content").disabled = true;
  element("transfer").hidden = false;

  const progress = (size) => {
    bar.value += size;
    element("received").textContent = `${formatSize(bar.value)} of ${formatSize(entry.size)}`;
  };
  try {
    tell("Downloading…");
    progress(0);
    const omitted = await save(blocks, entry, { signal: cancel.signal, progress });
    tell(`Verified and saved.${omitted ? ` Entries left out, such as symbolic links: ${omitted}.` : ""}`, "done");
  } catch (error) {
    if (cancel.signal.aborted) tell("Cancelled.");
    else fail(error);
  }
  element("content").disabled = false;
  element("transfer").hidden = true;
}

addEventListener("hashchange", () => location.reload());
element("paste").onsubmit = (event) => {
  event.preventDefault();
  location.hash = element("ticket").value.replace(/\s/g, "");
};
if (location.hash.length > 1) open(location.hash).catch(fail);

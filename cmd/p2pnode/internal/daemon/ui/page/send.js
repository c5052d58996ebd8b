// The two drop zones: Send issues private tickets, and Publish makes public pins.
import { actions, at, bar, list, more, nameOf, row } from "./dom.js";
import { button, errorOf } from "./feedback.js";
import { percent } from "./format.js";
import { refreshHealth } from "./node.js";
import { namePin, refreshPins } from "./pins.js";
import { refreshShares, showShare } from "./shares.js";
import { bundle, chosen, dropped } from "./sources.js";
import { upload } from "./upload.js";
import { go, view } from "./views.js";

const sending = {
  view: "transfers", rows: "added", inputs: ["files", "folder"], refresh: refreshShares,
  terms: () => ({ share: true, expires: at("expires").value, internet: at("internet").checked }),
};
const publishing = { view: "pins", rows: "pinned", inputs: ["pin-files", "pin-folder"], refresh: refreshPins, terms: () => ({}) };

const jobs = new Set(); // uploads that wait or run, and those with an error or a note to read
let queue = Promise.resolve();

function jobRow(job) {
  const { name } = job.source;
  const running = !job.error && !job.note;
  const stop = button(running ? "Cancel" : "Dismiss", name, () => { job.stop.abort(); jobs.delete(job); draw(); });
  const state = job.sent === undefined ? "waiting" : job.sent < 1 ? percent(job.sent) : "storing";
  return row(job.id, nameOf(name), actions(running && state, stop), running && bar(job.sent ?? 0, name), job.note && more(job.note), job.error && errorOf(job.error));
}

function draw() {
  for (const zone of [sending, publishing]) list(zone.rows, [...jobs].filter((job) => job.zone === zone), jobRow);
}

// A ticket opens by itself only if that interrupts nothing.
const idle = () => view() === "transfers" && !document.querySelector("dialog[open]") && !at("ticket").value;

const namesShown = 5;

// noteOn says what an upload has left out or found pinned, or returns "".
function noteOn({ secrets = [], repos = [], earlierName }) {
  const names = secrets.slice(0, namesShown).join(", ") + (secrets.length > namesShown ? `, and ${secrets.length - namesShown} more` : "");
  return [
    earlierName && `The same content was already pinned as “${earlierName}”. It is public under that name.`,
    names && `Left out ${names}, which may contain secrets. To include one, drop it by itself.`,
    repos.length && `Added without ${repos.join(", ")}: a repo holds a node's private key.`,
  ].filter(Boolean).join(" ");
}

async function perform(job, terms) {
  const { name } = job.source;
  try {
    const content = await job.source.read();
    const pins = job.zone === publishing;
    const query = pins ? terms : { name, ...terms }; // a name would replace that of a pin with the same content
    const added = await upload(content, query, (sent) => { job.sent = sent; draw(); }, job.stop.signal);
    const earlierName = pins && await namePin(added.cid, name);
    await job.zone.refresh();
    job.note = noteOn({ ...content, earlierName });
    if (!job.note) jobs.delete(job);
    draw();
    if (added.ticket && !job.note && idle()) await showShare(added);
  } catch (e) {
    job.error = e;
    draw();
  }
}

function add(zone, sources) {
  const terms = zone.terms(); // read once: a later click must not change the terms of files that still wait
  const together = zone === sending && sources.length > 1;
  for (const source of together ? [bundle(sources)] : sources) {
    const job = { id: crypto.randomUUID(), zone, source, stop: new AbortController() };
    jobs.add(job);
    queue = queue.then(() => perform(job, terms));
  }
  queue.then(refreshHealth);
  draw();
}

for (const zone of [sending, publishing]) {
  for (const input of zone.inputs.map(at)) input.onchange = () => { add(zone, chosen(input)); input.value = ""; };
}
for (const b of document.querySelectorAll("[data-picks]")) b.onclick = () => at(b.dataset.picks).click();

// Files may be dropped anywhere. Only the Pins view publishes them. Dragged text is left to the browser.
for (const kind of ["dragover", "dragleave", "drop"]) {
  document.addEventListener(kind, (e) => {
    if (!e.dataTransfer.types.includes("Files")) return;
    e.preventDefault();
    document.body.classList.toggle("dragging", kind === "dragover");
    if (kind !== "drop") return;
    const zone = view() === publishing.view ? publishing : sending;
    go(zone.view);
    add(zone, dropped(e.dataTransfer));
  });
}

addEventListener("beforeunload", (e) => [...jobs].some((job) => !job.error && !job.note) && e.preventDefault());

// The Receive card. Downloads run in the daemon, so they go on when the tab is closed.
import { ask, get } from "./api.js";
import { browse, save } from "./browse.js";
import { actions, at, bar, list, more, nameOf, row } from "./dom.js";
import { button, errorOf, onSubmit, showError } from "./feedback.js";
import { percent, short, size } from "./format.js";
import { join } from "./join.js";
import { poll } from "./poll.js";

export let downloads = [];
let unfinished = []; // of earlier runs, and of other programs

function stateOf(d) {
  const amount = d.size > 0 && size(d.size);
  if (d.state === "fetching") return [amount ? `${percent(d.done)} of ${amount}` : percent(d.done)];
  if (d.state === "waiting") return [d.done > 0 ? "Waiting for the sender to come back" : "Looking for the sender", amount];
  return [d.state === "complete" && "Ready to save", d.folder && "folder", amount];
}

async function change(route, body) {
  await ask(route, body);
  await refreshUnfinished();
  await refresh();
}

function downloadRow(d) {
  const name = d.name || short(d.ref);
  const running = d.state === "fetching" || d.state === "waiting";
  const complete = d.state === "complete";
  return row(d.ref, nameOf(name), actions(
    complete && button("Save", name, () => save(d.ref, d.name), "primary"),
    complete && d.folder && button("Browse", name, () => browse(d.ref, name)),
    d.error?.retryable && button("Retry", name, () => change("downloads/retry", { ref: d.ref })),
    button(running ? "Cancel" : "Remove", name, () => change("downloads/rm", { ref: d.ref })),
  ), running && bar(d.done, name), more(...stateOf(d)), d.error && errorOf(d.error));
}

const unfinishedRow = (u) => row(u.cid, nameOf(short(u.cid)), actions(button("Discard", short(u.cid), () => change("downloads/rm", { ref: u.cid }))),
  more("Unfinished", `${size(u.bytes)} here`, "paste its ticket or CID to resume"));

// This list is polled less often, since the daemon walks each download to measure it.
const refreshUnfinished = poll("downloads", 30, async () => {
  const [{ items }, { transfers }] = await Promise.all([get("downloads/ls"), get("transfers")]);
  unfinished = items.filter((u) => !transfers.some((t) => t.cid === u.cid));
});

const refresh = poll("downloads", 1, async () => {
  ({ downloads } = await ask("downloads/ls"));
  const others = unfinished.filter((u) => !downloads.some((d) => d.ref === u.cid || d.ref === u.ref));
  list("downloads", [...downloads.map(downloadRow), ...others.map(unfinishedRow)], (r) => r);
});

at("ticket").oninput = () => showError(at("receive"));

onSubmit("receive", async () => {
  const text = at("ticket").value;
  const answer = await ask("downloads/add", { text });
  if (at("ticket").value === text) at("ticket").value = "";
  if (answer.document) join(text);
  else await refresh();
});

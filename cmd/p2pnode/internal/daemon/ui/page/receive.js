// The Receive card. Downloads run in the daemon, so they go on when the tab is closed.
import { ask, get } from "./api.js";
import { browse, save } from "./browse.js";
import { actions, at, bar, list, more, nameOf, row } from "./dom.js";
import { button, confirmed, errorOf, onSubmit, showError } from "./feedback.js";
import { percent, short, size } from "./format.js";
import { join } from "./join.js";
import { poll } from "./poll.js";
import { free } from "./space.js";

export let downloads = [];
let unfinished = []; // as the node knows them, with those of other programs

function stateOf(d) {
  const amount = d.size > 0 && size(d.size);
  if (d.state === "fetching") return [amount ? `${percent(d.done)} of ${amount}` : percent(d.done)];
  if (d.state === "waiting") return [d.done > 0 ? "Waiting for the sender to come back" : "Looking for the sender", amount];
  if (d.state === "interrupted") return ["Interrupted", amount];
  return [d.state === "complete" && "Ready to save", d.folder && "folder", amount];
}

async function retry(ref) {
  await ask("downloads/retry", { ref });
  await refresh();
}

async function remove(ref) {
  const { root } = await ask("downloads/rm", { ref });
  if (root) free(root, "downloads");
  await refreshUnfinished();
  await refresh();
}

// A finished download may be the only copy within reach, since its sender was told that it has arrived.
async function removeFinished(ref, name) {
  const effect = "This node deletes its copy, unless a pin or a ticket needs it. What you have saved stays.";
  if (await confirmed(`Remove ${name}?`, effect, "Remove")) await remove(ref);
}

function downloadRow(d) {
  const name = d.name || short(d.ref);
  const running = d.state === "fetching" || d.state === "waiting";
  const complete = d.state === "complete";
  return row(d.ref, nameOf(name), actions(
    complete && button("Save", name, () => save(d.ref, d.name), "primary"),
    complete && d.folder && button("Browse", name, () => browse(d.ref, name)),
    d.state === "interrupted" && button("Resume", name, () => retry(d.ref), "primary"),
    d.error?.retryable && button("Retry", name, () => retry(d.ref)),
    button(running ? "Cancel" : "Remove", name, () => (complete ? removeFinished(d.ref, name) : remove(d.ref))),
  ), running && bar(d.done, name), more(...stateOf(d)), d.error && errorOf(d.error));
}

const unfinishedRow = (u) => row(u.cid, nameOf(short(u.cid)), actions(button("Discard", short(u.cid), () => remove(u.cid))),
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

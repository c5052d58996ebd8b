// The offline switch, and the indicator that says where this page's edits are.

import { $, setText, toast } from "./dom.js";

const STATES = {
  lost: ["Not connected", "The board's program does not answer. New edits are only in this page."],
  removed: ["Removed", "You are no longer a member of this board."],
  saving: ["Saving…", "An edit is on its way to this device's disk."],
  offline: ["Saved here", "You are offline. Edits are on this device, and merge when you are back online."],
  alone: ["Saved here", "Edits are on this device. The board has no other members yet."],
  waiting: ["Waiting to sync", "Edits are on this device. No other member has confirmed them yet."],
  files: ["Syncing files…", "Another member's device has all your edits. Attachments are still on their way."],
  synced: ["Synced", "Another member's device has all your edits and attachments."],
};

export function showStatus(connection) {
  const { client, doc } = connection;
  let online = true;
  let removed = false;

  function state() {
    const { members = 1, delivered, files } = doc.sync.get() ?? {};
    if (!doc.get().connected) return "lost";
    if (removed) return "removed";
    if (!doc.get().saved) return "saving";
    if (!online) return "offline";
    if (members < 2) return "alone";
    if (!delivered) return "waiting";
    return files ? "files" : "synced";
  }

  function draw() {
    const name = state();
    $("#status").dataset.state = name;
    setText($("#status"), STATES[name][0]);
    $("#status").title = STATES[name][1];
    $("#online").ariaChecked = online;
    setText($("#online span"), online ? "Online" : "Offline");
    $("#invite").disabled = name === "lost";
    for (const id of ["#online", "#boards"]) $(id).disabled = client.get().connection !== "connected"; // they need no board
    $("#lost").hidden = name !== "lost";
    const advice = client.get().connection === "refused" ? "Open the address that the board's program has printed." : "The board's program does not answer. Start it again.";
    setText($("#problem"), doc.get().error?.message ?? advice);
  }

  // Another tab may use the switch. A report that was under way when this one did repeats the old position.
  let reported = true;
  doc.sync.subscribe((sync) => {
    if (sync && sync.online !== reported) online = reported = sync.online;
    draw();
  });
  connection.watch("membership", ({ Removed }) => ((removed = Removed), draw()));
  for (const store of [client, doc]) store.subscribe(draw);
  $("#online").onclick = async () => {
    try {
      online = await connection.call("online", { online: !online });
      draw();
    } catch (error) {
      toast(`The switch had no effect: ${error.message}`, true);
    }
  };
}

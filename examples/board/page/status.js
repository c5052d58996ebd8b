// The offline switch, and the indicator that says where this page's edits are.

import { sleep } from "./connection.js";
import { $, serial, setText, toast } from "./dom.js";

const POLL = 2000; // ms; another tab may have used the switch
const PAUSE = 200; // ms between two questions to the process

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
  let status = { online: true, members: 1 };
  let edits = 0; // counts this device's changes, and snapshots, which may hold some
  let confirmed = -1; // the count that another member has
  let switches = 0;
  let removed = false;

  function state() {
    if (!connection.tab) return "lost";
    if (removed) return "removed";
    if (connection.busy) return "saving";
    if (!status.online) return "offline";
    if (status.members < 2) return "alone";
    if (confirmed !== edits) return "waiting";
    return status.files ? "files" : "synced";
  }

  function draw() {
    const name = state();
    $("#status").dataset.state = name;
    setText($("#status"), STATES[name][0]);
    $("#status").title = STATES[name][1];
    $("#online").ariaChecked = status.online;
    setText($("#online span"), status.online ? "Online" : "Offline");
    for (const id of ["#online", "#invite", "#boards"]) $(id).disabled = name === "lost";
    $("#lost").hidden = name !== "lost";
    setText($("#problem"), connection.problem || "The board's program does not answer. Start it again.");
  }

  const ask = serial(async () => {
    if (!connection.tab) return;
    const before = { edits, switches };
    const answer = await connection.call("status");
    if (before.switches === switches) status = answer;
    if (answer.synced && answer.members > 1) confirmed = before.edits;
    draw();
    await sleep(PAUSE);
  });

  function changed(local) {
    if (local) edits++;
    ask();
  }

  connection.on("snapshot", () => changed(true));
  connection.on("change", (change) => changed(change.local || !change.authors));
  connection.on("membership", ({ Removed }) => (removed = Removed));
  connection.on("state", draw);
  setInterval(ask, POLL);
  $("#online").onclick = async () => {
    try {
      const online = await connection.call("online", { online: !status.online });
      status = { ...status, online };
      switches++;
      draw();
      ask();
    } catch (error) {
      toast(`The switch had no effect: ${error.message}`, true);
    }
  };
}

// The list of members, leaving, and the notices for a removed member and a locked board.

import { $, attempt, element, toast } from "./dom.js";

const MANAGE = 3; // app.Manage
const OWNER = 4; // app.Owner

export function showMembers(connection) {
  let role;
  let locked = []; // the boards that wait for the recovery key
  const publish = () => localStorage.name && connection.call("name", { text: localStorage.name }).catch(() => {}); // the next connection retries
  connection.on("connected", publish);
  $("#name-dialog").addEventListener("close", publish);
  $("#members").onclick = $("#locked button").onclick = () => $("#members-dialog").showModal();
  $("#leave").onclick = () => attempt($("#leave"), "You have not left", leave, showError);
  $("#settle").onsubmit = (event) => {
    event.preventDefault();
    attempt($("#settle"), "The boards are still locked", settle, showError);
  };
  $("#members-dialog").addEventListener("close", () => showError(""));

  connection.watch("locked", (boards) => ((locked = boards), drawLocked()));
  connection.watch("membership", ({ Members, Removed }) => {
    role = Members.find((m) => m.Self)?.Role;
    $("#removed").hidden = !Removed;
    $("#leave").hidden = Removed || role === OWNER;
    $("#notes").readOnly = $("#title").readOnly = Removed;
    $("#member-list").replaceChildren(...Members.map((m) => row(m, role >= MANAGE && role > m.Role)));
    drawLocked();
  });

  function drawLocked() {
    $("#locked").hidden = !locked.includes(connection.board);
    $("#locked button").hidden = role !== OWNER;
    $("#settle").hidden = role !== OWNER || locked.length === 0;
  }

  function showError(text) {
    $("#members-error").textContent = text;
    if (text) $("#members-dialog").showModal(); // it may have been closed during the wait
  }

  async function settle() {
    await connection.call("settle", { text: $("#key").value.trim() });
    $("#key").value = "";
    $("#members-dialog").close();
    toast("The boards can be edited again.");
  }

  function row(member, removable) {
    const name = member.Name || `Guest ${member.ID.slice(0, 6)}`;
    const li = element("li");
    li.append(element("span", "", member.Self ? `${name} (you)` : name));
    if (removable) li.append(Object.assign(element("button", "plain", "Remove"), { onclick: () => remove(member, name) }));
    return li;
  }

  // The boards are deleted from this device, so the page's board closes, and another one opens.
  async function leave() {
    if (!confirm("Leave this workspace? Your edits stay with the others, and its boards are deleted from this device.")) return;
    showError("");
    $("#leaving").hidden = false;
    await connection.call("leave").finally(() => ($("#leaving").hidden = true));
  }

  async function remove(member, name) {
    const warning = "Work that they have done offline stays on their device, unless they are online now.";
    if (!confirm(`Remove ${name}? They keep what they have seen, and get no later edits. ${warning}`)) return;
    $("#members-dialog").close();
    try {
      const { Missing } = await connection.call("remove", { text: member.ID });
      const files = Missing ? ` These files may be lost: ${Missing.map((file) => file.name).join(", ")}` : "";
      toast(`${name} was removed. If their offline work is missing, Invite them again to get it.${files}`, Boolean(Missing));
    } catch (error) {
      toast(`${name} was not removed: ${error.message}`, true);
    }
  }
}

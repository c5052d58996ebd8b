// The list of members, leaving, and the notice for a removed one.

import { $, element, toast } from "./dom.js";

const MANAGE = 3; // app.Manage
const OWNER = 4; // app.Owner

export function showMembers(connection) {
  let role;
  const publish = () => localStorage.name && connection.call("name", { text: localStorage.name }).catch(() => {}); // the next connection retries
  connection.on("connected", publish);
  $("#name-dialog").addEventListener("close", publish);
  $("#members").onclick = async () => {
    $("#members-dialog").showModal();
    askForKey(await connection.call("pending").catch(() => null));
  };
  $("#settle").onsubmit = async (event) => {
    event.preventDefault();
    try {
      askForKey(await connection.call("settle", { text: $("#key").value }));
    } catch (error) {
      $("#settle-error").textContent = error.message;
    }
  };

  $("#leave").onclick = leave;

  connection.watch("membership", ({ Members, Removed }) => {
    role = Members.find((m) => m.Self)?.Role;
    $("#removed").hidden = !Removed;
    $("#leave").hidden = Removed || role === OWNER;
    $("#notes").readOnly = $("#title").readOnly = Removed;
    $("#member-list").replaceChildren(...Members.map((m) => row(m, role >= MANAGE && role > m.Role)));
  });

  // A member owns the boards that they have added, and only the recovery key outranks an owner.
  function askForKey(pending) {
    $("#settle").hidden = !(role >= MANAGE && pending?.some((board) => board.Need === "recovery-key"));
    $("#key").value = $("#settle-error").textContent = "";
    if (!$("#settle").hidden) $("#members-dialog").showModal();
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
    $("#leave").disabled = true;
    try {
      await connection.call("leave");
    } catch (error) {
      $("#members-dialog").close();
      toast(`You have not left: ${error.message}`, true);
    }
    $("#leave").disabled = false;
  }

  async function remove(member, name) {
    if (!confirm(`Remove ${name}? They keep what they have seen, and get no later edits.`)) return;
    $("#members-dialog").close();
    try {
      const { Missing, Pending } = await connection.call("remove", { text: member.ID });
      askForKey(Pending);
      toast(`${name} was removed.${Missing ? ` These files may be lost: ${Missing.map((file) => file.name).join(", ")}` : ""}`, Boolean(Missing));
    } catch (error) {
      toast(`${name} was not removed: ${error.message}`, true);
    }
  }
}

// The dialogs for the user's name, an invitation, and this device's boards.

import { $, element, toast } from "./dom.js";

export function enableDialogs(connection, people) {
  for (const button of document.querySelectorAll("dialog .close")) button.onclick = () => button.closest("dialog").close();
  enableName(people);
  enableInvite(connection);
  enableBoards(connection);
}

function enableName(people) {
  $("#me").onclick = () => {
    $("#name").value = localStorage.name ?? "";
    $("#name-dialog").showModal();
  };
  $("#name-dialog form").onsubmit = () => {
    localStorage.name = $("#name").value.trim();
    people.refresh();
  };
  if (localStorage.name === undefined) $("#me").click();
}

function enableInvite(connection) {
  $("#invite").onclick = async () => {
    $("#invite").ariaBusy = true;
    try {
      $("#ticket").value = await connection.call("invite");
      $("#copy").textContent = "Copy ticket";
      $("#invite-dialog").showModal();
    } catch (error) {
      toast(`No ticket was made: ${error.message}`, true);
    }
    $("#invite").ariaBusy = false;
  };
  $("#ticket").onfocus = () => $("#ticket").select();
  $("#copy").onclick = () =>
    navigator.clipboard.writeText($("#ticket").value).then(
      () => ($("#copy").textContent = "Copied"),
      () => $("#ticket").focus(),
    );
}

function enableBoards(connection) {
  connection.on("id", (id) => {
    localStorage.board = id;
    history.replaceState(null, "", `#${id}`);
  });
  connection.on("value", ({ title }) => localStorage.setItem(`title ${connection.board}`, title.slice(0, 100)));
  addEventListener("hashchange", async () => {
    if (connection.uploading) {
      toast("The other board opens when the attachments are saved.");
      await connection.uploaded();
      // A reload would hide the message about a file that was not attached.
      if ($("#toast").matches(".error:not([hidden])")) return history.replaceState(null, "", `#${connection.board}`);
    }
    location.reload();
  });

  $("#boards").onclick = async () => {
    $("#join-error").textContent = "";
    $("#boards-dialog").showModal();
    const places = await connection.call("places").catch(() => null); // the page says that it is not connected
    const links = (places ?? []).map(({ Board: id }) => {
      const title = localStorage.getItem(`title ${id}`) || `Board ${id.slice(-6)}`;
      return Object.assign(element("a", "", title), { href: `#${id}`, ariaCurrent: id === connection.board });
    });
    $("#board-list").replaceChildren(...links);
  };
  $("#boards-dialog form").onsubmit = async (event) => {
    event.preventDefault();
    Object.assign($("#join"), { disabled: true, textContent: "Joining…" });
    try {
      location.hash = await connection.call("join", { text: $("#pasted").value.trim() });
      $("#boards-dialog").close();
    } catch (error) {
      $("#join-error").textContent = error.message;
    }
    Object.assign($("#join"), { disabled: false, textContent: "Join" });
  };
}

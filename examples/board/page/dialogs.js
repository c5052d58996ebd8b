// The dialogs for the user's name, an invitation, and this device's boards.

import { $, attempt, boardName, element, toast } from "./dom.js";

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
  $("#invite").onclick = () =>
    attempt($("#invite"), "No ticket was made", async () => {
      $("#ticket").value = await connection.call("invite");
      $("#copy").textContent = "Copy ticket";
      $("#invite-dialog").showModal();
    });
  $("#ticket").onfocus = () => $("#ticket").select();
  $("#copy").onclick = () =>
    navigator.clipboard.writeText($("#ticket").value).then(
      () => ($("#copy").textContent = "Copied"),
      () => $("#ticket").focus(),
    );
}

function enableBoards(connection) {
  connection.on("id", (id) => {
    if (location.hash && location.hash !== `#${id}`) toast("That board is not on this device, so you see another one.");
    localStorage.board = id;
    history.replaceState(null, "", `#${id}`);
  });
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
    const links = (places ?? []).map(({ Board: id, Title }) =>
      Object.assign(element("a", "", boardName(Title)), { href: `#${id}`, ariaCurrent: id === connection.board }),
    );
    $("#board-list").replaceChildren(...links);
  };

  async function join() {
    $("#join").textContent = "Joining…";
    location.hash = await connection.call("join", { text: $("#pasted").value.trim() }).finally(() => ($("#join").textContent = "Join"));
    $("#boards-dialog").close();
  }
  $("#boards-dialog form").onsubmit = (event) => {
    event.preventDefault();
    attempt($("#join"), "You have not joined", join, (text) => ($("#join-error").textContent = text));
  };
}

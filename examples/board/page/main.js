// Assembles the page.

import { bindTextarea, undoAction } from "/p2pnode/client.js";
import { Cards } from "./cards.js";
import { Connection, showRefusal } from "./connection.js";
import { enableDialogs } from "./dialogs.js";
import { $ } from "./dom.js";
import { enableDragging } from "./drag.js";
import { showMembers } from "./members.js";
import { People } from "./people.js";
import { showStatus } from "./status.js";
import { showTrash } from "./trash.js";
import { Workspace } from "./workspace.js";

const connection = new Connection();
const { doc } = connection;
bindTextarea(doc, "notes", $("#notes"));
enableDialogs(connection, new People(doc, $("#notes")));
enableDragging(connection, new Cards(connection));
new Workspace(connection);
showStatus(connection);
showMembers(connection);
showTrash(connection);
enableTitle();
enableUndo();

connection.on("id", () => ($("#notes").disabled = false));
connection.on("error", (error) => {
  if (error.code === "replaced") location.reload(); // the board is deleted, or the process has another folder now
  else if (doc.get().connected) showRefusal(error);
});
// Once a button has deleted its item, the next item's button is under the pointer, and would get the rest of a double click.
document.addEventListener("click", (event) => {
  if (event.detail > 1 && event.target.closest("button:not(#undo, #redo)")) {
    event.preventDefault();
    event.stopPropagation();
  }
}, { capture: true });
$("#toast button").onclick = () => ($("#toast").hidden = true);

function enableTitle() {
  const input = $("#title");
  let shown = "";
  connection.on("value", ({ title }) => {
    if (input.value === shown) input.value = title; // or else it is being edited
    document.title = (shown = title) || "Board";
  });
  input.onkeydown = (event) => {
    if (event.key === "Escape") input.value = shown;
    if (!event.isComposing && (event.key === "Enter" || event.key === "Escape")) input.blur();
  };
  input.onchange = () => {
    const text = (input.value = input.value.trim() || shown);
    connection.edit(() => ({ action: "title", text }));
  };
}

// enableUndo offers the document's undo outside the notes too.
function enableUndo() {
  const revert = (action) => doc[action]().catch(showRefusal);
  for (const action of ["undo", "redo"]) {
    $(`#${action}`).onclick = () => revert(action);
    doc.subscribe((state) => ($(`#${action}`).disabled = state[action] === 0));
  }
  document.addEventListener("keydown", (event) => {
    const action = undoAction(event);
    const native = event.target.closest("dialog") || event.target.value;
    if (native || !action) return;
    event.preventDefault();
    revert(action);
  });
}

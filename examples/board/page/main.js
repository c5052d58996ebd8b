// Assembles the page.

import { Cards } from "./cards.js";
import { Connection, Refusal } from "./connection.js";
import { enableDialogs } from "./dialogs.js";
import { $, toast } from "./dom.js";
import { enableDragging } from "./drag.js";
import { Field } from "./field.js";
import { showMembers } from "./members.js";
import { Notes } from "./notes.js";
import { People } from "./people.js";
import { showStatus } from "./status.js";
import { showTrash } from "./trash.js";
import { Workspace } from "./workspace.js";

const connection = new Connection();
const notes = new Notes(connection, new Field($("#notes")));
enableDialogs(connection, new People(connection, notes));
enableDragging(connection, new Cards(connection));
new Workspace(connection);
showStatus(connection);
showMembers(connection);
showTrash(connection);
enableTitle();
enableUndo();

connection.on("snapshot", () => ($("#notes").disabled = false));
connection.on("error", (error) => toast(`The edit ${error instanceof Refusal ? "was not" : "may not have been"} saved: ${error.message}`, true));
$("#toast button").onclick = () => ($("#toast").hidden = true);
addEventListener("beforeunload", (event) => (connection.busy || notes.unsaved) && event.preventDefault());
connection.run();

function enableTitle() {
  const input = $("#title");
  let shown = "";
  connection.on("board", ({ title }) => {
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

// enableUndo replaces the browser's undo, which would revert others' edits too.
function enableUndo() {
  const revert = (action) => connection.edit(() => connection.history[action] > 0 && { action });
  for (const action of ["undo", "redo"]) {
    $(`#${action}`).onclick = () => revert(action);
    connection.on("state", () => ($(`#${action}`).disabled = connection.history[action] === 0));
  }
  document.addEventListener("keydown", (event) => {
    const key = (event.ctrlKey || event.metaKey) && !event.altKey && !event.isComposing && event.key.toLowerCase();
    const native = event.target.closest("dialog") || (event.target.value && event.target !== $("#notes"));
    if (native || (key !== "z" && key !== "y")) return;
    event.preventDefault();
    revert(key === "y" || event.shiftKey ? "redo" : "undo");
  });
  $("#notes").addEventListener("beforeinput", (event) => {
    const action = { historyUndo: "undo", historyRedo: "redo" }[event.inputType];
    if (!action) return;
    event.preventDefault();
    revert(action);
  });
}

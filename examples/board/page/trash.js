// Deleting the board, the list of deleted boards, and the notice on a deleted one.

import { $, attempt, boardName, element, toast } from "./dom.js";

export function showTrash(connection) {
  $("#delete-board").onclick = () =>
    attempt($("#delete-board"), "The board was not deleted", async () => (location.hash = await connection.call("delete-board")));
  $("#trash").onclick = () => $("#trash-dialog").showModal();
  $("#deleted button").onclick = () => restore(connection.board);

  connection.watch("trash", (boards) => {
    const isDeleted = boards.some((board) => board.ID === connection.board);
    $("#deleted").hidden = !isDeleted;
    $("#delete-board").hidden = isDeleted;
    $("#trash").hidden = boards.length === 0;
    $("#trash-list").replaceChildren(...boards.map(row));
  });

  function row({ ID, Title, Days }) {
    const li = element("li");
    li.append(element("span", "", `${boardName(Title)} (${Days} ${Days === 1 ? "day" : "days"} left)`));
    li.append(Object.assign(element("button", "plain", "Restore"), { onclick: () => restore(ID) }));
    return li;
  }

  async function restore(id) {
    $("#trash-dialog").close();
    try {
      await connection.call("restore-board", { text: id });
    } catch (error) {
      toast(`The board was not restored: ${error.message}`, true);
    }
  }
}

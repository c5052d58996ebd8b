// Dragging moves cards and columns, and attaches files from the desktop.

import { $ } from "./dom.js";
import { attach } from "./files.js";

export function enableDragging(connection, cards) {
  let dragged = null;
  let marked = null;

  function mark(node, where) {
    if (marked) delete marked.dataset.drop;
    if ((marked = node)) node.dataset.drop = where;
  }

  // targetOf returns the element to mark for a pointer position, and the effect of a drop there.
  function targetOf({ target, dataTransfer, clientX: x, clientY: y }) {
    if (!dragged?.isConnected) {
      const card = dataTransfer.types.includes("Files") && target.closest(".card");
      return card && { node: card, where: "onto", drop: () => attach(connection, card, [...dataTransfer.files]) };
    }
    const isCard = dragged.matches(".card");
    const column = target.closest(".column[data-id]");
    if (isCard ? !column : !target.closest("#board")) return null;
    const list = isCard ? $(".cards", column) : $("#columns");
    const before = [...list.children].find((node) => {
      const box = node.getBoundingClientRect();
      return node !== dragged && (isCard ? y < box.y + box.height / 2 : x < box.x + box.width / 2);
    });
    const drop = () => cards.move(dragged.dataset.id, isCard ? column.dataset.id : "", before?.dataset.id);
    return { node: before ?? list, where: before ? "before" : "last", drop };
  }

  function end() {
    dragged?.classList.remove("dragged");
    dragged = null;
    mark(null);
  }

  document.addEventListener("dragstart", (event) => {
    end();
    if (!event.target.matches?.("[draggable=true]")) return;
    const node = (dragged = event.target.closest("[data-id]"));
    event.dataTransfer.effectAllowed = "move";
    event.dataTransfer.setData("application/x-board-item", node.dataset.id);
    setTimeout(() => node.classList.toggle("dragged", node === dragged)); // after the browser has taken its picture
  });
  for (const type of ["dragenter", "dragover", "drop"]) {
    document.addEventListener(type, (event) => {
      const target = targetOf(event);
      // A browser would open a stray file in place of the page.
      if (target || event.dataTransfer.types.includes("Files")) event.preventDefault();
      mark(target?.node, target?.where);
      if (type !== "drop") return;
      if (target) target.drop();
      end();
    });
  }
  document.addEventListener("dragleave", (event) => event.relatedTarget || mark(null));
  document.addEventListener("dragend", end);
}

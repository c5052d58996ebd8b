import { FORMATS } from "./formats.js";
import { uploader } from "./pictures.js";
import { Sync } from "./sync.js";

const $ = (id) => document.getElementById(id);
const showError = (text) => ($("error").textContent = text);

// The document's undo history takes the place of Quill's, and so gets its keys.
class DocumentHistory extends Quill.import("modules/history") {
  undo() {
    sync.request(() => ({ action: "undo", selection: sync.selection }));
  }

  redo() {
    sync.request(() => ({ action: "redo", selection: sync.selection }));
  }
}
Quill.register("modules/history", DocumentHistory, true);

const quill = new Quill($("editor"), {
  theme: "snow",
  formats: FORMATS,
  readOnly: true, // until the note has arrived
  modules: {
    toolbar: [["bold", "italic", "underline", "link"], [{ header: 1 }, { header: 2 }], [{ list: "bullet" }, { list: "ordered" }], ["clean"]],
    history: { maxStack: 0 },
    uploader: uploader(showError),
    keyboard: { bindings: { "list autofill": { key: " ", prefix: /^(1\.|-|\*)$/ } } }, // no check boxes
  },
});
const layer = quill.addContainer("carets");
let carets = [];
let online = true;

const sync = new Sync(quill, (event) => {
  if (event.version) {
    quill.enable();
    carets = event.carets ?? [];
    $("online").checked = online = event.online;
  }
  if (event.error) showError(event.error);
  if (event.ticket) {
    $("command").textContent = `go run ./examples/notes -join ${event.ticket}`;
    $("invitation").hidden = false;
  }
  $("status").textContent = status();
  if (!sync.composing) drawCarets();
});

function status() {
  if (sync.state === "connecting") return "Connecting";
  if (sync.unsaved.ops.length > 0) return "Saving";
  return online ? "Saved" : "Saved offline";
}

function drawCarets() {
  layer.replaceChildren();
  for (const { name, pos } of carets) {
    const { left, top, height } = quill.getBounds(sync.unsaved.transformPosition(pos, true));
    const hue = [...name].reduce((sum, letter) => (sum * 31 + letter.codePointAt(0)) % 360, 0);
    const caret = layer.appendChild(document.createElement("div"));
    caret.className = "caret";
    caret.appendChild(document.createElement("span")).textContent = name.slice(0, 30) || "Guest";
    Object.assign(caret.style, { left: `${left}px`, top: `${top}px`, height: `${height}px`, background: `hsl(${hue} 70% 35%)` });
  }
}

function ownCaret() {
  const { index, length } = quill.selection.savedRange;
  return { action: "caret", name: $("name").value, caret: Math.min(index + length, quill.getLength() - 1) };
}

quill.on("editor-change", () => sync.request(ownCaret));
quill.root.addEventListener("input", () => showError(""));
$("undo").onclick = () => quill.history.undo();
$("redo").onclick = () => quill.history.redo();
$("invite").onclick = () => sync.request(() => ({ action: "invite" }));
$("online").onchange = ({ target: { checked } }) => sync.request(() => ({ action: "online", online: checked }));
$("name").value = localStorage.name ?? "";
$("name").oninput = () => {
  localStorage.name = $("name").value;
  sync.request(ownCaret);
};
addEventListener("resize", drawCarets);
addEventListener("beforeunload", (event) => {
  if (sync.unsaved.ops.length > 0) event.preventDefault();
});

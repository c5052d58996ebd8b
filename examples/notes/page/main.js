import { bindQuill, connect } from "/p2pnode/client.js";
import { enablePictures, isPicture } from "./pictures.js";

const $ = (id) => document.getElementById(id);
const showError = ({ message }) => ($("error").textContent = message);

const client = connect();
const note = client.open();

// A link that is entered without a scheme would not be shown.
Quill.import("formats/link").sanitize = (url) => (/^(https?:\/\/|mailto:)/i.test(url) ? url : `https://${url}`);

const quill = new Quill($("editor"), {
  theme: "snow",
  formats: ["bold", "italic", "underline", "strike", "link", "header", "list", "picture"],
  readOnly: true, // until the note has arrived
  modules: {
    toolbar: [["bold", "italic", "underline", "link"], [{ header: 1 }, { header: 2 }], [{ list: "bullet" }, { list: "ordered" }], ["clean"]],
    uploader: enablePictures(note, showError),
    keyboard: { bindings: { "list autofill": { key: " ", prefix: /^(1\.|-|\*)$/ } } }, // no check boxes
  },
});
const layer = quill.addContainer("carets");
bindQuill(note, "Body", quill, {
  embeds: { picture: isPicture },
  onDropped: () => showError({ message: "A link was too long to be saved. Its text is kept." }),
});

function drawStatus() {
  const { connected, saved, error } = note.get();
  if (connected) quill.enable();
  if (error) showError(error);
  if (client.get().connection === "refused") showError({ message: "Open the address that the program has printed." });
  $("status").textContent = !connected ? "Connecting" : error ? "Not saved" : !saved ? "Saving" : $("online").checked ? "Saved" : "Saved offline";
}

function drawCarets() {
  if (quill.composition.isComposing) return;
  layer.replaceChildren();
  for (const { self, state, selection } of note.get().people) {
    if (self || !selection) continue;
    const name = typeof state?.name === "string" ? state.name.slice(0, 30) : "";
    const { left, top, height } = quill.getBounds(selection.head);
    const hue = [...name].reduce((sum, letter) => (sum * 31 + letter.codePointAt(0)) % 360, 0);
    const caret = layer.appendChild(document.createElement("div"));
    caret.className = "caret";
    caret.appendChild(document.createElement("span")).textContent = name || "Guest";
    Object.assign(caret.style, { left: `${left}px`, top: `${top}px`, height: `${height}px`, background: `hsl(${hue} 70% 35%)` });
  }
}

async function invite() {
  $("command").textContent = `go run ./examples/notes -join ${await client.call("invite")}`;
  $("invitation").hidden = false;
}

let online = true; // as the program has last said; another tab may use the switch
function showOnline(now) {
  if (now !== online) $("online").checked = online = now;
  drawStatus();
}

client.subscribe(drawStatus);
note.subscribe(drawStatus);
note.subscribe(drawCarets);
note.sync.subscribe((sync) => sync && showOnline(sync.online));
addEventListener("resize", drawCarets);
quill.root.addEventListener("input", () => showError({ message: "" }));
$("undo").onclick = () => note.undo().catch(showError);
$("redo").onclick = () => note.redo().catch(showError);
$("invite").onclick = () => invite().catch(showError);
$("online").onchange = () => client.call("online", $("online").checked).then(drawStatus, showError);
$("name").value = localStorage.name ?? "";
$("name").oninput = () => note.setPresence({ name: (localStorage.name = $("name").value) });
note.setPresence({ name: $("name").value });

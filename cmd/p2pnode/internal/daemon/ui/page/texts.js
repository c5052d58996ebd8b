// The texts of the open document: which one is shown, and whether it is saved.
import { Failure } from "./api.js";
import { at, h, list, more, nameOf, patch, row, setText } from "./dom.js";
import { Editor } from "./editor.js";
import { onSubmit, showError } from "./feedback.js";

const firstKey = "body"; // offered in a document without a text

const editors = new Map(); // the one that is shown, and those with unsaved typing
let doc = null; // its id, writable, texts and values
let path = null; // of the text that is shown
let editor = null;

// Different paths may have the same label, but never the same ID.
const idOf = (keys) => JSON.stringify(keys);
const labelOf = (keys) => keys.join(" › ");

function drawState() {
  if (!editor) return;
  const { area, loaded, unsaved, error } = editor;
  area.readOnly = !loaded || !(doc.writable || unsaved);
  area.placeholder = loaded && doc.writable ? "Start typing" : "";
  setText(at("saved"), unsaved ? (error ? "Not saved" : "Saving…") : !loaded ? "" : doc.writable ? "Saved" : "Read only");
  const hint = [error?.hint, unsaved && "Your typing stays in this tab; copy it before you close the tab."].filter(Boolean).join(" ");
  showError(at("editor"), error && { message: error.message, hint }, "sync");
}

function select(keys) {
  const id = doc.id + idOf(keys);
  path = keys;
  for (const [other, e] of editors) {
    if (other === id || e.unsaved) continue;
    e.close();
    editors.delete(other);
  }
  if (!editors.has(id)) editors.set(id, new Editor(doc.id, path, `Text ${labelOf(path)}`, drawState));
  editor = editors.get(id);
  if (!editor.area.isConnected) at("editor").replaceChildren(editor.area);
  const paths = new Map([...doc.texts, path].map((p) => [idOf(p), p])); // a new text exists only once it is typed in
  patch(at("texts"), [...paths].map(([value, p]) => h("option", { value, "data-key": value }, labelOf(p))));
  at("texts").value = idOf(path);
  drawState();
  return editor.ready;
}

// drawTexts shows a document, or a newer version of the one that is shown.
export function drawTexts(next) {
  const untouched = editor && !editor.area.value && idOf(path) === idOf([firstKey]);
  if (doc?.id !== next.id || untouched) path = next.texts[0] ?? [firstKey];
  doc = next;
  at("new-text").hidden = !doc.writable;
  list("values", doc.values, (v) => row(idOf(v.path), nameOf(labelOf(v.path)), more(v.preview)));
  return select(path);
}

at("texts").onchange = (e) => select(JSON.parse(e.target.value));

onSubmit("new-text", async () => {
  const keys = [at("text-key").value.trim().replace(/^\//, "")];
  if (!keys[0] || [...doc.values.map((v) => v.path), ...doc.texts].some((p) => p[0] === keys[0])) {
    throw new Failure({ message: "This key is empty or in use.", hint: "Choose another one." });
  }
  at("text-key").value = "";
  await select(keys);
  editor.area.focus();
});

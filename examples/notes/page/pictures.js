// A picture is an embed that names an attachment of the note. Its content is never part of a delta.

const RETRY = 2000; // ms until a picture is requested again, whose author may have been offline
const TYPES = ["image/png", "image/jpeg", "image/gif", "image/webp"];

export const isPicture = (value) => typeof value?.attachment === "string" && /^[a-z2-7]{1,80}$/.test(value.attachment);

class Picture extends Quill.import("parchment").EmbedBlot {
  static blotName = "picture";
  static className = "picture";
  static tagName = "IMG";
  static note; // which has the attachments

  static create(value) {
    const node = super.create();
    const load = () => (node.src = Picture.note.url(value));
    node.dataset.picture = JSON.stringify(value);
    node.alt = String(value.name ?? "");
    node.onerror = () => setTimeout(() => node.isConnected && load(), RETRY);
    if (isPicture(value)) load();
    return node;
  }

  // value is null for a pasted image of another page, which Quill then leaves out.
  static value(node) {
    try {
      const value = JSON.parse(node.dataset.picture);
      return isPicture(value) ? value : null;
    } catch {
      return null;
    }
  }
}
Quill.register(Picture);

// enablePictures returns the options of the Quill module that receives pasted and dropped files.
export function enablePictures(note, onError) {
  Picture.note = note;
  return {
    mimetypes: TYPES,
    async handler(range, files) {
      this.quill.setSelection(range, "silent"); // the selection keeps its place while others type
      for (const file of files) await insert(note, this.quill, file).catch(onError);
    },
  };
}

async function insert(note, quill, file) {
  const picture = await note.attach(file);
  if (quill.composition.isComposing) await new Promise((done) => quill.once("composition-end", done));

  const Delta = Quill.import("delta");
  const { index, length } = quill.getSelection(true);
  quill.updateContents(new Delta().retain(index).delete(length).insert({ picture }), "user");
  quill.setSelection(index + 1, 0, "silent");
}

// Saves a file, or a folder as a zip archive. The bytes go into a Blob, which browsers keep on disk once it is large, and the
// download begins only when all of them are verified.

import { makeZip } from "client-zip";
import filenamify from "filenamify/browser";

import { content, entries } from "./files.js";

// A download reads its Blob after the click, so the URL is kept for so many milliseconds.
const urlTime = 60_000;

// save calls progress with the size of each piece that arrives. It returns how many entries an archive has left out.
export async function save(blocks, entry, { signal, progress }) {
  let failure; // a Response replaces the error of its stream by one that says nothing
  let omitted = 0;

  async function* noting(items) {
    try {
      for await (const item of items) {
        signal.throwIfAborted();
        yield item;
      }
    } catch (error) {
      failure ??= error;
      throw error;
    }
  }

  async function* pieces(file) {
    for await (const piece of noting(content(blocks, file))) {
      progress(piece.length);
      yield piece;
    }
  }

  async function* members(folder, path) {
    yield { name: path, lastModified: folder.modified };
    const taken = new Set();
    for await (const child of noting(entries(blocks, folder))) {
      const name = path + unique(safeName(child.name), taken);
      if (child.kind === "folder") yield* members(child, name + "/");
      else if (child.kind === "file") yield { name, lastModified: child.modified, input: streamOf(pieces(child)) };
      else omitted++;
    }
  }

  const name = safeName(entry.name);
  const isFolder = entry.kind === "folder";
  const stream = isFolder ? makeZip(members(entry, name + "/")) : streamOf(pieces(entry));
  let blob;
  try {
    // The type keeps a browser from showing the content as a page of this origin.
    blob = await new Response(stream.pipeThrough(new TransformStream(), { signal }), { headers: { "Content-Type": "application/octet-stream" } }).blob();
  } catch (cause) {
    throw failure ?? new Error("The browser has no room for the download. Free some disk space, or use p2pnode get.", { cause });
  }

  const link = Object.assign(document.createElement("a"), { href: URL.createObjectURL(blob), download: isFolder ? name + ".zip" : name });
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), urlTime);
  return omitted;
}

function streamOf(pieces) {
  return new ReadableStream({
    async pull(controller) {
      const { value, done } = await pieces.next();
      if (done) controller.close();
      else controller.enqueue(value);
    },
  });
}

// safeName makes a sender's name one component of a path on every system, so that an archive unpacks on Windows too, and
// never outside its folder.
const safeName = (name) => filenamify(name, { replacement: "_", maxLength: 255 });

// unique numbers a name that some file system would take for an earlier one.
function unique(name, taken) {
  let free = name;
  for (let n = taken.size; taken.has(free.toLowerCase()); n++) free = `${n} ${name}`;
  taken.add(free.toLowerCase());
  return free;
}

// Reads UnixFS files and folders from verified blocks. It fetches a bounded number of blocks ahead of its reader, so memory does
// not grow with a file; ipfs-unixfs-exporter would fetch all of it whatever the reader's pace.

import * as dagPB from "@ipld/dag-pb";
import { UnixFS } from "ipfs-unixfs";
import * as raw from "multiformats/codecs/raw";

const blocksAhead = 16; // for each level of a DAG
const depthMax = 256; // of files and folders together; the sender chooses it

const kinds = { raw: "file", file: "file", directory: "folder", "hamt-sharded-directory": "folder" };

// load returns the entry at a CID. Its kind is "file", "folder" or "other", such as a symbolic link.
export async function load(blocks, cid, name, depth = 0) {
  if (depth > depthMax) throw new Error("The content is nested too deeply.");

  const bytes = await blocks.get(cid);
  if (cid.code === raw.code) return { name, depth, kind: "file", size: bytes.length, data: bytes, links: [] };
  if (cid.code !== dagPB.code) return { name, depth, kind: "other", size: 0 };

  const { Data, Links: links } = dagPB.decode(bytes);
  const node = UnixFS.unmarshal(Data);
  const kind = kinds[node.type] ?? "other";
  const size = kind === "folder" ? links.reduce((sum, link) => sum + (link.Tsize ?? 0), 0) : Number(node.fileSize());
  const modified = node.mtime && new Date(1000 * Number(node.mtime.secs));
  // In a sharded folder, each link's name begins with its slot in hexadecimal.
  const slotDigits = node.type === "hamt-sharded-directory" ? (node.fanout - 1n).toString(16).length : 0;
  return { name, depth, kind, size, modified, data: node.data, links, slotDigits };
}

// children yields the entries that an entry links to, in order.
async function* children(blocks, parent) {
  const pending = [];
  for (const link of parent.links) {
    const child = load(blocks, link.Hash, (link.Name ?? "").slice(parent.slotDigits), parent.depth + 1);
    child.catch(() => {}); // the reader gets the error when it comes to this child
    pending.push(child);
    if (pending.length === blocksAhead) yield pending.shift();
  }
  while (pending.length > 0) yield pending.shift();
}

// entries yields the entries of a folder.
export async function* entries(blocks, folder) {
  for await (const child of children(blocks, folder)) {
    if (folder.slotDigits > 0 && child.name === "") yield* entries(blocks, child);
    else yield child;
  }
}

// content yields the bytes of a file, exactly as many as its size says.
export async function* content(blocks, file) {
  const malformed = new Error("The content is not a valid file.");
  if (file.kind !== "file") throw malformed;

  let left = file.size - (file.data?.length ?? 0);
  if (file.data?.length) yield file.data;
  for await (const part of children(blocks, file)) {
    left -= part.size;
    if (left < 0) throw malformed;
    yield* content(blocks, part);
  }
  if (left !== 0) throw malformed;
}

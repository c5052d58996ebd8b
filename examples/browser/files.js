// Reads UnixFS files and folders from verified blocks. It fetches a bounded number of blocks ahead of its reader, so memory does
// not grow with a file; ipfs-unixfs-exporter would fetch all of it whatever the reader's pace.

import * as dagPB from "@ipld/dag-pb";
import { UnixFS } from "ipfs-unixfs";
import * as raw from "multiformats/codecs/raw";

const blocksAhead = 16; // for each level of a DAG
const depthMax = 256; // of files and folders together; the sender chooses it
const linksMax = 500_000; // of a folder with its shards, which are all held to sort them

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

// children yields the entries that some links of a parent lead to, in order.
async function* children(blocks, parent, links) {
  const pending = [];
  for (const link of links) {
    const child = load(blocks, link.Hash, link.Name ?? "", parent.depth + 1);
    child.catch(() => {}); // the reader gets the error when it comes to this child
    pending.push(child);
    if (pending.length === blocksAhead) yield pending.shift();
  }
  while (pending.length > 0) yield pending.shift();
}

// entries yields the entries of a folder by name. A sharded folder has them in the order of their hashes, so even the
// first entry needs all shards.
export async function* entries(blocks, folder) {
  const named = [];
  let count = 0;

  async function collect(node) {
    count += node.links.length;
    if (count > linksMax) throw new Error("This folder has too many entries for this page. Use p2pnode get.");

    const shards = [];
    for (const { Hash, Name = "" } of node.links) {
      if (node.slotDigits > 0 && Name.length <= node.slotDigits) shards.push({ Hash });
      else named.push({ Hash, Name: Name.slice(node.slotDigits) });
    }
    for await (const shard of children(blocks, node, shards)) {
      if (shard.kind !== "folder") throw new Error("The content is not a valid folder.");
      await collect(shard);
    }
  }

  await collect(folder);
  const { compare } = new Intl.Collator(undefined, { numeric: true });
  yield* children(blocks, folder, named.sort((a, b) => compare(a.Name, b.Name)));
}

// content yields the bytes of a file, exactly as many as its size says.
export async function* content(blocks, file) {
  const malformed = new Error("The content is not a valid file.");
  if (file.kind !== "file") throw malformed;

  let left = file.size - (file.data?.length ?? 0);
  if (file.data?.length) yield file.data;
  for await (const part of children(blocks, file, file.links)) {
    left -= part.size;
    if (left < 0) throw malformed;
    yield* content(blocks, part);
  }
  if (left !== 0) throw malformed;
}

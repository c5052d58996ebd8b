// Fetches blocks from one sender by bitswap. No block leaves this module unless its bytes hash to the CID that was asked for.

import { decode, encode } from "it-length-prefixed";
import { CID } from "multiformats/cid";
import { sha256 } from "multiformats/hashes/sha2";
import { reader, writer } from "protons-runtime";

import { Unreachable } from "./outage.js";

const protocol = "/ipfs/bitswap/1.2.0";
const identityHash = 0x00;
const messageSizeMax = 4 << 20; // bytes, by the specification
const streamsMax = 256; // a sender may open one for each message
// A connection that brings no byte for so many milliseconds is replaced. A busy sender lets a peer wait for half of that.
const silenceMax = 30_000;
const silenceCheck = 1_000;
// So many of the latest blocks are remembered. After an outage one may come twice, which is no corruption.
const receivedMax = 4096;

const keyOf = (multihash) => multihash.bytes.join();
const lost = () => new Unreachable("The connection to the sender was lost.");

export class Blocks {
  #sender;
  #wants = new Map(); // by keyOf: a CID, its promise and the resolvers of that
  #received = new Set(); // by keyOf, the oldest first
  #running = false; // #run has not returned
  #session; // the connection in use, its stream for wants, and functions to note its bytes and to end it

  constructor(sender) {
    this.#sender = sender;
  }

  static async open(sender) {
    const blocks = new Blocks(sender);
    await sender.peer.handle(protocol, (stream, connection) => blocks.#read(stream, connection), { maxInboundStreams: streamsMax });
    return blocks;
  }

  // get returns the bytes of a block.
  async get(cid) {
    const { code, digest } = cid.multihash;
    if (code === identityHash) return digest;
    if (code !== sha256.code) throw new Error("The content uses a hash that this page cannot verify. Use p2pnode get.");

    const key = keyOf(cid.multihash);
    const want = this.#wants.get(key) ?? { cid, ...Promise.withResolvers() };
    if (!this.#wants.has(key)) {
      this.#wants.set(key, want);
      this.#send([want]);
    }
    if (!this.#running) this.#run();
    return want.promise;
  }

  // run serves the wants over one connection after the other. An error that a new connection cannot mend fails them all.
  async #run() {
    this.#running = true;
    while (this.#wants.size > 0) {
      try {
        await this.#converse().catch((error) => this.#wants.size > 0 && this.#sender.outage.endure(error));
      } catch (error) {
        for (const want of this.#wants.values()) want.reject(error);
        this.#wants.clear();
      }
    }
    this.#running = false;
  }

  // converse sends all wants on a new connection, and throws when that ends.
  async #converse() {
    const connection = await this.#sender.connect();
    const { promise: ended, reject: end } = Promise.withResolvers();
    const stream = await connection.newStream(protocol).catch(() => Promise.reject(lost()));
    let heard = Date.now();
    const hear = () => (heard = Date.now());
    connection.addEventListener("close", () => end(lost()));
    const watch = setInterval(() => {
      if (this.#wants.size === 0) hear();
      if (Date.now() - heard > silenceMax) end(lost());
    }, silenceCheck);

    try {
      this.#session = { connection, stream, hear, end };
      this.#send(this.#wants.values());
      await ended;
    } finally {
      this.#session = undefined;
      clearInterval(watch);
      connection.abort(lost()); // so that the sender forgets the wants
    }
  }

  #send(wants) {
    try {
      this.#session?.stream.send(encode.single(encodeWants(wants)));
    } catch {
      this.#session.end(lost());
    }
  }

  async #read(stream, connection) {
    // A sender may open its stream before the session begins, and messages may outlast that.
    const session = () => (this.#session?.connection === connection ? this.#session : undefined);
    stream.addEventListener("message", () => session()?.hear());
    try {
      for await (const message of decode(stream, { maxDataLength: messageSizeMax })) {
        if (session()) await this.#take(decodeAnswer(message.subarray())).catch(session().end);
      }
      await stream.close();
    } catch {
      session()?.end(lost());
    }
  }

  async #take({ blocks, lacking }) {
    for (const bytes of blocks) {
      const key = keyOf(await sha256.digest(bytes));
      if (!this.#wants.has(key) && this.#received.has(key)) continue;
      if (!this.#wants.has(key)) throw new Error("The sender sent a corrupt block, so nothing was saved.");
      this.#wants.get(key).resolve(bytes);
      this.#wants.delete(key);
      this.#received.add(key);
      if (this.#received.size > receivedMax) this.#received.delete(this.#received.values().next().value);
      this.#sender.outage.end();
    }

    if (lacking.some((cid) => this.#wants.has(keyOf(cid.multihash)))) {
      await this.#sender.connect(); // it tells a withdrawn ticket
      throw new Error("The sender no longer has this content.");
    }
  }
}

// The fields of bitswap's protocol buffers that a client needs:
//
//   Message  1: Wantlist, 3: Block, 4: Presence
//   Wantlist 1: Entry
//   Entry    1: CID, 2: priority, 5: whether to report a lack
//   Block    2: bytes
//   Presence 1: CID, 2: 1 for a lack
const [varintType, bytesType] = [0, 2];
const tag = (field, type) => (field << 3) | type;

function encodeWants(wants) {
  const w = writer().uint32(tag(1, bytesType)).fork();
  for (const { cid } of wants) {
    w.uint32(tag(1, bytesType)).fork();
    w.uint32(tag(1, bytesType)).bytes(cid.bytes);
    w.uint32(tag(2, varintType)).int32(1);
    w.uint32(tag(5, varintType)).bool(true);
    w.ldelim();
  }
  return w.ldelim().finish();
}

function decodeAnswer(message) {
  const fields = decodeFields(message);
  const each = (field) => (fields[field] ?? []).map(decodeFields);
  return {
    blocks: each(3).map((block) => block[2]?.[0] ?? new Uint8Array()),
    lacking: each(4).filter((presence) => presence[2]?.[0] === 1).map((presence) => CID.decode(presence[1][0])),
  };
}

// decodeFields returns the values of each field by its number.
function decodeFields(bytes) {
  const [r, fields] = [reader(bytes), {}];
  while (r.pos < r.len) {
    const key = r.uint32();
    const value = (key & 7) === bytesType ? r.bytes() : r.uint32();
    (fields[key >>> 3] ??= []).push(value);
  }
  return fields;
}

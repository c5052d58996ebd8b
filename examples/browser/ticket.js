// Reads the ticket of a file or folder. internal/net/ticket has the format.

import { peerIdFromMultihash } from "@libp2p/peer-id";
import { multiaddr } from "@multiformats/multiaddr";
import crc32c from "crc-32/crc32c.js";
import { varint } from "multiformats";
import { base32 } from "multiformats/bases/base32";
import { CID } from "multiformats/cid";
import * as Digest from "multiformats/hashes/digest";
import { concat } from "uint8arrays";

const versions = { plain: 1, live: 4 };
const flags = { folder: 1, expires: 2, named: 8, leaf: 16, anyRoot: 32, anyPeer: 64 };
const addressFlags = { overIP6: 4, byRelay: 8, bySame: 16 };
const [dagPB, raw, sha256] = [0x70, 0x55, 0x12];
const ed25519 = Uint8Array.of(0x00, 0x24, 0x08, 0x01, 0x12, 0x20); // begins the ID of a peer with such a key

const damaged = () => new Error("The ticket is damaged or incomplete. Copy it again, and paste it above.");

class Reader {
  constructor(bytes) {
    this.rest = bytes;
  }

  bytes(size) {
    if (size > this.rest.length) throw damaged();
    const taken = this.rest.slice(0, size);
    this.rest = this.rest.subarray(size);
    return taken;
  }

  number() {
    const [value, size] = varint.decode(this.rest);
    this.bytes(size);
    return value;
  }

  sized() {
    return this.bytes(this.number());
  }
}

// parseTicket takes a ticket in either case, and with the white space of a wrapped line.
export function parseTicket(text) {
  const r = new Reader(checkedBytes(text));
  const [version, has] = r.bytes(2);
  if (version > versions.live) throw new Error("The ticket is from a newer version of p2pnode than this page.");

  const ticket = { needsProof: version > versions.plain, live: version === versions.live };
  ticket.root = has & flags.anyRoot ? CID.decode(r.sized()) : CID.createV1(has & flags.leaf ? raw : dagPB, Digest.create(sha256, r.bytes(32)));
  ticket.secret = r.bytes(16);
  ticket.size = r.number();
  ticket.name = new TextDecoder().decode(r.sized());
  if (has & flags.expires) ticket.expires = new Date(1000 * r.number());
  if (has & flags.named) r.sized(); // the network, which a browser does not join
  ticket.sender = peerIdFromMultihash(Digest.decode(has & flags.anyPeer ? r.sized() : concat([ed25519, r.bytes(32)])));
  ticket.addresses = longAddresses(r).filter((a) => a.getComponents().some((c) => c.name === "webtransport"));
  return ticket;
}

function checkedBytes(text) {
  const letters = /p2pget([a-z2-7]+)/.exec(text.toLowerCase().replace(/\s/g, ""))?.[1];
  if (!letters) throw new Error("This is not the ticket of a file or folder. Such a ticket begins with p2pget.");

  let bytes;
  try {
    bytes = base32.baseDecode(letters);
  } catch {
    throw damaged();
  }
  const body = bytes.subarray(0, -4);
  if (body.length === 0 || crc32c.buf(body) !== new DataView(bytes.buffer, bytes.byteOffset).getInt32(body.length)) throw damaged();
  return body;
}

// longAddresses skips the short forms, which stand for TCP and QUIC.
function longAddresses(r) {
  const addresses = [];
  while (r.rest.length > 0) {
    const [has] = r.bytes(1);
    if (has === 0) {
      addresses.push(multiaddr(r.sized()));
      continue;
    }
    r.bytes((has & addressFlags.overIP6 ? 16 : 4) + 2);
    if (has & addressFlags.byRelay && !(has & addressFlags.bySame)) r.bytes(32);
  }
  return addresses;
}

// Connects to a ticket's sender and proves the ticket. docs/protocols/swarm.md and live.md have the protocols.

import { noise } from "@chainsafe/libp2p-noise";
import { yamux } from "@chainsafe/libp2p-yamux";
import { circuitRelayTransport } from "@libp2p/circuit-relay-v2";
import { identify } from "@libp2p/identify";
import { byteStream } from "@libp2p/utils";
import { webTransport } from "@libp2p/webtransport";
import { multiaddr } from "@multiformats/multiaddr";
import { unmarshalIPNSRecord } from "ipns";
import { createLibp2p } from "libp2p";
import { varint } from "multiformats";
import { CID } from "multiformats/cid";
import { concat, equals, fromString } from "uint8arrays";

import { Unreachable } from "./outage.js";

// Milliseconds for one address, and for one answer of the sender.
const [dialTime, answerTime] = [8_000, 20_000];

export class Sender {
  #attempts = 0; // to dial, that have failed in a row
  #reachedAt; // the address of the last connection

  // open starts a peer with a new identity. It listens nowhere and dials only the ticket's addresses.
  static async open(ticket, outage) {
    if (!globalThis.WebTransport || !crypto.subtle) throw new Error("This page needs a browser with WebTransport, and an https:// address.");
    if (ticket.addresses.length === 0) throw new Error("The ticket has no address for browsers. Ask the sender for one from p2pnode share --browser.");

    const peer = await createLibp2p({
      transports: [webTransport(), circuitRelayTransport()],
      connectionEncrypters: [noise()], // inside a relay's circuit, which therefore sees only ciphertext
      streamMuxers: [yamux()],
      services: { identify: identify() },
      connectionGater: { denyDialMultiaddr: () => false }, // by default a sender on the local network is refused
      connectionMonitor: { enabled: false }, // its pings time out behind blocks on a slow line
    });
    return new Sender(peer, ticket, outage);
  }

  constructor(peer, ticket, outage) {
    this.peer = peer;
    this.ticket = ticket;
    this.outage = outage;
  }

  // connect returns a connection on which the sender has accepted the ticket.
  async connect() {
    const { expires, needsProof } = this.ticket;
    if (expires < new Date()) throw new Error(`The ticket expired on ${expires.toLocaleString()}.`);

    const connection = await this.#dial();
    if (needsProof) await this.#prove(connection);
    return connection;
  }

  // root returns the CID of the content, which for a live ticket is its newest version.
  async root() {
    if (!this.ticket.live) return this.ticket.root;
    for (;;) {
      try {
        return await this.#newestRoot();
      } catch (error) {
        await this.outage.endure(error);
      }
    }
  }

  async #newestRoot() {
    const request = concat([await this.#scope(), new Uint8Array(8 + 1)]);
    const answer = await ask(await this.connect(), "/p2pnode/head/1", request, 768);
    const size = (answer[1] << 8) | answer[2];
    if (size === 0) throw new Error("The sender has no version of this folder.");
    // The connection authenticates the publisher, so the record's signature would add nothing.
    return CID.parse(unmarshalIPNSRecord(answer.subarray(3, 3 + size)).value.replace("/ipfs/", ""));
  }

  async #dial() {
    const { sender } = this.ticket;
    const open = this.peer.getConnections(sender).find((c) => c.status === "open");
    if (open) return open;

    let denied = false;
    for (const address of this.#addressesToTry()) {
      try {
        const connection = await this.peer.dial(address.encapsulate(`/p2p/${sender}`), { signal: AbortSignal.timeout(dialTime), force: true });
        [this.#reachedAt, this.#attempts] = [address, 0];
        return connection;
      } catch (error) {
        denied ||= error.message.includes("PERMISSION_DENIED");
      }
    }
    this.#attempts++;
    if (denied) throw new Error(`The sender's relay admits no browsers. Its operator can run p2pnode relay allow ${sender}.`);
    throw new Unreachable("Cannot reach the sender. It is offline or on another network, or the ticket's address has expired.");
  }

  // Failed handshakes are scarce (see outage.js), so only the first attempt tries all addresses. Each later one tries a
  // single one: the next in turn, or three times in four the one that has worked.
  #addressesToTry() {
    const all = this.ticket.addresses.flatMap(withEachCertificate);
    if (!this.#reachedAt) return this.#attempts === 0 ? all : [all[(this.#attempts - 1) % all.length]];
    return this.#attempts % 4 < 3 ? [this.#reachedAt] : [all[Math.floor(this.#attempts / 4) % all.length]];
  }

  async #prove(connection) {
    const request = concat([(await this.#scope()).subarray(0, 1), await this.#tag("initiator")]);
    const answer = await ask(connection, "/p2pnode/ticket/1", request, 32);
    if (!equals(answer, await this.#tag("responder"))) throw new Error("The sender has withdrawn this ticket.");
  }

  async #scope() {
    const { secret, root } = this.ticket;
    const hash = await crypto.subtle.digest("SHA-256", concat([fromString("p2pnode ticket scope\0"), secret, root.bytes]));
    return new Uint8Array(hash, 0, 16);
  }

  async #tag(role) {
    const { secret, root, sender } = this.ticket;
    const fields = [fromString(`p2pnode ticket ${role}`), root.bytes, this.peer.peerId.toMultihash().bytes, sender.toMultihash().bytes];
    const sized = fields.flatMap((f) => [varint.encodeTo(f.length, new Uint8Array(varint.encodingLength(f.length))), f]);
    const key = await crypto.subtle.importKey("raw", secret, { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
    return new Uint8Array(await crypto.subtle.sign("HMAC", key, concat(sized)));
  }
}

// withEachCertificate returns an address once for each of its certificate hashes. libp2p demands that the peer confirm every
// hash that is dialled, and a node that has restarted since a rotation no longer knows the first.
function withEachCertificate(address) {
  const parts = address.getComponents();
  const hashes = parts.filter((p) => p.name === "certhash");
  return hashes.map((hash) => multiaddr(parts.filter((p) => p.name !== "certhash" || p === hash)));
}

// ask sends one request, and returns the answer of a fixed size.
async function ask(connection, protocol, request, size) {
  const signal = AbortSignal.timeout(answerTime);
  try {
    const stream = await connection.newStream(protocol, { signal });
    const bytes = byteStream(stream);
    await bytes.write(request, { signal });
    await stream.close({ signal }); // for writing
    return (await bytes.read({ bytes: size, signal })).subarray();
  } catch (cause) {
    connection.abort(cause);
    throw new Unreachable(`The sender does not answer: ${cause.message}`, { cause });
  }
}

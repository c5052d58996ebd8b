// Stock clients of public content. Each function returns the SHA-256 of a file, and how long its download took.

import { unixfs } from "@helia/unixfs";
import { createVerifiedFetch } from "@helia/verified-fetch";
import { webTransport } from "@libp2p/webtransport";
import { multiaddr } from "@multiformats/multiaddr";
import { createHelia } from "helia";
import { CID } from "multiformats/cid";

async function measure(download) {
  const began = performance.now();
  const blob = await download();
  const seconds = (performance.now() - began) / 1000;
  return { hash: new Uint8Array(await crypto.subtle.digest("SHA-256", await blob.arrayBuffer())).toHex(), seconds };
}

// Helia's own transports include WebRTC-direct, but not WebTransport.
globalThis.fetchFrom = async (address, cid) => {
  const transports = address.includes("/webtransport") ? { transports: [webTransport()] } : {};
  const http = { delegatedRouters: [], recursiveGateways: [] };
  const helia = await createHelia({ http, libp2p: { addresses: { listen: [] }, peerDiscovery: [], ...transports } }).start();
  await helia.libp2p.dial(multiaddr(address));
  return measure(async () => new Blob(await Array.fromAsync(unixfs(helia).cat(CID.parse(cid)))));
};

// As in docs/guides/browsers-as-peers.md.
globalThis.fetchVerified = async (router, cid) => {
  const verifiedFetch = await createVerifiedFetch({
    routers: [router],
    gateways: [],
    libp2pConfig: { transports: [webTransport()] },
  });
  return measure(async () => (await verifiedFetch(`ipfs://${cid}`)).blob());
};

package exchange

import (
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

// Implementations of bitswap differ in ways that no message announces. They are told apart by the
// versions that they offer, since a program can set any user agent:
//
//	          1.2.0   1.1.0   unversioned
//	Helia       ×
//	p2pnode     ×       ×
//	boxo        ×       ×         ×
//
// A peer that is not identified yet is treated as Helia, which is safe with all.

// protocolUnversioned is the first name of bitswap 1.0.0.
const protocolUnversioned = "/ipfs/bitswap"

func (x *Exchange) offersProtocol(p peer.ID, id protocol.ID) bool {
	found, _ := x.host.Peerstore().FirstSupportedProtocol(p, id) // "" on an error
	return found != ""
}

// asksOnce reports bitswap.Caps.AsksOnce, which holds for all but p2pnode.
func (x *Exchange) asksOnce(p peer.ID) bool {
	return !x.offersProtocol(p, wire.Protocol110) || x.offersProtocol(p, protocolUnversioned)
}

// keepsStreams reports whether a stream to the peer may carry more than one bitswap message, which is faster
// because its window grows. Helia resets a stream on which no message has been completed for ten seconds, idle time
// included, and never asks again for the lost blocks.
func (x *Exchange) keepsStreams(p peer.ID) bool { return x.offersProtocol(p, wire.Protocol110) }

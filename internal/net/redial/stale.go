package redial

import (
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/net/dialerr"
)

// StaleRetryTime bounds the dial after a stale refusal: a pause, QUIC's head start of 2 s, and a handshake.
const StaleRetryTime = 4 * time.Second

// MayBeStale reports whether a dial's error is a refusal by a recently connected peer. The dial may then
// have joined one that was refused during an outage and still waited for other addresses: libp2p tries
// no address twice while a dial runs.
func MayBeStale(h host.Host, p peer.ID, err error) bool {
	if dialerr.Of(err) != dialerr.Refused {
		return false
	}
	protocols, _ := h.Peerstore().GetProtocols(p) // known for a minute or two after a connection; none on an error
	return len(protocols) > 0
}

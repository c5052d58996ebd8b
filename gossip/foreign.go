package gossip

import (
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// The other programs in a plain topic expect stock gossipsub, and would lose messages to two of our changes.
//
//   - Kubo ignores a message whose number is below the highest that it has seen from the author. So it must not wait for
//     a large message while the next one is flooded, and is always among the flood's recipients.
//   - js-libp2p names messages differently. It takes each announcement for a broken promise, and graylists a peer that
//     sends them faster than stock gossipsub does.

// foreignGap is the shortest time between two announcements to another program.
const foreignGap = time.Second

// isForeign reports whether a member of a topic is another program: it speaks no protocol of p2pnode.
func isForeign(h host.Host, p peer.ID, topic string) bool {
	if !isPlain(topic) {
		return false
	}
	protocols, _ := h.Peerstore().GetProtocols(p) // an unknown program is served as a foreign one
	return !slices.ContainsFunc(protocols, func(id protocol.ID) bool { return strings.HasPrefix(string(id), ownPrefix) })
}

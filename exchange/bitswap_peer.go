package exchange

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/exchange/bitswap"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

// bitswapPeer is a peer that speaks bitswap. Outside the loop only its streams are used.
type bitswapPeer struct {
	streams
	version protocol.ID
	tagged  bool // in the connection manager
}

func (d *driver) addBitswapPeer(p peer.ID, version protocol.ID) {
	if d.bitswapPeers[p] == nil {
		d.bitswapPeers[p] = &bitswapPeer{streams: d.x.newStreams(p, protocols, upload.DepthMax)}
	}
	d.bitswapPeers[p].version = version
}

// closeBitswapPeer ends the streams of bitswap to a peer.
func (d *driver) closeBitswapPeer(p peer.ID) {
	if b := d.bitswapPeers[p]; b != nil {
		delete(d.bitswapPeers, p)
		d.x.asked.Delete(p)
		d.x.spawn(b.close)
	}
}

// send writes wants and presences.
func (d *driver) send(ctx context.Context, a bitswap.Send) {
	x, b := d.x, d.bitswapPeers[a.Peer]
	if b == nil {
		return
	}
	x.wantedHashes.add(a.Entries)
	if slices.ContainsFunc(a.Entries, func(e bitswap.Entry) bool { return !e.Cancel && !e.Have }) {
		x.asked.Store(a.Peer, true)
	}

	// Build the message, and estimate its size for the write.
	m := &wire.Message{Full: a.Full, Entries: make([]wire.Entry, len(a.Entries))}
	size := 0
	for i := range a.Entries {
		m.Entries[i] = wire.Entry(a.Entries[i])
		size += m.Entries[i].Size()
	}
	for _, c := range a.Haves {
		m.Presences = append(m.Presences, wire.Presence{Cid: c, Have: true})
	}
	for _, c := range a.DontHaves {
		m.Presences = append(m.Presences, wire.Presence{Cid: c})
	}
	size += len(m.Presences) * block.CIDSizeMax

	// A want that is answered with HAVE was no miss: see miss_limit.go.
	x.refundMisses(a.Peer, len(a.Haves))
	d.async(ctx, func() any {
		broken, err := b.control.sendMessage(ctx, size, m)
		return bitswap.Sent{Peer: a.Peer, Failed: err != nil, Broken: broken}
	})
}

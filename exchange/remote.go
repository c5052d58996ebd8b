package exchange

import (
	"context"
	"slices"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/exchange/swap"
	"github.com/p2pnode/p2pnode/internal/exchange/upload"
	"github.com/p2pnode/p2pnode/internal/exchange/wire"
)

// remote holds the outbound streams to a peer, in one protocol. Requests and answers have a stream of their own, so
// that they never wait behind blocks.
type remote struct {
	id            peer.ID
	control, data *streamPool
	tagged        bool // in the connection manager
}

func (x *Exchange) newRemote(p peer.ID, protocols []protocol.ID, dataStreams int64) *remote {
	r := &remote{id: p, control: x.newStreamPool(p, protocols, 1), data: x.newStreamPool(p, protocols, dataStreams)}
	r.data.paced = true
	return r
}

func (r *remote) close() {
	r.control.close()
	r.data.close()
}

// connected reports whether a peer is connected and not banned.
func (x *Exchange) connected(p peer.ID) bool {
	return !x.isBanned(p) && x.host.Network().Connectedness(p) == network.Connected
}

// speaks returns the first of the protocols that a connected peer speaks, or "".
func (x *Exchange) speaks(p peer.ID, protocols []protocol.ID) protocol.ID {
	if !x.connected(p) {
		return ""
	}
	if first, _ := x.host.Peerstore().FirstSupportedProtocol(p, protocols...); first != "" { // "" on an error
		return first
	}
	// Identify overwrites that list, possibly with one from before the peer's exchange started.
	for _, c := range x.host.Network().ConnsToPeer(p) {
		for _, s := range c.GetStreams() {
			if s.Stat().Direction == network.DirInbound && slices.Contains(protocols, s.Protocol()) {
				return s.Protocol()
			}
		}
	}
	return ""
}

// refresh tells the machines whether the peer is connected, and in which protocols. It reads the host's current
// state, so a late or repeated call is harmless.
func (d *driver) refresh(ctx context.Context, p peer.ID) {
	x := d.x

	// The swarm machine goes first, so that swap does not ask a member for blocks that the swarm covers.
	var m *member
	if d.resting[p] == nil {
		m = d.addMember(ctx, p)
	}

	version := x.speaks(p, protocols)
	if version == "" {
		d.dropRemote(ctx, p)
		x.forgetInbound(p)
		delete(d.resting, p)
	} else {
		if d.remotes[p] == nil {
			d.remotes[p] = x.newRemote(p, protocols, upload.DepthMax)
		}
		e := swap.PeerUp{Peer: p, RTT: x.firstRTT(p), Near: x.allConns(p, x.isNear)}
		e.Caps = swap.Caps{BlocksOnly: version != wire.Protocol120, AsksOnce: x.asksOnce(p)}
		e.Preferred = x.prefers(p)
		e.Score = x.o.Score(p)
		d.stepSwap(ctx, e)
	}

	if d.resting[p] != nil {
		return
	}
	if m == nil && version == wire.Protocol120 && x.o.Links != nil {
		d.addBitswapPeer(ctx, p)
	} else {
		d.dropBitswapPeer(ctx, p)
	}
}

// connClosed renews both wantlists if a peer has outlived one of its connections. It may have restarted.
func (d *driver) connClosed(ctx context.Context, c network.Conn) {
	p := c.RemotePeer()
	d.endRest(ctx, p) // the connection's end explains that of the streams
	r := d.remotes[p]
	if r == nil || !d.x.connected(p) {
		return
	}
	// The end of a hole punch is no restart, and boxo would take 30 s to repeat its wants.
	if !isRelayed(c) || d.x.allConns(p, isRelayed) {
		d.stepSwap(ctx, swap.ConnDown{Peer: p, Conn: c.ID()})
	}
	if r.control.uses(c) {
		d.stepSwap(ctx, swap.Tell{Peer: p, Full: true})
	}
	d.resendLost(ctx, c)
	d.refresh(ctx, p) // it may be near now
}

// postSoon posts an event after rejoinDelay.
func (d *driver) postSoon(ctx context.Context, event any) {
	d.x.spawn(func() {
		if backoff.Sleep(ctx, rejoinDelay) {
			d.x.post(ctx, event)
		}
	})
}

// dropRemote ends bitswap with a peer.
func (d *driver) dropRemote(ctx context.Context, p peer.ID) {
	if r := d.remotes[p]; r != nil {
		delete(d.remotes, p)
		d.x.asked.Delete(p)
		d.x.spawn(r.close)
		d.stepSwap(ctx, swap.PeerDown{Peer: p})
	}
}

// send writes wants and presences.
func (d *driver) send(ctx context.Context, a swap.Send) {
	x := d.x
	r := d.remotes[a.Peer]
	if r == nil {
		return
	}

	// The peer keeps one wantlist for us, which also holds the swarm's requests and the inquiries. Swap knows of
	// neither, so its message must not remove them.
	if g := d.bitswapPeers[a.Peer]; g != nil {
		a.Entries = g.preserveEntries(a.Entries, a.Full, d.swarm)
	}
	if a.Full {
		for q := range d.inquiries {
			if q.peer == a.Peer {
				a.Entries = append(a.Entries, q.entry)
			}
		}
	}
	x.wantedHashes.add(a.Entries)
	if slices.ContainsFunc(a.Entries, func(e swap.Entry) bool { return !e.Cancel && !e.Have }) {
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
		broken, err := r.control.sendMessage(ctx, size, m)
		return swap.Sent{Peer: a.Peer, Failed: err != nil, Broken: broken}
	})
}

// confirm cancels the last block of a message, as boxo cancels all. Bitswap has no other way to
// tell the sender that its uplink is free for the next peer.
func (d *driver) confirm(ctx context.Context, e swap.Received) {
	if n := len(e.Blocks); n > 0 {
		d.stepSwap(ctx, swap.Tell{Peer: e.Peer, Entries: []swap.Entry{{Cid: e.Blocks[n-1].Cid(), Cancel: true}}})
	}
}

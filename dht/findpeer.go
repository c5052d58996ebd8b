package dht

import (
	"context"
	"fmt"
	"slices"
	"sync"

	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/peerstore"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/dht/keyspace"
)

// FindPeer returns a peer's addresses. It dials those that it hears of, since they may be stale, and ends as soon as the
// peer is connected. For a connected peer that has not yet sent its listen addresses, they are its connections'
// remote addresses.
func (d *DHT) FindPeer(ctx context.Context, id peer.ID) (peer.AddrInfo, error) {
	found, err := lookUp(ctx, d, func(ctx context.Context, d *DHT, c *core, answer func(peer.AddrInfo)) error {
		if err := id.Validate(); err != nil {
			return err
		}
		addrs := d.findPeer(ctx, c, id)
		if len(addrs) == 0 {
			return ErrNotFound
		}
		answer(peer.AddrInfo{ID: id, Addrs: addrs})
		return nil
	})
	if err != nil {
		return peer.AddrInfo{}, fmt.Errorf("find peer %s: %w", id, err)
	}
	return found, nil
}

// findPeer returns a peer's addresses. It dials them as soon as an answer names them, and the first connection ends the
// walk. If no dial succeeds, it returns the named addresses unverified.
func (d *DHT) findPeer(ctx context.Context, c *core, id peer.ID) []ma.Multiaddr {
	if addrs := d.addrsIfConnected(id); addrs != nil {
		return addrs
	}

	ctx, reached := context.WithCancel(ctx)
	defer reached()
	var named []ma.Multiaddr
	var dials sync.WaitGroup
	dialNew := func(addrs []ma.Multiaddr) {
		addrs = slices.DeleteFunc(addrs, func(a ma.Multiaddr) bool { return ma.Contains(named, a) })
		if len(addrs) == 0 || len(named) >= peerAddrsMax {
			return
		}
		named = append(named, addrs...)
		dials.Go(func() {
			if d.pacer.Connect(ctx, peer.AddrInfo{ID: id, Addrs: addrs}) == nil {
				reached()
			}
		})
	}

	// The addresses of a known server are dialled while the walk runs.
	if s, known := d.book.Get(id); known || c.RoutingTable().Find(id) != "" {
		dialNew(ma.Unique(slices.Concat(infoOf(s).Addrs, d.host.Peerstore().Addrs(id))))
	}
	d.newAddrSearch(c, id, dialNew).run(ctx)
	dials.Wait()

	if addrs := d.addrsIfConnected(id); addrs != nil {
		return addrs
	}
	return named
}

// peerAddrsMax is how many addresses of one peer a search takes from answers: those of several answers, so that a
// liar cannot use them up.
const peerAddrsMax = 8 * candidateAddrsMax

func (d *DHT) addrsIfConnected(id peer.ID) (addrs []ma.Multiaddr) {
	conns := d.host.Network().ConnsToPeer(id)
	if known := d.host.Peerstore().Addrs(id); len(conns) > 0 && len(known) > 0 {
		return known
	}
	for _, conn := range conns {
		addrs = append(addrs, conn.RemoteMultiaddr())
	}
	return addrs
}

// newAddrSearch returns a walk that passes the addresses of a peer in each answer to named. It does not dial that peer.
func (d *DHT) newAddrSearch(c *core, id peer.ID, named func([]ma.Multiaddr)) *walk {
	w := d.newSearch(c, findNode(id))
	w.avoid = func(k keyspace.Key) bool { return k == w.key }
	w.onAnswer = func(_ peer.ID, answer *pb.Message) {
		i := slices.IndexFunc(answer.CloserPeers, func(p *pb.Message_Peer) bool { return peer.ID(p.Id) == id })
		if i < 0 {
			return
		}
		if addrs := d.usable(answer.CloserPeers[i].Addresses()); len(addrs) > 0 {
			named(addrs)
		}
	}
	return w
}

// learnAddrs lets the host's next dial of a peer try addresses that an answer has named.
func (d *DHT) learnAddrs(c *core, p peer.AddrInfo) {
	if !connected(c, p.ID) && len(d.host.Peerstore().Addrs(p.ID)) < peerAddrsMax {
		d.host.Peerstore().AddAddrs(p.ID, d.usable(p.Addrs), peerstore.TempAddrTTL)
	}
}

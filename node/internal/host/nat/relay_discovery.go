package nat

import (
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/p2p/host/eventbus"
	"github.com/libp2p/go-libp2p/p2p/protocol/circuitv2/proto"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

const (
	// searchDelay is how long a host waits for relays among the peers that it meets anyway, before it searches.
	searchDelay = 10 * time.Second
	// searchPause separates two searches. Each costs a NAT some twenty connections.
	searchPause = 30 * time.Minute
)

// Key returns the DHT key that a network's relays provide.
func Key(network string) cid.Cid {
	hash, err := multihash.Sum([]byte("p2pnode relay "+network), multihash.SHA2_256, -1)
	if err != nil {
		panic(err) // SHA-256 is always there
	}
	return cid.NewCidV1(cid.Raw, hash)
}

// Search finds peers that say they are relays.
type Search func(context.Context) iter.Seq2[peer.AddrInfo, error]

// Source is a network that has relays. Every connected relay is a candidate, whatever its source.
type Source struct {
	// Search finds further candidates while too few reservations are held. It may be nil.
	Search Search
	// Bootstrap holds the peers that all newcomers meet first. Their limited reservations give way to others.
	Bootstrap []peer.ID
	// Owns reports whether a relay is known only through this network. Default (nil): every limited relay is.
	Owns func(peer.ID) bool
}

// source is a Source in use. Relays.mu guards it.
type source struct {
	Source
	next time.Time          // of the next search
	stop context.CancelFunc // of the running search; nil if none runs
}

// Start uses the relays of the node's own network.
func (r *Relays) Start(s Source) { r.add(&source{Source: s, next: time.Now().Add(searchDelay)}) }

// AddSource uses the relays of a further network until remove is called. That function ends the
// reservations at the network's relays by closing the connections to them. Named relays stay.
func (r *Relays) AddSource(s Source) (remove func()) {
	added := &source{Source: s}
	r.add(added)
	return func() { r.remove(added) }
}

func (r *Relays) add(s *source) {
	r.update(func(list roster) {
		r.sources = append(r.sources, s)
		for _, e := range list {
			e.bootstrapper = e.bootstrapper || slices.Contains(s.Bootstrap, e.ID)
		}
	})
}

// remove undoes AddSource. It stops the source, forgets the relays of its network except named ones, and ends the
// reservations at them.
func (r *Relays) remove(s *source) {
	var known []relay
	r.update(func(list roster) {
		r.sources = slices.DeleteFunc(r.sources, func(other *source) bool { return other == s })
		if s.stop != nil {
			s.stop()
		}
		for _, e := range list {
			known = append(known, *e)
		}
	})
	owned := slices.DeleteFunc(known, func(e relay) bool { // without the lock: Owns is foreign code
		owns := e.limited
		if s.Owns != nil {
			owns = s.Owns(e.ID)
		}
		belongs := owns || slices.Contains(s.Bootstrap, e.ID)
		return e.named || !belongs
	})
	r.update(func(list roster) {
		for _, e := range owned {
			delete(list, e.ID)
		}
	})
	for _, e := range owned {
		if e.phase == held || e.asking {
			_ = r.host.Network().ClosePeer(e.ID) // the relay protocol has no other way to end a reservation
		}
	}
}

// startSearches starts the searches that are due, and returns the time of the next (zero for none). The caller holds mu.
func (k *reserver) startSearches(ctx context.Context, now time.Time) (next time.Time) {
	for _, s := range k.sources {
		switch {
		case s.Search == nil || s.stop != nil:
		case s.next.After(now):
			next = earliest(next, s.next)
		default:
			ctx, stop := context.WithCancel(ctx)
			s.stop = stop
			k.tasks.Go(func() {
				defer stop()
				k.search(ctx, s.Search)
				k.update(func(roster) { s.next, s.stop = time.Now().Add(searchPause), nil })
			})
		}
	}
	return next
}

func (r *Relays) search(ctx context.Context, search Search) {
	for found, err := range search(ctx) {
		if err != nil || ctx.Err() != nil {
			return
		}
		r.offer(found)
	}
}

// offer makes a peer a candidate. A peer that has not said otherwise is taken for a limited relay.
func (r *Relays) offer(p peer.AddrInfo) {
	if p.ID == r.host.ID() {
		return
	}
	p.Addrs = slices.DeleteFunc(slices.Concat(p.Addrs, r.host.Peerstore().Addrs(p.ID)), maddr.IsRelayed)
	c := relay{AddrInfo: p, public: publicAddrs(p.Addrs)}
	c.Addrs = c.public
	if len(c.public) == 0 {
		c.Addrs = maddr.BrowsersLast(p.Addrs)[:min(len(p.Addrs), relayAddrsMax)]
	}
	speaks, _ := r.host.Peerstore().GetProtocols(p.ID) // none for an unknown peer
	c.limited = !slices.ContainsFunc(speaks, func(id protocol.ID) bool { return strings.HasPrefix(string(id), string(Member(""))) })
	r.update(func(list roster) {
		c.bootstrapper = slices.ContainsFunc(r.sources, func(s *source) bool { return slices.Contains(s.Bootstrap, p.ID) })
		list.offer(c)
	})
}

// watchRelays offers every connected peer that is a relay, until ctx ends.
func (r *Relays) watchRelays(ctx context.Context) error {
	events, err := r.host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted), eventbus.Name("reach relays"))
	if err != nil {
		return err
	}
	defer events.Close()
	for _, p := range r.host.Network().Peers() {
		if speaks, err := r.host.Peerstore().GetProtocols(p); err == nil {
			r.noteProtocols(p, speaks)
		}
	}
	for {
		select {
		case <-ctx.Done():
			return nil
		case e := <-events.Out(): // also after a peer has changed its protocols or addresses
			if e, ok := e.(event.EvtPeerIdentificationCompleted); ok {
				r.noteProtocols(e.Peer, e.Protocols)
			}
		}
	}
}

// noteProtocols notes whether a connected peer is a relay.
func (r *Relays) noteProtocols(p peer.ID, speaks []protocol.ID) {
	conns := directConns(r.host.Network(), p)
	relays := slices.Contains(speaks, proto.ProtoIDv2Hop) && len(conns) > 0
	if relays {
		r.offer(peer.AddrInfo{ID: p})
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch e := r.roster[p]; {
	case e == nil:
		return
	case relays && e.phase == lost && e.err != nil && !isRefusal(e.err):
		e.next = time.Now()
	case !relays && e.phase == candidate && !e.asking:
		delete(r.roster, p)
	case !relays && e.phase == held:
		e.next = time.Now() // a renewal shows whether it has stopped relaying
	}
	notify.Send(r.wake)
}

// relayOf returns the relay of a relayed connection, or "".
func relayOf(c network.Conn) peer.ID { return maddr.RelayID(c.RemoteMultiaddr()) }

// Member returns the protocol ID by which a relay recognises the peers of its network. Peers advertise it through
// identify, and accept a stream of it, which carries no messages.
func Member(network string) protocol.ID { return protocol.ID("/p2pnode/member/" + network) }

// Join makes a host advertise its membership in a network, until leave is called.
func Join(h host.Host, name string) (leave func() error) {
	h.SetStreamHandler(Member(name), func(s network.Stream) { _ = s.Close() }) // a reset could discard the answer
	return func() error { h.RemoveStreamHandler(Member(name)); return nil }
}

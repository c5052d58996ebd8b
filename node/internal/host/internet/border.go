package internet

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/libp2p/go-libp2p/core/connmgr"
	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	ma "github.com/multiformats/go-multiaddr"

	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
	"github.com/p2pnode/p2pnode/node/internal/host/nat"
)

// rememberedMax is how many insiders and how many outsiders are remembered, besides those that are connected.
const rememberedMax = 4096

// Border tells the peers of the node's network from outsiders. A network's name is no secret, so the way by which a
// peer was met counts before its claim to be a member:
//
//   - An insider was named by the user or the node's network, or was connected before the border opened.
//   - An outsider was dialled by the public side, named by an internet ticket, or connected through a public relay.
//   - Any other peer is an outsider while the border is open, unless it identifies itself as a member.
//
// The border is open while the public side runs. Its methods are safe for concurrent use and return at once.
type Border struct {
	host    host.Host // nil until Attach
	member  protocol.ID
	changed func(...peer.ID)
	wake    chan struct{} // of announce

	mu        sync.RWMutex // guards the following fields
	open      bool
	insiders  map[peer.ID]struct{}
	outsiders map[peer.ID]struct{}
	admitted  []peer.ID // connected peers that are yet to be announced
}

// NewBorder returns a closed border. It comes before the host, whose gater it is part of.
func NewBorder() *Border {
	return &Border{wake: make(chan struct{}, 1), insiders: make(map[peer.ID]struct{}), outsiders: make(map[peer.ID]struct{})}
}

// Attach watches the connections of a host until detach is called. changed is called with the peers for which
// Outsider has a new answer, or with none for all; it must not block. A border that is never attached has no
// outsiders, which suits a node whose own network is the public one.
func (b *Border) Attach(h host.Host, networkName string, changed func(...peer.ID)) (detach func() error) {
	b.mu.Lock()
	b.host, b.member, b.changed = h, nat.Member(networkName), changed
	b.mu.Unlock()
	watch := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) { b.connected(c) }}
	h.Network().Notify(watch)
	return func() error { h.Network().StopNotify(watch); return nil }
}

// Outsider reports whether a peer may have nothing but the content of the tickets that it proves.
func (b *Border) Outsider(p peer.ID) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if _, is := b.outsiders[p]; is || !b.open || b.host == nil {
		return is
	}
	_, inside := b.insiders[p]
	return !inside && !b.isMember(p)
}

func (b *Border) isMember(p peer.ID) bool {
	spoken, err := b.host.Peerstore().FirstSupportedProtocol(p, b.member)
	return err == nil && spoken != ""
}

// excluded reports whether a peer was met through the public side.
func (b *Border) excluded(p peer.ID) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	_, is := b.outsiders[p]
	return is
}

// Admit makes a peer an insider: the user or the node's network has named it.
func (b *Border) Admit(p peer.ID) {
	was := b.Outsider(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.host == nil {
		return
	}
	delete(b.outsiders, p)
	b.remember(b.insiders, p)
	if was {
		b.changed(p)
	}
	if was && b.isConnected(p) { // else identify announces it
		b.admitted = append(b.admitted, p)
		notify.Send(b.wake)
	}
}

// exclude makes a peer an outsider, unless it is an insider.
func (b *Border) exclude(p peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, inside := b.insiders[p]
	if _, outside := b.outsiders[p]; !inside && !outside && b.host != nil {
		b.remember(b.outsiders, p)
		b.changed(p)
	}
}

// remember adds a peer to a set, in place of one that is not connected if the set is full. mu is held.
func (b *Border) remember(set map[peer.ID]struct{}, p peer.ID) {
	if _, known := set[p]; !known && len(set) >= rememberedMax {
		for other := range set {
			if !b.isConnected(other) {
				delete(set, other)
				break
			}
		}
	}
	set[p] = struct{}{}
}

func (b *Border) isConnected(p peer.ID) bool { return len(b.host.Network().ConnsToPeer(p)) > 0 }

// connected runs before the first stream of a connection. A hole punch follows a relayed connection, so the verdict
// holds for the direct one too.
func (b *Border) connected(c network.Conn) {
	if relay := maddr.RelayID(c.RemoteMultiaddr()); relay != "" && b.Outsider(relay) {
		b.exclude(relay)
		b.exclude(c.RemotePeer())
	}
}

func (b *Border) isOpen() bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return b.open
}

func (b *Border) setOpen(open bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	was := b.open
	b.open = open
	if open == was || b.host == nil {
		return
	}
	for _, p := range b.host.Network().Peers() {
		if _, outside := b.outsiders[p]; open && !outside {
			b.remember(b.insiders, p)
		}
	}
	b.changed()
}

// disconnectOutsiders closes the connections to outsiders, unless the border has opened again.
func (b *Border) disconnectOutsiders() {
	if b.host == nil {
		return
	}
	for _, p := range b.host.Network().Peers() {
		if b.excluded(p) && !b.isOpen() {
			_ = b.host.Network().ClosePeer(p) // it may have gone already
		}
	}
}

// Run admits the members that connect while the border is open, until ctx ends. The DHT and gossip consider a peer
// once, when it is identified; so the protocols of a connected peer are announced again when it is admitted.
func (b *Border) Run(ctx context.Context) error {
	if b.host == nil {
		return nil
	}
	identified, err := b.host.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		return fmt.Errorf("watch for members: %w", err)
	}
	var announcing sync.WaitGroup
	defer announcing.Wait()
	defer identified.Close()
	announcing.Go(func() { b.announce(ctx) })
	for e := range notify.Each(ctx, identified.Out()) {
		if p := e.(event.EvtPeerIdentificationCompleted).Peer; b.isOpen() {
			b.admitIfMember(p)
		}
	}
	return nil
}

// admitIfMember makes an identified member an insider, unless it was met through the public side.
func (b *Border) admitIfMember(p peer.ID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, outside := b.outsiders[p]; !outside && b.isMember(p) {
		b.remember(b.insiders, p)
		b.changed(p)
	}
}

func (b *Border) announce(ctx context.Context) {
	updates, err := b.host.EventBus().Emitter(new(event.EvtPeerProtocolsUpdated))
	if err != nil {
		return // the host is closed
	}
	defer updates.Close()
	for range notify.Each(ctx, b.wake) {
		b.mu.Lock()
		admitted := b.admitted
		b.admitted = nil
		b.mu.Unlock()

		for _, p := range admitted {
			if spoken, err := b.host.Peerstore().GetProtocols(p); err == nil && b.isConnected(p) {
				_ = updates.Emit(event.EvtPeerProtocolsUpdated{Peer: p, Added: spoken}) // it fails only once closed
			}
		}
	}
}

// Own returns the addresses that do not lead through a public relay.
func (b *Border) Own(addrs []ma.Multiaddr) []ma.Multiaddr {
	return slices.DeleteFunc(slices.Clone(addrs), func(a ma.Multiaddr) bool { return b.excluded(maddr.RelayID(a)) })
}

// Gater returns a gater that adds one rule to next: it refuses dials to outsiders while the border is closed.
func (b *Border) Gater(next connmgr.ConnectionGater) connmgr.ConnectionGater { return gater{next, b} }

type gater struct {
	connmgr.ConnectionGater
	border *Border
}

// InterceptPeerDial implements connmgr.ConnectionGater.
func (g gater) InterceptPeerDial(p peer.ID) bool {
	return (g.border.isOpen() || !g.border.excluded(p)) && g.ConnectionGater.InterceptPeerDial(p)
}

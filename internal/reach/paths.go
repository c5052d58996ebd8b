package reach

import (
	"context"
	"sync"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	ma "github.com/multiformats/go-multiaddr"
)

// Path is how a peer is reached.
type Path string

const (
	Direct  Path = "direct"
	Punched Path = "punched" // through the routers of both, which a relay has introduced
	Relayed Path = "relayed" // every byte goes through a relay, which cannot read it
)

// Paths knows how peers are reached, and leaves relays as soon as there is a way without.
type Paths struct {
	net network.Network

	mu      sync.Mutex
	punched map[peer.ID]struct{} // of those that are connected
}

// NewPaths returns the paths of a network.
func NewPaths(n network.Network) *Paths {
	return &Paths{net: n, punched: make(map[peer.ID]struct{})}
}

// Of says how the peer of a connection is reached by it.
func (p *Paths) Of(c network.Conn) Path {
	if isRelayed(c) {
		return Relayed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, ok := p.punched[c.RemotePeer()]; ok {
		return Punched
	}
	return Direct
}

// Best returns the connection to a peer that is used, nil if there is none: any that needs no relay, else the first.
func (p *Paths) Best(id peer.ID) network.Conn {
	var first network.Conn
	for _, c := range p.net.ConnsToPeer(id) {
		if !isRelayed(c) {
			return c
		}
		if first == nil {
			first = c
		}
	}
	return first
}

// Run keeps watch until ctx ends.
func (p *Paths) Run(ctx context.Context) {
	watch := &network.NotifyBundle{
		ConnectedF: func(_ network.Network, c network.Conn) { p.connected(c) },
		DisconnectedF: func(_ network.Network, c network.Conn) {
			if p.net.Connectedness(c.RemotePeer()) == network.NotConnected {
				p.mu.Lock()
				defer p.mu.Unlock()
				delete(p.punched, c.RemotePeer())
			}
		},
	}
	p.net.Notify(watch)
	defer p.net.StopNotify(watch)
	<-ctx.Done()
}

// connected closes the connections by way of a relay that a direct one replaces. Streams on them
// are opened again on that.
func (p *Paths) connected(c network.Conn) {
	if isRelayed(c) {
		return
	}
	for _, other := range p.net.ConnsToPeer(c.RemotePeer()) {
		if isRelayed(other) {
			p.mu.Lock()
			p.punched[c.RemotePeer()] = struct{}{}
			p.mu.Unlock()
			go other.Close() // which waits for the other side
		}
	}
}

func isRelayed(c network.Conn) bool { return IsRelayed(c.RemoteMultiaddr()) }

// IsRelayed reports whether an address leads through a relay.
func IsRelayed(a ma.Multiaddr) bool {
	_, err := a.ValueForProtocol(ma.P_CIRCUIT)
	return err == nil
}

// RelayIn returns the relay that an address leads through, or "".
func RelayIn(a ma.Multiaddr) peer.ID {
	relay, rest := ma.SplitFunc(a, func(c ma.Component) bool { return c.Code() == ma.P_CIRCUIT })
	if len(rest) == 0 {
		return ""
	}
	_, id := peer.SplitAddr(relay)
	return id
}

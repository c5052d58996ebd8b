package nat

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/maddr"
)

// Path is how a peer is reached.
type Path string

const (
	Direct  Path = "direct"
	Punched Path = "punched" // direct, through both NATs after a hole punch
	Relayed Path = "relayed" // every byte goes through a relay, which cannot read it
)

const (
	// graceTime is how long requests on a relayed connection may go on once a direct one exists. New streams take the
	// direct one, so a few round trips are enough; a long transfer is better resumed there.
	graceTime = 5 * time.Second
	// drainTime is how long a relayed connection without streams stays open. The peer may not have seen the direct
	// one yet, or the last answer may be on its way.
	drainTime = time.Second
)

// Streams names the protocols whose streams get another grace period than graceTime.
type Streams struct {
	// Bulk streams get none: they resume by themselves, and would load the relay meanwhile.
	Bulk []protocol.ID
	// Lasting streams keep their connection open, since they cannot resume.
	Lasting protocol.ID
}

// Paths tracks how each peer is reached, and closes a relayed connection once a direct one exists.
type Paths struct {
	net     network.Network
	streams Streams

	mu      sync.Mutex
	punched map[peer.ID]struct{}      // of those that are connected
	leaving map[network.Conn]struct{} // relayed connections in their grace period
}

// NewPaths returns the paths of a network.
func NewPaths(n network.Network, streams Streams) *Paths {
	return &Paths{net: n, streams: streams, punched: make(map[peer.ID]struct{}), leaving: make(map[network.Conn]struct{})}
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

// Run watches the network's connections until ctx ends.
func (p *Paths) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	watch := &network.NotifyBundle{
		ConnectedF: func(_ network.Network, c network.Conn) {
			for _, old := range p.replacedBy(c) {
				tasks.Go(func() { p.leave(ctx, old) })
			}
		},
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

// replacedBy returns the relayed connections whose grace period a new connection starts.
func (p *Paths) replacedBy(c network.Conn) (replaced []network.Conn) {
	if isRelayed(c) {
		return nil
	}
	conns := p.net.ConnsToPeer(c.RemotePeer())
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, old := range conns {
		if _, leaving := p.leaving[old]; isRelayed(old) && !leaving {
			p.punched[c.RemotePeer()], p.leaving[old] = struct{}{}, struct{}{}
			replaced = append(replaced, old)
		}
	}
	return replaced
}

// leave closes a relayed connection when its streams have ended or graceTime is over, unless the direct one is gone.
// A lasting stream extends the grace period.
func (p *Paths) leave(ctx context.Context, c network.Conn) {
	for end, busy := time.Now().Add(graceTime), true; busy && time.Now().Before(end) && p.hasDirect(c.RemotePeer()); {
		for _, s := range c.GetStreams() {
			if slices.Contains(p.streams.Bulk, s.Protocol()) {
				_ = s.Reset() // the peer may have done so
			}
			if s.Protocol() != "" && s.Protocol() == p.streams.Lasting {
				end = time.Now().Add(graceTime)
			}
		}
		busy = len(c.GetStreams()) > 0
		if !backoff.Sleep(ctx, drainTime) {
			break
		}
		busy = busy || len(c.GetStreams()) > 0
	}
	p.mu.Lock()
	delete(p.leaving, c)
	p.mu.Unlock()
	if p.hasDirect(c.RemotePeer()) {
		go c.Close() // Close waits for the other side
	}
}

func (p *Paths) hasDirect(id peer.ID) bool {
	c := p.Best(id)
	return c != nil && !isRelayed(c)
}

func isRelayed(c network.Conn) bool { return maddr.IsRelayed(c.RemoteMultiaddr()) }

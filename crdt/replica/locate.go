package replica

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/mesh"
	"github.com/p2pnode/p2pnode/internal/redial"
)

// Locator finds the members of private documents.
type Locator interface{}

func (d *Doc) remember(ctx context.Context, who peer.AddrInfo) error {
	if h := d.replica.o.Host; h != nil {
		h.Peerstore().AddAddrs(who.ID, who.Addrs, time.Hour)
	}
	return nil
}

func (d *Doc) dialSoon() {}

// reach connects to a member.
func (d *Doc) reach(ctx context.Context, p peer.ID) error {
	return redial.Dial(ctx, d.replica.o.Host, peer.AddrInfo{ID: p})
}

func (r *Replica) dialDue(ctx context.Context, online map[commit.Author]bool) time.Duration {
	return r.o.Interval
}

func (r *Replica) answerLocate(st *stream, from peer.ID, request []byte) error { return nil }

func (d *Doc) reachable(ctx context.Context, c *mesh.Circle) (list []peer.ID) {
	for _, a := range c.Neighbours(func(a commit.Author) bool { p, _ := peerOf(a); return redial.Connected(d.replica.o.Host, p) }) {
		p, _ := peerOf(a)
		list = append(list, p)
	}
	return list
}

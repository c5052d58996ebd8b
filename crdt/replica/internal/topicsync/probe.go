package topicsync

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/sync/errgroup"

	"github.com/p2pnode/p2pnode/crdt/replica/internal/syncer"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/net/dialerr"
	"github.com/p2pnode/p2pnode/internal/net/liveness"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/net/silence"
)

const (
	// A member that has missed an edit is redialled every redialPause for redialTime. After that only the topic's own
	// dials remain, which are rarer because they go on while a node is idle.
	redialPause = 3 * time.Second
	redialTime  = 10 * time.Minute
)

// noteArrival adds a member to those that are probed after edits. It also repeats an announcement that a member has
// missed: that member may not have noticed the lost connection, and then would not pull.
func (d *Doc) noteArrival(p peer.ID) {
	select {
	case d.arrivals <- p:
	default: // the topic is not small, or not probed
	}
	if d.missed.Swap(false) {
		d.AnnounceSoon()
	}
}

// probeLoop checks after each announcement that the latest members are still connected, and redials those that are not.
// A dead connection would lose edits until the transport times out.
func (d *Doc) probeLoop(ctx context.Context, topic Topic) {
	if d.o.Introducer == nil {
		return // the program decides which members are connected
	}
	var redials errgroup.Group
	redials.SetLimit(syncer.FewMembers)
	defer redials.Wait()
	var members []peer.ID
	for {
		select {
		case <-ctx.Done():
			return
		case p := <-d.arrivals:
			if !slices.Contains(members, p) {
				members = append(members[max(0, len(members)+1-syncer.FewMembers):], p)
			}
		case <-d.probes:
			if !backoff.Sleep(ctx, silence.QuietTime) || len(topic.Peers()) > syncer.FewMembers {
				continue
			}
			for _, p := range d.probeMembers(ctx, members) {
				members = slices.DeleteFunc(members, func(q peer.ID) bool { return q == p }) // until it arrives again
				d.missed.Store(true)
				redials.TryGo(func() error { d.redialMember(ctx, p); return nil })
			}
		}
	}
}

// probeMembers probes members, and returns those that are not connected.
func (d *Doc) probeMembers(ctx context.Context, members []peer.ID) []peer.ID {
	h := d.o.Host
	var probes sync.WaitGroup
	for _, p := range members {
		probes.Go(func() { liveness.Check(ctx, h, p) })
	}
	probes.Wait()
	return slices.DeleteFunc(slices.Clone(members), func(p peer.ID) bool { return redial.Connected(h, p) })
}

func (d *Doc) redialMember(ctx context.Context, p peer.ID) {
	for end := time.Now().Add(redialTime); time.Now().Before(end); {
		err := redial.Dial(ctx, d.o.Host, peer.AddrInfo{ID: p})
		if c := dialerr.Of(err); err == nil || c == dialerr.Banned || c == dialerr.Nowhere || !backoff.Sleep(ctx, redialPause) {
			return
		}
	}
}

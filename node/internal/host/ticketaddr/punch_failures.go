package ticketaddr

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/internal/base/notify"
)

const (
	// visitsMax is how many peers are followed. Strangers choose their IDs, so further ones are ignored.
	visitsMax = 32
	// visitKept is how long a peer is remembered, and so reported only once.
	visitKept = 10 * time.Minute
	// punchMax is how long after its arrival a peer is followed: libp2p's three attempts are over by then.
	punchMax   = time.Minute
	visitCheck = 500 * time.Millisecond
)

// Advice is the remedy for a failed hole punch.
const Advice = "use --port-mapping on either side, or share with --via RELAY, where RELAY is the address of a public machine that runs p2pnode daemon --relay"

type visit struct {
	peer   peer.ID
	at     time.Time
	failed bool
}

// Visits follows the peers that arrive through a limited relay. Such a relay carries no content, so a failed hole
// punch leaves them without a path, and nothing else tells the issuer that they came. The zero value is ready.
type Visits struct {
	mu   sync.Mutex
	list []visit // the oldest first
}

// Run calls report for each visitor whose hole punch fails, until ctx ends.
func (v *Visits) Run(ctx context.Context, n network.Network, punchFailed func(peer.ID) bool, report func(peer.ID)) {
	arrived := make(chan struct{}, 1)
	watch := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if s := c.Stat(); !s.Limited {
			v.forget(c.RemotePeer())
		} else if s.Direction == network.DirInbound && v.add(c.RemotePeer()) {
			notify.Send(arrived)
		}
	}}
	n.Notify(watch)
	defer n.StopNotify(watch)
	var due <-chan time.Time // nil while no visit is open: an idle node sets no timer
	for {
		select {
		case <-ctx.Done():
			return
		case <-arrived:
		case <-due:
		}
		due = nil
		for _, p := range v.open() {
			due = time.After(visitCheck)
			if punchFailed(p) && v.fail(p) {
				report(p)
			}
		}
	}
}

func (v *Visits) add(p peer.ID) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.list = slices.DeleteFunc(v.list, func(x visit) bool {
		age := time.Since(x.at)
		if x.failed {
			return age > visitKept
		}
		return age > punchMax || x.peer == p
	})
	if len(v.list) == visitsMax || slices.ContainsFunc(v.list, func(x visit) bool { return x.peer == p }) {
		return false
	}
	v.list = append(v.list, visit{peer: p, at: time.Now()})
	return true
}

func (v *Visits) forget(p peer.ID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.list = slices.DeleteFunc(v.list, func(x visit) bool { return x.peer == p })
}

// fail marks a visit, unless a direct connection has ended it meanwhile.
func (v *Visits) fail(p peer.ID) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	i := slices.IndexFunc(v.list, func(x visit) bool { return x.peer == p })
	if i >= 0 {
		v.list[i].failed = true
	}
	return i >= 0
}

func (v *Visits) open() []peer.ID { return v.peers(false, punchMax) }

// Failed returns the recent visitors that were left without a path.
func (v *Visits) Failed() []peer.ID { return v.peers(true, visitKept) }

func (v *Visits) peers(failed bool, ageMax time.Duration) (list []peer.ID) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, x := range v.list {
		if x.failed == failed && time.Since(x.at) <= ageMax {
			list = append(list, x.peer)
		}
	}
	return list
}

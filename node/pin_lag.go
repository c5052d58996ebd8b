package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/node/internal/doctor"
	"github.com/p2pnode/p2pnode/node/internal/store/pin"
)

// A lag says how a following pin is behind; see FollowingPin. The zero value is none.
type lag struct {
	newest cid.Cid
	since  time.Time
	err    error
}

// A mover is the task that moves one pin.
type mover struct {
	stop context.CancelFunc

	mu  sync.Mutex // guards the following field
	lag lag
}

// noteTarget precedes an attempt to move the pin f. The last failure stays visible during a retry.
func (m *mover) noteTarget(f pin.Following, to Version) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if to.Cid != f.Cid && to.Cid != m.lag.newest && to.Sequence >= f.Sequence {
		m.lag = lag{newest: to.Cid, since: cmp.Or(m.lag.since, time.Now().UTC())}
	}
}

// noteResult follows an attempt, and reports whether its result differs from that of the last one at this version.
func (m *mover) noteResult(err error) (isNew bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	isNew = fmt.Sprint(err) != fmt.Sprint(m.lag.err)
	m.lag.err = err
	if err == nil {
		m.lag = lag{}
	}
	return isNew
}

// noteEnd records why the pin follows no more.
func (m *mover) noteEnd(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lag = lag{since: cmp.Or(m.lag.since, time.Now().UTC()), err: err}
}

func (f *following) lagOf(key any) lag {
	found, ok := f.movers.Load(key)
	if !ok {
		return lag{}
	}
	m := found.(*mover)
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.lag
}

func (f *following) countBehind() (count int) {
	for key := range f.movers.Range {
		if !f.lagOf(key).since.IsZero() {
			count++
		}
	}
	return count
}

// LegibleFollowingPins returns those of FollowingPins that can be read. It waits for no write, which a stalled disk may hold up.
func (n adapterAPI) LegibleFollowingPins(ctx context.Context) (pins []FollowingPin) {
	_ = n.admit(ctx, "list following pins", func(ctx context.Context) error { // a closed node has none
		for _, f := range n.following.pins.Legible(ctx) {
			pins = append(pins, followingPinOf(f, n.following.lagOf(f.Key)))
		}
		return nil
	})
	return pins
}

// doctorFollowing describes the following pins that can be read.
func (n *Node) doctorFollowing(ctx context.Context) (pins []doctor.FollowingPin) {
	for _, f := range n.following.pins.Legible(ctx) {
		l := n.following.lagOf(f.Key)
		p := followingPinOf(f, l)
		label := "of " + p.Follows
		if p.Name != "" {
			label = fmt.Sprintf("%q %s", p.Name, label)
		}
		pins = append(pins, doctor.FollowingPin{Label: label, Newest: p.Newest, Since: p.Behind, Problem: p.Problem, Full: errors.Is(l.err, disk.ErrFull)})
	}
	return pins
}

package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/ipfs/go-cid"
	"github.com/multiformats/go-multihash"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/logs"
	"github.com/p2pnode/p2pnode/node/internal/access"
	"github.com/p2pnode/p2pnode/node/internal/store/pin"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// followingMax bounds the following pins. Each polls the network, and libp2p allows a peer 64 streams of a protocol.
	followingMax = 64
	// The pause after a failed move of a pin doubles between these bounds.
	movePauseMin, movePauseMax = time.Second, time.Minute
)

// FollowingPin is a pin of PinNewest.
type FollowingPin struct {
	Cid     cid.Cid   `json:"cid"`     // the newest version that is stored in full
	Follows string    `json:"follows"` // /ipns/NAME, or the ID of a ticket
	Name    string    `json:"name,omitempty"`
	Created time.Time `json:"created"`

	// The following fields are zero while the pin is up to date, and on an offline node.
	Newest  cid.Cid   `json:"newest,omitzero"`   // a later version, which the pin lacks
	Behind  time.Time `json:"behind,omitzero"`   // since when it lacks a version, or follows no more
	Problem string    `json:"problem,omitempty"` // why its last move has failed or, without Newest, why it follows no more
}

// following is the part of a Node that moves pins.
type following struct {
	pins *pin.FollowingSet

	mu     sync.Mutex // held while a record is written, or movers changed
	movers sync.Map   // of *mover, by the pin's key; read without mu, so that a stalled disk does not stall Stats
}

// label names a reference without a ticket's secret.
func (r liveRef) label() string {
	if r.ticket.Live {
		return r.ticket.Secret.ID()
	}
	return r.name.String()
}

func labelOf(f pin.Following) string {
	r, _ := parseLive(f.Ref) // PinNewest has parsed it
	return r.label()
}

func followingPinOf(f pin.Following, l lag) FollowingPin {
	p := FollowingPin{Cid: f.Cid, Follows: labelOf(f), Name: f.Name, Created: f.Created, Newest: l.newest, Behind: l.since}
	if l.err != nil {
		p.Problem = l.err.Error()
	}
	return p
}

// PinNewest fetches and pins the [Node.Newest] version of a live ticket or a name. From then on, also after a restart,
// the pin moves to each new version once that is stored. It stays where it is when its ticket ends. It never
// makes private content public. A version that cannot fit is not fetched: the error is then disk.ErrFull, and a pin stays
// behind until there is room. name and progress are those of Pin.
func (n *Node) PinNewest(ctx context.Context, ref, name string, progress func(PinProgress)) (_ FollowingPin, err error) {
	ctx, call, err := n.life.Admit(ctx)
	if err != nil {
		return FollowingPin{}, opError("pin", err)
	}
	defer call.End(&err)
	r, err := parseLive(ref)
	if err := cmp.Or(err, checkPinName(name)); err != nil {
		return FollowingPin{}, opError("pin", err)
	}
	f := pin.Following{Ref: ref, Private: r.ticket.Live, Name: name, Created: time.Now().UTC()}
	f.Key, _ = cid.V1Builder{Codec: cid.Raw, MhType: multihash.SHA2_256}.Sum([]byte(r.label())) // SHA-256 is always there
	if old, err := n.following.pins.Get(ctx, f.Key); err == nil {
		f.Name = cmp.Or(name, old.Name)
	} else if n.following.pins.Count() >= followingMax {
		return FollowingPin{}, fmt.Errorf("pin %s: the limit of %d following pins is reached: remove one with p2pnode pin rm", r.label(), followingMax)
	}
	v, err := n.Newest(ctx, ref)
	if err == nil {
		f.Cid, f.Sequence = v.Cid, v.Sequence
		_, err = n.checkVersionFits(ctx, n.readerFor(f), cid.Undef, v.Cid)
		err = n.explainHidden(ctx, n.readerFor(f), err)
	}
	if err == nil {
		_, err = n.fetchAndKeep(ctx, call, n.readerFor(f), unixfs.Path{Root: v.Cid}, cid.Undef, progress, func(cid.Cid) error { return n.putFollowing(ctx, f) })
	}
	if err != nil {
		return FollowingPin{}, opError("pin "+r.label(), err)
	}
	n.startMoving(f.Key)
	return followingPinOf(f, lag{}), nil
}

// readerFor keeps the owner of a name from publishing this node's private blocks by linking to them.
func (n *Node) readerFor(f pin.Following) access.Reader {
	if f.Private || n.reader() != access.Owner {
		return n.reader()
	}
	return access.PublicPin
}

func (n *Node) putFollowing(ctx context.Context, f pin.Following) error {
	n.following.mu.Lock()
	err := n.following.pins.Put(ctx, f) // it fails once UnpinNewest has ended ctx
	n.following.mu.Unlock()
	if err != nil || f.Private {
		return err
	}
	n.holders.Reconsider()
	return n.provide(ctx, f.Cid)
}

// FollowingPins yields the pins of PinNewest, which are not among Pins.
func (n *Node) FollowingPins(ctx context.Context) iter.Seq2[FollowingPin, error] {
	list := func(ctx context.Context) ([]pin.Following, error) { return n.following.pins.List(ctx) }
	return admitList(ctx, n, list, func(_ context.Context, f pin.Following) (FollowingPin, error) {
		return followingPinOf(f, n.following.lagOf(f.Key)), nil
	})
}

// UnpinNewest removes a pin of PinNewest, given its ticket, or its Follows or Cid. The error is ErrNotPinned if there is none.
func (n *Node) UnpinNewest(ctx context.Context, ref string) (FollowingPin, error) {
	return admitCall(ctx, n, "unpin", func(ctx context.Context) (FollowingPin, error) {
		if r, err := parseLive(ref); err == nil {
			ref = r.label()
		}
		n.following.mu.Lock()
		defer n.following.mu.Unlock()
		list, err := n.following.pins.List(ctx)
		for _, f := range list {
			if p := followingPinOf(f, lag{}); p.Follows == ref || p.Cid.String() == ref {
				if err = n.following.pins.Remove(ctx, f.Key); err == nil {
					n.following.end(f.Key)
					n.holders.Reconsider()
				}
				return p, err
			}
		}
		return FollowingPin{}, cmp.Or(err, ErrNotPinned)
	})
}

// end is called with mu held.
func (f *following) end(key cid.Cid) {
	if m, ok := f.movers.LoadAndDelete(key); ok {
		m.(*mover).stop()
	}
}

// resumeMoving has all following pins move, after Open or a restore.
func (n *Node) resumeMoving(ctx context.Context) error {
	for _, f := range n.following.pins.Legible(ctx) {
		n.startMoving(f.Key)
	}
	return nil
}

// startMoving replaces the task that moves a pin.
func (n *Node) startMoving(key cid.Cid) {
	if n.host == nil || n.readOnly {
		return
	}
	n.following.mu.Lock()
	defer n.following.mu.Unlock()
	n.following.end(key)
	ctx, stop := context.WithCancel(context.Background())
	m := &mover{stop: stop}
	n.following.movers.Store(key, m)
	go func() {
		err := n.admit(ctx, "move pin", func(ctx context.Context) error { return n.keepMoving(ctx, key, m) })
		if ctx.Err() == nil && !errors.Is(err, ErrClosed) {
			m.noteEnd(err)
			n.log.Warn("a pin follows no more, and keeps its last version", "err", err)
		}
	}()
}

// keepMoving returns why a pin's ticket or ctx has ended. A running move is finished before the next begins, so a
// pin still moves if new versions keep coming. A failed one gives way to a newer version, which reuses its
// blocks.
func (n *Node) keepMoving(ctx context.Context, key cid.Cid, m *mover) error {
	f, err := n.following.pins.Get(ctx, key)
	if err != nil {
		return err
	}
	label := labelOf(f)
	var short shortage
	return opError("follow "+label, n.follow(ctx, f.Ref, func(v Version) bool {
		for pause := range backoff.Delays(movePauseMin, movePauseMax) {
			m.noteTarget(f, v)
			err := n.move(ctx, &f, v, &short)
			adapterAPI{n}.Applied(f.Ref, Version{Cid: f.Cid, Sequence: f.Sequence})
			if ctx.Err() != nil {
				break
			}
			if isNew := m.noteResult(err); err == nil {
				break
			} else if isNew {
				n.log.Warn("cannot move a pin to its newest version", logs.EventKey, "pin-stuck", "follows", label, "err", err)
			}

			backoff.Sleep(ctx, pause)
			if newest, err := n.Newest(ctx, f.Ref); err == nil {
				v = newest
			} else if errors.Is(err, ErrWithdrawn) || errors.Is(err, ErrExpired) {
				break
			}
		}
		return true
	}))
}

func (n *Node) move(ctx context.Context, f *pin.Following, to Version, short *shortage) error {
	unchanged := to.Sequence == f.Sequence && to.Cid == f.Cid
	if to.Sequence < f.Sequence || unchanged {
		return nil
	}
	defer n.store.Hold(to.Cid)()
	next := *f
	next.Cid, next.Sequence = to.Cid, to.Sequence
	if err := n.fetchIfRoom(ctx, n.readerFor(next), f.Cid, to.Cid, short); err != nil {
		return n.explainHidden(ctx, n.readerFor(next), err)
	}
	if err := n.putFollowing(ctx, next); err != nil {
		return err
	}
	*f = next
	return nil
}

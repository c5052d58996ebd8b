package linked

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/netswitch"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/retry"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/roster"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
)

const (
	// passPause is the least time between two passes, so that a burst of edits costs one.
	passPause = 200 * time.Millisecond
	// The pause before a failed pass is repeated doubles from passRetryMin to passRetryMax.
	passRetryMin = 2 * time.Second
	passRetryMax = time.Minute
	// refusedPauseMax is the longest pause before a device is asked again for a document that it has refused. Each
	// attempt adds and deletes an empty document.
	refusedPauseMax = 6 * time.Hour
)

var errNoDevice = errors.New("no linked device or keeper that may have the document is connected")

// reconciler keeps a person's private documents on all linked devices. Its state only saves work: a new one looks at all
// documents that the index does not list as complete.
type reconciler struct {
	device   *Device
	amended  map[commit.ID]int  // the number of each document's amendments when it was last shared
	followed map[commit.ID]bool // as in the store
	devices  string             // describes the devices and cards with which all documents were last shared
	refused  map[source]retryDelay
	settled  bool // the last pass has left nothing to do
}

// source is a device from which a document may come.
type source struct {
	doc  commit.ID
	peer peer.ID
}

// retryDelay is a pause that doubles.
type retryDelay struct {
	pause time.Duration
	end   time.Time
}

// Run follows the index until ctx ends.
func (l *Device) Run(ctx context.Context) {
	arrivals := &network.NotifyBundle{ConnectedF: func(_ network.Network, c network.Conn) {
		if device, err := roster.Device(c.RemotePeer()); err == nil && l.o.Docs.Knows(device) {
			l.Wake() // a failed pass may have lacked this member
		}
	}}
	l.o.Host.Network().Notify(arrivals)
	defer l.o.Host.Network().StopNotify(arrivals)
	f := &reconciler{device: l}
	for pause := passRetryMin; ; {
		var again <-chan time.Time
		if err := l.inTurn(ctx, func() error { return f.pass(ctx) }); err != nil && ctx.Err() == nil {
			l.o.Logger.Debug("follow linked devices", "err", err)
			again = time.After(retry.Jitter(pause))
			pause = backoff.Delay(pause, passRetryMax, 1)
		} else {
			pause = passRetryMin
		}
		select {
		case <-ctx.Done():
			return
		case <-l.wake:
		case <-again:
		}
		if !backoff.Sleep(ctx, passPause) {
			return
		}
	}
}

// Sync shares and fetches documents now, ahead of Run.
func (l *Device) Sync(ctx context.Context) error {
	return l.inTurn(ctx, func() error { return new(reconciler{device: l}).pass(ctx) })
}

// pass shares and fetches the documents that are due. The caller holds the turn.
func (f *reconciler) pass(ctx context.Context) (err error) {
	l := f.device
	changed, due := f.changes(ctx)
	if !due {
		return nil
	}
	defer func() { f.settled = err == nil }()
	x, err := l.index(ctx)
	if err != nil || x == nil {
		return err
	}
	if !x.linked().Has(l.self) || x.doc.CheckRemoved() != nil {
		l.o.Logger.Warn("this device was unlinked from its person's other devices")
		return l.leaveLink(ctx)
	}
	if next, ok := parseID(x.content.text(keyNext)); ok {
		return f.move(ctx, x, next)
	}
	return errors.Join(f.shareAll(ctx, x, l.o.Docs.List(), changed), f.fetchAll(ctx, x))
}

// changes returns the documents whose membership has changed, and whether a pass is due.
func (f *reconciler) changes(ctx context.Context) (changed map[commit.ID]bool, due bool) {
	l := f.device
	if f.amended == nil { // a new reconciler leaves the touched documents to that of Run, which knows their earlier state
		f.amended, f.refused = make(map[commit.ID]int), make(map[source]retryDelay)
		return nil, true
	}
	l.mu.Lock()
	changed, l.touched = l.touched, make(map[commit.ID]bool)
	index := l.own.Index
	l.mu.Unlock()
	for id := range changed {
		d := f.device.o.Docs.Find(id)
		if d == nil {
			delete(f.amended, id)
			continue
		}
		var n int
		if err := d.Read(ctx, func(core *crdt.Doc, _ store.Tip) { n = core.AmendmentCount() }); err == nil && n == f.amended[id] && id != index {
			delete(changed, id)
		}
	}
	return changed, len(changed) > 0 || !f.settled || !strings.HasPrefix(f.devices, index.String())
}

// fetchAll gets the documents that list this device, unless they have been here before.
func (f *reconciler) fetchAll(ctx context.Context, x *index) (failed error) {
	l := f.device
	if f.followed == nil {
		followed, err := l.o.Store.Followed(ctx)
		f.followed = followed
		if err != nil {
			return err
		}
	}
	docs := x.content.at(keyDocs)
	for key := range docs {
		id, ok := parseID(key)
		if !ok || f.followed[id] || docs.at(key)[l.self.String()] != true {
			continue
		}
		var err error
		if d := l.o.Docs.Find(id); d == nil || d.CheckMember(ctx) != nil {
			err = f.fetch(ctx, x, x.keepersOf(id), id, docs.at(key).text(keyName))
		}
		if err == nil {
			err = l.o.Store.SetFollowed(ctx, id)
		}
		f.followed[id] = err == nil
		failed = cmp.Or(failed, err)
	}
	return failed
}

// fetch gets a document from any linked device that is connected, or else from such a keeper.
func (f *reconciler) fetch(ctx context.Context, x *index, keepers roster.List, id commit.ID, name string) error {
	err := errNoDevice
	devices := x.linked().Connected(f.device.o.Host)
	for _, p := range slices.Concat(devices, keepers.Connected(f.device.o.Host)) {
		from := source{id, p}
		if time.Now().Before(f.refused[from].end) {
			continue
		}
		var amendments []commit.ID
		if !slices.Contains(devices, p) { // a keeper's base may be forged
			amendments = x.keptListing(id.String()).amendments
		}
		err = f.device.o.Docs.Fetch(ctx, id, name, p, amendments)
		if err == nil {
			delete(f.refused, from)
			return nil
		}
		pause := min(max(2*f.refused[from].pause, passRetryMin), refusedPauseMax)
		if errors.Is(err, netswitch.ErrOffline) || errors.Is(err, network.ErrReset) { // either replica is offline, and has refused nothing
			pause = passRetryMin
		}
		f.refused[from] = retryDelay{pause, time.Now().Add(pause)}
	}
	return err
}

// move follows the other devices to the index that has replaced x.
func (f *reconciler) move(ctx context.Context, x *index, next commit.ID) error {
	l := f.device
	ordinary := l.o.Docs.Find(next) != nil && !l.IsIndex(next)
	if ordinary || next == x.doc.ID() {
		return fmt.Errorf("follow index %s: it is not a new index", next)
	}
	if err := l.hide(ctx, next); err != nil {
		return err
	}
	if d := l.o.Docs.Find(next); d == nil || d.CheckMember(ctx) != nil {
		if err := f.fetch(ctx, x, x.keepers, next, ""); err != nil {
			return err
		}
	}
	return l.adopt(ctx, next, x.person)
}

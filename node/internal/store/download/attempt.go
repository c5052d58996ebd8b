package download

import (
	"context"
	"sync"
	"time"

	"github.com/ipfs/go-cid"

	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
)

const (
	// recordDelay is how long an attempt runs before it is recorded, so that a short one costs no synced write.
	// An attempt that is killed earlier leaves its few blocks in the cache.
	recordDelay = 250 * time.Millisecond
	// renewPause is how often a running attempt renews its record, in case the process is killed.
	renewPause = time.Hour
)

// Attempt is one run of a download. Records are best effort: on a full or read-only disk the transfer
// goes on without one.
type Attempt struct {
	set     *Set
	root    cid.Cid
	ref     string
	fetched func() bool
	resumed bool // an earlier attempt has left a record

	stop    context.CancelFunc // ends watch
	stopped chan struct{}
	once    sync.Once
}

// Begin starts an attempt to fetch the DAG below root, which was asked for as ref. fetched reports whether a
// block has come from the network. The caller holds root against collection until End has returned.
func (s *Set) Begin(ctx context.Context, root cid.Cid, ref string, fetched func() bool) *Attempt {
	a := &Attempt{set: s, root: root, ref: ref, fetched: fetched, stopped: make(chan struct{})}
	s.admit(func(ctx context.Context) { a.resumed = s.Has(ctx, root) })
	ctx, a.stop = context.WithCancel(ctx)
	go a.watch(ctx)
	return a
}

// watch records the attempt while it runs.
func (a *Attempt) watch(ctx context.Context) {
	defer close(a.stopped)
	for wait := recordDelay; backoff.Sleep(ctx, wait); {
		wait = recordDelay
		if a.record() {
			wait = renewPause
		}
	}
}

// record writes or renews the record if there is anything to keep, and reports whether it did.
func (a *Attempt) record() (done bool) {
	if a.resumed || a.fetched() {
		a.set.admit(func(ctx context.Context) {
			done = a.set.put(ctx, Download{Cid: a.root, Ref: a.ref, Expires: time.Now().Add(KeptTime).UTC()}) == nil
		})
	}
	return done
}

// End ends the attempt. Only the first call counts.
func (a *Attempt) End(how assemble.Outcome) {
	a.once.Do(func() {
		a.stop()
		<-a.stopped
		if how == assemble.Interrupted || (how == assemble.Abandoned && a.resumed) {
			a.record()
			return
		}
		a.set.admit(func(ctx context.Context) { _ = a.set.Remove(ctx, a.root) }) // a record that stays expires
	})
}

// admit runs f unless the node is closed. The context is not the attempt's, whose cancellation is the usual
// reason to write a record.
func (s *Set) admit(f func(context.Context)) {
	if ctx, call, err := s.life.Admit(context.Background()); err == nil {
		defer call.End(nil)
		f(ctx)
	}
}

package live

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/watch"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/base/beat"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
	"github.com/p2pnode/p2pnode/node"
)

// outageWait is how long an update waits for a lost sender before it fails and is repeated. A repeat keeps the finished
// blocks only, so on a line that keeps dropping out it would never complete a large one.
const outageWait = 5 * time.Minute

// Run follows until ctx or the ticket ends, or the folder is gone. It finishes a running update, and then skips to the
// newest version. It outlasts other failures.
func (f *Follower) Run(ctx context.Context) error {
	f.events = watch.New(f.Events)
	defer f.events.Close()
	var receiving sync.WaitGroup
	defer receiving.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	f.Board.Update(func(s *Status) {
		if s.State != Ended {
			s.State = Unknown
			s.Problem = ""
		}
	})
	f.newest = make(chan node.Version, 1)
	receiving.Go(func() { cancel(f.receive(ctx)) })

	patient := node.WithWait(ctx, outageWait)

	// Each round waits for a reason to sync, syncs, and sets the timer for the next round. v is the version to hold,
	// and shown is the last one that was reported.
	var (
		v, shown node.Version
		failures int
		poll     <-chan time.Time // nil while events suffice
	)
	for {
		scans := true
		select {
		case v = <-f.newest:
			// A new version is applied without a scan for local changes, except the first time and after a failure.
			scans = !shown.Cid.Defined() || failures > 0
		case <-poll:
		case <-beat.Next(pollPauseMin):
			// Events are checked on a beat, not as they arrive, since the user's program may still be writing. While
			// the poll timer is set, the beat starts no scan.
			untouched := !f.unscanned && len(f.events.Changed()) == 0 && !f.events.Expired(f.Mirror.Dir())
			if untouched || poll != nil || !v.Cid.Defined() {
				continue
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}

		err := f.sync(patient, v, scans)
		if ctx.Err() != nil || errors.Is(err, mirror.ErrGone) {
			return cmp.Or(context.Cause(ctx), err)
		}
		if errors.Is(err, errSuperseded) {
			f.skipped++
			poll = nil
			continue
		}
		f.skipped = 0

		// Retry a failure with backoff, and poll if events do not cover the folder. A sync without a scan leaves a
		// running timer alone, so that frequent versions cannot put off the scan for ever.
		switch {
		case err != nil:
			poll = time.After(backoff.Delay(pollPauseMin, retryPauseMax, failures))
			failures++
		case f.events.Polling() == "":
			poll = nil
			failures = 0
		case scans || poll == nil:
			poll = time.After(f.pace.pause())
			failures = 0
		}

		f.show(v, v != shown, err)
		shown = v
	}
}

// show puts the result of a sync on the board, and passes a change on to OnState.
func (f *Follower) show(v node.Version, isNew bool, err error) {
	kept := f.Kept()
	rolledBack := f.Mirror.RolledBack()
	f.Board.Update(func(s *Status) {
		isNew = isNew || s.RolledBack != rolledBack
		s.Kept, s.RolledBack = kept, rolledBack
	})
	if err != nil {
		if f.Board.Fail(err) || isNew {
			f.OnState(v, describe(err))
		}
		return
	}
	f.Board.Update(func(s *Status) {
		isNew = isNew || s.Problem != ""
		s.State = Unknown
		s.Problem = ""
		if rolledBack != "" {
			s.State = Held
		} else if v.Source == node.SourcePublisher || v.Source == node.SourceName {
			s.State = UpToDate
		}
	})
	if isNew {
		f.OnState(v, "")
	}
}

// receive passes the announced versions to f.newest, where each replaces one that is still waiting.
func (f *Follower) receive(ctx context.Context) error {
	defer f.Board.setContact(nil)
	for v, err := range f.Node.Follow(ctx, f.Ref) {
		if err != nil {
			return err
		}
		if v.Source == node.SourceName {
			f.Board.setContact(time.Now) // the first lookup that fails changes the source
		} else {
			f.Board.setContact(func() time.Time { return adapter.Of(f.Node).Contact(f.Ref) })
		}

		select {
		case <-f.newest:
		default:
		}
		f.announced.Store(v.Cid)
		f.newest <- v
	}
	return nil
}

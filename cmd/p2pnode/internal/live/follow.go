package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/watch"
	"github.com/p2pnode/p2pnode/control"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/fsio/ignore"
	"github.com/p2pnode/p2pnode/internal/net/redial"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/internal/transfer/mirror"
	"github.com/p2pnode/p2pnode/internal/transfer/naming"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// passesMax bounds the attempts at one update, each of which a concurrent change may leave incomplete.
	passesMax = 3
	// scanTimeMin is how long a scan may run before a new version interrupts it.
	scanTimeMin  = 250 * time.Millisecond
	stallTimeMin = time.Second // see supervise
	meterPeriod  = 100 * time.Millisecond
)

var errSuperseded = errors.New("a newer version has replaced it")

// A Follower keeps a mirror at the newest version. Its node serves only followers, since they collect its garbage.
type Follower struct {
	Node   *node.Node
	Mirror *mirror.Mirror
	Ref    string // a live ticket, or /ipns/NAME
	Hook   Hook

	// Collector is shared by the followers of one node. Default: the follower is alone.
	Collector *Collector
	// Events is shared by the folders of a process. Default: the follower is alone.
	Events *watch.Queue
	Board  *Board
	Note   func(format string, args ...any)
	// Neighbours, unless nil, returns the other mirrors whose trash may be emptied when the disk is full.
	Neighbours func() []*mirror.Mirror
	// StartMeter may be nil.
	StartMeter func() download.Progress
	// OnUpdate gets the changes to the folder. whole is false unless they complete an update.
	OnUpdate func(v node.Version, done extract.Result, whole bool)
	// OnState gets the state between updates, if it has changed. problem is "" if the folder has v.
	OnState func(v node.Version, problem string)

	pace      pace
	events    *watch.Tree       // nil without Run
	newest    chan node.Version // holds the next version of Run
	announced atomic.Value      // the cid.Cid of that version; it is announced again whenever its source changes
	skipped   int               // updates in a row that have ended with errSuperseded
	replaced  int               // files with new content since the last collection
	unscanned bool              // a scan is due without an event: the last was cut short, or new folders need their watches
}

// Selection returns mirror.Options.Wants for .gitignore-style patterns.
func Selection(dir string, patterns []string) (func(path string, dir bool) bool, error) {
	ignoresCase := sync.OnceValue(func() bool { return naming.IgnoresCase(dir) })
	o := ignore.Options{Exclude: patterns, IgnoresCase: func(string) bool { return ignoresCase() }}
	if len(patterns) == 0 {
		return nil, nil
	}
	return o.Rooted(dir).Select(dir)
}

// Kept returns the folder that holds the user's edits, or "" if there are none.
func (f *Follower) Kept() string {
	kept := f.Mirror.Kept()
	if entries, _ := os.ReadDir(kept); len(entries) == 0 {
		return ""
	}
	return kept
}

// Once brings the folder to the newest version, and runs the hook if that is due.
func (f *Follower) Once(ctx context.Context) (node.Version, error) {
	v, err := f.Node.Newest(ctx, f.Ref)
	if err != nil {
		return v, err
	}
	if v.Source == node.SourcePublisher {
		defer adapter.Of(f.Node).TakeLeave(ctx, f.Ref)
	}

	for pass := 1; ; pass++ {
		err := f.sync(ctx, v, true)
		if !errors.Is(err, block.ErrNotFound) || pass == passesMax {
			return v, err
		}
		newer, _ := f.Node.Newest(ctx, f.Ref) // an in-place version vanishes with the next change
		if newer.Sequence <= v.Sequence {
			return v, err
		}
		v = newer
	}
}

// sync brings the folder to v, and runs the hook if that is due. Unless scans is set, it misses local changes to the
// paths that v does not change.
func (f *Follower) sync(ctx context.Context, v node.Version, scans bool) error {
	if v.Sequence < f.Mirror.Sequence() {
		return fmt.Errorf("follow %s: the folder has a newer version than any reachable peer; try again later", v.Cid)
	}

	if scans {
		done, err := f.scan(ctx)
		f.OnUpdate(v, done, false)
		if err != nil {
			return err
		}
	}

	// An update can succeed and yet leave the folder incomplete, if another program writes to it meanwhile.
	for pass := 0; !f.Mirror.Holds(v.Cid); pass++ {
		if pass == passesMax {
			return fmt.Errorf("follow %s: another program keeps changing the folder's files", v.Cid)
		}
		f.Board.showUpdating()
		f.unscanned = true
		f.Hook.expect(f.Mirror, v)
		done, err := f.applyWithRoom(ctx, v)
		f.OnUpdate(v, done, err == nil)
		if err != nil {
			return err
		}

		collector := cmp.Or(f.Collector, &Collector{Mark: f.Mirror.State("collected")})
		f.replaced += done.Replaced
		if collector.collect(ctx, f.Node, v.Cid, f.replaced) {
			f.replaced = 0
		}
	}

	f.Board.Update(func(s *Status) { s.Version, s.Sequence = v.Cid.String(), v.Sequence })
	if f.Mirror.IsPartial() {
		adapter.Of(f.Node).AppliedInPart(f.Ref, v)
	} else {
		adapter.Of(f.Node).Applied(f.Ref, v)
	}
	return f.Hook.run(ctx, f.Mirror, v)
}

// scan looks for local changes. In Run it skips folders without events, and a long scan is cut short by a new version.
func (f *Follower) scan(ctx context.Context) (extract.Result, error) {
	if f.events == nil {
		return f.Mirror.Scan(ctx, mirror.Scope{})
	}

	f.events.SetFiles(f.Mirror.Len())
	f.events.Begin(f.Mirror.Dir())
	f.unscanned = false

	began := time.Now()
	measured := f.pace.measure()
	done, err := f.Mirror.Scan(ctx, mirror.Scope{MayDiffer: f.events.Enter, Postpones: func(dir string) bool {
		if len(f.newest) > 0 && time.Since(began) > scanTimeMin {
			f.events.Revisit(dir)
			f.unscanned = true
		}
		return f.unscanned
	}})

	if !f.unscanned {
		measured()
	}
	f.Board.showPolling(f.events.Polling(), f.Note)
	return done, err
}

// applyWithRoom is apply, but empties trash and tries again if the disk is full. Each repeat leaves less trash, so the
// loop ends.
func (f *Follower) applyWithRoom(ctx context.Context, v node.Version) (extract.Result, error) {
	for {
		done, err := f.apply(ctx, v)
		var neighbours []*mirror.Mirror
		if f.Neighbours != nil {
			neighbours = f.Neighbours()
		}
		emptied, freed := f.Mirror.MakeRoom(err, neighbours...)
		done.Moved = append(done.Moved, emptied.Moved...)
		if !freed || extract.IsFailedSync(err) { // a repeat would hide that data may not be on the disk
			return done, err
		}
		f.OnUpdate(v, done, false)
	}
}

// apply has the mirror fetch and write v once. It returns errSuperseded if supervise has abandoned the download.
func (f *Follower) apply(ctx context.Context, v node.Version) (extract.Result, error) {
	show := func(*assemble.Job) {}
	if f.StartMeter != nil {
		meter := f.StartMeter()
		defer meter.End()
		show = func(job *assemble.Job) {
			p := job.Transfer()
			meter.Show(job.Progress())
			meter.Report(control.Progress{Received: p.Bytes + p.Arriving, Arriving: p.Arriving, Peers: p.Peers, Phase: p.Phase})
		}
	}

	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	done, err := f.Mirror.Apply(ctx, v.Sequence, func(o assemble.Options) (assemble.Node, error) {
		o.Follows = f.Ref
		job, err := adapter.Of(f.Node).AssembleOnto(ctx, unixfs.Path{Root: v.Cid}, o)
		if err != nil {
			return nil, err
		}
		running.Go(func() {
			defer job.Close()
			cancel(f.supervise(ctx, v, job, show))
		})
		return job, nil
	})
	if err != nil && errors.Is(context.Cause(ctx), errSuperseded) {
		return done, errSuperseded
	}
	return done, err
}

// supervise shows the progress of the job for v until ctx ends. It returns errSuperseded if no peer offers the missing blocks
// while a newer version waits. Its patience doubles each time, so that a slow network still completes a version.
func (f *Follower) supervise(ctx context.Context, v node.Version, job *assemble.Job, show func(*assemble.Job)) error {
	patience := backoff.Delay(stallTimeMin, retryPauseMax, f.skipped)
	moved := time.Now()
	var blocks int64
	for backoff.Sleep(ctx, meterPeriod) {
		show(job)
		now := job.Transfer()
		awaitsSender := now.Phase == string(redial.PeerAway) || now.Phase == string(redial.PeerSilent)
		isIdle := now.Wants == 0 && !awaitsSender
		if now.Blocks != blocks || isIdle || now.Phase == "fetching" {
			moved = time.Now()
		}
		blocks = now.Blocks

		isOutdated := len(f.newest) > 0 && f.announced.Load() != v.Cid
		if isOutdated && time.Since(moved) > patience {
			return errSuperseded
		}
	}
	show(job)
	return nil
}

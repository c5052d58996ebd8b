package live

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/block"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/download"
	"github.com/p2pnode/p2pnode/cmd/p2pnode/internal/scan/ignore"
	"github.com/p2pnode/p2pnode/internal/adapter"
	"github.com/p2pnode/p2pnode/internal/base/backoff"
	"github.com/p2pnode/p2pnode/internal/fsio/outfile"
	"github.com/p2pnode/p2pnode/internal/transfer/assemble"
	"github.com/p2pnode/p2pnode/internal/transfer/extract"
	"github.com/p2pnode/p2pnode/node"
	"github.com/p2pnode/p2pnode/unixfs"
)

const (
	// passesMax bounds the updates in a row that the user's own changes may leave incomplete.
	passesMax = 3
	// collectPeriod is the least time between two collections of old versions' nodes, each of which walks the tree.
	collectPeriod = time.Hour
	meterPeriod   = 100 * time.Millisecond
)

// A Follower keeps a mirror at the newest version. Its node serves no other purpose, since it collects the garbage.
type Follower struct {
	Node   *node.Node
	Mirror *extract.Mirror
	Ref    string // a live ticket, or /ipns/NAME
	Hook   Hook

	StartMeter func() download.Progress
	// OnUpdate gets the changes to the folder. whole is false unless they complete an update.
	OnUpdate func(v node.Version, done extract.Result, whole bool)
	// OnState gets the state between updates, if it has changed. problem is "" if the folder has v.
	OnState func(v node.Version, problem string)

	pace pace
}

// Selection returns extract.MirrorOptions.Wants for .gitignore-style patterns: a path is wanted if it or a folder
// above it matches.
func Selection(dir string, patterns []string) (func(path string, dir bool) bool, error) {
	top, err := ignore.Open(dir, ignore.Options{Exclude: patterns}.Rooted(dir))
	if err != nil || len(patterns) == 0 {
		return nil, err
	}
	return func(path string, dir bool) bool {
		rules, names := top, strings.Split(path, "/")
		for i, name := range names {
			if rules.Excludes(name, dir || i < len(names)-1) {
				return true
			}
			rules, _ = rules.Enter(name) // it reads no file
		}
		return false
	}, nil
}

// Once brings the folder to the newest version, and runs the hook if that is due.
func (f *Follower) Once(ctx context.Context) (node.Version, error) {
	v, err := f.Node.Newest(ctx, f.Ref)
	if err != nil {
		return v, err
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

// Run follows until ctx or the ticket ends, or the folder is gone. It finishes a running update, and then skips to the
// newest version. It outlasts other failures.
func (f *Follower) Run(ctx context.Context) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	newest := make(chan node.Version, 1)
	watching.Go(func() { cancel(f.watch(ctx, newest)) })
	var (
		v, shown node.Version
		problem  string
		failures int
		poll     <-chan time.Time // nil before the first version
	)
	for {
		scans := poll == nil || failures > 0
		select {
		case v = <-newest:
		case <-poll:
			scans = true
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		err, before := f.sync(ctx, v, scans), problem
		switch {
		case ctx.Err() != nil || errors.Is(err, extract.ErrMirrorGone):
			return cmp.Or(context.Cause(ctx), err)
		case err != nil:
			problem, poll = describe(err), time.After(backoff.Delay(pollPauseMin, retryPauseMax, failures))
			failures++
		case scans:
			problem, failures, poll = "", 0, time.After(f.pace.pause())
		}
		if v != shown || problem != before {
			shown = v
			f.OnState(v, problem)
		}
	}
}

// watch keeps the newest version in a channel with room for one.
func (f *Follower) watch(ctx context.Context, newest chan node.Version) error {
	for v, err := range f.Node.Follow(ctx, f.Ref) {
		if err != nil {
			return err
		}
		select {
		case <-newest:
		default:
		}
		newest <- v
	}
	return nil
}

// sync makes the folder hold v. Without a scan it misses local changes to the paths that v leaves as they were.
func (f *Follower) sync(ctx context.Context, v node.Version, scans bool) error {
	if v.Sequence < f.Mirror.Sequence() {
		return fmt.Errorf("follow %s: the folder has a newer version than any reachable peer; try again later", v.Cid)
	}
	if scans {
		began := cpuTime()
		done, err := f.Mirror.Scan(ctx)
		f.pace.note(began)
		f.OnUpdate(v, done, false)
		if err != nil {
			return err
		}
	}
	for pass := 0; !f.Mirror.Holds(v.Cid); pass++ {
		if pass == passesMax {
			return fmt.Errorf("follow %s: another program keeps changing the folder's files", v.Cid)
		}
		f.Hook.expect(f.Mirror, v)
		done, err := f.applyWithRoom(ctx, v)
		f.OnUpdate(v, done, err == nil)
		if err != nil {
			return err
		}
		f.collect(ctx, v)
	}
	return f.Hook.run(ctx, f.Mirror, v)
}

// applyWithRoom is apply, to which the trash gives way. Each repeat leaves less trash.
func (f *Follower) applyWithRoom(ctx context.Context, v node.Version) (extract.Result, error) {
	for {
		done, err := f.apply(ctx, v)
		emptied, freed := f.Mirror.MakeRoom(err)
		done.Moved = append(done.Moved, emptied.Moved...)
		if !freed {
			return done, err
		}
		f.OnUpdate(v, done, false)
	}
}

func (f *Follower) apply(ctx context.Context, v node.Version) (extract.Result, error) {
	meter := f.StartMeter()
	defer meter.End()
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	return f.Mirror.Apply(ctx, v.Sequence, func(o assemble.Options) (assemble.Node, error) {
		job, err := adapter.Of(f.Node).AssembleOnto(ctx, unixfs.Path{Root: v.Cid}, o)
		if err != nil {
			return nil, err
		}
		running.Go(func() {
			defer job.Close()
			for more := true; more; meter.Show(job.Progress()) {
				more = backoff.Sleep(ctx, meterPeriod)
			}
		})
		return job, nil
	})
}

// collect removes the nodes and references of older versions, if that is due. A failure only costs space.
func (f *Follower) collect(ctx context.Context, v node.Version) {
	mark := f.Mirror.State("collected")
	info, err := os.Lstat(mark)
	if err == nil && time.Since(info.ModTime()).Abs() < collectPeriod {
		return
	}
	if err == nil {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		defer f.Node.Session(ctx).Hold(v.Cid)()
		_, _ = f.Node.GC(ctx, node.GCOptions{})
	}
	_ = outfile.Write(mark, nil, outfile.Options{Mode: 0o600})
}

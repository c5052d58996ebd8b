package outfile

import (
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// fsyncsMax is how many files are synced singly at a time, each on a thread. A journal joins concurrent fsyncs
	// into one commit.
	fsyncsMax = 64
	// singlesFirst files are synced singly, so that a small download never waits for the data of other programs.
	singlesFirst = 128
	// After slowRoundsMax rounds longer than slowRound, files are synced singly again: another program keeps writing.
	slowRound     = 2 * time.Second
	slowRoundsMax = 2
)

// A Group makes many small files durable by syncing their whole file system, where that is known to be as safe as
// fsync. One round serves all files that were waiting when it began. It is safe for concurrent use.
type Group struct {
	fsyncs     chan struct{}
	calls      atomic.Int64
	slowRounds atomic.Int64
	// syncVolume is syncFileSystem outside tests.
	syncVolume func(*os.File) error

	running sync.Mutex // held during a round
	mu      sync.Mutex // guards the following field
	next    *round     // not begun yet
}

type round struct {
	device uint64
	done   chan struct{}
	err    error
}

// NewGroup returns a Group. It holds nothing that must be closed.
func NewGroup() *Group {
	return &Group{fsyncs: make(chan struct{}, fsyncsMax), syncVolume: syncFileSystem}
}

// Sync has the effect of f.Sync, which it calls if g is nil. f is a file or a folder.
func (g *Group) Sync(f *os.File) error {
	if g == nil {
		return f.Sync()
	}
	if g.calls.Add(1) > singlesFirst && g.slowRounds.Load() < slowRoundsMax && g.syncWithOthers(f) {
		return writebackError(f)
	}
	g.fsyncs <- struct{}{}
	defer func() { <-g.fsyncs }()
	return f.Sync()
}

// syncWithOthers reports whether a round that began after the call has succeeded on the file system of f. A failure
// may concern any file there, so each member then finds out by itself.
func (g *Group) syncWithOthers(f *os.File) bool {
	device, ok := syncableDevice(f)
	if !ok {
		return false
	}
	g.mu.Lock()
	r, leads := g.next, g.next == nil
	if leads {
		r = &round{device: device, done: make(chan struct{})}
		g.next = r
	}
	g.mu.Unlock()
	if leads {
		g.lead(r, f)
	}
	if r.device != device {
		return false
	}
	<-r.done
	return r.err == nil
}

// lead runs r after the current round.
func (g *Group) lead(r *round, f *os.File) {
	g.running.Lock()
	defer g.running.Unlock()
	g.mu.Lock()
	g.next = nil
	g.mu.Unlock()
	began := time.Now()
	r.err = g.syncVolume(f)
	if time.Since(began) > slowRound {
		g.slowRounds.Add(1)
	}
	close(r.done)
}

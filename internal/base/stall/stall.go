// Package stall notices writes that do not return.
//
// A disk that hangs reports no error, and the kernel cannot be asked to give up a write. A [Watch] therefore only
// reports: it logs the write, and has an error for as long as the write lasts.
package stall

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"
)

// Limit is the time after which a write counts as stalled. A busy disk syncs within seconds, and Linux gives a
// command to a drive this long before it resets the drive.
const Limit = 30 * time.Second

// ErrStalled means that a write has lasted longer than Limit.
var ErrStalled = errors.New("the disk does not respond")

// Watch times writes. Its methods are safe for concurrent use, and those of a nil Watch time nothing.
type Watch struct {
	log *slog.Logger

	mu      sync.Mutex // guards stalled, and the state of each write
	stalled []*write   // oldest first
}

type write struct {
	path  string
	began time.Time
	ended bool
}

// New returns a watch that logs the beginning and the end of each stall.
func New(log *slog.Logger) *Watch { return &Watch{log: log} }

// Begin times a write to path until end is called.
func (w *Watch) Begin(path string) (end func()) {
	if w == nil {
		return func() {}
	}
	op := &write{path: path, began: time.Now()}
	timer := time.AfterFunc(Limit, func() { w.report(op) })
	return func() {
		if !timer.Stop() {
			w.retract(op)
		}
	}
}

func (w *Watch) report(op *write) {
	w.mu.Lock()
	if !op.ended {
		w.stalled = append(w.stalled, op)
	}
	w.mu.Unlock()

	w.log.Error("a write is stalled; check the disk and its mount", "path", op.path, "for", Limit)
}

func (w *Watch) retract(op *write) {
	w.mu.Lock()
	op.ended = true
	w.stalled = slices.DeleteFunc(w.stalled, func(other *write) bool { return other == op })
	w.mu.Unlock()

	w.log.Warn("the stalled write has returned", "path", op.path, "after", time.Since(op.began).Round(time.Second))
}

// Err returns ErrStalled with the oldest stalled write, or nil. It never touches the disk.
func (w *Watch) Err() error {
	if w == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.stalled) == 0 {
		return nil
	}
	oldest := w.stalled[0]
	return fmt.Errorf("%w: a write to %s has lasted %s", ErrStalled, oldest.path, time.Since(oldest.began).Round(time.Second))
}

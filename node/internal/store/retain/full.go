package retain

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/blockstore/disk"
	"github.com/p2pnode/p2pnode/internal/content/dag"
)

const (
	// roomTriesMax limits how often a write retries after other writers have taken the space that was freed for it.
	// It is high enough for dozens of concurrent writers, and a write fails at once when no space can be freed.
	roomTriesMax = 100
	// pinTriesMax is how often a pin fetches blocks that found no room, and pinRoom how many bytes it
	// asks for in between: one batch of the exchange.
	pinTriesMax = 5
	pinRoom     = 8 << 20
	// roomPauseFactor limits the time that cache writes spend on futile searches for room: after
	// one, they start no other for this many times its duration.
	roomPauseFactor = 10
)

// errNoRoom means that every block on the disk is pinned or in use.
var errNoRoom = errors.New("all remaining blocks are pinned or in use")

// ErrPartialRoots comes with the error of a full storage, part of which unfinished downloads take.
var ErrPartialRoots = errors.New("unfinished downloads take part of the space")

// evictor is the state of the goroutine that answers requests for space and trims the cache.
type evictor struct {
	*Collector
	loggedFull   bool      // a full disk has been logged
	notBefore    time.Time // of the next search for room
	lastMeasured int64     // bytes that were stored when the cache was measured last
}

// purpose is the reason for a write. It decides how hard the collector tries to free space for it.
type purpose int

const (
	toCache purpose = iota // a read goes on without the write, so it should not wait
	toKeep                 // an add or a pin fails without it
)

// A roomRequest comes from a writer that waits for free space.
type roomRequest struct {
	need int64 // bytes
	why  purpose
	done chan error
}

// Start repeats the removal of spared blocks until stop is called. On a disk it also bounds the cache, and makes room
// whenever the storage is full: blocks that no root reaches must not keep out those that are being added or pinned.
// It needs a writable store, and must be called before that is used.
func (k *Collector) Start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { k.removeSpared(ctx) })
	if k.disk != nil {
		running.Go(func() { (&evictor{Collector: k}).run(ctx) })
		k.store.room = k.room
	}
	return func() { cancel(); running.Wait() }
}

// room returns nil when there may be room for so many bytes. None can be made during a backup, so a
// write toKeep waits for its end.
func (k *Collector) room(ctx context.Context, need int64, why purpose) error {
	err := k.requestRoom(ctx, need, why)
	if why == toCache || !errors.Is(err, disk.ErrFrozen) {
		return err
	}
	if thawed := k.disk.Frozen(); thawed != nil {
		select {
		case <-thawed:
		case <-k.ended:
			return disk.ErrClosed
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// WithRoom calls fetch, and again if room can be made for blocks that it could not store. The
// exchange writes toCache, because it does not know which blocks are about to be pinned.
func (k *Collector) WithRoom(ctx context.Context, fetch func() error) error {
	for try := 1; ; try++ {
		err := fetch()
		if !errors.Is(err, disk.ErrFull) || k.store.room == nil || try == pinTriesMax {
			return err
		}
		if none := k.store.room(ctx, pinRoom, toKeep); errors.Is(none, ErrPartialRoots) && !errors.Is(err, ErrPartialRoots) {
			return fmt.Errorf("%w (%w)", err, ErrPartialRoots)
		} else if none != nil {
			return err
		}
	}
}

func (k *Collector) requestRoom(ctx context.Context, need int64, why purpose) error {
	a := roomRequest{need: need, why: why, done: make(chan error, 1)}
	select {
	case k.roomRequests <- a:
	case <-k.ended:
		return disk.ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-a.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (k *evictor) run(ctx context.Context) {
	defer close(k.ended)
	ticker := time.NewTicker(trimInterval)
	defer ticker.Stop()
	for {
		select {
		case a := <-k.roomRequests:
			a.done <- k.makeRoom(ctx, a.need, a.why)
		case <-ticker.C:
			if err := k.trim(ctx); err != nil && !errors.Is(err, errNoRoom) && !errors.Is(err, disk.ErrFrozen) {
				k.log.Warn("cannot shrink the cache", "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

// makeRoom evicts cached blocks if the store lacks room for need more bytes. After a failed search, writes that only
// fill the cache are refused for a while, so that a full disk does not cause a search for each.
func (k *evictor) makeRoom(ctx context.Context, need int64, why purpose) error {
	want := k.disk.Shortage(need)
	if want == 0 {
		return nil // an earlier request has freed the space
	}
	began := time.Now()
	if why == toCache && began.Before(k.notBefore) {
		return errNoRoom
	}
	freed, err := k.evict(ctx, forRoom, func(*dag.Set) (int64, error) { return want, nil })
	if errors.Is(err, disk.ErrFrozen) {
		return err
	}
	k.notBefore = time.Time{}
	if err == nil && freed == 0 {
		err = k.explainNoRoom(ctx)
	}
	if err != nil {
		k.notBefore = time.Now().Add(roomPauseFactor * time.Since(began))
	}
	k.logFull(want, freed, err)
	return err
}

// explainNoRoom returns errNoRoom, with ErrPartialRoots if there is one that no running call fetches.
func (k *Collector) explainNoRoom(ctx context.Context) error {
	roots, _ := k.Roots(ctx) // errNoRoom is right without them, too
	if slices.ContainsFunc(roots, func(r Root) bool { return r.Partial && !r.OnDemand && !k.store.holds(r.Cid) }) {
		return fmt.Errorf("%w; %w", errNoRoom, ErrPartialRoots)
	}
	return errNoRoom
}

// logFull logs that the storage is full, and after the first time only at level debug. Reaching a configured
// limit is normal, so it is no warning.
func (k *evictor) logFull(want, freed int64, err error) {
	level, what := slog.LevelWarn, "disk is full"
	if k.disk.Stats().SizeMax > 0 {
		level, what = slog.LevelInfo, "storage limit is reached"
	}
	if k.loggedFull {
		level = slog.LevelDebug
	}
	k.loggedFull = true
	if err != nil {
		k.log.Log(context.Background(), level, what+", and no space can be freed", "bytes_wanted", want, "err", err)
		return
	}
	k.log.Log(context.Background(), level, what+": evicting least recently used unpinned blocks, now and whenever space runs out", "bytes_freed", freed)
}

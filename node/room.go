package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/p2pnode/p2pnode/blockstore/disk"
)

const (
	// roomTriesMax is how often a write asks for room that others then take. It is high enough
	// for dozens of concurrent writers: a write ends at once when no room can be made.
	roomTriesMax = 100
	// pinTriesMax is how often a pin fetches blocks that found no room, and pinRoom how many bytes it
	// asks for in between: one batch of the exchange.
	pinTriesMax = 5
	pinRoom     = 8 << 20
	// roomPauseFactor limits the time that cache writes spend on futile searches for room: after
	// one, they start no other for this many times its duration.
	roomPauseFactor = 10
)

// errNoRoom means that all that is on the disk is pinned, or in use.
var errNoRoom = errors.New("nothing can go that is not pinned or in use")

// keeper makes room where the storage is full: what nobody has pinned is a cache, and must not
// keep out what somebody pins or adds. One goroutine does that for all writers, and keeps the
// cache from growing without end.
type keeper struct {
	node  *Node
	asks  chan ask
	ended chan struct{} // closed when nobody answers any more

	// The following belong to the goroutine.
	told      bool      // the log knows
	notBefore time.Time // of the next search
	looked    int64     // bytes that were stored when the cache was measured last
}

// purpose is why blocks are written. It decides how hard the keeper tries.
type purpose int

const (
	toCache purpose = iota // a read goes on without the write, so it should not wait
	toKeep                 // an add or a pin fails without it
)

// ask is a writer who waits for room.
type ask struct {
	need int64 // bytes
	why  purpose
	done chan error
}

// keepRoom starts a keeper, which lives until the node is closed.
func (n *Node) keepRoom() {
	k := &keeper{node: n, asks: make(chan ask), ended: make(chan struct{})}
	ctx, cancel := context.WithCancel(context.Background())
	go k.run(ctx)
	n.store.room = k.room
	n.closers = append(n.closers, func() error {
		cancel()
		<-k.ended
		return nil
	})
}

// room returns nil when there may be room for so many bytes. None can be made during a backup, so a
// write toKeep waits for its end.
func (k *keeper) room(ctx context.Context, need int64, why purpose) error {
	err := k.ask(ctx, need, why)
	if why == toCache || !errors.Is(err, disk.ErrFrozen) {
		return err
	}
	if thawed := k.node.disk.Frozen(); thawed != nil {
		select {
		case <-thawed:
		case <-k.ended:
			return disk.ErrClosed
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// withRoom calls fetch, and again if room can be made for blocks that it could not store. The
// exchange writes toCache, because it does not know which blocks are about to be pinned.
func (n *Node) withRoom(ctx context.Context, fetch func() error) error {
	for try := 1; ; try++ {
		err := fetch()
		if !errors.Is(err, disk.ErrFull) || n.store.room == nil || try == pinTriesMax || n.store.room(ctx, pinRoom, toKeep) != nil {
			return err
		}
	}
}

func (k *keeper) ask(ctx context.Context, need int64, why purpose) error {
	a := ask{need: need, why: why, done: make(chan error, 1)}
	select {
	case k.asks <- a:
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

func (k *keeper) run(ctx context.Context) {
	defer close(k.ended)
	look := time.NewTicker(cacheLookPause)
	defer look.Stop()
	for {
		select {
		case a := <-k.asks:
			a.done <- k.serve(ctx, a.need, a.why)
		case <-look.C:
			if err := k.trim(ctx); err != nil && !errors.Is(err, errNoRoom) && !errors.Is(err, disk.ErrFrozen) {
				k.node.log.Warn("the cache could not be made smaller", "err", err)
			}
		case <-ctx.Done():
			return
		}
	}
}

func (k *keeper) serve(ctx context.Context, need int64, why purpose) error {
	want := k.node.disk.Shortage(need)
	if want == 0 {
		return nil // somebody else's ask has made it
	}
	began := time.Now()
	if why == toCache && began.Before(k.notBefore) {
		return errNoRoom
	}
	freed, err := k.node.evict(ctx, func(marks) (int64, error) { return want, nil })
	if errors.Is(err, disk.ErrFrozen) {
		return err
	}
	k.notBefore = time.Time{}
	if err == nil && freed == 0 {
		err = errNoRoom
	}
	if err != nil {
		k.notBefore = time.Now().Add(roomPauseFactor * time.Since(began))
	}
	k.tell(want, freed, err)
	return err
}

// tell says once what happens from now on. To be full is usual for who has set a limit.
func (k *keeper) tell(want, freed int64, err error) {
	level, what := slog.LevelWarn, "disk is full"
	if k.node.disk.Stats().SizeMax > 0 {
		level, what = slog.LevelInfo, "storage limit is reached"
	}
	if k.told {
		level = slog.LevelDebug
	}
	k.told = true
	if err != nil {
		k.node.log.Log(context.Background(), level, what+", and no room can be made", "bytes_wanted", want, "err", err)
		return
	}
	k.node.log.Log(context.Background(), level, what+": what is not pinned and was not used for longest goes, now and whenever it is full", "bytes_freed", freed)
}

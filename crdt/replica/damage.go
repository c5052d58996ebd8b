package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/callback"
)

// A panic in what a document is made of (package crdt, and those below) is a fault of this program, or of the
// memory. It concerns that document alone: whatever calls the document's code does so by guard or callback.Recover,
// which make an error of it. What is on disk is the truth, and the state is computed again from it, without
// the snapshot, which may be what is wrong.
//
// That is done by itself, but not for ever: see crashesMax. After that the document is damaged, until Rebuild
// is called or the process starts anew. Where a message of a peer made it crash, no more messages of that
// peer about the document are looked at; and after so many peers, those of none.
const (
	// crashesMax is after how many crashes, none of them crashesTime after the one before, a document
	// is damaged; and how many peers may have made it crash before it hears none any more.
	crashesMax  = 3
	crashesTime = time.Hour
)

// DamagedError means that some operations fail on a document. Other documents and the commits
// on disk are unaffected. It matches [ErrDamaged].
type DamagedError struct {
	Doc   commit.ID
	Name  string // local name, or ""
	Cause error
	// Remedy tells the user how to recover.
	Remedy string
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("document %s is damaged: %v: %s", e.displayName(), e.Cause, e.Remedy)
}

func (e *DamagedError) displayName() string {
	if e.Name != "" {
		return e.Name
	}
	return e.Doc.String()
}

func (e *DamagedError) Unwrap() []error { return []error{ErrDamaged, e.Cause} }

// health is what has gone wrong with a document since it was opened, or rebuilt.
type health struct {
	mu      sync.Mutex
	crashes int           // of late
	last    time.Time     // when
	suspect bool          // the snapshot on disk may be why
	damage  *DamagedError // why it cannot be used, or nil
	partial *DamagedError // why something cannot be done with it, or nil
	ignored []peer.ID     // peers whose messages made it crash
}

// errPeerIgnored means a message that is not looked at.
var errPeerIgnored = errors.New("ignoring this peer's commits: data from it or from other peers made the document panic")

// acceptsFrom reports whether messages of a peer are looked at.
func (h *health) acceptsFrom(p peer.ID) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ignored) < crashesMax && !slices.Contains(h.ignored, p)
}

// broken is why the document cannot be used, or nil.
func (h *health) broken() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.damage == nil {
		return nil
	}
	return h.damage
}

// takeSuspect tells, once, whether the snapshot on disk may be why the document crashed.
func (h *health) takeSuspect() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	was := h.suspect
	h.suspect = false
	return was
}

// reset forgets what has gone wrong, except that the snapshot may be why.
func (h *health) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.crashes, h.suspect, h.damage, h.partial, h.ignored = 0, true, nil, nil, nil
}

// Damage returns a *[DamagedError] if some or all operations on the document fail, and
// otherwise nil.
func (d *Doc) Damage() error {
	h := &d.health
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.damage != nil:
		return h.damage
	case h.partial != nil:
		return h.partial
	}
	return nil
}

// Rebuild clears any damage, recomputes the document from its commits on disk, and accepts
// commits from all peers again.
func (d *Doc) Rebuild(ctx context.Context) error {
	if err := d.takeTurn(ctx); err != nil {
		return fmt.Errorf("rebuild document %s: %w", d.id, err)
	}
	defer d.turn.Unlock()
	ctx = context.WithoutCancel(ctx)
	if d.hasPendingEdits() {
		_, _ = d.writeInTurn(ctx, flush) // whoever made the edits is told
	}
	d.health.reset()
	d.mu.Lock()
	d.drop(ErrDamaged)
	d.mu.Unlock()
	if _, err := d.load(ctx); err != nil {
		return fmt.Errorf("rebuild document %s: %w", d.id, err)
	}
	d.syncer.AnnounceSoon()
	return nil
}

// hasPendingEdits reports whether there are edits that are not on disk.
func (d *Doc) hasPendingEdits() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state != nil && d.state.group != nil
}

// blamedPeerKey is the key of the peer on whose behalf something is done, "" for an archive. It is to blame if that
// panics, and not the state in memory.
type blamedPeerKey struct{}

// guardPeer calls f for a message of a peer. If that panics, here or anywhere below, it is the last one.
func (d *Doc) guardPeer(ctx context.Context, from peer.ID, f func(context.Context) error) error {
	if !d.health.acceptsFrom(from) {
		return errPeerIgnored
	}
	ctx = context.WithValue(ctx, blamedPeerKey{}, from)
	c, err := callback.Recover(func() error { return f(ctx) })
	if c != nil {
		return d.recordPanic(ctx, onlyTry, c)
	}
	return err
}

// attempt is the first or the second one to do something with a document, or the only one. That the first one
// panics may be because of the state in memory, which is computed again for the second.
type attempt int

const (
	firstTry attempt = iota
	secondTry
	onlyTry
)

// guard calls f, which uses the state in memory. If it panics, the state is forgotten, and that is told by an
// error. mu is held.
func (d *Doc) guard(ctx context.Context, s *state, n attempt, f func() error) (crashed bool, err error) {
	if d.editor.Lends(s) {
		return false, f() // the caller is the function of an Update, which has the guard
	}
	c, err := callback.Recover(f)
	if c == nil {
		return false, err
	}
	err = d.recordPanic(ctx, n, c)
	if d.state == s {
		d.drop(err)
	}
	return true, err
}

// recordPanic notes a panic of the document's code, and returns the error that says so.
func (d *Doc) recordPanic(ctx context.Context, n attempt, c *callback.Panic) *DamagedError {
	h := &d.health
	h.mu.Lock()
	defer h.mu.Unlock()
	e := &DamagedError{Doc: d.id, Name: d.name, Cause: c, Remedy: "it will be rebuilt from its commits: try again"}
	h.suspect = true
	from, ok := ctx.Value(blamedPeerKey{}).(peer.ID)
	switch {
	case ok && n == firstTry:
	case ok && from == "":
		e.Remedy = archiveRemedy
	case ok:
		if !slices.Contains(h.ignored, from) {
			h.ignored = append(h.ignored, from)
		}
		e.Remedy = fmt.Sprintf("commits from peer %s are now ignored; try a newer p2pnode, or %s", from, d.rebuildAdvice())
		if len(h.ignored) >= crashesMax {
			e.Remedy = "commits from all peers are now ignored; try a newer p2pnode, or " + d.rebuildAdvice()
		}
		h.partial = e
	case n == secondTry:
		e.Remedy = "the operation fails every time; try a newer p2pnode"
	default:
		now := time.Now()
		if now.Sub(h.last) > crashesTime {
			h.crashes = 0
		}
		h.last = now
		h.crashes++
		if h.crashes >= crashesMax {
			e.Remedy = d.rebuildAdvice()
			h.damage = e
		}
	}
	d.replica.log.Error("document crashed", "doc", d.id, "name", d.name, "err", e, "stack", c.Stack())
	return e
}

// recordCopyPanic notes a panic that concerns a copy of the document alone.
func (d *Doc) recordCopyPanic(c *callback.Panic) error {
	h := &d.health
	h.mu.Lock()
	defer h.mu.Unlock()
	e := &DamagedError{Doc: d.id, Name: d.name, Cause: c, Remedy: "only this read fails; try a newer p2pnode, or " + d.rebuildAdvice()}
	if h.partial == nil { // else it was said
		d.replica.log.Error("document crashed", "doc", d.id, "name", d.name, "err", e, "stack", c.Stack())
	}
	h.partial = e
	return e
}

// markDamaged notes that the document cannot be computed from what is on disk, until somebody asks for it again.
func (d *Doc) markDamaged(cause error) error {
	h := &d.health
	h.mu.Lock()
	defer h.mu.Unlock()
	e := &DamagedError{Doc: d.id, Name: d.name, Cause: cause, Remedy: d.rebuildAdvice() + "; if that fails, try a newer p2pnode; other members still have their copies"}
	h.damage = e
	var c *callback.Panic
	errors.As(cause, &c)
	d.replica.log.Error("document cannot be rebuilt from its commits", "doc", d.id, "name", d.name, "err", e, "stack", c.Stack())
	return e
}

// rebuildAdvice is how to have the document rebuilt.
func (d *Doc) rebuildAdvice() string {
	e := DamagedError{Doc: d.id, Name: d.name}
	return fmt.Sprintf("run p2pnode doc rebuild %s (Doc.Rebuild in Go) to recompute it from its commits", e.displayName())
}

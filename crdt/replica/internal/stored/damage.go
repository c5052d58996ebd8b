package stored

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/internal/store"
	"github.com/p2pnode/p2pnode/crdt/replica/internal/callback"
)

// Damage says why operations on a document fail: see replica.DamagedError.
type Damage struct {
	Doc    commit.ID
	Name   string
	Cause  error
	Remedy string
}

// A panic in package crdt, or in one below it, means a bug or faulty memory. It must affect only that document, so
// every call into those packages goes through guard or callback.Recover, which turn the panic into an error. The log on
// disk is authoritative: the state is then rebuilt from it, without the snapshot, which may be the cause.
//
// The rebuild is automatic, but only up to crashesMax times. After that the document counts as damaged, until Rebuild
// is called or the process restarts. If a peer's message caused the panic, that peer's later messages about the
// document are ignored. Once crashesMax peers have caused one, the messages of all peers are.
const (
	// crashesMax is the number of panics, each within crashesTime of the one before, after which a document is damaged.
	// It is also the number of peers that may cause a panic before all peers are ignored.
	crashesMax  = 3
	crashesTime = time.Hour
)

// health records a document's failures since it was opened or rebuilt.
type health struct {
	doc *Doc

	mu      sync.Mutex
	crashes int       // recent panics: see crashesMax
	last    time.Time // the time of the latest one
	suspect bool      // the snapshot on disk may be the cause
	damage  *Damage   // set if all operations fail
	partial *Damage   // set if some operations fail
	ignored []peer.ID // peers whose messages have caused a panic
}

// errPeerIgnored refuses the message of a peer that health.acceptsFrom does not accept.
var errPeerIgnored = errors.New("ignoring this peer's commits: data from it or from other peers made the document panic")

// acceptsFrom reports whether a peer's messages are still processed.
func (h *health) acceptsFrom(p peer.ID) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.ignored) < crashesMax && !slices.Contains(h.ignored, p)
}

// broken returns the error of a document that cannot be used at all, or nil.
func (h *health) broken() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.damage == nil {
		return nil
	}
	return h.doc.set.Damaged(h.damage)
}

// takeSuspect reports whether the snapshot on disk may have caused a panic, and clears that flag.
func (h *health) takeSuspect() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	was := h.suspect
	h.suspect = false
	return was
}

// reset clears all failures, and marks the snapshot as suspect, so that the next load replays the log.
func (h *health) reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.crashes, h.suspect, h.damage, h.partial, h.ignored = 0, true, nil, nil, nil
}

// Damage returns a *replica.DamagedError if some or all operations on the document fail, and otherwise nil.
func (d *Doc) Damage() error {
	h := &d.health
	h.mu.Lock()
	defer h.mu.Unlock()
	switch {
	case h.damage != nil:
		return h.doc.set.Damaged(h.damage)
	case h.partial != nil:
		return h.doc.set.Damaged(h.partial)
	}
	return nil
}

// Rebuild clears any damage, recomputes the document from its commits on disk, and accepts commits from all peers again.
func (d *Doc) Rebuild(ctx context.Context) error {
	if err := d.takeTurn(ctx); err != nil {
		return fmt.Errorf("rebuild document %s: %w", d.id, err)
	}
	defer d.turn.Unlock()
	ctx = context.WithoutCancel(ctx)
	if d.hasPendingEdits() {
		_, _ = d.writeInTurn(ctx, Flush) // the editors get any error
	}
	d.health.reset()
	d.mu.Lock()
	d.drop(store.ErrDamaged)
	d.mu.Unlock()
	if _, err := d.load(ctx); err != nil {
		return fmt.Errorf("rebuild document %s: %w", d.id, err)
	}
	return nil
}

// hasPendingEdits reports whether there are edits that are not on disk.
func (d *Doc) hasPendingEdits() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.state != nil && d.state.group != nil
}

// blamedPeerKey is the context key of the peer whose data is being processed, or "" for an archive. A panic is then
// blamed on that data, not on the state in memory.
type blamedPeerKey struct{}

// BlameArchive returns a context in which a panic is blamed on the archive that is being read.
func BlameArchive(ctx context.Context) context.Context {
	return context.WithValue(ctx, blamedPeerKey{}, peer.ID(""))
}

// GuardPeer calls f, which handles a peer's message. If that panics, here or in a nested guard, the peer's later
// messages are refused.
func (d *Doc) GuardPeer(ctx context.Context, from peer.ID, f func(context.Context) error) error {
	if !d.health.acceptsFrom(from) {
		return errPeerIgnored
	}
	ctx = context.WithValue(ctx, blamedPeerKey{}, from)
	c, err := callback.Recover(func() error { return f(ctx) })
	if c != nil {
		return d.health.recordPanic(ctx, onlyTry, c)
	}
	return err
}

// attempt numbers the tries of an operation. A panic in the first may come from a corrupt state in memory, so the state
// is rebuilt for the second. onlyTry marks an operation that is not repeated.
type attempt int

const (
	firstTry attempt = iota
	secondTry
	onlyTry
)

// guard calls f, which uses the state in memory. If f panics, guard drops the state and returns the panic as an error.
// mu is held.
func (d *Doc) guard(ctx context.Context, s *State, n attempt, f func() error) (crashed bool, err error) {
	if d.editor.Lends(s) {
		return false, f() // the caller is an Update function, which runs inside a guard already
	}
	c, err := callback.Recover(f)
	if c == nil {
		return false, err
	}
	err = d.health.recordPanic(ctx, n, c)
	if d.state == s {
		d.drop(err)
	}
	return true, err
}

// recordPanic logs a panic of the document's code, counts it against the peer or the document, and returns it as an
// error with a remedy.
func (h *health) recordPanic(ctx context.Context, n attempt, c *callback.Panic) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	e := &Damage{Doc: h.doc.id, Name: h.doc.name, Cause: c, Remedy: "it will be rebuilt from its commits: try again"}
	h.suspect = true

	// The cause decides the remedy. A peer is not blamed for a first try, since the state in memory may be at fault.
	from, ok := ctx.Value(blamedPeerKey{}).(peer.ID)
	switch {
	case ok && n == firstTry:
	case ok && from == "":
		// The data came from an archive.
		e.Remedy = ArchiveRemedy
	case ok:
		// The peer's data is to blame.
		if !slices.Contains(h.ignored, from) {
			h.ignored = append(h.ignored, from)
		}
		e.Remedy = fmt.Sprintf("commits from peer %s are now ignored; try a newer p2pnode, or %s", from, h.rebuildAdvice())
		if len(h.ignored) >= crashesMax {
			e.Remedy = "commits from all peers are now ignored; try a newer p2pnode, or " + h.rebuildAdvice()
		}
		h.partial = e
	case n == secondTry:
		// It has failed on a rebuilt state too, so the operation is to blame.
		e.Remedy = "the operation fails every time; try a newer p2pnode"
	default:
		// The document is to blame, and counts as damaged after several panics in quick succession.
		now := time.Now()
		if now.Sub(h.last) > crashesTime {
			h.crashes = 0
		}
		h.last = now
		h.crashes++
		if h.crashes >= crashesMax {
			e.Remedy = h.rebuildAdvice()
			h.damage = e
		}
	}

	h.doc.set.Log.Error("document crashed", "doc", h.doc.id, "name", h.doc.name, "err", h.doc.set.Damaged(e), "stack", c.Stack())
	return h.doc.set.Damaged(e)
}

// recordCopyPanic records a panic in a copy of the document, which leaves the document's own state intact.
func (h *health) recordCopyPanic(c *callback.Panic) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	e := &Damage{Doc: h.doc.id, Name: h.doc.name, Cause: c, Remedy: "only this read fails; try a newer p2pnode, or " + h.rebuildAdvice()}
	if h.partial == nil { // log only the first one
		h.doc.set.Log.Error("document crashed", "doc", h.doc.id, "name", h.doc.name, "err", h.doc.set.Damaged(e), "stack", c.Stack())
	}
	h.partial = e
	return h.doc.set.Damaged(e)
}

// markDamaged records that the document cannot be loaded from disk. Later calls fail at once, until Rebuild.
func (h *health) markDamaged(cause error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	e := &Damage{Doc: h.doc.id, Name: h.doc.name, Cause: cause, Remedy: h.rebuildAdvice() + "; if that fails, try a newer p2pnode; other members still have their copies"}
	h.damage = e
	var c *callback.Panic
	errors.As(cause, &c)
	h.doc.set.Log.Error("document cannot be rebuilt from its commits", "doc", h.doc.id, "name", h.doc.name, "err", h.doc.set.Damaged(e), "stack", c.Stack())
	return h.doc.set.Damaged(e)
}

// rebuildAdvice returns the remedy that tells the user to rebuild the document.
func (h *health) rebuildAdvice() string {
	return fmt.Sprintf("run p2pnode doc rebuild %s (Doc.Rebuild in Go) to recompute it from its commits", cmp.Or(h.doc.name, h.doc.id.String()))
}

// ArchiveRemedy is the advice for an archive that causes a panic.
const ArchiveRemedy = "nothing was imported; try a newer p2pnode"

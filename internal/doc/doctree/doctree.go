// Package doctree keeps the latest versions of a stored document as immutable trees of values. Package crdt/app and the
// control API read, edit and follow documents through it.
//
// Invariant: a version names exactly one content, so an edit or a change can refer to it.
package doctree

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
	"github.com/p2pnode/p2pnode/crdt/replica"
	"github.com/p2pnode/p2pnode/internal/base/notify"
	"github.com/p2pnode/p2pnode/internal/doc/docvalue"
)

// ErrVersion means that a version is malformed, has not arrived here, or can no longer be read or edited.
var ErrVersion = errors.New("the version is not available; read the document again")

// The limits of the versions in memory. An older one is computed from the history, which takes as long as loading the
// document without a snapshot.
const (
	statesMax     = 1024
	statesSizeMax = 16 << 20 // bytes that they do not share with the latest, approximately
	deltaSize     = 1 << 10  // about what one delta costs in nodes that are copied
)

// State is a document at one version.
type State struct {
	Version string
	Root    *docvalue.Node
	// Authors, Local and Origin describe the step that led here: see [replica.Step].
	Authors []commit.Author
	Local   bool
	Origin  string

	heads []commit.ID
	size  int // of the step, in bytes
}

// after returns the state that follows a step.
func (s State) after(step replica.Step) State {
	next := State{Version: format(step.Version, step.Locked), Authors: step.Authors, Local: step.Local, Origin: step.Origin, heads: step.Version}
	if step.Whole {
		s.Root = nil
	}
	next.Root = docvalue.Apply(s.Root, step.Deltas)

	// Estimate the memory that the previous state does not share with this one.
	for _, d := range step.Deltas {
		next.size += deltaSize + sizeOf(d.Old)
		for _, splice := range d.Splices {
			next.size += len(splice.Old) + len(splice.New) + sizeOf(splice.OldValues)
		}
		if d.Kind == commit.List || d.Kind == commit.Set {
			next.size += valueSize * s.Root.Before(d).Len() // the array is copied
		}
	}
	return next
}

// valueSize is the size of an interface value in bytes.
const valueSize = 16

func sizeOf(v any) (size int) {
	switch v := v.(type) {
	case string:
		return len(v)
	case []byte:
		return len(v)
	case []any:
		for _, e := range v {
			size += valueSize + sizeOf(e)
		}
	}
	return size
}

// Doc follows one stored document, and holds its latest states. It is safe for concurrent use.
type Doc struct {
	doc  *replica.Doc
	tag  docvalue.Tag
	stop context.CancelFunc
	done chan struct{} // closed when the document is no longer followed
	err  error         // the reason; set before done is closed

	mu      sync.Mutex
	states  []State // consecutive, the latest last
	dropped int     // states before the first
	size    int
	past    State         // the last one that was computed from the history
	changed chan struct{} // closed at the next state
}

// Open starts to follow a document, which this device edits as author. The Doc must be closed.
func Open(ctx context.Context, doc *replica.Doc, author commit.Author) (*Doc, error) {
	return follow(ctx, doc, docvalue.TagOf(author), (*Doc).add)
}

// OpenVersions is Open for a caller that only waits for new versions. Their roots are empty, and so take no memory.
func OpenVersions(ctx context.Context, doc *replica.Doc) (*Doc, error) {
	return follow(ctx, doc, docvalue.TagOf(commit.Author{}), func(d *Doc, step replica.Step) {
		step.Deltas = nil
		d.add(step)
	})
}

func follow(ctx context.Context, doc *replica.Doc, tag docvalue.Tag, add func(*Doc, replica.Step)) (*Doc, error) {
	// ctx bounds only the wait for the first state. The goroutine runs until Close, or until Follow fails.
	following, stop := context.WithCancel(context.WithoutCancel(ctx))
	first := make(chan struct{})
	d := &Doc{doc: doc, tag: tag, stop: stop, done: make(chan struct{}), changed: first}
	go func() {
		defer close(d.done)
		d.err = doc.FollowPacked(following, func(step replica.Step) { add(d, step) })
		if following.Err() != nil {
			d.err = replica.ErrClosed
		}
	}()

	select {
	case <-first:
		return d, nil
	case <-d.done:
		stop()
		return nil, d.err
	case <-ctx.Done():
		d.Close()
		return nil, fmt.Errorf("open %s: %w", doc.ID(), ctx.Err())
	}
}

// Close stops following the document, and ends all Changes. The stored document keeps syncing.
func (d *Doc) Close() {
	d.stop()
	<-d.done
}

// Tag returns the tag for the positions that this device makes.
func (d *Doc) Tag() docvalue.Tag { return d.tag }

// add appends the state after a step, drops the oldest ones beyond the limits, and wakes the waiting readers. It is
// called for one step at a time.
func (d *Doc) add(step replica.Step) {
	last := d.latest()
	next := last.after(step)
	if step.Whole && next.Version == last.Version && docvalue.Equal(next.Root, last.Root) {
		return // the document was only reloaded
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.states) > 0 {
		d.size += next.size
	}
	d.states = append(d.states, next)

	// The previous state stays in any case: a reader has usually just seen it.
	for len(d.states) > statesMax || (len(d.states) > 2 && d.size > statesSizeMax) {
		d.size -= d.states[1].size
		d.states[0] = State{}
		d.states = d.states[1:]
		d.dropped++
	}

	close(d.changed)
	d.changed = make(chan struct{})
}

func (d *Doc) latest() State {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.states) == 0 {
		return State{}
	}
	return d.states[len(d.states)-1]
}

// Done is closed when d no longer follows the document.
func (d *Doc) Done() <-chan struct{} { return d.done }

// Wait waits until commits have arrived, and the latest state shows them unless they are locked.
func (d *Doc) Wait(ctx context.Context, heads []commit.ID) error {
	if err := d.doc.Wait(ctx, heads...); err != nil {
		return err
	}
	return d.doc.Flush(ctx)
}

// Err returns nil while d follows the document.
func (d *Doc) Err() error {
	if notify.Closed(d.done) {
		return d.err
	}
	return nil
}

// At returns the state at a version, or the latest for "".
func (d *Doc) At(ctx context.Context, version string) (State, error) {
	s, _, err := d.find(ctx, version)
	return s, err
}

// find is At, and also returns the state's number among all that were added. That is -1 for a state from the history.
func (d *Doc) find(ctx context.Context, version string) (s State, number int, err error) {
	if err := errors.Join(d.Err(), ctx.Err()); err != nil {
		return s, 0, err
	}
	if s, number, ok := d.recall(version); ok {
		return s, number, nil
	}

	// The version is not in memory, so it is computed from the history, and kept for the next call.
	heads, locked, err := parse(version)
	if err != nil {
		return s, 0, err
	}
	if locked {
		return s, 0, fmt.Errorf("%w: it was read while commits waited for their key", ErrVersion)
	}
	past, err := d.doc.At(ctx, heads...)
	if err != nil {
		return s, 0, explain(err)
	}
	s = State{Version: version, Root: docvalue.Apply(nil, past.PackedContent()), heads: heads}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.past = s
	return s, -1, nil
}

func (d *Doc) recall(version string) (s State, number int, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, s := range slices.Backward(d.states) {
		if version == "" || s.Version == version {
			return s, d.dropped + i, true
		}
	}
	return d.past, -1, d.past.Version == version
}

// Between returns the consecutive states from one version to a later one, with both, or nil if they are not all in memory.
func (d *Doc) Between(from, to string) []State {
	d.mu.Lock()
	defer d.mu.Unlock()
	end := 0
	for i, s := range slices.Backward(d.states) {
		if end == 0 && s.Version == to {
			end = i + 1
		}
		if end > 0 && s.Version == from {
			return slices.Clone(d.states[i:end])
		}
	}
	return nil
}

// explain adds ErrVersion to the errors that an unavailable version causes.
func explain(err error) error {
	if errors.Is(err, crdt.ErrMissing) || errors.Is(err, crdt.ErrBeforeHorizon) {
		return fmt.Errorf("%w: %w", ErrVersion, err)
	}
	return err
}

// Change is the difference between two versions.
type Change struct {
	From string
	To   State
	Ops  []docvalue.Op
}

// Changes yields the changes after a version, or after the latest for "", until ctx ends. Each starts where the
// previous one ended, and may have no operations. A consumer that falls behind the versions in memory gets one change
// for all that it has missed, without authors or origin.
func (d *Doc) Changes(ctx context.Context, version string) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		from, number, err := d.find(ctx, version)
		for err == nil {
			var to State
			if to, number, err = d.next(ctx, number); err != nil {
				break
			}
			if !yield(Change{from.Version, to, docvalue.Diff(from.Root, to.Root)}, nil) {
				return
			}
			from = to
		}
		if ctx.Err() == nil {
			yield(Change{}, err)
		}
	}
}

// Watch yields the latest state, at once and after each change, until ctx ends. A slow consumer skips states.
func (d *Doc) Watch(ctx context.Context) iter.Seq2[State, error] {
	return func(yield func(State, error) bool) {
		s, number, err := d.find(ctx, "")
		for err == nil && yield(s, nil) {
			_, _, err = d.next(ctx, number)
			if err == nil {
				s, number, err = d.find(ctx, "")
			}
		}
		if err != nil && ctx.Err() == nil {
			yield(State{}, err)
		}
	}
}

// next waits for the state after the one with this number.
func (d *Doc) next(ctx context.Context, number int) (State, int, error) {
	for ctx.Err() == nil {
		s, n, changed := d.successor(number)
		if changed == nil {
			return s, n, nil
		}
		select {
		case <-changed:
		case <-d.done:
			return State{}, 0, d.err
		case <-ctx.Done():
		}
	}
	return State{}, 0, ctx.Err()
}

// successor returns the state after the one with this number, or else a channel to wait on.
func (d *Doc) successor(number int) (s State, n int, changed <-chan struct{}) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch i, last := number-d.dropped, len(d.states)-1; {
	case i == last:
		return s, 0, d.changed
	case i >= 0:
		return d.states[i+1], number + 1, nil
	default:
		// The successor is not in memory. Skip to the latest state, to which no single step leads.
		s = d.states[last]
		s.Authors, s.Local, s.Origin = nil, false, ""
		return s, d.dropped + last, nil
	}
}

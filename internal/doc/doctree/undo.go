package doctree

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/p2pnode/p2pnode/crdt"
	"github.com/p2pnode/p2pnode/crdt/commit"
)

// ErrNoUndo means that there is nothing to undo or redo.
var ErrNoUndo = errors.New("nothing to undo or redo")

const (
	// UndoPause is the default pause that ends a group of edits, as in Yjs.
	UndoPause = 500 * time.Millisecond
	// nameSize is the length of an editor's name, which each of its marks stores. It has 20 random bits.
	nameSize = 4
	// groupsMax is how many groups an Undoer remembers.
	groupsMax = 1000
	// groupCommitsMax ends a group, and leaves room for one more transaction of the largest size.
	groupCommitsMax = crdt.RevertMax / 2
)

// Undoer is the undo history of one origin, in memory. It is safe for concurrent use.
type Undoer struct {
	doc    *Doc
	origin string
	name   string // tells its formats from those of the device's other editors
	pause  time.Duration

	mu         sync.Mutex
	undo, redo []*group
	last       time.Time // of the latest edit, while its group is open
	selection  []Cursor
}

// A group is edits that are undone together.
type group struct {
	edits []commit.ID
	undo  []commit.ID // the commits that have undone them
	// selection is the user's before the edits or, while they are undone, before the undo.
	selection []Cursor
}

// NewUndoer returns an empty history. Edits that follow each other within pause are undone together.
func (d *Doc) NewUndoer(origin string, pause time.Duration) *Undoer {
	return &Undoer{doc: d, origin: origin, name: rand.Text()[:nameSize], pause: pause}
}

func (u *Undoer) record(ids []commit.ID) {
	if u == nil {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()

	// The edit joins the open group, or else starts one, which may displace the oldest.
	now, top := time.Now(), len(u.undo)-1
	if top >= 0 && now.Sub(u.last) < u.pause && len(u.undo[top].edits) < groupCommitsMax {
		u.undo[top].edits = append(u.undo[top].edits, ids...)
	} else {
		u.undo = append(slices.Delete(u.undo, 0, max(0, len(u.undo)+1-groupsMax)), &group{edits: ids, selection: u.selection})
	}
	u.redo = nil
	u.last = now
}

// EndGroup makes the next edit start a new group.
func (u *Undoer) EndGroup() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.last = time.Time{}
}

// Select records the user's selection, which the next group or undo remembers.
func (u *Undoer) Select(cursors []Cursor) { u.swapSelection(cursors) }

// Selection returns the cursors of the latest Select, or those that an undo or redo has restored since.
func (u *Undoer) Selection() []Cursor {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.selection
}

func (u *Undoer) swapSelection(cursors []Cursor) (old []Cursor) {
	u.mu.Lock()
	defer u.mu.Unlock()
	old, u.selection = u.selection, cursors
	return old
}

// Len returns the numbers of groups that can be undone and redone.
func (u *Undoer) Len() (undo, redo int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return len(u.undo), len(u.redo)
}

// Undo reverts the latest group, and returns the resulting version. Edits of other origins and members stay.
func (u *Undoer) Undo(ctx context.Context) (string, error) {
	return u.revert(ctx, &u.undo, &u.redo, func(g *group) []commit.ID { return g.edits })
}

// Redo reverts the latest Undo, unless an edit has followed it.
func (u *Undoer) Redo(ctx context.Context) (string, error) {
	return u.revert(ctx, &u.redo, &u.undo, func(g *group) []commit.ID { return g.undo })
}

// revert reverts some commits of the latest group of one stack, and moves the group to the other.
func (u *Undoer) revert(ctx context.Context, from, to *[]*group, commits func(*group) []commit.ID) (string, error) {
	if err := u.doc.Err(); err != nil {
		return "", err
	}
	for g := u.pop(from); g != nil; g = u.pop(from) {
		ids, err := u.doc.doc.Revert(ctx, u.origin, commits(g)...)
		if errors.Is(err, crdt.ErrMissing) {
			continue // the group is compacted, void, or undone by other means
		}
		if err != nil {
			u.push(from, g)
			return "", err
		}
		g.undo = ids
		g.selection = u.swapSelection(g.selection)
		u.push(to, g)
		return u.doc.versionOf(ids), nil
	}
	return "", ErrNoUndo
}

func (u *Undoer) pop(stack *[]*group) (g *group) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.last = time.Time{}
	if n := len(*stack); n > 0 {
		g, *stack = (*stack)[n-1], (*stack)[:n-1]
	}
	return g
}

func (u *Undoer) push(stack *[]*group, g *group) {
	u.mu.Lock()
	defer u.mu.Unlock()
	*stack = append(*stack, g)
	u.last = time.Time{}
}
